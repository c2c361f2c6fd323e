import assert from 'node:assert/strict'
import { test } from 'node:test'
import { base32, codeOf, stepAt, stepOfCode } from './one-time-codes.ts'

const secret = Buffer.from('12345678901234567890')

test('codes are those of RFC 6238, appendix B', () => {
  const codes = [
    [59, '287082'],
    [1_111_111_109, '081804'],
    [1_111_111_111, '050471'],
    [1_234_567_890, '005924'],
    [2_000_000_000, '279037'],
    [20_000_000_000, '353130'],
  ] as const
  for (const [seconds, code] of codes) assert.equal(codeOf(secret, stepAt(seconds * 1000)), code)
})

test('a code is good for a moment before and after, and once', () => {
  const nowMs = 59_000
  assert.equal(stepOfCode(secret, '287082', { nowMs, used: 0 }), 1)
  assert.equal(stepOfCode(secret, '287082', { nowMs: nowMs + 30_000, used: 0 }), 1)
  assert.equal(stepOfCode(secret, '287082', { nowMs: nowMs + 61_000, used: 0 }), null)
  assert.equal(stepOfCode(secret, '287082', { nowMs, used: 1 }), null)
  for (const wrong of ['', '28708', '2870821', '287083', '２８７０８２'])
    assert.equal(stepOfCode(secret, wrong, { nowMs, used: 0 }), null)
})

test('secrets are written as in RFC 4648', () => {
  assert.equal(base32(secret), 'GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ')
  assert.equal(base32(Buffer.from('foob')), 'MZXW6YQ')
})
