import assert from 'node:assert/strict'
import { test } from 'node:test'
import fc from 'fast-check'
import type { DriveId, PgId } from '../../../shared/ids.ts'
import type { PgState, PlacementGroup } from '../contract.ts'
import { KnownGroups } from './known-groups.ts'

const STATES: PgState[] = ['open', 'sealed', 'closed']
const PARTITION = { from: 0, to: 65_536 }

/**
 * A table of groups that notes which rows are read. Each change is a transaction. `between` happens after the table was
 * read.
 */
function table() {
  const rows = new Map<PgId, PlacementGroup>()
  const changed = new Map<PgId, number>()
  const seen = { read: [] as PgId[], between: () => {}, timeline: 1, nowMs: 0 }
  let last = 0
  let transaction = 0
  const read = (ids: readonly PgId[]): PlacementGroup[] => {
    const found = ids.flatMap((id) => rows.get(id) ?? []).map((row) => ({ ...row }))
    seen.read.push(...found.map(({ id }) => id))
    seen.between()
    return found
  }
  const groups = new KnownGroups({
    changes: (_share, since) => {
      const ids = since === null ? [] : [...changed].filter(([, by]) => by >= Number(since)).map(([id]) => id)
      const answer = {
        deleted: ids.filter((id) => !rows.has(id)),
        until: `${transaction + 1}`,
        timeline: seen.timeline,
        nowMs: seen.nowMs,
      }
      return Promise.resolve({ ...answer, rows: since === null ? [] : read(ids) })
    },
    page: (_share, after, limit) => Promise.resolve(read([...rows.keys()].filter((id) => id > after).slice(0, limit))),
    sizes: (_share, after, limit) =>
      Promise.resolve(
        [...rows.values()]
          .filter(({ id }) => id > after)
          .slice(0, limit)
          .map(({ id, bytes }) => [id, bytes]),
      ),
  })
  const change = (id: PgId, what: Partial<PlacementGroup>): void => {
    rows.set(id, { ...rows.get(id)!, ...what })
    if (what.bytes === undefined) changed.set(id, ++transaction)
  }
  const open = (): PgId => {
    const id = ++last as PgId
    change(id, {
      id,
      k: 1,
      m: 0,
      members: [`d${id}` as DriveId],
      state: 'open',
      generation: 0,
      openedMs: id,
      incoming: null,
    })
    rows.get(id)!.bytes = 0
    return id
  }
  const remove = (id: PgId): void => {
    rows.delete(id)
    changed.set(id, ++transaction)
  }
  /** As the database does after some hours. */
  const forgetRemoved = (): void => {
    for (const id of changed.keys()) if (!rows.has(id)) changed.delete(id)
  }
  return { rows, seen, groups, open, change, remove, forgetRemoved }
}

test('a look reads the rows of those groups that have changed since the one before', async () => {
  const { rows, seen, groups, open, change, remove } = table()
  const [a, b, c] = [open(), open(), open()]
  await groups.look(PARTITION, STATES, true)
  seen.read.length = 0
  assert.deepEqual(await groups.look(PARTITION, STATES, true), [...rows.values()])
  assert.deepEqual(seen.read, [])
  change(a, { bytes: 7 })
  change(b, { state: 'sealed' })
  change(c, { generation: 1, members: ['e' as DriveId] })
  const d = open()
  assert.deepEqual(await groups.look(PARTITION, STATES, true), [...rows.values()])
  assert.deepEqual(seen.read, [b, c, d])
  remove(b)
  assert.deepEqual(
    (await groups.look(PARTITION, ['open'], true)).map(({ id }) => id),
    [a, c, d],
  )
  assert.deepEqual(await groups.look(PARTITION, ['sealed', 'closed'], true), [])
})

test('everything is read again from a server that was promoted or restored', async () => {
  const { rows, seen, groups, open } = table()
  const a = open()
  await groups.look(PARTITION, STATES, true)
  // Generations contain the timeline, so all of them are new.
  rows.set(a, { ...rows.get(a)!, generation: 1000 })
  seen.timeline = 2
  assert.deepEqual(await groups.look(PARTITION, STATES, true), [...rows.values()])
})

