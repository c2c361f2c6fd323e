import assert from 'node:assert/strict'
import { test } from 'node:test'
import { rateAt, windowName, type RateWindow } from './rate-window.ts'

const night: RateWindow = { from: 22 * 60, to: 6 * 60, timezone: 'Europe/Berlin', rate: 500 }
const at = (time: string): number => Date.parse(time)

test('a window may go over midnight, in its own time zone, also when clocks change', () => {
  const rates = [
    '2026-01-10T20:59:00Z',
    '2026-01-10T21:00:00Z',
    '2026-01-11T04:59:00Z',
    '2026-01-11T05:00:00Z',
    '2026-07-10T20:00:00Z',
  ].map((time) => rateAt(100, [night], at(time)))
  assert.deepEqual(rates, [100, 500, 500, 100, 500])
  assert.equal(windowName(night), '22:00 to 06:00 (Europe/Berlin)')
})

test('of several windows, the lowest rate holds; none is limited by the general rate', () => {
  const noon = at('2026-01-10T12:00:00Z')
  const day: RateWindow = { from: 8 * 60, to: 18 * 60, timezone: 'UTC', rate: null }
  assert.equal(rateAt(100, [day], noon), null)
  assert.equal(rateAt(null, [day, { ...day, from: 12 * 60, rate: 7 }], noon), 7)
  assert.equal(rateAt(null, [{ ...day, to: 12 * 60, rate: 7 }], noon), null)
})
