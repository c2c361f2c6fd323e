import assert from 'node:assert/strict'
import { test } from 'node:test'
import { bytesOf } from './file-systems.ts'

test('blocks count in frsize, or in bsize if Node does not report frsize', () => {
  const expected = { totalBytes: 40_960, freeBytes: 8192 }
  assert.deepEqual(bytesOf({ blocks: 10, bfree: 2, bavail: 2, bsize: 1_048_576, frsize: 4096 }), expected)
  assert.deepEqual(bytesOf({ blocks: 10, bfree: 2, bavail: 2, bsize: 4096 }), expected)
})
