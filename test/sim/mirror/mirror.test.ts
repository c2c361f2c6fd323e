/** The rules `mirror-quorum`, `one-database`, `one-term`, `primary-lease` and `metadata-copies`, with the real state machine on simulated hosts. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { play } from './scenario.ts'

const SEEDS = 2000

test('no acknowledged write is lost, one database serves, and the mirror comes back', { timeout: 300_000 }, () => {
  const sums: Record<string, number> = {}
  for (let seed = 1; seed <= SEEDS; seed++) {
    try {
      for (const [what, count] of Object.entries(play(seed))) sums[what] = (sums[what] ?? 0) + count
    } catch (error) {
      assert.fail(`npm run sim:mirror -- --seed ${seed}: ${(error as Error).message}`)
    }
  }
  for (const what of [
    'changes of members',
    'handovers',
    'first failovers',
    'further failovers',
    'overruled failovers',
    'restores across a failover',
    'whole restores',
    'other restores',
    'restores of a restored database',
  ])
    assert.ok(sums[what]! > 20, `too few ${what}: ${JSON.stringify(sums)}`)
})

test('a seed plays the same way each time', () => assert.deepEqual(play(7), play(7)))
