/**
 * Moves shards from one drive to another (rules `generations` and `moves`). The drives of a placement group are its
 * members. A move replaces one member of a closed group, which is a group that takes no new blobs. It has three steps:
 * 1. Record the move: write the shard index and the new drive into the group's row. This raises the group's generation
 *    (its version number). The new drive is told the generation before any data is written.
 * 2. List the group's blobs, and copy or rebuild the shard of each blob on the new drive.
 * 3. Replace the member in the group's row by compare-and-set. orphans.ts later removes the old drive's shards.
 *
 * Moves off dead drives come first, then moves for drains, to the kind of a storage class, and for rebalancing. All but
 * the first are "planned" moves. They stop within seconds when another drive dies, and later continue with the shards that the new drive still
 * lacks.
 *
 * A recorded move is cancelled if the old member comes back, if the drain or rebalancing is cancelled, or if the new
 * drive goes out of use. repair.ts also cancels a move that delays the repair of a shard. Groups without blobs are not
 * moved, but deleted (empty-groups.ts).
 */
import { forEachOf } from '../../../shared/concurrency/for-each.ts'
import { formatCount } from '../../../shared/amounts.ts'
import type { BlobId, BucketId, DriveId, PgId } from '../../../shared/ids.ts'
import { filterInSlices } from '../../../shared/time-slices.ts'
import type { Logger } from '../../../shared/logger.ts'
import { monotonicMs } from '../../../shared/monotonic.ts'
import { nativeErrorKind, type Native } from '../../../shared/native.ts'
import type { BlobRow, DatabaseIdentity, MetadataPart, PlacementGroup } from '../../metadata/contract.ts'
import { isStray } from '../../placement/class-aim.ts'
import type { PlacementGroups } from '../../placement/groups.ts'
import { storedBytes } from '../../placement/reencode-blob.ts'
import { isDead, membersToSpare, remedyFor } from '../../placement/remedy.ts'
import { count, pauseAmong, type BackgroundTask, type Progress } from '../../tasks/background.ts'
import type { ClusterView } from '../../tasks/cluster-view.ts'
import { DriveSituations, type Situation } from '../repair/drive-situation.ts'
import { EmptyClosedGroups } from '../collection/empty-groups.ts'
import { LostData } from '../repair/lost-data.ts'
import { moveLease } from '../repair/repair.ts'
import type { Pace } from '../../tasks/pace.ts'
import { balanceWaits } from './rebalancing.ts'
import { Room } from './room.ts'
import { isMine, ownPartition } from '../../tasks/partitions.ts'
import { tellGeneration } from '../collection/shard-removal.ts'

export interface MoveOptions {
  native: Pick<Native, 'rebuildShardOn' | 'hasShards' | 'deleteShards'>
  metadata: MetadataPart<{
    database: 'identity'
    nodes: 'list'
    drives: 'list'
    groups: 'ofPartition' | 'onDrives' | 'beginMove' | 'giveUpMove' | 'replaceMember'
    blobs: 'ofGroup'
    leases: 'take'
    repairs: 'report' | 'list'
    dataMoves: 'rebalancing' | 'noteMoved'
  }>
  groups: Pick<PlacementGroups, 'reload' | 'slots' | 'slotsWith'>
  cluster: ClusterView
  logger: Logger
  /** How long a node must have been gone before its data is rebuilt elsewhere. The delay lets a node reboot. */
  delayMs: number
  /** Whether re-encoding this group has recently failed for lack of free space. @default false */
  noRoom?(pgId: PgId): boolean
  /** Called when a move has ended or was withdrawn, so that other threads and nodes can be told. */
  moved(pgId: PgId): void
  /** Limits the rate at which this host writes for background work. @default no limit */
  pace?: Pick<Pace, 'take' | 'wrote'>
  /** How many blobs one query lists. @default 200 */
  batch?: number
  /** The duration of the lease on a group. The node renews the lease while it works. @default 30 s */
  leaseMs?: number
  /**
   * How often moves for drains and rebalancing check the state of the drives, so that they can stop when a drive dies.
   * A large cluster checks less often. @default 5 s
   */
  planTtlMs?: number
}

