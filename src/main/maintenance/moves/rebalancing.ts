/**
 * Moves data until all drives are about equally full. One node decides when to begin, which shards to move next, and
 * when to end. It records each move in the row of the placement group (the "intent"). The groups are divided among the
 * nodes, and each node carries out the moves of its own groups (moves.ts). Rebalancing waits while there is something
 * to repair, or a drive is away (rule `repair-first`).
 */
import { formatAge, formatBytes } from '../../../shared/amounts.ts'
import type { DriveId, PgId } from '../../../shared/ids.ts'
import type { Journal } from '../../../shared/journal.ts'
import type { Logger } from '../../../shared/logger.ts'
import { monotonicMs } from '../../../shared/monotonic.ts'
import { fillText } from '../../../shared/text/fill-range.ts'
import type { MetadataPart } from '../../metadata/contract.ts'
import { balancePlan, type BalanceMove, type BalancePlan } from '../../placement/balance.ts'
import { hasKinds } from '../../placement/class-aim.ts'
import type { PlacementGroups } from '../../placement/groups.ts'
import { count, pauseAmong, type BackgroundTask, type Progress } from '../../tasks/background.ts'
import { LostData, type LostDataTables } from '../repair/lost-data.ts'
import type { MoveFigures } from './move-figures.ts'
import { DriveSituations, type Situation, type SituationOptions } from '../repair/drive-situation.ts'

/**
 * At its start, a rebalancing computes the fewest bytes that it must move. It then moves at most that amount times this
 * factor. The margin is needed because new data may change the plan meanwhile.
 */
const MOST_MOVED = 1.1
const LOOK_MS = 10_000
/** The pause between rounds while a rebalancing runs in a small cluster. */
const RUNNING_LOOK_MS = 2000
/**
 * After computing a plan, wait this many times as long as the computation took. Planning is expensive, because Postgres
 * must read all groups.
 */
const REST = 19
/** How many moves one plan has at most. */
const PLANNED_AT_ONCE = 100
/** Returns how many unfinished moves keep all nodes busy. No more moves are planned while that many exist. */
const enoughFor = (nodes: number): number => Math.max(50, 2 * nodes)

/** What a rebalancing waits for, as a text for operators; '' if it does not wait. */
export async function balanceWaits(
  situation: Situation,
  metadata: MetadataPart<{ repairs: 'list' }>,
  lostData: LostData,
): Promise<string> {
  if (situation.isDriveAway) return 'drives that are away'
  if ((await metadata.repairs.list(1, null)).length > 0 || (await lostData.isLeft(situation))) return 'repair'
  return [...situation.drained.values()].some(({ state }) => state === 'emptying') ? 'drains' : ''
}

export interface RebalancingOptions extends SituationOptions {
  metadata: SituationOptions['metadata'] &
    LostDataTables &
    MetadataPart<{
      groups: 'getMany' | 'moving' | 'bytesOnDrives' | 'beginMove'
      repairs: 'list'
      dataMoves: 'rebalancing' | 'beginRebalancing' | 'endRebalancing' | 'noteBalanceWaits'
    }>
  groups: SituationOptions['groups'] & Pick<PlacementGroups, 'retire'>
  logger: Logger
  journal?: Journal
  figures?: MoveFigures
  /**
   * Rebalancing starts by itself when the used fractions of the fullest and the emptiest drive differ by more than
   * this. With 0, only an operator can start it.
   */
  beginAt: number
}

