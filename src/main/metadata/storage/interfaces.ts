/** The part of ../contract.ts for blobs, placement groups, and the queues of background work. */
import type { BlobId, BucketId, DriveId, PgId } from '../../../shared/ids.ts'
import type { RateWindow } from '../../../shared/rate-window.ts'
import type {
  BlobLayout,
  BlobRow,
  DatabaseIdentity,
  Garbage,
  MissingShard,
  PgState,
  PlacementGroup,
  RepairEntry,
} from '../model.ts'
import type { ClassFloor } from './class-model.ts'
import type { FullCopyBytes, LossCost, Partition, Rebalancing, RepairProgress, WeakGroups } from './data-moves-model.ts'

/** The table of blobs. A blob is the stored bytes of one object or part, and its row names its placement group. */
export interface BlobTable {
  get(bucketId: BucketId, blobId: BlobId): Promise<BlobRow | null>
  getMany(bucketId: BucketId, blobIds: BlobId[]): Promise<(BlobRow | null)[]>
  /**
   * Commits a blob that belongs to no object, with one reference. Anvil stores its own data in such blobs. They are
   * repaired and moved like any other.
   * @throws AnvilError MetadataUnavailable, also if the group is closed or the blob is marked for removal as an orphan
   * (`details.reason`)
   */
  keep(bucketId: BucketId, blob: BlobLayout, missing: MissingShard[]): Promise<void>
  /** Removes the reference that `keep` made. Does nothing if the blob has none. */
  drop(bucketId: BucketId, blobId: BlobId): Promise<void>
  /** Blobs of a bucket that have a reference. */
  kept(bucketId: BucketId): Promise<BlobRow[]>
  /**
   * Records that a blob was rewritten from the placement group `from` into the group `to`. Returns false if the blob
   * was deleted or moved meanwhile. Also returns false if `to` is closed, or if the new shards are marked for removal
   * as orphans: then the caller must write the blob to another group.
   */
  move(
    bucketId: BucketId,
    blobId: BlobId,
    from: PgId,
    to: PgId,
    missing: MissingShard[],
    under?: DatabaseIdentity,
  ): Promise<boolean>
  /** Whether a group has a blob that is no garbage. */
  hasReferenced(pgId: PgId): Promise<boolean>
  /** One page of a group's blobs, sorted by bucket id and blob id. Includes blobs without references. */
  ofGroup(pgId: PgId, after: { bucketId: BucketId; blobId: BlobId } | null, limit: number): Promise<BlobRow[]>
}

/**
 * The table of placement groups. A placement group is an erasure code and a list of drives (its members). Each blob is
 * stored in one group, with one shard on each member.
 */