const IDLE_MS = 5000
const BATCH = 200
const CONCURRENCY = 4
/** How many groups are repaired at once. One group uses only a few drives, so several keep more drives busy. */
const GROUPS_AT_ONCE = 4
const LEASE_MS = 30_000
const PLAN_TTL_MS = 5000

/** The move of shard `index` of all blobs in a group from one drive to another. */
export interface Move {
  group: PlacementGroup
  index: number
  from: DriveId
  to: DriveId
  /** Set for drains and rebalancing. The old drive still works, and stays a member until all its shards are copied. */
  planned?: boolean
  /** True if the group has no redundancy left: one more lost drive would lose data. */
  urgent?: boolean
}

export function shardMoves(options: MoveOptions): BackgroundTask {
  const { metadata, cluster } = options
  const situations = new DriveSituations(options)
  const emptied = new EmptyClosedGroups(metadata)
  const lostData = new LostData(metadata)
  return {
    name: 'moves',
    idleMs: IDLE_MS,
    waitsForNews: () => true,
    async round(progress, signal) {
      const database = await metadata.database.identity()
      const situation = await situations.now()
      const round: Round = { options, situations, emptied, lostData, database, situation, progress }
      await withdrawNeedlessMoves(options, situation, emptied, progress)
      const { gone, lost, drained, classes } = situation
      if (gone.size === 0 && lost.size === 0 && drained.size === 0 && classes === undefined) emptied.clear()
      else {
        const closed = await metadata.groups.ofPartition(ownPartition(cluster), {
          states: ['closed'],
          ...(drained.size > 0 ? { sizes: true } : {}),
        })
        if (await replaceDead(round, closed, signal)) return true
        if (await untilLoss(round, signal, (running) => movePlanned(round, closed, running))) return true
      }
      return untilLoss(round, signal, (running) => rebalance(round, running))
    },
  }
}

/** What the steps of one round work with. */
interface Round {
  options: MoveOptions
  situations: DriveSituations
  emptied: EmptyClosedGroups
  lostData: LostData
  database: DatabaseIdentity
  /** The state of the drives when the round began. */
  situation: Situation
  progress: Progress
}

const planTtlMs = (options: MoveOptions): number =>
  pauseAmong(options.cluster.nodes().length, options.planTtlMs ?? PLAN_TTL_MS)

/** Runs one move, and returns whether it finished. A failure is only logged, and the next round tries again. */
async function tryMove(
  { options, database, progress }: Round,
  move: Move,
  why: string,
  signal: AbortSignal,
): Promise<boolean> {
  progress.now = `group ${move.group.id}, shard ${move.index}: ${why}`
  try {
    return await moveShards(options, move, database, progress, signal)
  } catch (error) {
    count(progress, 'failures')
    options.logger.warn(
      { err: error, pg: move.group.id, index: move.index },
      'a shard could not be moved, trying again later',
    )
    return false
  }
}

/**
 * Runs `work`, which moves shards for a drain or a rebalancing, and aborts it if another drive dies. The repair of that
 * drive must not wait, and one move of a large group may take an hour. Returns whether there is more to do.
 */
async function untilLoss(
  { options, situations, situation }: Round,
  signal: AbortSignal,
  work: (signal: AbortSignal) => Promise<boolean>,
): Promise<boolean> {
  const loss = new AbortController()
  const look = async (): Promise<void> => {
    const { gone, lost } = await situations.now()
    if ([...gone, ...lost].some((driveId) => !isDead(driveId, situation))) loss.abort()
  }
  // Ignore errors of this check. If the database is unreachable, the moves fail too, and report the error.
  const looking = setInterval(() => void look().catch(() => {}), planTtlMs(options))
  try {
    return (await work(AbortSignal.any([signal, loss.signal]))) || loss.signal.aborted
  } finally {
    clearInterval(looking)
  }
}

/**
 * Rebuilds the shards of dead drives on other drives, first for the groups that are closest to data loss. Returns
 * whether any dead drive was replaced in a group.
 */
