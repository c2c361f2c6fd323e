import assert from 'node:assert/strict'
import { test } from 'node:test'
import fc from 'fast-check'
import { sourceOf } from '../../../test/support/listed-groups.ts'
import { GIB, TIB } from '../../shared/limits.ts'
import { balancePlan, type SizedGroup } from './balance.ts'
import { chooseErasureCode, type PlacementDrive } from './erasure-code.ts'
import { lossesSurvived } from './losses-survived.ts'
import { slotWinners } from './slots.ts'

const hosts = (counts: readonly number[], sizes: readonly number[] = [1]): PlacementDrive[] =>
  counts.flatMap((n, host) =>
    Array.from({ length: n }, (_, i) => ({
      driveId: `n${host}d${i}`,
      nodeId: `n${host}`,
      zone: '',
      totalBytes: sizes[(host + i) % sizes.length]! * TIB,
    })),
  )

/** Full groups as the drives got them that were there first. */
function filled(first: readonly PlacementDrive[], count: number, bytesOf: (i: number) => number): SizedGroup[] {
  const plan = chooseErasureCode(first, 'auto')!
  return Array.from({ length: count }, (_, i) => ({
    id: i + 1,
    k: plan.k,
    members: slotWinners(i, first, plan),
    bytes: bytesOf(i),
    incoming: null,
  }))
}

const plannedFor = (groups: readonly SizedGroup[], drives: readonly PlacementDrive[]) =>
  balancePlan(sourceOf(groups), drives, new Map(drives.map((drive) => [drive.driveId, drive])))

test('a newcomer is filled like the others: within 5 %, with no more than must move', async () => {
  for (const [counts, joined] of [
    [[6], [8]],
    [
      [2, 2, 2],
      [2, 2, 2, 2],
    ],
    [
      [4, 4, 4, 4, 4, 4],
      [4, 4, 4, 4, 4, 4, 4],
    ],
    [
      [1, 1, 1, 1, 1, 1],
      [1, 1, 1, 1, 1, 1, 1],
    ],
  ] as const) {
    const drives = hosts(joined)
    const plan = await plannedFor(
      filled(hosts(counts), 1200, (i) => (1 + (i % 64)) * GIB),
      drives,
    )
    assert.ok(plan.apart > 0.5 && plan.apartAfter <= 0.05, `${joined.join()}: ${plan.apart} to ${plan.apartAfter}`)
    assert.ok(
      plan.movedBytes <= plan.leastBytes * 1.1 && plan.movedBytes >= plan.leastBytes * 0.8,
      `${joined.join()}: ${plan.movedBytes / plan.leastBytes} of the least`,
    )
  }
})

test('a plan of the first moves reads only the groups of the drives that give something away', async () => {
  const drives = hosts(Array.from({ length: 41 }, () => 1))
  const groups = sourceOf(filled(drives.slice(1), 2000, () => GIB))
  const known = new Map(drives.map((drive) => [drive.driveId, drive]))
  const asked: string[] = []
  const first = await balancePlan(
    { ...groups, onDrives: (driveIds) => (asked.push(...driveIds), groups.onDrives(driveIds)) },
    drives,
    known,
    { mostMoves: 10 },
  )
  assert.deepEqual(first.moves, (await balancePlan(groups, drives, known)).moves.slice(0, 10))
  assert.deepEqual(asked, [...new Set(first.moves.map(({ from }) => from))])
})

test('full drives give shards away and get none, also if other files fill them', async () => {
  const drives = hosts([8])
  const groups = filled(drives.slice(0, 6), 200, () => 10 * GIB)
  const known = new Map(drives.map((drive) => [drive.driveId, drive]))
  const { moves } = await balancePlan(sourceOf(groups), drives.slice(7), known, { full: drives.slice(0, 7) })
  assert.deepEqual(new Set(moves.map(({ to }) => to)), new Set(['n0d7']))
  assert.equal(new Set(moves.map(({ from }) => from)).size, 6)
  assert.deepEqual((await balancePlan(sourceOf(groups), [], known, { full: drives })).moves, [])
})

test('large drives hold more; what is even stays', async () => {
  const drives = hosts([4, 4, 4, 4], [1, 2])
  const groups = filled(drives, 2000, () => 8 * GIB)
  const plan = await plannedFor(groups, drives)
  assert.ok(plan.apartAfter <= 0.05 && plan.movedBytes <= plan.leastBytes)
  const moved = groups.map((group) => ({
    ...group,
    members: plan.moves
      .filter(({ pgId }) => pgId === group.id)
      .reduce<readonly string[]>((members, { index, to }) => members.with(index, to), group.members),
  }))
  assert.deepEqual((await plannedFor(moved, drives)).moves, [])
  assert.deepEqual((await plannedFor([], drives)).moves, [])
  assert.deepEqual((await plannedFor(groups, [])).moves, [])
})

test('whatever the drives are: no move protects a group less, and all together are at most what must move', async () => {
  const cluster = fc.record({
    counts: fc.array(fc.integer({ min: 1, max: 4 }), { minLength: 1, maxLength: 6 }),
    newcomers: fc.array(fc.integer({ min: 1, max: 4 }), { maxLength: 2 }),
    sizes: fc.array(fc.integer({ min: 1, max: 4 }), { minLength: 1, maxLength: 3 }),
    bytes: fc.array(fc.nat(64), { minLength: 1, maxLength: 5 }),
    count: fc.nat(60),
  })
  await fc.assert(
    fc.asyncProperty(cluster, async ({ counts, newcomers, sizes, bytes, count }) => {
      const drives = hosts([...counts, ...newcomers], sizes)
      const known = new Map(drives.map((drive) => [drive.driveId, drive]))
      const groups = new Map(
        filled(hosts(counts, sizes), count, (i) => bytes[i % bytes.length]! * GIB).map((group) => [group.id, group]),
      )
      const plan = await balancePlan(sourceOf([...groups.values()]), drives, known)
      assert.ok(plan.movedBytes <= plan.leastBytes * (1 + 1e-9) && plan.apartAfter <= plan.apart + 1e-9)
      for (const { pgId, index, from, to } of plan.moves) {
        const group = groups.get(pgId)!
        assert.equal(group.members[index], from)
        const moved = { ...group, members: group.members.with(index, to) }
        assert.equal(new Set(moved.members).size, moved.members.length)
        const [now, then] = [group, moved].map(({ k, members }) =>
          lossesSurvived(
            k,
            members.map((id) => known.get(id)!),
          )!,
        ) as [NonNullable<ReturnType<typeof lossesSurvived>>, NonNullable<ReturnType<typeof lossesSurvived>>]
        assert.ok(then.drives >= now.drives && then.nodes >= now.nodes && then.zones >= now.zones)
        groups.set(pgId, moved)
      }
    }),
    { numRuns: 500 },
  )
})