export interface GroupTable {
  get(id: PgId): Promise<PlacementGroup | null>
  /** Returns the placement groups with these ids. Ids of groups that do not exist are left out. */
  getMany(ids: readonly PgId[]): Promise<Map<PgId, PlacementGroup>>
  /**
   * Reads all groups in these states. Background work must not use this for closed groups, because there can be very
   * many. Each node reads only its own share of them, with `ofPartition` (rule `own-share`).
   */
  list(filter?: { states?: PgState[] }): Promise<PlacementGroup[]>
  /**
   * Returns the placement groups in a node's share of the background work (its partition), sorted by id. The groups are
   * cached: while the partition stays the same, a call reads only the rows that have changed. A new size does not count
   * as a change, so `bytes` may be stale. With `sizes`, each call also refreshes the sizes of the next 5000 groups.
   */
  ofPartition(partition: Partition, filter?: { states?: PgState[]; sizes?: true }): Promise<readonly PlacementGroup[]>
  /**
   * Returns the groups that have one of these drives as a member, sorted by id.
   * @param page returns only one page of them. @default all of them
   */
  onDrives(driveIds: readonly DriveId[], page?: { after: PgId | 0; limit: number }): Promise<PlacementGroup[]>
  /** Groups in which a move to another drive has begun (`incoming` is set). */
  moving(): Promise<PlacementGroup[]>
  /**
   * The bytes of the shards on each drive that is a member of a group. A move that has begun counts as done. This query
   * reads all groups.
   */
  bytesOnDrives(): Promise<Map<DriveId, number>>
  /**
   * Counts the groups whose data lacks full protection: one of their drives is in `absent`, or their erasure code is
   * weaker than `code`. Weaker means fewer parity shards (m), or the same m with fewer data shards (k). For groups of
   * full copies, only m is compared.
   * @param floors they replace `code` for the groups of their classes
   */
  belowFull(
    code: { k: number; m: number } | null,
    absent: readonly DriveId[],
    floors?: readonly ClassFloor[],
  ): Promise<WeakGroups>
  /**
   * Estimates the effect of losing the drives `driveIds`, in addition to the `absent` ones. Returns how much data has
   * shards on `driveIds`, and how many more shards that data could lose afterwards.
   */
  withoutDrives(driveIds: readonly DriveId[], absent: readonly DriveId[]): Promise<LossCost>
  /**
   * Returns the open group with k data shards, m parity shards and exactly these drives. Creates the group if there is
   * none. The result is never a group for full copies (see `openFullCopies`).
   * @param storageClass @default STANDARD
   */
  open(k: number, m: number, members: DriveId[], storageClass?: string): Promise<PlacementGroup>
  /**
   * Returns the open group that stores small blobs as full copies on these drives, and creates it if there is none. If
   * an ordinary group with the same code and drives is open, returns that one instead.
   *
   * Returns null instead of creating a group while a node of an older Anvil version runs. That node would mistake the
   * group for one with too little protection.
   */
  openFullCopies(members: DriveId[], storageClass?: string): Promise<PlacementGroup | null>
  /**
   * Opens many groups at once, and returns them in any order. It may leave some out. Ask `open` or `openFullCopies` for
   * those, which handle the special cases.
   */
  openMany(batch: GroupBatch): Promise<PlacementGroup[]>
  /**
   * Returns the approximate total size of the blobs that are stored as full copies, or null if no such blob is in use.
   */
  fullCopiesLeft(): Promise<number | null>
  fullCopyBytes(): Promise<FullCopyBytes>
  seal(id: PgId): Promise<void>
  close(id: PgId): Promise<void>
  /**
   * Returns the ids of all sealed groups, in which no new uploads begin. Also returns `turns`, a counter of the region.
   * As it grows, a large cluster chooses other drives for new groups (placement/slots.ts).
   */
  sealed(): Promise<{ ids: PgId[]; turns: number }>
  /**
   * Raises the region's counter `turns` by this much. As the counter grows, a large cluster chooses other drives for
   * new groups, so that all drives fill evenly (placement/slots.ts).
   */
  takeTurns(turns: number): Promise<void>
  /**
   * Returns the sealed groups (no new uploads) that can now be closed (no more commits). That is so when every running
   * node has reported, after the group was sealed, that it has no upload in the group.
   */
  closable(): Promise<PgId[]>
  /** Ids of closed groups above `after`, in order. */
  closed(after: PgId | null, limit: number): Promise<{ id: PgId; bytes: number }[]>
  /**
   * Records the intent to move shard `index` to drive `to` (rule `moves`): sets `incoming`, and raises the group's
   * version (generation). Call it before any data is copied. It replaces an earlier intent. Returns null if the group
   * is not closed, was changed meanwhile, or already has `to` as a member, or if `to` is drained or lost.
   */
  beginMove(id: PgId, index: number, to: DriveId, generation: number): Promise<PlacementGroup | null>
  /**
   * Cancels a move: clears `incoming`, and raises the generation, so that a node that still works on the move cannot
   * finish it. Returns false if the group has no move, or was changed meanwhile.
   */
  giveUpMove(id: PgId, generation: number): Promise<boolean>
  /**
   * Finishes a move: replaces one member of a closed group by compare-and-set, clears `incoming`, and raises the
   * generation. Pass the generation that `beginMove` returned. Returns false if the group was changed meanwhile, or if
   * another move has begun.
   */
  replaceMember(
    id: PgId,
    index: number,
    from: DriveId,
    to: DriveId,
    generation: number,
    under?: DatabaseIdentity,
  ): Promise<boolean>
}

