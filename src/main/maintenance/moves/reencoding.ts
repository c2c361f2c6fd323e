/**
 * Re-encodes blobs whose placement group protects them less well than the drives now allow. Such a group was opened
 * when there were fewer drives, or has lost a drive that no other can replace (`remedyFor` decides). The task writes
 * new shards into an open group, and then changes the group in the blob's row by compare-and-set.
 *
 * When no such group is left and drives get full, the task frees space: it converts small blobs from full copies to the
 * erasure code (oldest-copies.ts chooses them).
 */
import { forEachOf } from '../../../shared/concurrency/for-each.ts'
import { formatCount } from '../../../shared/amounts.ts'
import { filterInSlices } from '../../../shared/time-slices.ts'
import type { BlobId, BucketId, DriveId, NodeId, PgId } from '../../../shared/ids.ts'
import type { Logger } from '../../../shared/logger.ts'
import type { Native } from '../../../shared/native.ts'
import type { BlobRow, DatabaseIdentity, MetadataPart, PlacementGroup } from '../../metadata/contract.ts'
import { targetOf } from '../../placement/class-aim.ts'
import type { PlacementGroups } from '../../placement/groups.ts'
import { reencodeBlob } from '../../placement/reencode-blob.ts'
import { NEARLY_FULL } from '../../placement/reencoding-reserve.ts'
import { membersToSpare, remedyFor } from '../../placement/remedy.ts'
import { count, type BackgroundTask, type Progress } from '../../tasks/background.ts'
import type { ClusterView } from '../../tasks/cluster-view.ts'
import { DriveSituations, type Situation } from '../repair/drive-situation.ts'
import type { Pace, PacedWork } from '../../tasks/pace.ts'
import { OldestCopies } from './oldest-copies.ts'
import { Room } from './room.ts'
import { ownPartition } from '../../tasks/partitions.ts'

export interface ReencodingOptions {
  native: Pick<Native, 'reencodeBlob'>
  metadata: MetadataPart<{
    database: 'identity'
    nodes: 'list'
    drives: 'list'
    groups: 'ofPartition'
    blobs: 'ofGroup' | 'get' | 'move'
    exportHolds: 'sinceMs'
  }>
  groups: PlacementGroups
  cluster: ClusterView
  logger: Logger
  /** How long a node must have been gone before its data is re-encoded. The delay avoids this work for a reboot. */
  delayMs: number
  /** Limits the rate at which this host writes for background work. @default no limit */
  pace?: Pick<Pace, 'take' | 'wrote'>
  /**
   * Returns a time. Shards that became unused after that time still take space, because they are kept for a restore of
   * the database. @default no shard is kept for a restore
   */
  deletedBeforeMs?: () => number
  /** How many blobs one round takes. @default 100 */
  batch?: number
}

export interface Reencoding extends BackgroundTask {
  /** The groups that this node could not re-encode for lack of space, each with a drive that was too full. */
  readonly noRoom: ReadonlyMap<PgId, DriveId>
  warnings(): string[]
}

const IDLE_MS = 5000
const BATCH = 100
const CONCURRENCY = 4
/**
 * How many blobs that are stored as full copies are re-encoded at once. The number is high because they are small, so
 * most of the time is spent waiting for disk flushes and commits.
 */
const COPIES_CONCURRENCY = 16
/** How long to wait before retrying a group that lacked free space. Space returns as old shards are removed. */
const ROOM_AGAIN_MS = 30_000

/** The state of one pass over all groups. A pass tries each blob once, so failing blobs do not block the others. */
class Pass {
  readonly reached = new Map<PgId, { bucketId: BucketId; blobId: BlobId }>()
  readonly done = new Set<PgId>()
  readonly room: Room

  constructor(cluster: ClusterView) {
    this.room = new Room(cluster)
  }
}

export const reencoding = (options: ReencodingOptions): Reencoding => new ReencodingTask(options)

class ReencodingTask implements Reencoding {
  readonly name = 're-encoding'
  readonly idleMs = IDLE_MS
  readonly noRoom = new Map<PgId, DriveId>()
  readonly #options: ReencodingOptions
  readonly #situations: DriveSituations
  readonly #copies: OldestCopies
  /** For each group: when this task last checked whether the drives have space to re-encode it. */
  readonly #roomSeenMs = new Map<PgId, number>()
  /** Closed groups without data. They are deleted, not re-encoded. */
  #emptied = new Set<PgId>()
  /** How many groups this node must re-encode. */
  #groupsLeft = 0
  #pass: Pass

  constructor(options: ReencodingOptions) {
    this.#options = options
    this.#situations = new DriveSituations(options)
    this.#copies = new OldestCopies(options)
    this.#pass = new Pass(options.cluster)
  }

