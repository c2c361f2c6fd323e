/**
 * Small blobs are stored as full copies, which take more space than the erasure code. When drives get full, these blobs
 * are re-encoded (rule `copies-give-way`). This file chooses which: the oldest first, and only as many as the drives
 * need.
 */
import { timeOfBlob, type DriveId, type PgId } from '../../../shared/ids.ts'
import { monotonicMs } from '../../../shared/monotonic.ts'
import { filterInSlices } from '../../../shared/time-slices.ts'
import type { BlobRow, MetadataPart, PlacementGroup } from '../../metadata/contract.ts'
import { WANTED_FREE_FRACTION } from '../../placement/full-copies.ts'
import type { PlacementGroups } from '../../placement/groups.ts'
import { drivesInService, mayGiveUpCopies } from '../../placement/remedy.ts'
import type { ClusterView } from '../../tasks/cluster-view.ts'
import type { Situation } from '../repair/drive-situation.ts'
import { ReleasedSpace } from './released-space.ts'
import { Room } from './room.ts'

export interface OldestCopiesOptions {
  metadata: MetadataPart<{ blobs: 'ofGroup'; exportHolds: 'sinceMs' }>
  groups: Pick<PlacementGroups, 'space' | 'codeOf'>
  cluster: ClusterView
  /**
   * Returns a time. Shards that became unused after that time still take space, because they are kept for a restore of
   * the database. @default no shard is kept for a restore
   */
  deletedBeforeMs?: () => number
}

/**
 * The fraction of each drive that must stay free while full copies are re-encoded. It is small, because this work frees
 * more space than it uses.
 */
const KEPT_FREE_FRACTION = 0.005
/**
 * Nodes announce the free space of their drives with a delay, so this node subtracts its own recent writes (`Room`).
 * That count is reset after this time, when the announced free space includes those writes.
 */
const ROOM_TTL_MS = 30_000
/**
 * Each step re-encodes about 1/STEPS_PER_GROUP of one group, and then turns to the group with the oldest blobs. So
 * blobs of the same age are re-encoded together, across all groups. This frees space sooner: a drive stores such blobs
 * in the same segment files, and compacts a segment only when much of it is unused.
 */
const STEPS_PER_GROUP = 32
const LEAST_STEP_BLOBS = 4

export class OldestCopies {
  readonly #options: OldestCopiesOptions
  /** For each group: the last blob that `next` has returned in this pass. A pass visits each blob once. */
  readonly #reached = new Map<PgId, BlobRow>()
  /** For each group: the creation time of the last blob that `next` has returned. It is kept between passes. */
  readonly #reachedMs = new Map<PgId, number>()
  readonly #done = new Set<PgId>()
  /** Closed groups that were found empty. They get no new blobs, so they need no further checks. */
  #emptied = new Set<PgId>()
  readonly #released: ReleasedSpace
  #room: { room: Room; sinceMs: number } | null = null
  #groupsLeft = 0

  constructor(options: OldestCopiesOptions) {
    this.#options = options
    this.#released = new ReleasedSpace(options.deletedBeforeMs)
  }

  /** How many groups of this node have full copies on drives that need room. */
  get groupsLeft(): number {
    return this.#groupsLeft
  }

