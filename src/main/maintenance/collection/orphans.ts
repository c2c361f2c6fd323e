/**
 * Removes orphans: shards that should not be on their drive according to the database (rule `orphans`). They are left
 * behind by writes that were never committed, by re-encoding, and by moves to another drive.
 *
 * Each node lists the older shards on its own drives, and looks up their blobs in the database. A possible orphan is
 * first only marked ("condemned"): its blob id and group id are recorded. Once every transaction that could still
 * commit the blob has ended, the shard is checked again, and only then removed.
 */
import { METADATA_GROUP, type BlobId, type BucketId, type DriveId, type PgId } from '../../../shared/ids.ts'
import { randomPauseMs } from '../../../shared/random-pause.ts'
import type { Native, ShardRecord } from '../../../shared/native.ts'
import type {
  BlobRow,
  DatabaseIdentity,
  MetadataPart,
  ObjectMetadata,
  PlacementGroup,
} from '../../metadata/contract.ts'
import type { PlacementGroups } from '../../placement/groups.ts'
import { count, type BackgroundTask, type Progress } from '../../tasks/background.ts'
import { eachDrive } from '../each-drive.ts'
import type { Move } from '../moves/moves.ts'
import type { RemovalGuard } from './removal-guard.ts'
import { lostDrives } from './shard-removal.ts'
import type { UnknownShards } from './unknown-shards.ts'

export interface OrphanOptions {
  native: Native
  metadata: ObjectMetadata
  groups: PlacementGroups
  guard: RemovalGuard
  /**
   * Whether the shard belongs to this task's database. A region can have several databases, and each has its own orphan
   * collection. @default always true
   */
  isOwn?: (shard: ShardRecord) => boolean
  /** Drives of this node that can be read. */
  drives(): DriveId[]
  /** Drives of all nodes that can be read. */
  reachable(): DriveId[]
  /**
   * Returns a time. Shards that were marked as orphans after that time are kept for now, because a restore of the
   * database to a moment before a re-encoding needs the blob's old shards.
   */
  deletedBeforeMs?: () => number
  /**
   * Moves a group's shard back to its old drive. This is needed when the old drive has shards that the new drive lacks.
   * Returns false if the move is not possible now.
   */
  takeBack?: (move: Move, progress: Progress, signal: AbortSignal) => Promise<boolean>
  /** Remembers for the status which drives keep shards of groups that the database has never known. */
  unknown?: UnknownShards
  /** Only shards older than this are checked. This only saves work: a wrong value cannot cause loss of data. */
  minAgeMs: number
  /** The id under which this process holds leases. */
  processId: string
  /** Returns how many nodes run orphan collection. With more nodes, each pauses longer. @default 1 */
  nodes?: () => number
}

export const PAGE = 1000
const IDLE_MS = 60_000
/** Limits the load of idle nodes: all nodes together begin at most this many rounds a second, on average. */
const IDLE_ROUNDS_PER_SECOND = 1
/**
 * After each round, the task pauses this many times as long as the round took. The task looks up every shard of every
 * drive in the database. With the pauses, it keeps a database connection busy only a tenth of the time.
 */
const REST = 9
/** In a large cluster the pauses are longer, so that all nodes together keep at most this many connections busy. */
const MOST_CONNECTIONS = 10
const LEASE_MS = 120_000

interface Pair {
  bucketId: BucketId
  blobId: BlobId
  pgId: PgId
}

const pairKey = (pair: { blobId: string; pgId: number }): string => `${pair.blobId}/${pair.pgId}`

