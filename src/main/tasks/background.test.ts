import assert from 'node:assert/strict'
import { EventEmitter } from 'node:events'
import { test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import pino from 'pino'
import { until } from '../../../test/support/until.ts'
import { BackgroundWork } from './background.ts'

test('what a round says right before it ends is there until the next one has ended', async () => {
  const work = new BackgroundWork(pino({ level: 'silent' }))
  const says = ['two groups have no room', '', new Error('away')]
  const seen: string[] = []
  work.start({
    name: 'task',
    idleMs: 3_600_000,
    round: async (progress) => {
      seen.push(progress.now)
      const next = says.shift()!
      if (next instanceof Error) {
        progress.now = 'asks'
        throw next
      }
      progress.now = next
      return false
    },
  })
  const status = () => work.status[0]!
  await until('its first round has ended', () => status().rounds === 1 && status().state === 'idle')
  assert.deepEqual([status().now, status().last], ['', 'two groups have no room'])
  work.wake('task')
  await until('its second round has ended', () => status().rounds === 2 && status().state === 'idle')
  assert.deepEqual([status().now, status().last], ['', ''])
  work.wake('task')
  await until('its third round has failed', () => status().failures === 1 && status().state === 'idle')
  assert.deepEqual([status().now, status().last], ['', 'asks'])
  await work.stop()
  assert.deepEqual(seen, ['', '', ''], 'a round begins with nothing said')
})

test('a task with `rest` pauses between its rounds, unless it is woken', async () => {
  const work = new BackgroundWork(pino({ level: 'silent' }))
  let rounds = 0
  work.start({ name: 'task', idleMs: 0, rest: 1_000_000, round: async () => (await sleep(5), ++rounds > 0) })
  await until('its first round has ended', () => work.status[0]!.rounds === 1 && work.status[0]!.state === 'idle')
  await sleep(50)
  assert.equal(rounds, 1)
  work.wake('task')
  await until('its second round has ended', () => rounds === 2)
  await work.stop()
})

test('the idle tasks of a large cluster pause longer; the node that does the work for all does not', async () => {
  const work = new BackgroundWork(pino({ level: 'silent' }), () => 1_000_000)
  const rounds = { shared: 0, leading: 0 }
  work.start({ name: 'shared', idleMs: 1, round: () => Promise.resolve(++rounds.shared < 0) })
  work.start({ name: 'leading', idleMs: 1, leads: () => true, round: () => Promise.resolve(++rounds.leading < 0) })
  await until('the leading one goes on', () => rounds.leading > 5)
  assert.equal(rounds.shared, 1)
  await work.stop()
})

test('news wakes a task that rests, also when more news follows at once', async (t) => {
  t.mock.method(Math, 'random', () => 0.5)
  const news = Object.assign(new EventEmitter(), { quiet: true })
  const work = new BackgroundWork(pino({ level: 'silent' }), () => 5, news)
  t.after(() => work.stop())
  work.start({ name: 'task', idleMs: 1, waitsForNews: () => true, round: () => Promise.resolve(false) })
  await until('it rests', () => work.status[0]!.rounds === 1 && work.status[0]!.state === 'idle')
  await until('it has been woken', () => {
    news.emit('change')
    return work.status[0]!.rounds > 1
  })
})