async function replaceDead(round: Round, closed: readonly PlacementGroup[], signal: AbortSignal): Promise<boolean> {
  const { options, situations, emptied, situation: first, progress } = round
  const waiting = (
    await filterInSlices(closed, (group) => group.members.some((driveId) => isDead(driveId, first)))
  ).sort((a, b) => membersToSpare(a, first) - membersToSpare(b, first))
  let moved = false
  let left = 0
  const moveGroup = async (group: (typeof waiting)[number]): Promise<void> => {
    if (planMove(options, group, first) === null) {
      if (remedyFor(group, first, options.noRoom?.(group.id)).kind === 'none') left++
      return
    }
    // Skip empty groups, and groups that have become another node's work since the round began.
    if (!isMine(options.cluster, group.id) || (await emptied.has(group.id))) return
    // Plan the move again with the present state of the drives. Earlier groups may have taken hours, and a node that
    // has come back meanwhile keeps its shards.
    const move = planMove(options, group, await situations.now())
    if (move === null) return
    const urgent = membersToSpare(group, first) <= 0
    const why = `${formatCount(waiting.length, 'group of this node has', 'groups of this node have')} members on drives that are gone`
    if (await tryMove(round, { ...move, urgent }, why, signal)) moved = true
  }
  await forEachOf(waiting, GROUPS_AT_ONCE, moveGroup, () => !signal.aborted)
  if (left > 0)
    progress.now =
      `${formatCount(left, 'group of this node has', 'groups of this node have')} a member on a drive that is gone, ` +
      `and the drives that are left can do no better`
  return moved
}

/** Moves shards off drained drives, and then to the kind of drive of their class. Returns whether it has moved any. */
async function movePlanned(round: Round, closed: readonly PlacementGroup[], signal: AbortSignal): Promise<boolean> {
  const { options, emptied, situation } = round
  const endMs = monotonicMs() + planTtlMs(options)
  let moved = false
  const isDrained = ({ members }: PlacementGroup): boolean => members.some((driveId) => situation.drained.has(driveId))
  const waiting = await filterInSlices(closed, (group) =>
    group.members.some((_, at) => mustLeave(group, at, situation)),
  )
  for (const group of waiting.sort((a, b) => Number(isDrained(b)) - Number(isDrained(a)))) {
    if (signal.aborted || monotonicMs() > endMs) return moved
    const move = planMove(options, group, situation)
    if (move?.planned !== true || (await emptied.has(group.id))) continue
    const why = `its drive ${move.from} is ${isDrained(group) ? 'drained' : `not of the kind of ${group.storageClass}`}`
    moved = (await tryMove(round, move, why, signal)) || moved
  }
  return moved
}

const mustLeave = (group: PlacementGroup, index: number, situation: Situation): boolean =>
  situation.drained.has(group.members[index]!) || isStray(group, index, situation)

/** Carries out the moves that rebalancing.ts has recorded in the rows of groups. Returns whether any has finished. */
async function rebalance(round: Round, signal: AbortSignal): Promise<boolean> {
  const { options, lostData, situation } = round
  const { metadata, cluster } = options
  if ((await metadata.dataMoves.rebalancing()) === null) return false
  const takes = new Set(situation.placeable.map(({ driveId }) => driveId))
  const begun = (await metadata.groups.ofPartition(ownPartition(cluster), { states: ['closed'], sizes: true })).filter(
    ({ incoming }) => incoming !== null && takes.has(incoming.drive),
  )
  if (begun.length === 0 || (await balanceWaits(situation, metadata, lostData)) !== '') return false
  const endMs = monotonicMs() + planTtlMs(options)
  let moved = false
  for (const group of begun) {
    if (signal.aborted || monotonicMs() > endMs) return moved
    const { index, drive } = group.incoming!
    const move = { group, index, from: group.members[index]!, to: drive, planned: true }
    if (!(await tryMove(round, move, 'the drives are evened out', signal))) continue
    await metadata.dataMoves.noteMoved(group.bytes / group.k)
    moved = true
  }
  return moved
}