/** Groups that were deleted because they held nothing. */
export interface DeletedGroupTable {
  /**
   * Deletes the groups among `ids` that are no longer needed. Such a group is closed, and none of its shards is being
   * moved to another drive. No blob, suspected orphan, repair entry or upload refers to it. Records the ids as deleted,
   * and returns them.
   */
  deleteEmpty(ids: readonly PgId[], under: DatabaseIdentity): Promise<PgId[]>
  /**
   * Returns the generation (version number of a group) to send when asking drives to remove the leftover shards of a
   * deleted group. Drives refuse outdated generations, so the result is higher than any that the group ever had.
   * Returns null if the group still exists, or if this database has never known it.
   */
  generation(id: PgId): Promise<number | null>
  /** Records that an operator gives up the data of the groups that this database has never known, as of now. */
  confirmUnknown(): Promise<void>
  /** Returns the time of the last `confirmUnknown`, or 0. */
  confirmedMs(): Promise<number>
  /**
   * Records a group that this database has never known as deleted, and never gives its id out. It does so only if an
   * operator has called `confirmUnknown` after `writtenMs`, a time at which the group already had shards.
   * Returns whether it has.
   */
  writeOff(id: PgId, writtenMs: number, under: DatabaseIdentity): Promise<boolean>
  /** Deletes the suspected orphans (table `condemned`) that are a day old and whose placement group was deleted. */
  forgetCondemned(): Promise<void>
}

/** The rate limit for moving data between drives, and the progress of rebalancing and repair. */
export interface DataMoveTable {
  /** How many bytes per second each node may write now for repair, drains and rebalancing. null means no limit. */
  rate(): Promise<number | null>
  /** The rates for certain hours of the day (`windows`), and the rate for all other hours (`general`). */
  rates(): Promise<{ general: number | null; windows: RateWindow[] }>
  setRate(bytesPerSecond: number | null): Promise<void>
  /** Sets the rate limit for certain hours of the day. It replaces any window with the same hours and time zone. */
  setWindow(window: RateWindow): Promise<void>
  /**
   * Removes the rate limit for these hours of the day. Returns false if no window has these hours and this time zone.
   */
  removeWindow(window: Omit<RateWindow, 'rate'>): Promise<boolean>
  rebalancing(): Promise<Rebalancing | null>
  /** Records that a rebalancing begins. Returns false if one is already running. */
  beginRebalancing(leastBytes: number): Promise<boolean>
  endRebalancing(): Promise<void>
  noteMoved(bytes: number): Promise<void>
  noteBalanceWaits(waitsFor: string): Promise<void>
  /** Returns the progress of the running repair, or null if there is nothing to repair. */
  repair(): Promise<RepairProgress | null>
  /**
   * Records the progress of repair, for the status. The first call marks a repair as running, and a call with
   * `leftBytes` 0 marks it as ended.
   */
  noteRepair(leftBytes: number, waitsFor: string): Promise<void>
  /** Adds the bytes that this node has written for the repair. */
  noteRepaired(bytes: number): Promise<void>
}

/** The queue of blobs that no object uses any more. Garbage collection removes their shards from the drives. */
export interface GarbageTable {
  /**
   * One page of the blobs that no running read can need, oldest first. They stay in the queue until `forget` is called.
   * With `deletedBeforeMs`, lists only blobs that were deleted before that time, by the database's clock.
   */
  list(limit: number, after?: Garbage, deletedBeforeMs?: number): Promise<Garbage[]>
  forget(items: Garbage[], under?: DatabaseIdentity): Promise<void>
}