  /**
   * While the region is idle, the scheduler gives a task a long pause if this returns true (tasks/background.ts). It
   * returns false while groups remain to be re-encoded, so that blobs that have failed are retried soon.
   */
  readonly waitsForNews = (): boolean => this.#groupsLeft === 0 && this.#copies.groupsLeft === 0

  readonly round = async (progress: Progress, signal: AbortSignal): Promise<boolean> => {
    const { metadata, groups, cluster } = this.#options
    if (groups.code === null) return false
    const database = await metadata.database.identity()
    const situation = await this.#situations.now()
    const closed = await metadata.groups.ofPartition(ownPartition(cluster), { states: ['closed'] })
    const round: Round = { options: this.#options, situation, database, progress, signal }
    return (await this.#reencodeWeak(closed, round)) || this.#reencodeCopies(closed, round)
  }

  warnings(): string[] {
    if (!this.#options.groups.space.isNearlyFull || this.#copies.groupsLeft === 0) return []
    return [NEARLY_FULL]
  }

  /** Re-encodes one batch of blobs from the group that is closest to data loss. Returns whether more work is left. */
  async #reencodeWeak(closed: readonly PlacementGroup[], round: Round): Promise<boolean> {
    const pass = this.#pass
    const weak = await this.#weakGroups(closed, round.situation)
    this.#groupsLeft = weak.length
    this.#forgetRoomExcept(new Set(weak.map(({ id }) => id)))
    let more = false
    for (const group of weak) {
      if (pass.done.has(group.id) || !(await this.#hasRoom(group))) continue
      const rows = await this.#nextBlobs(group)
      more ||= !pass.done.has(group.id)
      if (rows.length === 0) continue
      const { k, m } = targetOf(group, round.situation).code!
      round.progress.now =
        `group ${group.id} (${group.k}+${group.m}) into ${k}+${m}: ` +
        `this node has ${formatCount(weak.length, 'group')} to re-encode`
      const work = membersToSpare(group, round.situation) > 0 ? 'repair' : 'urgent'
      const { full } = await new Batch({ ...round, room: pass.room, from: group, work }).run(rows, CONCURRENCY)
      if (full !== null) {
        pass.done.add(group.id)
        this.noRoom.set(group.id, full)
      }
      return true
    }
    if (!more) this.#pass = new Pass(this.#options.cluster)
    return more
  }

  /**
   * Converts one batch of full copies to the erasure code, if drives need the space. Returns false if it found none.
   */
  async #reencodeCopies(closed: readonly PlacementGroup[], round: Round): Promise<boolean> {
    const { groups, batch = BATCH } = this.#options
    const copies = this.#copies
    const next = await copies.next(closed, round.situation, batch)
    if (next === null) return false
    const { group, rows } = next
    const { k, m } = targetOf(group, round.situation).code!
    round.progress.now = `full copies of group ${group.id} into ${k}+${m}, because drives are getting full`
    await groups.ensure(group.id)
    const moving = new Batch({ ...round, room: copies.room, from: group, work: 'planned' })
    const { full, movedBytes } = await moving.run(rows, COPIES_CONCURRENCY)
    copies.released(group, movedBytes)
    count(round.progress, 'bytes of full copies', movedBytes)
    if (full !== null) {
      copies.skip(group)
      round.progress.now = `full copies wait for free space on drive ${full}`
    }
    return true
  }

  /** The readable groups that must be re-encoded. Those that can lose the fewest members come first. */
  async #weakGroups(closed: readonly PlacementGroup[], situation: Situation): Promise<PlacementGroup[]> {
    const reachable = new Set(this.#options.cluster.reachable())
    const before = this.#emptied
    this.#emptied = new Set()
    const found = await filterInSlices(closed, (group) => {
      if (before.has(group.id)) {
        this.#emptied.add(group.id)
        return false
      }
      return (
        remedyFor(group, situation).kind === 're-encode' &&
        group.members.filter((driveId) => reachable.has(driveId)).length >= group.k
      )
    })
    return found.sort((a, b) => membersToSpare(a, situation) - membersToSpare(b, situation))
  }

  /**
   * Returns the group's next batch of blobs in this pass. Leaves out deleted blobs: garbage collection removes them.
   */
  async #nextBlobs({ id }: PlacementGroup): Promise<BlobRow[]> {
    const { metadata, groups, batch = BATCH } = this.#options
    const { reached, done } = this.#pass
    const rows = await metadata.blobs.ofGroup(id, reached.get(id) ?? null, batch)
    // An empty group may have been deleted since the round began.
    if (rows.length > 0) await groups.ensure(id)
    const last = rows.at(-1)
    if (last === undefined && !reached.has(id)) this.#emptied.add(id)
    if (rows.length < batch || last === undefined) done.add(id)
    else reached.set(id, last)
    return rows.filter(({ references }) => references > 0)
  }

  /** Whether the drives have room for the group's first blob. The answer is cached for ROOM_AGAIN_MS. */
  async #hasRoom({ id, storageClass }: PlacementGroup): Promise<boolean> {
    const { metadata, cluster, batch = BATCH } = this.#options
    if (performance.now() - (this.#roomSeenMs.get(id) ?? -Infinity) > ROOM_AGAIN_MS) {
      this.#roomSeenMs.set(id, performance.now())
      const row = (await metadata.blobs.ofGroup(id, null, batch)).find(({ references }) => references > 0)
      const full = row === undefined ? null : await fullDrive(this.#options, new Room(cluster), row, storageClass)
      if (full === null) this.noRoom.delete(id)
      else this.noRoom.set(id, full)
    }
    return !this.noRoom.has(id)
  }

  #forgetRoomExcept(kept: ReadonlySet<PgId>): void {
    for (const id of [...this.#roomSeenMs.keys()].filter((one) => !kept.has(one))) {
      this.#roomSeenMs.delete(id)
      this.noRoom.delete(id)
    }
  }
}

/** Checks whether the blob's new shards would fit. Returns a target drive that is too full, or null if all fit. */
async function fullDrive(
  { groups }: ReencodingOptions,
  room: Room,
  row: BlobRow,
  storageClass: string,
): Promise<DriveId | null> {
  const { group, release } = await groups.take(row.blobId, storageClass)
  release()
  return room.take(group.members, row.size / group.k)
}

/** What the steps of one round work with. */
interface Round {
  options: ReencodingOptions
  /** The state of the drives at the start of the round. The groups to re-encode are chosen from it. */
  situation: Situation
  database: DatabaseIdentity
  progress: Progress
  signal: AbortSignal
}

interface BatchInput extends Round {
  room: Room
  from: PlacementGroup
  work: PacedWork
}

/** Re-encodes some blobs of one group. */
class Batch {
  readonly #input: BatchInput
  /**
   * The group's drives that count as gone for good, and those of their nodes that are gone too. If one of these drives
   * or nodes comes back, the batch stops.
   */
  readonly #goneDrives: readonly DriveId[]
  readonly #goneNodes: readonly NodeId[]
  #full: DriveId | null = null

  constructor(input: BatchInput) {
    this.#input = input
    const { gone, known } = input.situation
    this.#goneDrives = input.from.members.filter((driveId) => gone.has(driveId))
    this.#goneNodes = this.#goneDrives
      .map((driveId) => known.get(driveId)!.nodeId as NodeId)
      .filter((nodeId) => input.options.cluster.isGone(nodeId))
  }

  /**
   * Re-encodes the blobs, and returns their total size as `movedBytes`. If a target drive has no space left, stops
   * early and returns that drive as `full`. Otherwise `full` is null.
   */
  async run(rows: readonly BlobRow[], concurrency: number): Promise<{ full: DriveId | null; movedBytes: number }> {
    const { options, progress } = this.#input
    let movedBytes = 0
    const reencode = async (row: BlobRow): Promise<void> => {
      try {
        if (!(await this.#reencode(row))) return
        movedBytes += row.size
        count(progress, 'blobs')
        count(progress, 'bytes', row.size)
      } catch (error) {
        count(progress, 'failures')
        options.logger.warn(
          { err: error, blob: row.blobId, pg: row.pgId },
          'a blob could not be re-encoded, trying again later',
        )
      }
    }
    await forEachOf(rows, concurrency, reencode, () => this.#goesOn())
    return { full: this.#full, movedBytes }
  }

  /**
   * Whether the batch should continue. It stops on an abort, when a drive is full, or when a gone node or drive comes
   * back. A batch may take hours, and the returned drive may make the rest of it unnecessary.
   */
  #goesOn(): boolean {
    const {
      options: { cluster },
      signal,
    } = this.#input
    const isBack =
      this.#goneNodes.some((nodeId) => !cluster.isGone(nodeId)) ||
      this.#goneDrives.some((driveId) => cluster.reachable().includes(driveId))
    return !signal.aborted && this.#full === null && !isBack
  }

  #reencode(row: BlobRow): Promise<boolean> {
    const { options, situation, database, room, work, from } = this.#input
    const { code } = targetOf(from, situation)
    return reencodeBlob(options, row, {
      storageClass: from.storageClass,
      // Only the conversion that frees space is planned work.
      allowsCopies: from.fullCopies && work !== 'planned' && situation.classes !== undefined,
      work,
      admits: (group) => {
        // Skip the blob if the erasure code for new blobs has changed since the batch began. A later round decides again.
        if (group.m !== code?.m || (group.k !== code.k && !group.fullCopies)) return false
        this.#full ??= room.take(group.members, row.size / group.k)
        return this.#full === null
      },
      commit: async (to, missing) =>
        (await options.metadata.blobs.move(row.bucketId, row.blobId, row.pgId, to, missing, database))
          ? 'moved'
          : 'refused',
    })
  }
}
