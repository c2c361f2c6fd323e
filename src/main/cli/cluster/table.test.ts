import assert from 'node:assert/strict'
import { test } from 'node:test'
import { packetLines } from './table.ts'

test('jumbo frames are recommended while a path has only the packets of Ethernet', () => {
  const lines = (smallestPacketBytes: number, largestPacketBytes: number) =>
    packetLines({ smallestPacketBytes, largestPacketBytes })
  assert.deepEqual(lines(0, 0), [])
  assert.deepEqual(lines(6500, 6500), ['packets to other nodes have 6500 bytes'])
  assert.match(lines(1452, 6500).join('; '), /have 1452 to 6500 bytes; with jumbo frames/)
})