/** Cancels begun moves that are not needed any more. Orphan collection removes the shards that were already copied. */
async function withdrawNeedlessMoves(
  { metadata, groups, cluster, logger, moved }: MoveOptions,
  situation: Situation,
  emptied: EmptyClosedGroups,
  progress: Progress,
): Promise<void> {
  const begun = (await metadata.groups.ofPartition(ownPartition(cluster), { states: ['closed'] })).filter(
    ({ incoming }) => incoming !== null,
  )
  if (begun.length === 0) return
  const back = new Set(
    (await metadata.nodes.list())
      .filter((node) => node.lease === 'held' && !cluster.isGone(node.nodeId))
      .map(({ nodeId }) => nodeId),
  )
  const there = new Set(
    (await metadata.drives.list())
      .filter(
        ({ nodeId, state, drain, awayMs }) =>
          state === 'active' && drain === null && awayMs === null && back.has(nodeId),
      )
      .map(({ driveId }) => driveId),
  )
  const rebalances = (await metadata.dataMoves.rebalancing()) !== null
  const placeable = new Set(cluster.placeable().map(({ driveId }) => driveId))
  for (const group of begun) {
    const { id, generation, members, incoming } = group
    const { index, drive } = incoming!
    // While a rebalancing runs, do not cancel its moves, even for an empty group. The byte count in a group's row can
    // be above 0 although no blob is left. So the rebalancing would plan the same move again.
    if (rebalances && placeable.has(drive)) continue
    const mayStay = there.has(members[index]!) && !isStray(group, index, situation)
    const needless = mayStay || isDead(drive, situation) || situation.drained.has(drive) || (await emptied.has(id))
    if (!needless || !(await metadata.groups.giveUpMove(id, generation))) continue
    await groups.reload(id)
    moved(id)
    count(progress, 'moves given up')
    logger.info(
      { pg: id, ...incoming },
      'a move was given up: the member is back, the new drive is out of use, or the group holds nothing',
    )
  }
}

/** Returns the next move for a group. Returns null if the group needs no move, or should be re-encoded instead. */
function planMove(options: MoveOptions, group: PlacementGroup, situation: Situation): Move | null {
  const { placeable } = situation
  const lacksMember = group.members.some((driveId) => isDead(driveId, situation))
  // The shard of a dead drive may go to any drive that takes shards. The shard of a drained drive is not urgent, so it
  // goes only to a drive that then still has room for new writes.
  const room = new Room(options.cluster)
  const roomy = lacksMember
    ? situation
    : {
        ...situation,
        placeable: placeable.filter(({ driveId }) => room.take([driveId as DriveId], group.bytes / group.k) === null),
      }
  const remedy = remedyFor(group, roomy, options.noRoom?.(group.id))
  if (remedy.kind === 'none') return null
  // If the group's row already records a move, continue it, as long as its target drive still takes shards. But if a
  // drive of the group is dead, that drive is replaced first, and a move off a drained drive must wait.
  const { incoming } = group
  const from = incoming === null ? undefined : group.members[incoming.index]!
  if (
    incoming !== null &&
    from !== undefined &&
    (lacksMember ? isDead(from, situation) : mustLeave(group, incoming.index, situation)) &&
    placeable.some((drive) => drive.driveId === incoming.drive)
  ) {
    return { group, index: incoming.index, from, to: incoming.drive, planned: !lacksMember }
  }
  if (remedy.kind !== 'move') return null
  return {
    group,
    index: remedy.index,
    from: group.members[remedy.index]!,
    to: remedy.to as DriveId,
    planned: !lacksMember,
  }
}

/**
 * Moves one shard of every blob in a group to another drive, while holding the group's lease. Returns true if the new
 * drive has replaced the old one in the group.
 */
export async function moveShards(
  options: MoveOptions,
  move: Move,
  database: DatabaseIdentity,
  progress: Progress,
  signal: AbortSignal,
): Promise<boolean> {
  const { metadata, cluster, leaseMs = LEASE_MS } = options
  const renew = (): Promise<boolean> => metadata.leases.take(moveLease(move.group.id), cluster.processId, leaseMs)
  if (!(await renew())) return false
  // Renew the lease on a timer, because a large blob may take longer than the lease lasts. If a renewal fails, a second
  // node may start the same move. That wastes work, but does not damage data.
  const renewal = setInterval(() => void renew().catch(() => false), leaseMs / 3)
  try {
    return await replaceMember(options, move, database, progress, signal)
  } finally {
    clearInterval(renewal)
  }
}

