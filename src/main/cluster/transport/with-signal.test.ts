import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { withSignal } from './dial.ts'

test('work that fails after its signal was aborted leaves no unhandled rejection', async () => {
  const work = Promise.withResolvers<void>()
  await assert.rejects(withSignal(work.promise, AbortSignal.abort(new Error('closed'))), /closed/)
  // The test runner fails a test during which a rejection is not handled.
  work.reject(new Error('the dial was given up'))
  await setImmediate()
})
