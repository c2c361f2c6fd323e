import assert from 'node:assert/strict'
import { test } from 'node:test'
import { MIB } from '../../shared/limits.ts'
import { Pace } from './pace.ts'

test('what is written stays near the rate; a changed rate holds within a second, also for what waits', async () => {
  let rate: number | null = 100 * MIB
  let nowMs = 0
  const pace = new Pace(
    { dataMoves: { rate: () => Promise.resolve(rate), noteRepaired: () => Promise.resolve() } },
    { clock: { nowMs: () => nowMs, sleep: async (ms) => (nowMs += ms) } },
  )
  const write = async (bytes: number, pieces: number): Promise<number> => {
    const beganMs = nowMs
    for (let i = 0; i < pieces; i++) await pace.take(bytes / pieces)
    return nowMs - beganMs
  }
  const took = await write(1000 * MIB, 100)
  assert.ok(took >= 9700 && took <= 10_100, `1000 MiB at 100 MiB/s took ${took} ms`)
  await write(5000 * MIB, 1)
  rate = 1000 * MIB
  const rest = await write(1000 * MIB, 100)
  assert.ok(rest >= 5500 && rest <= 7000, `what was written ahead and 1000 MiB more took ${rest} ms at 1000 MiB/s`)
  rate = null
  assert.ok((await write(9000 * MIB, 1000)) <= 1000)
})

test('a thousand nodes together read the rate a hundred times a second', async () => {
  let looks = 0
  let nowMs = 0
  const pace = new Pace(
    { dataMoves: { rate: () => (looks++, Promise.resolve(null)), noteRepaired: () => Promise.resolve() } },
    {
      clock: { nowMs: () => nowMs, sleep: () => Promise.resolve() },
      nodes: () => 1000,
    },
  )
  for (; nowMs < 60_000; nowMs += 100) await pace.take(1)
  assert.equal(looks, 6)
})

test('work that begins while the rate is read for the first time is limited, too', async () => {
  let nowMs = 0
  const pace = new Pace(
    { dataMoves: { rate: () => Promise.resolve(100 * MIB), noteRepaired: () => Promise.resolve() } },
    { clock: { nowMs: () => nowMs, sleep: async (ms) => (nowMs += ms) } },
  )
  await Promise.all([1, 2, 3].map(() => pace.take(1000 * MIB)))
  assert.ok(nowMs >= 10_000, `3000 MiB at 100 MiB/s took ${nowMs} ms`)
})

test('work gives way to clients unless an operator has set a rate or data is in danger', async () => {
  let rate: number | null = null
  let nowMs = 0
  const pace = new Pace(
    { dataMoves: { rate: () => Promise.resolve(rate), noteRepaired: () => Promise.resolve() } },
    { clock: { nowMs: () => nowMs, sleep: async (ms) => (nowMs += ms) } },
  )
  const answers = async (): Promise<boolean[]> => [
    await pace.take(1, 'planned'),
    await pace.take(1, 'repair'),
    await pace.take(1, 'urgent'),
  ]
  assert.deepEqual(await answers(), [true, true, false])
  rate = 100 * MIB
  nowMs += 1000
  assert.deepEqual(await answers(), [false, false, false])
})