async function replaceMember(
  options: MoveOptions,
  move: Move,
  database: DatabaseIdentity,
  progress: Progress,
  signal: AbortSignal,
): Promise<boolean> {
  const { group, index, from, to } = move
  const { native, metadata, groups, logger, batch = BATCH } = options
  const begun = await metadata.groups.beginMove(group.id, index, to, group.generation)
  if (begun === null) return false
  // `beginMove` has raised the group's generation (version number). Tell the new drive before asking which shards it
  // has. It may hold old shards of this group, which orphan collection is about to remove. Once the drive knows the new
  // generation, it refuses that removal, so the shards that it reports will stay.
  await groups.reload(group.id)
  await tellGeneration(native, to, begun)
  for (let after: { bucketId: BucketId; blobId: BlobId } | null = null; ;) {
    const rows: BlobRow[] = await metadata.blobs.ofGroup(group.id, after, batch)
    await copyAll(
      options,
      move,
      rows.filter((row) => row.references > 0),
      progress,
      signal,
    )
    if (signal.aborted) return false
    if (rows.length < batch) break
    after = rows.at(-1)!
  }
  if (!(await metadata.groups.replaceMember(group.id, index, from, to, begun.generation, database))) return false
  await groups.reload(group.id)
  options.moved(group.id)
  count(progress, 'members replaced')
  logger.info({ pg: group.id, index, from, to }, 'a member of a placement group was replaced')
  return true
}

/** Writes the blobs' shards to the new drive. A shard that cannot be copied from the old drive is rebuilt. */
async function copyAll(
  { native, metadata, cluster, pace }: MoveOptions,
  { group, index, from, to, planned, urgent }: Move,
  rows: readonly BlobRow[],
  progress: Progress,
  signal: AbortSignal,
): Promise<void> {
  const held = await native.hasShards(
    to,
    rows.map(({ bucketId, blobId, pgId }) => ({ bucketId, blobId, pgId, index })),
  )
  const queue = rows.filter((_, i) => !held[i])
  const work = planned === true ? 'planned' : urgent === true ? 'urgent' : 'repair'
  const others = group.members.filter((_, at) => at !== index)
  const enoughAnswer = (): boolean => {
    const reachable = new Set(cluster.reachable())
    return others.filter((driveId) => reachable.has(driveId)).length >= group.k
  }
  const rebuild = async (row: (typeof queue)[number]): Promise<void> => {
    const { bucketId, blobId, pgId } = row
    try {
      const givesWay = await pace?.take(row.size / group.k, work)
      await native.rebuildShardOn(storedBytes(row), index, to, givesWay)
      pace?.wrote(row.size / group.k, work)
      count(progress, 'shards')
      count(progress, 'bytes', row.size)
    } catch (error) {
      // In a drain or rebalancing, the old drive still works. Never skip a shard that it may hold, because the blob
      // could become unreadable when that drive leaves the group.
      const isNeeded =
        planned === true &&
        (!cluster.reachable().includes(from) ||
          (await native.hasShards(from, [{ bucketId, blobId, pgId, index }]))[0] === true)
      if (nativeErrorKind(error) !== 'ShardsUnavailable' || !enoughAnswer() || isNeeded) {
        // Fail the whole move, so that the old drive stays in the group and the move is retried later. This matters
        // even for a dead drive: if fewer than k other drives of the group answer, its return may be the only way to
        // read the blobs.
        throw error
      }
      // The drives answer, but this one blob has too few shards for a rebuild. Queue it for repair and continue, so
      // that the other blobs get their shards.
      await metadata.repairs.report([{ bucketId, blobId, pgId, index, reason: 'drive-lost' }])
      count(progress, 'shards left to repair')
    }
  }
  await forEachOf(queue, CONCURRENCY, rebuild, () => !signal.aborted)
}
