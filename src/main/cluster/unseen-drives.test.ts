import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NodeId } from '../../shared/ids.ts'
import { unseenDrives, whyNoFurtherDrives } from './unseen-drives.ts'

const earlier = { nodeId: 'earlier' as NodeId, version: '1', state: 'alive' } as const
const later = { nodeId: 'later' as NodeId, version: '3', state: 'alive', maxDrives: 128 } as const

test('further drives wait until every other node is known to see them', () => {
  assert.equal(whyNoFurtherDrives([], [earlier], '2'), '', 'a removed node')
  assert.equal(whyNoFurtherDrives([later], [later], '2'), '')
  assert.equal(whyNoFurtherDrives([later], [], '3'), '', 'the same version, before gossip has begun')
  assert.match(whyNoFurtherDrives([later], [], '2'), /^node later /)
  assert.match(whyNoFurtherDrives([later, earlier], [later, { ...earlier, state: 'left' }], '2'), /^node earlier /)
})

test('a running node of an earlier version is named if it misses drives', () => {
  assert.deepEqual(unseenDrives(64, [earlier]), [])
  assert.deepEqual(unseenDrives(65, [later, { ...earlier, state: 'dead' }]), [])
  assert.deepEqual(unseenDrives(65, [later, earlier]), [
    "node earlier (version 1) sees at most 64 of this node's 65 drives",
  ])
})
