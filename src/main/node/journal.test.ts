/** The journal keeps what it is told while the database is away, within bounds, and each event once. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { NewJournalEntry } from '../metadata/contract.ts'
import type { NodeId } from '../../shared/ids.ts'
import { until } from '../../../test/support/until.ts'
import { isWitness } from './happenings.ts'
import { RegionJournal } from './journal.ts'

const logger = { debug() {}, info() {}, warn() {}, error() {} }

function database(): {
  away: boolean
  attempts: number
  written: NewJournalEntry[]
  metadata: ConstructorParameters<typeof RegionJournal>[0]['metadata']
} {
  const it = {
    away: false,
    attempts: 0,
    written: [] as NewJournalEntry[],
    metadata: {
      health: () => (it.away ? { state: 'away' as const, reason: 'test' } : { state: 'ok' as const, reason: '' }),
      journal: {
        async add(_: string, entries: readonly NewJournalEntry[]) {
          it.attempts++
          if (it.away) throw new Error('away')
          it.written.push(...entries)
        },
      },
    },
  }
  return it
}

test('what happens while the database is away is written later, the newest of it, and keeps its time', async () => {
  const it = database()
  it.away = true
  const journal = new RegionJournal({ metadata: it.metadata, nodeId: 'one' as NodeId, logger, most: 3, retryMs: 10 })
  for (const text of ['a', 'b', 'c', 'd']) journal.note({ kind: 'leader', text })
  await until('it was tried twice', () => it.attempts > 1)
  it.away = false
  await until('it is written', () => it.written.length > 0)
  assert.deepEqual(
    it.written.map(({ text }) => text),
    ['b', 'c', 'd'],
  )
  assert.ok(it.written.every(({ ageMs }) => ageMs >= 200))
  await journal.stop()
})

test('an event with a name is written once, and a stop writes what waits', async () => {
  const it = database()
  const journal = new RegionJournal({ metadata: it.metadata, nodeId: 'one' as NodeId, logger })
  for (let i = 0; i < 3; i++) journal.note({ kind: 'drive-full', text: 'full', once: 'full/1' })
  await journal.stop()
  assert.deepEqual(
    it.written.map(({ key }) => key),
    ['full/1'],
  )
})

test('three live nodes write down what happened to another one', () => {
  const ids = ['a', 'b', 'c', 'd', 'e', 'f'] as NodeId[]
  const witnesses = (lost: string, dead: readonly string[]): string[] =>
    ids.filter(
      (id) =>
        id !== lost &&
        !dead.includes(id) &&
        isWitness(
          ids.map((nodeId) => ({
            nodeId,
            self: nodeId === id,
            state: nodeId === lost || dead.includes(nodeId) ? 'dead' : 'alive',
          })),
          lost as NodeId,
        ),
    )
  assert.deepEqual(witnesses('b', []), ['c', 'd', 'e'])
  assert.deepEqual(witnesses('e', ['f']), ['a', 'b', 'c'])
  assert.deepEqual(witnesses('a', ['b', 'c', 'd', 'e']), ['f'])
})