/** Shards that are damaged or missing. */
export interface RepairTable {
  /**
   * Returns one page of the repair queue. Entries are sorted by a hash of their placement group's id. Each node works
   * on one range of that hash, its partition (tasks/partitions.ts).
   * @param after the last entry of the page before
   * @param partition only the groups of this partition. @default all groups
   */
  list(
    limit: number,
    after: Pick<RepairEntry, 'pgId' | 'entryId'> | null,
    partition?: Partition,
  ): Promise<RepairEntry[]>
  report(entries: Omit<RepairEntry, 'entryId' | 'reportedMs'>[]): Promise<void>
  forget(entryIds: number[], under?: DatabaseIdentity): Promise<void>
  /** How many bytes the repairs in the queue must write, estimated from the oldest entries. */
  bytesLeft(): Promise<number>
  /** How many shards wait in the repair queue. */
  backlog(): Promise<{ shards: number }>
  /**
   * Returns the blobs that have more shards in the queue than their code can spare, at most 100,000. It reads the whole
   * queue. Damage that no read or scrub has found yet is not in the queue.
   */
  beyondRepair(): Promise<BlobBeyondRepair[]>
}

export interface BlobBeyondRepair extends Pick<RepairEntry, 'bucketId' | 'blobId' | 'pgId'> {
  k: number
  m: number
  /** How many of its k + m shards are damaged or missing. */
  bad: number
}

/**
 * The table of suspected orphans: blobs that have shards on drives, but no row in `blobs` for that placement group. A
 * suspect in this table is called condemned. New transactions cannot commit it, but older ones still can. So its shards
 * may be removed only after `judge` has returned it (rule `orphans`).
 */
export interface CondemnedTable {
  /** Marks the suspects as condemned, so that they can no longer be committed (rule `orphans`). Call `judge` next. */
  add(suspects: { bucketId: BucketId; blobId: BlobId; pgId: PgId }[]): Promise<void>
  /** Returns those of `suspects` that `add` has already marked as condemned. */
  among(
    suspects: { bucketId: BucketId; blobId: BlobId; pgId: PgId }[],
  ): Promise<{ bucketId: BucketId; blobId: BlobId; pgId: PgId }[]>
  /** One page of the condemned suspects, sorted by bucket id, blob id and group id. */
  list(
    limit: number,
    after?: { bucketId: BucketId; blobId: BlobId; pgId: PgId },
  ): Promise<{ bucketId: BucketId; blobId: BlobId; pgId: PgId }[]>
  /**
   * Decides which suspected orphans may be removed from the drives, and returns them. It first waits for older
   * transactions, which could still commit a suspect. A suspect that then has a row in `blobs` is not an orphan, and is
   * taken out of this table. With `condemnedBeforeMs`, returns only suspects that were added before that time.
   */
  judge(
    suspects: { bucketId: BucketId; blobId: BlobId; pgId: PgId }[],
    under?: DatabaseIdentity,
    condemnedBeforeMs?: number,
  ): Promise<{ bucketId: BucketId; blobId: BlobId; pgId: PgId }[]>
  /**
   * Deletes suspects from this table. Call this after their shards were removed. Their placement group must be closed.
   */
  forget(items: { blobId: BlobId; pgId: PgId }[]): Promise<void>
}

/**
 * Exports whose data stays on the drives for a while (rule `export-holds`). `GarbageTable.list` and
 * `CondemnedTable.judge` leave that data out by themselves.
 */
export interface ExportHoldTable {
  /** Returns the time from which unused data is kept, or the highest safe integer if none is. */
  sinceMs(): Promise<number>
  /** Whether an export may name other members of the group than it has now. Ask after reading the group. */
  keepFormerMembers(pgId: PgId): Promise<boolean>
  /** Ends all holds, and returns how many there were. */
  endAll(): Promise<number>
}

/** Groups that differ only in their drives. */
export interface GroupBatch extends Pick<PlacementGroup, 'k' | 'm' | 'fullCopies' | 'storageClass'> {
  memberLists: readonly (readonly DriveId[])[]
}