export function orphanCollection(options: OrphanOptions): BackgroundTask {
  const { native, metadata, guard, drives, deletedBeforeMs, unknown, isOwn = () => true, nodes = () => 1 } = options
  const cursors = new Map<DriveId, string | null>()
  const takenBack = new Set<string>()
  return {
    name: 'orphan collection',
    get idleMs() {
      return randomPauseMs({ nodes: nodes(), perSecond: IDLE_ROUNDS_PER_SECOND, leastMs: IDLE_MS })
    },
    get rest() {
      return Math.max(REST, nodes() / MOST_CONNECTIONS - 1)
    },
    async round(progress, signal) {
      const database = await guard.database()
      if (database === null) {
        progress.now = `paused: ${guard.reason}`
        return false
      }
      let more = false
      await eachDrive(drives(), async (driveId) => {
        progress.now = `drive ${driveId}`
        const page = await native.listShards(driveId, cursors.get(driveId) ?? null, PAGE, Date.now() - options.minAgeMs)
        cursors.set(driveId, page.cursor)
        more ||= page.cursor !== null
        count(progress, 'records looked at', page.shards.length)
        // Skip shards that are still being written (not `sealed`). If such a write fails, its shard is removed anyway.
        const { suspects, superseded } = await suspectsOf(
          options,
          driveId,
          page.shards.filter((shard) => shard.sealed && shard.pgId !== METADATA_GROUP && isOwn(shard)),
        )
        count(progress, 'suspects', suspects.length + superseded.length)
        for (const move of await removeSuperseded(options, driveId, superseded, database, progress)) {
          // Move a shard back to this drive only once. If each of the two drives lacks some shards, the group would
          // otherwise move back and forth between them for ever.
          const name = `${move.group.id}/${move.index}/${move.to}`
          if (takenBack.has(name) || !(await options.takeBack?.(move, progress, signal))) continue
          takenBack.add(name)
          count(progress, 'members taken back')
        }
        if (suspects.length === 0) return
        const pairs = uniquePairs(suspects)
        await metadata.condemned.add(pairs)
        const removable = new Set((await metadata.condemned.judge(pairs, database, deletedBeforeMs?.())).map(pairKey))
        const shards: ShardRecord[] = []
        const generations: number[] = []
        for (const [pgId, list] of Map.groupBy(
          suspects.filter((suspect) => removable.has(pairKey(suspect))),
          (shard) => shard.pgId,
        )) {
          // Send the group's generation (the version of its drive list) with the removal. A drive that knows a newer
          // version refuses the removal, because the decision was then based on outdated information.
          const writtenMs = Math.ceil(Math.max(...list.map((shard) => shard.writtenMs)))
          const generation = await removalGeneration(options, pgId as PgId, writtenMs, database)
          if (generation === null) {
            count(progress, 'shards of unknown groups', list.length)
            unknown?.found(driveId, writtenMs)
            continue
          }
          shards.push(...list)
          generations.push(...list.map(() => generation))
        }
        if (shards.length > 0 && !(await guard.stillAllows(database))) return
        await native.deleteShards(
          driveId,
          shards.map(({ bucketId, blobId, pgId, index }) => ({ bucketId, blobId, pgId, index })),
          generations,
        )
        count(progress, 'shards removed', shards.length)
      })
      if (!more && (await metadata.leases.take('condemned rows', options.processId, LEASE_MS)))
        await forgetDone(options)
      return more
    },
  }
}

/**
 * Returns null if the database has never known the group, and no operator has confirmed the database since `writtenMs`.
 * The database may then have lost data in a restore that nobody has noticed.
 */
async function removalGeneration(
  { groups, metadata: { deletedGroups } }: OrphanOptions,
  pgId: PgId,
  writtenMs: number,
  under: DatabaseIdentity,
): Promise<number | null> {
  const known = (await groups.refresh(pgId))?.generation ?? (await deletedGroups.generation(pgId))
  if (known !== null) return known
  return (await deletedGroups.writeOff(pgId, writtenMs, under)) ? deletedGroups.generation(pgId) : null
}

/**
 * Sorts the shards of a drive into three lists:
 * - `suspects`: the blob has no row, or its row names another group;
 * - `superseded`: the group is closed, and another drive has replaced this one;
 * - `named`: all others, with their rows.
 */
export async function suspectsOf(
  { metadata }: { metadata: MetadataPart<{ blobs: 'getMany'; groups: 'getMany' }> },
  driveId: DriveId,
  shards: ShardRecord[],
): Promise<{ suspects: ShardRecord[]; superseded: ShardRecord[]; named: NamedShard[] }> {
  const byBucket = new Map<number, ShardRecord[]>()
  for (const shard of shards) {
    const list = byBucket.get(shard.bucketId)
    if (list === undefined) byBucket.set(shard.bucketId, [shard])
    else list.push(shard)
  }
  const suspects: ShardRecord[] = []
  const superseded: ShardRecord[] = []
  const named: NamedShard[] = []
  // Read the groups from the database, not from a cache. If this node was paused or cut off while a shard moved to
  // another drive, its cache still has the group's old list of drives.
  const groups = await metadata.groups.getMany(shards.map(({ pgId }) => pgId as PgId))
  for (const [bucketId, list] of byBucket) {
    const rows = await metadata.blobs.getMany(
      bucketId as BucketId,
      list.map((shard) => shard.blobId as BlobId),
    )
    for (const [i, shard] of list.entries()) {
      const group = groups.get(shard.pgId as PgId)
      if (isSuspect(shard, rows[i] ?? null)) suspects.push(shard)
      else if (group?.state === 'closed' && isFormerMember(group, shard.index, driveId)) superseded.push(shard)
      else named.push({ shard, row: rows[i]!, group })
    }
  }
  return { suspects, superseded, named }
}

interface NamedShard {
  shard: ShardRecord
  row: BlobRow
  group: PlacementGroup | undefined
}

/** Whether the drive neither holds shard `index` of the group, nor is the target of a move of that shard. */
const isFormerMember = (group: PlacementGroup, index: number, driveId: DriveId): boolean =>
  group.members[index] !== driveId && !(group.incoming?.index === index && group.incoming.drive === driveId)

