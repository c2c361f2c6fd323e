import assert from 'node:assert/strict'
import { test } from 'node:test'
import { oneAtATime } from './one-at-a-time.ts'

test('a node that was refused the lease leaves it to the others to ask for a while', async () => {
  let asked = 0
  let free = false
  let done = 0
  const task = (nodes?: () => number) =>
    oneAtATime(
      { name: 'work', idleMs: 1, round: () => Promise.resolve(++done < 0) },
      {
        metadata: { leases: { take: () => Promise.resolve(++asked > 0 && free) } },
        holder: 'me',
        nodes,
      },
    )
  const round = (of: ReturnType<typeof task>) => of.round({ now: '', counters: {} }, new AbortController().signal)
  const many = task(() => 1000)
  for (let i = 0; i < 5; i++) await round(many)
  assert.deepEqual([asked, done, many.leads!()], [1, 0, false])
  free = true
  const alone = task()
  for (let i = 0; i < 3; i++) await round(alone)
  assert.deepEqual([asked, done, alone.leads!()], [4, 3, true])
})
