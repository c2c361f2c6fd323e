/** A small cluster with two kinds of drives; `npm run sim:placement` plays large ones. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { play, straysIn } from './scenario.ts'

test('each class stays on its kind while a host joins, dies or is drained, and no more moves than must', async () => {
  const outcomes = await play({ hosts: 6, drivesPerHost: 6, ssdsPerHost: 2, writtenTib: 2, writers: 2, seed: 1 })
  assert.deepEqual(
    outcomes.map((outcome) => [outcome.kind, outcome.written.drives, outcome.written.spread.none, straysIn(outcome)]),
    [
      ['ssd', 12, 0, 0],
      ['hdd', 24, 0, 0],
    ],
  )
  for (const { kind, joined, died, drained } of outcomes) {
    assert.ok(joined.movedOfLeast <= 1 && joined.spread.least > 0.9, `${kind}: ${JSON.stringify(joined)}`)
    assert.deepEqual([died.movedOfLeast.toFixed(3), drained.movedOfLeast.toFixed(3)], ['1.000', '1.000'])
  }
})