  /** Tracks how much free space on each drive the re-encoded shards may still use. */
  get room(): Room {
    if (this.#room === null || monotonicMs() - this.#room.sinceMs > ROOM_TTL_MS)
      this.#room = { room: new Room(this.#options.cluster, KEPT_FREE_FRACTION), sinceMs: monotonicMs() }
    return this.#room.room
  }

  /**
   * Returns the next blobs to re-encode, all from one group, or null if there is nothing to do now.
   * @param closed the closed groups that this node is responsible for
   */
  async next(
    closed: readonly PlacementGroup[],
    situation: Situation,
    limit: number,
  ): Promise<{ group: PlacementGroup; rows: BlobRow[] } | null> {
    await this.#released.expire(() => this.#options.metadata.exportHolds.sinceMs())
    const candidates = await this.#candidates(closed, situation)
    this.#groupsLeft = candidates.length
    const waiting = candidates.filter(({ id }) => !this.#done.has(id))
    for (const group of waiting.sort((a, b) => this.#nextMs(a) - this.#nextMs(b))) {
      if (!this.#isNeeded(group, situation)) continue
      const listed = await this.#options.metadata.blobs.ofGroup(group.id, this.#reached.get(group.id) ?? null, limit)
      const rows = firstStep(listed, group.bytes / STEPS_PER_GROUP)
      const last = rows.at(-1)
      if (last === undefined && !this.#reached.has(group.id)) this.#emptied.add(group.id)
      if (last !== undefined) this.#reachedMs.set(group.id, timeOfBlob(last.blobId))
      if (rows.length === listed.length && listed.length < limit) this.#done.add(group.id)
      else this.#reached.set(group.id, last!)
      // Leave out deleted blobs (no references). Garbage collection removes them.
      if (rows.length > 0) return { group, rows: rows.filter(({ references }) => references > 0) }
    }
    this.#reached.clear()
    this.#done.clear()
    return null
  }

  /** Records that `bytes` of the group's blobs were re-encoded, so each of its drives will soon get that space back. */
  released({ members }: PlacementGroup, bytes: number): void {
    this.#released.add(members, bytes)
  }

  /** Skips the remaining blobs of this group until the next pass over all groups. */
  skip({ id }: PlacementGroup): void {
    this.#done.add(id)
  }

  async #candidates(closed: readonly PlacementGroup[], situation: Situation): Promise<PlacementGroup[]> {
    const { groups, cluster } = this.#options
    const { needRoom, isNearlyFull } = groups.space
    const inService = needRoom.size === 0 ? [] : drivesInService(situation)
    if (inService.length === 0) return []
    const classes = new Set(closed.map(({ storageClass }) => storageClass))
    const usual = new Map([...classes].map((name) => [name, groups.codeOf(inService, name)!]))
    const reachable = new Set(cluster.reachable())
    const own = new Set(closed.map(({ id }) => id))
    this.#emptied = new Set([...this.#emptied].filter((id) => own.has(id)))
    for (const id of this.#reachedMs.keys()) if (!own.has(id)) this.#reachedMs.delete(id)
    return filterInSlices(
      closed,
      (group) =>
        group.fullCopies &&
        !this.#emptied.has(group.id) &&
        (isNearlyFull || group.members.some((driveId) => needRoom.has(driveId))) &&
        group.members.some((driveId) => reachable.has(driveId)) &&
        mayGiveUpCopies(group, situation, usual.get(group.storageClass)!),
    )
  }

  /**
   * Whether more of this group must be re-encoded, because one of its drives is still short of space. Copies that were
   * re-encoded but are not removed yet count as free space. All nodes re-encode, but this node knows only its own
   * amount of such copies. So it multiplies that amount by the number of nodes.
   */
  #isNeeded({ members }: PlacementGroup, { known }: Situation): boolean {
    const { groups, cluster } = this.#options
    const { needRoom, isNearlyFull } = groups.space
    const lacksRoom = (driveId: DriveId): boolean =>
      cluster.freeBytes(driveId) + this.#released.bytesOn(driveId) * cluster.nodes().length <
      (known.get(driveId)?.totalBytes ?? 0) * WANTED_FREE_FRACTION
    return isNearlyFull || members.some((driveId) => needRoom.has(driveId) && lacksRoom(driveId))
  }

  /**
   * Estimates when the group's next blobs were written, so that the group with the oldest blobs can go first. Within a
   * bucket, blobs are listed from old to new.
   */
  #nextMs({ id, openedMs }: PlacementGroup): number {
    return this.#reachedMs.get(id) ?? openedMs
  }
}

/** Returns the first rows whose sizes add up to at most `bytes`, but at least LEAST_STEP_BLOBS rows. */
function firstStep(rows: readonly BlobRow[], bytes: number): BlobRow[] {
  let sum = 0
  return rows.filter(({ size }, i) => (sum += size) <= bytes || i < LEAST_STEP_BLOBS)
}
