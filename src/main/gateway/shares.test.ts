import assert from 'node:assert/strict'
import { test } from 'node:test'
import fc from 'fast-check'
import { fairLevel } from '../../shared/fair-level.ts'
import { Shares } from './shares.ts'

test('everybody may have the same, and what some do not use goes to the others', () => {
  assert.equal(fairLevel([1, 1, 100], 50), 48)
  assert.equal(fairLevel([100, 1, 100], 51), 25)
  assert.equal(fairLevel([10, 20], 30), Number.POSITIVE_INFINITY)
  assert.equal(fairLevel([], 0), Number.POSITIVE_INFINITY)
  fc.assert(
    fc.property(
      fc.array(fc.integer({ min: 1, max: 1000 }), { minLength: 1 }),
      fc.double({ min: 0.1, max: 0.99, noNaN: true }),
      (held, part) => {
        const capacity = held.reduce((sum, one) => sum + one, 0) * part
        const level = fairLevel(held, capacity)
        const granted = held.reduce((sum, one) => sum + Math.min(one, level), 0)
        assert.ok(Math.abs(granted - capacity) < 1e-6 * capacity)
      },
    ),
  )
})

test('one alone may take everything while there is room', () => {
  const shares = new Shares()
  for (let i = 1; i <= 10_000; i++) {
    shares.take('backup')
    assert.equal(shares.exceeds('backup', i / 10_000), false)
  }
})

test('when it gets scarce, only the holder of the most has more than its share, until it gives some back', () => {
  const shares = new Shares(
    new Map([
      ['greedy', 1000],
      ['other', 100],
      ['newcomer', 1],
    ]),
  )
  const greedy = (): string[] => ['greedy', 'other', 'newcomer'].filter((holder) => shares.exceeds(holder, 1.1))
  assert.deepEqual(greedy(), ['greedy'])
  for (let i = 0; i < 950; i++) shares.give('greedy')
  assert.deepEqual(greedy(), ['other'])
})

test('a few at a time are granted whatever is scarce', () => {
  const shares = new Shares()
  for (let i = 0; i < 8; i++) shares.take('alone')
  assert.equal(shares.exceeds('alone', 2), false)
  shares.take('alone')
  assert.equal(shares.exceeds('alone', 2), true)
  shares.give('alone')
  assert.equal(shares.exceeds('alone', 2), false)
})
