/**
 * Rebuilds the shards in the repair queue: shards that a write left out, and shards that a read or scrubbing found
 * damaged. Each report gives the queue entry a new id, and the entry is removed by that id. So a shard that is reported
 * again during its repair stays in the queue (rule `repair-ids`).
 */
import { forEachOf } from '../../../shared/concurrency/for-each.ts'
import type { BlobId, BucketId, DriveId, PgId } from '../../../shared/ids.ts'
import type { Logger } from '../../../shared/logger.ts'
import type { Damage, Native } from '../../../shared/native.ts'
import type { Partition, MetadataPart, ObjectMetadata, PlacementGroup, RepairEntry } from '../../metadata/contract.ts'
import type { PlacementGroups } from '../../placement/groups.ts'
import { storedBytes } from '../../placement/reencode-blob.ts'
import { count, type BackgroundTask, type Progress } from '../../tasks/background.ts'
import { Backoff } from '../../tasks/backoff.ts'
import type { Pace } from '../../tasks/pace.ts'

export interface RepairOptions {
  native: Native
  metadata: ObjectMetadata
  groups: PlacementGroups
  logger: Logger
  /** Drives that can be written now, on all nodes. */
  drives(): DriveId[]
  /** Returns the share of the placement groups that this node repairs. @default all groups */
  partition?(): Partition
  /** Limits the rate at which this host writes for background work. @default no limit */
  pace?: Pick<Pace, 'take' | 'wrote'>
  /** How many entries one round takes. @default 200 */
  batch?: number
}

const BATCH = 200
const CONCURRENCY = 4
const IDLE_MS = 2000
/**
 * The reasons for a repair that mean "the shard is missing", not "the shard is damaged". If the drive has the shard by
 * now, such a queue entry needs no work.
 */
const MISSING: readonly RepairEntry['reason'][] = ['left-out', 'drive-lost']

export const NO_KEY = Buffer.alloc(0)

/** The name of the lease that a node holds while it moves a shard of this group. */
export const moveLease = (pgId: PgId): string => `move of group ${pgId}`

export interface ShardRepair extends BackgroundTask {
  /** Call this when a drive came back: failed repairs may succeed now. */
  retryAll(): void
}

export function shardRepair(options: RepairOptions): ShardRepair {
  const { batch = BATCH } = options
  let after: RepairEntry | null = null
  const backoff = new Backoff<number>()
  return {
    name: 'repair',
    retryAll: () => backoff.reset(),
    idleMs: IDLE_MS,
    waitsForNews: () => true,
    async round(progress, signal) {
      const entries = await options.metadata.repairs.list(batch, after, options.partition?.())
      if (entries.length === 0) {
        after = null
        return false
      }
      progress.now = `rebuilds this node's share of the shards that wait; ${backoff.size} could not be rebuilt yet`
      // The next round continues after this page. So entries that wait for an absent drive do not block the others.
      after = entries.length === batch ? entries.at(-1)! : null
      const online = new Set(options.drives())
      const known = await groupsNow(options.groups, entries)
      const repair = async (entry: (typeof entries)[number]): Promise<void> => {
        if (backoff.isDue(entry.entryId, Date.now()))
          await repairOne(options, entry, known.get(entry.pgId) ?? null, online, progress, backoff)
      }
      await forEachOf(entries, CONCURRENCY, repair, () => !signal.aborted)
      return entries.length === batch
    },
  }
}

/**
 * Reads the current drives of the placement groups that the queue entries belong to. Call it after reading the entries.
 * In the other order, a move could end in between, and a shard would be rebuilt on the replaced drive.
 */
async function groupsNow(
  groups: RepairOptions['groups'],
  entries: readonly RepairEntry[],
): Promise<ReadonlyMap<PgId, PlacementGroup | null>> {
  const ids = [...new Set(entries.map(({ pgId }) => pgId))]
  return new Map(await Promise.all(ids.map(async (id) => [id, await groups.refresh(id)] as const)))
}

async function repairOne(
  options: RepairOptions,
  entry: RepairEntry,
  group: PlacementGroup | null,
  online: ReadonlySet<DriveId>,
  progress: Progress,
  backoff: Backoff<number>,
): Promise<void> {
  const { native, metadata, logger } = options
  const row = await metadata.blobs.get(entry.bucketId, entry.blobId)
  if (row === null || row.references === 0 || row.pgId !== entry.pgId) {
    // The blob was deleted or re-encoded into another group, so drop the entry. Do not try a rebuild: garbage
    // collection may be removing the blob's shards, and each removed shard would be reported as damaged.
    await metadata.repairs.forget([entry.entryId])
    backoff.done(entry.entryId)
    return
  }
  const driveId = group?.members[entry.index]
  if (driveId === undefined || !online.has(driveId)) return
  // If this shard is being moved to another drive, skip it until the move has ended. But if no node is working on that
  // move, cancel the move and repair the shard now.
  if (group!.incoming?.index === entry.index && !(await withdrawWaitingMove(options, group!, progress))) return
  try {
    const shard = { bucketId: entry.bucketId, blobId: entry.blobId, pgId: entry.pgId, index: entry.index }
    if (!MISSING.includes(entry.reason) || !(await native.hasShards(driveId, [shard]))[0]) {
      const bytes = row.size / group!.k
      const work = group!.m > 1 ? 'repair' : 'urgent'
      await native.rebuildShard(storedBytes(row), entry.index, await options.pace?.take(bytes, work))
      options.pace?.wrote(bytes, work)
      count(progress, 'shards rebuilt')
    }
    await metadata.repairs.forget([entry.entryId])
    backoff.done(entry.entryId)
  } catch (error) {
    count(progress, 'failures')
    const times = backoff.failed(entry.entryId, Date.now())
    // The entry is retried after any error. That includes `Moved` (the group's members have changed), because the next
    // round reads the group's row again. Only the first failure is logged as a warning.
    const level = times === 1 ? 'warn' : 'debug'
    logger[level](
      { err: error, blob: entry.blobId, pg: entry.pgId, index: entry.index, times },
      'a shard could not be rebuilt, trying again later',
    )
  }
}

