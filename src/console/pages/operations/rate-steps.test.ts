import assert from 'node:assert/strict'
import { test } from 'node:test'
import { rateAt, stepOf, STEPS } from './rate-steps.ts'

test('each step of the slider is a rate of its own, and leads back to the step', () => {
  const rates = Array.from({ length: STEPS + 1 }, (_, step) => rateAt(step))
  assert.deepEqual(
    rates.map(stepOf),
    rates.map((_, step) => step),
  )
  assert.deepEqual(
    [rates[0], rates[4], rates[STEPS - 1], rates[STEPS]],
    [2 ** 20, 10 * 2 ** 20, 10_000 * 2 ** 20, null],
  )
})
