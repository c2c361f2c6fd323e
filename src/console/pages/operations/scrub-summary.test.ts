import assert from 'node:assert/strict'
import { test } from 'node:test'
import { lastFullPassMs, scrubbedShare } from './scrub-summary.ts'

const resting = { bytes: 100, scrubbedBytes: null, lastPassEndedMs: 7 }
const running = { bytes: 300, scrubbedBytes: 100, lastPassEndedMs: 5 }

test('drives count by their bytes, and a pass that runs is never shown as done', () => {
  assert.equal(scrubbedShare([resting, running]), 0.5)
  assert.equal(scrubbedShare([resting]), 1)
  assert.equal(scrubbedShare([{ ...running, scrubbedBytes: 400 }]), 0.99)
})

test('the drive that is furthest behind decides when the last full pass ended', () => {
  assert.equal(lastFullPassMs([resting, running]), 5)
  assert.equal(lastFullPassMs([resting, { ...running, lastPassEndedMs: null }]), null)
  assert.equal(lastFullPassMs([]), null)
})
