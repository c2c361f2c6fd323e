import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { pino } from 'pino'
import type { NodeId } from '../../../shared/ids.ts'
import { RegisteredNodes } from './registered-nodes.ts'

const [one, two, stranger] = ['one', 'two', 'stranger'] as NodeId[] as [NodeId, NodeId, NodeId]

/** A database that counts the questions. */
function rig(t: TestContext) {
  const database = { registered: [one], removed: [] as NodeId[], away: false, questions: 0 }
  const nodes = new RegisteredNodes({
    logger: pino({ level: 'silent' }),
    metadata: {
      nodes: {
        list: () => Promise.resolve([]),
        registrations: (asked) => {
          database.questions++
          if (database.away) return Promise.reject(new Error('away'))
          return Promise.resolve({
            registered: database.registered.filter((nodeId) => asked.includes(nodeId)),
            removed: database.removed,
          })
        },
      },
    },
  })
  t.after(() => nodes.stop())
  return { database, nodes, kind: async (nodeId: NodeId) => (await nodes.refusal(nodeId))?.kind ?? null }
}

test('any number of strangers cause few questions, and a newcomer is among those who are answered', async (t) => {
  const { database, kind } = rig(t)
  const strangers = Array.from({ length: 500 }, (_, i) => kind(`stranger ${i}` as NodeId))
  assert.equal(await kind(one), null)
  assert.deepEqual(new Set(await Promise.all(strangers)), new Set(['unregistered']))
  assert.ok(database.questions <= 2, String(database.questions))
})

test('while the database is away known nodes stay peers, and unknown ones wait', async (t) => {
  const { database, nodes, kind } = rig(t)
  assert.equal(await kind(one), null)
  database.away = true
  database.registered.push(two)
  assert.deepEqual([await kind(one), await kind(two)], [null, 'unregistered'])
  assert.match((await nodes.refusal(two))!.message, /database.* is away/)
  database.away = false
  assert.equal(await kind(two), null)
})

test('a removal is told, and is for good', async (t) => {
  const { database, nodes, kind } = rig(t)
  const told: unknown[] = []
  nodes.on('change', (...change) => told.push(change))
  assert.equal(nodes.has(one), false, 'not known yet')
  assert.equal(await kind(one), null)
  database.removed.push(one)
  await kind(stranger)
  assert.deepEqual([await kind(one), nodes.has(one)], ['removed', false])
  assert.deepEqual(told, [
    [one, true],
    [one, false],
  ])
})