export function rebalancing(options: RebalancingOptions): BackgroundTask {
  const { metadata, cluster, logger, journal, figures, beginAt } = options
  const situations = new DriveSituations(options)
  const lostData = new LostData(metadata)
  let isRunning = false
  let nextPlanMs = -Infinity
  const planFor = async (
    { placeable, full, known, classes }: Situation,
    limits: { tolerated?: number; mostMoves: number },
  ): Promise<BalancePlan> => {
    const beganMs = monotonicMs()
    const plan = await balancePlan(metadata.groups, placeable, known, {
      ...limits,
      full,
      byKind: hasKinds({ classes }),
    })
    nextPlanMs = monotonicMs() + (monotonicMs() - beganMs) * REST
    return plan
  }
  const begin = async (situation: Situation, progress: Progress): Promise<boolean> => {
    const { moves, leastBytes, fill } = await planFor(situation, { tolerated: beginAt, mostMoves: 1 })
    if (moves.length === 0 || !(await metadata.dataMoves.beginRebalancing(leastBytes))) return false
    count(progress, 'begun')
    const text = `objects fill ${fillText(fill)} of each drive: data moves until all are equally full`
    logger.info({ leastBytes }, text)
    journal?.note({ kind: 'rebalancing-begun', text, details: { leastBytes: Math.ceil(leastBytes) } })
    return true
  }
  const goOn = async (situation: Situation, progress: Progress, signal: AbortSignal): Promise<void> => {
    const moving = await metadata.groups.moving()
    // Read the total of moved bytes only now, after the list of unfinished moves. In the other order, a move that ends
    // between the two queries would be missing from both.
    const now = await metadata.dataMoves.rebalancing()
    if (now === null || moving.length >= enoughFor(cluster.nodes().length)) return
    const plan = await planFor(situation, { mostMoves: PLANNED_AT_ONCE })
    let leftBytes = moving.reduce(
      (left, { bytes, k }) => left - bytes / k,
      now.leastBytes * MOST_MOVED - now.movedBytes,
    )
    const moves: BalanceMove[] = []
    for (const move of plan.moves) {
      if (move.bytes > leftBytes) continue
      leftBytes -= move.bytes
      moves.push(move)
    }
    if (moves.length > 0 || moving.length > 0) return writeIntents(options, moves, signal)
    await metadata.dataMoves.endRebalancing()
    count(progress, 'ended')
    const text = `rebalancing has ended: objects fill ${fillText(plan.fill)} of each drive`
    logger.info({ ...now, apart: plan.apart }, text)
    journal?.note({
      kind: 'rebalancing-ended',
      text: `${text}, ${formatBytes(now.movedBytes)} moved in ${formatAge(now.elapsedMs)}`,
      details: { bytes: now.movedBytes, ms: now.elapsedMs },
    })
  }
  return {
    name: 'rebalancing',
    get idleMs() {
      return isRunning ? Math.min(pauseAmong(cluster.nodes().length, RUNNING_LOOK_MS), LOOK_MS) : LOOK_MS
    },
    async round(progress, signal) {
      const now = await metadata.dataMoves.rebalancing()
      isRunning = now !== null
      figures?.set(
        'rebalancing',
        now === null
          ? null
          : { ...now, doneBytes: now.movedBytes, leftBytes: Math.max(0, now.leastBytes - now.movedBytes) },
      )
      if (now === null && beginAt === 0) return false
      const situation = await situations.now()
      const waitsFor = await balanceWaits(situation, metadata, lostData)
      if (now !== null) await metadata.dataMoves.noteBalanceWaits(waitsFor)
      if (waitsFor !== '') {
        progress.now = `waits for ${waitsFor}`
        return false
      }
      if (monotonicMs() < nextPlanMs) return false
      isRunning ||= await begin(situation, progress)
      if (isRunning) await goOn(situation, progress, signal)
      return false
    },
  }
}

/** Records the planned moves in the rows of their groups. A move that cannot begin now is planned again later. */
async function writeIntents(
  { metadata, groups }: RebalancingOptions,
  moves: readonly BalanceMove[],
  signal: AbortSignal,
): Promise<void> {
  const rows = await metadata.groups.getMany(moves.map(({ pgId }) => pgId as PgId))
  for (const { pgId, index, from, to } of moves) {
    if (signal.aborted) return
    const group = rows.get(pgId as PgId)
    // A group can have only one move at a time, so skip its other moves in this plan.
    rows.delete(pgId as PgId)
    if (group === undefined || group.incoming !== null || group.members[index] !== from) continue
    // Only a closed group can move. Seal an open group now, so that a later plan finds it closed.
    if (group.state === 'open') await groups.retire(group.id)
    if (group.state === 'closed') await metadata.groups.beginMove(group.id, index, to as DriveId, group.generation)
  }
}