/**
 * Cancels the planned move of one of the group's shards to another drive, unless a node is copying that shard now.
 * Returns whether the move was cancelled. Repair cannot wait for a move that nobody works on. A move that empties a
 * drive may pause for hours, and a move that balances the drives itself waits for repair (rule `repair-first`).
 */
async function withdrawWaitingMove(
  { metadata, groups, logger }: RepairOptions,
  { id, generation, incoming }: PlacementGroup,
  progress: Progress,
): Promise<boolean> {
  if (!(await metadata.leases.take(moveLease(id), 'repair', 0)) || !(await metadata.groups.giveUpMove(id, generation)))
    return false
  await groups.reload(id)
  count(progress, 'moves given up')
  logger.info({ pg: id, ...incoming }, 'a move was given up: its shard must be repaired first')
  return true
}

/** For this long, the same damage is not reported again. */
const REPORT_AGAIN_MS = 10_000
const FLUSH_MS = 100

/**
 * Puts damaged and missing shards into the repair queue. Repeated reports within REPORT_AGAIN_MS are dropped.
 *
 * Before a missing shard is queued, its blob's row is read, because the report may be false. The blob may have been
 * deleted. Or it was re-encoded, and the reader looked in its old group, which the object's row still names.
 */
export class DamageReports {
  readonly #metadata: MetadataPart<{ repairs: 'report'; blobs: 'getMany' }>
  readonly #logger: Logger
  readonly #recent = new Map<string, number>()
  #pending: Damage[] = []
  #timer: NodeJS.Timeout | null = null
  #stopped = false
  /** How many shards were reported since the start, by reason. */
  readonly counters: Record<Damage['reason'], number> = { crc: 0, missing: 0, io: 0 }

  constructor(metadata: MetadataPart<{ repairs: 'report'; blobs: 'getMany' }>, logger: Logger) {
    this.#metadata = metadata
    this.#logger = logger
  }

  add(damage: Damage): void {
    const key = `${damage.pgId}/${damage.blobId}/${damage.index}`
    const now = Date.now()
    for (const [old, at] of this.#recent) {
      if (now - at < REPORT_AGAIN_MS) break
      this.#recent.delete(old)
    }
    if (this.#recent.has(key)) return
    this.#recent.set(key, now)
    if (damage.reason !== 'missing') this.#note(damage)
    this.#pending.push(damage)
    if (!this.#stopped) this.#timer ??= setTimeout(() => void this.flush(), FLUSH_MS)
  }

  /** Stops the timer, after one last attempt to write the waiting reports. */
  async stop(): Promise<void> {
    this.#stopped = true
    await this.flush()
  }

  /** Writes the waiting reports to the queue. If the database is away, keeps them for the next time. */
  async flush(): Promise<void> {
    if (this.#timer !== null) clearTimeout(this.#timer)
    this.#timer = null
    const batch = this.#pending
    if (batch.length === 0) return
    this.#pending = []
    try {
      const missing = await this.#missed(batch.filter(({ reason }) => reason === 'missing'))
      const damaged = [...batch.filter(({ reason }) => reason !== 'missing'), ...missing]
      if (damaged.length > 0) {
        await this.#metadata.repairs.report(
          damaged.map(({ bucketId, blobId, pgId, index, reason }) => ({
            bucketId: bucketId as BucketId,
            blobId: blobId as BlobId,
            pgId: pgId as PgId,
            index,
            reason,
          })),
        )
      }
      for (const one of missing) this.#note(one)
    } catch (error) {
      this.#logger.warn({ err: error }, 'damaged shards could not be queued for repair, trying again')
      this.#pending.unshift(...batch)
      if (!this.#stopped) this.#timer ??= setTimeout(() => void this.flush(), FLUSH_MS * 20)
    }
  }

  /** Filters reports of missing shards: keeps only those whose blob still exists in the reported placement group. */
  async #missed(missing: readonly Damage[]): Promise<Damage[]> {
    const missed: Damage[] = []
    for (const [bucketId, list] of Map.groupBy(missing, (one) => one.bucketId)) {
      const rows = await this.#metadata.blobs.getMany(
        bucketId as BucketId,
        list.map((one) => one.blobId as BlobId),
      )
      missed.push(...list.filter((one, i) => rows[i] != null && rows[i].references > 0 && rows[i].pgId === one.pgId))
    }
    return missed
  }

  #note(damage: Damage): void {
    this.counters[damage.reason]++
    this.#logger.warn({ ...damage }, 'damaged shard')
  }
}
