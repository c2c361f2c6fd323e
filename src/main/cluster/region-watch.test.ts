import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { pino } from 'pino'
import { until } from '../../../test/support/until.ts'
import type { NodeId } from '../../shared/ids.ts'
import { RegionWatch } from './region-watch.ts'

const nodes = ['a', 'b', 'c'] as NodeId[]

/** Three nodes with the same database. Without `all`, only the first node asks the database. */
function rig(t: TestContext, { all = true } = {}) {
  const database = { waits: false, drives: 3, mark: 'one', away: false, looks: 0 }
  const seen = { drives: 3, changes: 0 }
  const watches: RegionWatch[] = []
  for (const self of nodes) {
    const watch = new RegionWatch({
      self,
      nodes: () => nodes,
      drives: () => seen.drives,
      logger: pino({ level: 'silent' }),
      everyMs: all || self === 'a' ? 5 : 3_600_000,
      settledMs: 20,
      databases: () => [
        {
          workState: {
            look() {
              database.looks++
              return database.away ? Promise.reject(new Error('away')) : Promise.resolve({ ...database })
            },
          },
        },
      ],
      tell: (state) => watches.filter((other) => other !== watch).forEach((other) => other.hear(state)),
    })
    watch.on('change', () => seen.changes++)
    t.after(() => watch.stop())
    watches.push(watch)
  }
  return { database, seen, watches, allQuiet: () => watches.every(({ quiet }) => quiet) }
}

test('a region is quiet when it has no work and all drives, and nothing changes', async (t) => {
  const { database, seen, watches, allQuiet } = rig(t)
  await until('it is quiet', allQuiet)
  database.waits = true
  await until('there is work', () => watches.every(({ quiet }) => !quiet))
  database.waits = false
  await until('it is quiet again', allQuiet)
  seen.drives = 2
  assert.ok(
    watches.every(({ quiet }) => !quiet),
    'a drive is missing',
  )
  seen.drives = 3
  await until('it is quiet again', allQuiet)
  watches[0]!.changed()
  assert.equal(watches[0]!.quiet, false)
})

test('what one node finds, the others hear at once', async (t) => {
  const { database, seen, watches } = rig(t, { all: false })
  await until('the first node has looked', () => watches[0]!.quiet)
  const before = seen.changes
  database.mark = 'two'
  await until('all have heard', () => seen.changes === before + nodes.length)
})

test('while the database is away, nobody relies on silence; its return is news', async (t) => {
  const { database, seen, watches, allQuiet } = rig(t)
  await until('it is quiet', allQuiet)
  database.away = true
  await until('nobody rests', () => watches.every(({ quiet }) => !quiet))
  const before = seen.changes
  database.away = false
  await until('all have noticed', () => seen.changes >= before + nodes.length)
})