/**
 * Removes the old shards from a drive that a move has replaced in its placement group. The request to the drive carries
 * the group's generation (the version of its drive list). If a move back to this drive has begun meanwhile, the drive
 * knows a higher generation and refuses.
 *
 * A shard is removed only if the new drive has it too. The new drive may lack it, because a move skips shards that it
 * cannot rebuild. The blob may then depend on the old shard, so the move should be reversed.
 * @returns the moves that would make the old drive a member of such groups again
 */
async function removeSuperseded(
  options: OrphanOptions,
  driveId: DriveId,
  shards: readonly ShardRecord[],
  under: DatabaseIdentity,
  progress: Progress,
): Promise<Move[]> {
  const { native, metadata, groups, reachable } = options
  const back: Move[] = []
  for (const [pgId, list] of Map.groupBy(shards, (shard) => shard.pgId)) {
    const group = await groups.refresh(pgId as PgId)
    if (group === null || group.state !== 'closed') continue
    for (const [index, former] of Map.groupBy(
      list.filter((shard) => isFormerMember(group, shard.index, driveId)),
      (shard) => shard.index,
    )) {
      const member = group.members[index]!
      // Keep the old shards while the new drive is unreachable, because it cannot be asked whether it has them.
      if (!reachable().includes(member)) continue
      const names = former.map(({ bucketId, blobId }) => ({ bucketId, blobId, pgId, index }))
      const held = await native.hasShards(member, names)
      const done = names.filter((_, i) => held[i])
      if (done.length < names.length) {
        count(progress, 'shards of former members kept, which the member lacks', names.length - done.length)
        if (group.incoming === null && !group.members.includes(driveId))
          back.push({ group, index, from: member, to: driveId })
      }
      if (done.length === 0 || (await metadata.exportHolds.keepFormerMembers(group.id))) continue
      if (!(await metadata.database.mayRemove(under))) continue
      if (!(await options.guard.stillAllows(under))) continue
      await native.deleteShards(
        driveId,
        done,
        done.map(() => group.generation),
      )
      count(progress, 'shards of former members removed', done.length)
    }
  }
  return back
}

const isSuspect = (shard: ShardRecord, row: BlobRow | null): boolean => row === null || row.pgId !== shard.pgId

function uniquePairs(shards: ShardRecord[]): Pair[] {
  const pairs = new Map<string, Pair>()
  for (const { bucketId, blobId, pgId } of shards) {
    pairs.set(pairKey({ blobId, pgId }), {
      bucketId: bucketId as BucketId,
      blobId: blobId as BlobId,
      pgId: pgId as PgId,
    })
  }
  return [...pairs.values()]
}

/**
 * Cleans up the table `condemned`. Each of its rows marks a blob in one placement group as a possible orphan. A row is
 * deleted when both of these are true:
 * - The group is closed, so the blob can no longer be committed to it.
 * - No drive of the group holds a shard of the blob. Drives that were declared lost are not asked.
 *
 * If the group itself was deleted, its drives are unknown. Its rows in `condemned` are then deleted by age.
 */
async function forgetDone({ native, metadata, groups, reachable }: OrphanOptions): Promise<void> {
  const here = new Set(reachable())
  const lost = await lostDrives(metadata)
  for (
    let page = await metadata.condemned.list(PAGE);
    page.length > 0;
    page = await metadata.condemned.list(PAGE, page.at(-1))
  ) {
    const closed = new Map<PgId, PlacementGroup | null>()
    for (const { pgId } of page) {
      if (closed.has(pgId)) continue
      const group = await groups.refresh(pgId)
      closed.set(pgId, group?.state === 'closed' ? group : null)
    }
    const candidates = page.flatMap((pair) => {
      const group = closed.get(pair.pgId) ?? null
      return group !== null && group.members.every((driveId) => here.has(driveId) || lost.has(driveId))
        ? [{ pair, group }]
        : []
    })
    // Ask each drive once, about everything that it may hold.
    const asked = candidates.flatMap(({ pair, group }) =>
      group.members.flatMap((driveId, index) => (lost.has(driveId) ? [] : [{ pair, driveId, index }])),
    )
    const left = new Set<Pair>()
    await Promise.all(
      [...Map.groupBy(asked, ({ driveId }) => driveId)].map(async ([driveId, list]) => {
        const held = await native.hasShards(
          driveId,
          list.map(({ pair: { bucketId, blobId, pgId }, index }) => ({ bucketId, blobId, pgId, index })),
        )
        for (const [i, { pair }] of list.entries()) if (held[i]) left.add(pair)
      }),
    )
    const done = candidates.map(({ pair }) => pair).filter((pair) => !left.has(pair))
    await metadata.condemned.forget(done)
    if (page.length < PAGE) break
  }
  await metadata.deletedGroups.forgetCondemned()
}
