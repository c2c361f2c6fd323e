/** Moves data until all drives are about equally full. */
import { formatBytes } from '../../shared/amounts.ts'
import { usesKinds } from '../../shared/s3/storage-classes.ts'
import { balancePlan, EVEN, type BalancePlan, type GroupSource } from '../placement/balance.ts'
import { noteOperator } from './journal.ts'
import { drivesOf, type OperatedRegion } from './region.ts'

/**
 * A preview stops planning after this many moves of data between drives. In a large cluster, a complete plan would have
 * to read most placement groups from the database.
 */
const MOST_MOVES = 1000

export const planRebalancing = async (region: OperatedRegion): Promise<BalancePlan> =>
  previewOf(region.metadata.groups, await drivesToBalance(region))

interface Drives {
  drives: ReturnType<typeof drivesOf>
  byKind: boolean
}

const drivesToBalance = async (region: OperatedRegion): Promise<Drives> => ({
  drives: drivesOf(await region.status()),
  byKind: usesKinds(await region.metadata.classes.list()),
})

/**
 * Plans a rebalancing without starting it. If the plan reaches MOST_MOVES, the result is only an estimate. The estimate
 * assumes that as little data as possible moves, and that all drives end up equally full.
 */
async function previewOf(groups: GroupSource, drives: Drives): Promise<BalancePlan> {
  const plan = await planOf(groups, drives, MOST_MOVES)
  if (plan.moves.length < MOST_MOVES) return plan
  const fillAfter = { least: plan.evenFill, most: plan.evenFill }
  return { ...plan, movedBytes: plan.leastBytes, apartAfter: EVEN, fillAfter }
}

const planOf = (groups: GroupSource, { drives, byKind }: Drives, mostMoves: number): Promise<BalancePlan> =>
  balancePlan(
    groups,
    drives.filter(({ takesShards }) => takesShards),
    new Map(drives.map((drive) => [drive.driveId, drive])),
    { mostMoves, byKind, full: drives.filter(({ isFull }) => isFull) },
  )

/**
 * Starts a rebalancing, and returns its plan. Does nothing if no data has to move, or if a rebalancing is already
 * running.
 */
export async function beginRebalancing(region: OperatedRegion): Promise<BalancePlan> {
  const drives = await drivesToBalance(region)
  const plan = await previewOf(region.metadata.groups, drives)
  let begun = false
  // A region can have several databases, and each holds its own placement groups. So start a separate rebalancing in
  // each database that has data to move.
  for (const { metadata } of region.each.values()) {
    const { moves, leastBytes } = await planOf(metadata.groups, drives, 1)
    if (moves.length > 0 && (await metadata.dataMoves.beginRebalancing(leastBytes))) begun = true
  }
  if (begun) {
    await noteOperator(region, {
      kind: 'rebalancing-begun',
      text: `data moves until all drives are equally full: at least ${formatBytes(plan.leastBytes)}`,
      details: { leastBytes: Math.ceil(plan.leastBytes) },
    })
  }
  return plan
}

/** Stops the rebalancing. Data that has already moved stays where it is. */
export async function endRebalancing(region: Pick<OperatedRegion, 'metadata' | 'by'>): Promise<void> {
  await region.metadata.dataMoves.endRebalancing()
  await noteOperator(region, { kind: 'rebalancing-cancelled', text: 'no more data moves to even out the drives' })
}
