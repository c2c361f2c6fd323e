import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Pace } from './pace.ts'

function pace(minBytesPerSec: number) {
  let nowMs = 0
  const client = new Pace(() => nowMs, minBytesPerSec)
  client.wait()
  /**
   * Lets time pass, with this many bytes in each second. Returns the second in which the client was too slow, or null.
   */
  const run = (seconds: number, bytes: (second: number) => number): number | null => {
    for (let second = 1; second <= seconds; second++) {
      nowMs += 1000
      client.moved(bytes(second))
      if (client.tooSlow()) return second
    }
    return null
  }
  return { client, run, pass: (ms: number) => (nowMs += ms) }
}

test('a phone at 2 KB/s that has no signal half of the time is fast enough', () => {
  assert.equal(
    pace(512).run(3600, (second) => (second % 100 < 50 ? 0 : 2000)),
    null,
  )
})

test('a client that sends a byte now and then to keep its place is cut off after three minutes', () => {
  assert.equal(
    pace(512).run(3600, (second) => (second % 10 === 0 ? 1 : 0)),
    180,
  )
  assert.equal(
    pace(0).run(3600, (second) => (second % 10 === 0 ? 1 : 0)),
    null,
  )
})

test('a fast start counts for its own window only', () => {
  assert.equal(
    pace(512).run(3600, (second) => (second === 1 ? 1e9 : 1)),
    360,
  )
})

test('a silent client is cut off after three minutes, also without a least rate', () => {
  assert.equal(
    pace(0).run(3600, () => 0),
    180,
  )
})

test('time does not count while the client is held back or this process does not run', () => {
  const { client, run, pass } = pace(512)
  assert.equal(
    run(178, () => 0),
    null,
  )
  client.rest()
  pass(3_600_000)
  assert.equal(client.tooSlow(), false)
  client.wait()
  assert.equal(
    run(1, () => 0),
    null,
  )
  assert.equal(
    run(1, () => 0),
    1,
  )
  const stopped = pace(512)
  stopped.pass(3_600_000)
  assert.equal(stopped.client.tooSlow(), false)
})