test('everything is read again when the node has another partition', async () => {
  const { seen, groups, open } = table()
  const a = open()
  await groups.look(PARTITION, STATES, false)
  await groups.look({ ...PARTITION }, STATES, false)
  assert.deepEqual(seen.read, [a])
  await groups.look({ ...PARTITION, to: 100 }, STATES, false)
  assert.deepEqual(seen.read, [a, a])
})

test('everything is read again only after a pause in which the database may have forgotten deleted groups', async () => {
  const HOUR_MS = 3_600_000
  const { rows, seen, groups, open, remove, forgetRemoved } = table()
  const [a] = [open(), open()]
  await groups.look(PARTITION, STATES, false)
  seen.read.length = 0
  for (let looks = 0; looks < 20; looks++) {
    seen.nowMs += HOUR_MS
    await groups.look(PARTITION, STATES, false)
  }
  assert.deepEqual(seen.read, [])
  remove(a)
  forgetRemoved()
  seen.nowMs += 7 * HOUR_MS
  assert.deepEqual(await groups.look(PARTITION, STATES, false), [...rows.values()])
})

test('many groups are read page by page, and their sizes in turns', async () => {
  const { rows, seen, groups, open, change } = table()
  const ids = Array.from({ length: 12_000 }, open)
  let most = 0
  seen.between = () => {
    most = Math.max(most, seen.read.length)
    seen.read.length = 0
  }
  assert.deepEqual(await groups.look(PARTITION, STATES, false), [...rows.values()])
  assert.equal(most, 1000)
  for (const id of ids) change(id, { bytes: 2 + id })
  const isKnown = async (): Promise<number> =>
    (await groups.look(PARTITION, STATES, true)).filter(({ id, bytes }) => bytes === 2 + id).length
  assert.deepEqual([await isKnown(), await isKnown(), await isKnown()], [5000, 10_000, 12_000])
  change(ids[0]!, { bytes: 7 })
  assert.equal((await groups.look(PARTITION, STATES, true))[0]!.bytes, 7)
})

test('whatever happens between two looks, and in the middle of one, the next one has it', async () => {
  const step = fc.record({
    what: fc.constantFrom('open', 'seal', 'move', 'bytes', 'delete'),
    at: fc.nat(9),
    middle: fc.boolean(),
    look: fc.boolean(),
  })
  await fc.assert(
    fc.asyncProperty(fc.array(step, { maxLength: 40 }), async (steps) => {
      const { rows, seen, groups, open, change, remove } = table()
      for (const { what, at, middle, look } of steps) {
        const id = [...rows.keys()][at]
        const act = (): void => {
          seen.between = () => {}
          if (what === 'open') open()
          else if (id === undefined) return
          else if (what === 'delete') remove(id)
          else if (what === 'seal') change(id, { state: 'sealed' })
          else if (what === 'bytes') change(id, { bytes: rows.get(id)!.bytes + 2 })
          else
            change(id, {
              generation: rows.get(id)!.generation + 1,
              members: [`d${rows.get(id)!.generation}` as DriveId],
            })
        }
        if (middle) {
          seen.between = act
          await groups.look(PARTITION, STATES, true)
        } else act()
        if (look) assert.deepEqual(await groups.look(PARTITION, STATES, true), [...rows.values()])
      }
      assert.deepEqual(await groups.look(PARTITION, STATES, true), [...rows.values()])
    }),
  )
})

test('a look that fails hinders no other', async () => {
  const { seen, groups, open } = table()
  open()
  seen.between = () => {
    seen.between = () => {}
    throw new Error('away')
  }
  const [first, second] = await Promise.allSettled([
    groups.look(PARTITION, STATES, true),
    groups.look(PARTITION, STATES, true),
  ])
  assert.equal(first.status, 'rejected')
  assert.ok(second.status === 'fulfilled' && second.value.length === 1)
})
