import assert from 'node:assert/strict'
import { test } from 'node:test'
import { namedChecksum } from './checksum.ts'

test('each CRC has its check value, also in pieces', () => {
  for (const [algorithm, value] of Object.entries({
    crc32: 'cbf43926',
    crc32c: 'e3069283',
    crc64nvme: 'ae8b14860a799888',
  })) {
    for (const pieces of [['123456789'], ['1', '2345678', '', '9']]) {
      const checksum = namedChecksum({ [`x-amz-checksum-${algorithm}`]: 'any' })!.begin()
      for (const piece of pieces) checksum.update(Buffer.from(piece))
      assert.equal(Buffer.from(checksum.value(), 'base64').toString('hex'), value)
    }
  }
})

test('a checksum of several parts is not that of the object', () => {
  assert.equal(namedChecksum({ 'x-amz-checksum-sha256': 'abc=-3' }), null)
})
