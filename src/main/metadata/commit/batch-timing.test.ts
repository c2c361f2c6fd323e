import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BatchTiming } from './batch-timing.ts'

/** The delay for `rows` that wait right after many batches of `writers` rows, each of which took `commitMs`. */
function delayAfter(writers: number, commitMs: number, rows: number): number {
  const timing = new BatchTiming()
  for (let i = 0; i < 100; i++) timing.noteBatch(commitMs, writers, 1000)
  return Math.round(timing.delayMs({ rows, sinceMs: 1000 }, rows, false, 1000))
}

test('a lone client never waits, however slow the flush is', () => {
  assert.equal(delayAfter(1, 50, 1), 0)
})

test('a batch waits for the writers of the last one, for a time that follows the flush and has a limit', () => {
  assert.deepEqual([delayAfter(16, 1, 3), delayAfter(16, 4, 3), delayAfter(16, 500, 3)], [2, 8, 15])
  assert.equal(delayAfter(16, 4, 16), 0)
  assert.equal(delayAfter(1000, 4, 32), 0)
})
