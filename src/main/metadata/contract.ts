/**
 * The regional metadata: what Postgres knows of objects, blobs, placement groups and pending work, in Anvil's terms.
 * Implemented in this folder against Postgres 18, by the rules of docs/internals/durability.md. Nothing here knows HTTP
 * or S3's XML.
 *
 * Every method may throw AnvilError MetadataUnavailable when Postgres is away longer than METADATA_WAIT_MS.
 */
import type { ObjectAcl } from '../../shared/s3/acl.ts'
import type { BlobId, BucketId, DeploymentId, DriveId, NodeId, PgId, UploadId, VersionId } from '../../shared/ids.ts'
import type { CheckTable } from './storage/check-model.ts'
import type { BucketMoveTable } from './region/bucket-move-model.ts'
import type { Partition, LossCost, Rebalancing, RepairProgress, WeakGroups } from './storage/data-moves-model.ts'
import type { RateWindow } from '../../shared/rate-window.ts'
import type { EventOrigin, EventTable } from './features/event-model.ts'
import type { AdoptedName, ImportTable } from './features/import-model.ts'
import type { JournalEntry, NewJournalEntry } from './region/journal-model.ts'
import type {
  AppendOutcome,
  AppendRequest,
  BlobLayout,
  BlobRow,
  BucketUsage,
  BucketVersions,
  CompleteOutcome,
  CompleteRequest,
  DatabaseIdentity,
  DefaultRetention,
  DeleteCondition,
  DeleteMarker,
  DeleteOutcome,
  DeleteRequest,
  DriveRecord,
  DriveRegistration,
  ExpiringObject,
  ExpiringVersion,
  Garbage,
  InventoryPlace,
  InventoryRow,
  LifecyclePass,
  ListPage,
  ListRequest,
  MissingShard,
  NodeRecord,
  NodeRegistration,
  NodeReport,
  ObjectHead,
  ObjectPart,
  ObjectRecord,
  OldRows,
  Page,
  PartRecord,
  PgState,
  PlacementGroup,
  PutOutcome,
  RenameRequest,
  RepairEntry,
  Retention,
  SelfCopyRequest,
  UploadRecord,
  VersionListRequest,
  VersionName,
  VersionPage,
  VersionToRemove,
  WriteCondition,
} from './model.ts'

export type * from './region/bucket-move-model.ts'
export type * from './storage/check-model.ts'
export type * from './storage/data-moves-model.ts'
export type * from './features/event-model.ts'
export type * from './features/import-model.ts'
export type * from './region/journal-model.ts'
export type * from './model.ts'

/** Live objects. */
export interface ObjectTable {
  get(bucketId: BucketId, key: string): Promise<ObjectRecord | null>
  /** Without the bytes of an inline body, which cost Postgres more than the row. */
  head(bucketId: BucketId, key: string): Promise<ObjectHead | null>
  /** Several at once, in the order asked for (DeleteObjects, batches). */
  getMany(bucketId: BucketId, keys: string[]): Promise<(ObjectRecord | null)[]>
  /**
   * Writes the live version of a key; resolves when it is committed and durable. The replaced blob loses its reference
   * in the same transaction.
   * @param event what listeners are told, with `origin`, which is needed only if there are any. @default 'put'
   * @throws AnvilError PreconditionFailed, NoSuchKey (If-Match without object), NoSuchBucket (deleting or gone),
   * ConditionalRequestConflict, MetadataUnavailable (the outcome is settled first, rule `unknown-outcome`)
   */
  put(
    record: ObjectRecord,
    condition: WriteCondition,
    missing: MissingShard[],
    event?: 'put' | 'post' | 'copy',
    origin?: EventOrigin,
  ): Promise<PutOutcome>
  /**
   * Adds a version that another Anvil has sent. The version keeps its id and its time. If the key has a newer version,
   * the newer one stays current. Does nothing if the version is here already. The bucket must have versions.
   * @param record null for a delete marker
   */
  replicate(
    name: AdoptedName,
    record: ObjectRecord | null,
    missing: MissingShard[],
    origin?: EventOrigin,
  ): Promise<void>
  /**
   * Copy within a bucket without bytes: the new row adds a reference to the source's blob(s) (rule `live-references`).
   * `record.body` is that of the source as read. Returns null when the source's blob lost its last reference meanwhile:
   * read again.
   */
  putReference(record: ObjectRecord, condition: WriteCondition, origin?: EventOrigin): Promise<PutOutcome | null>
  /**
   * The same for the current object of the key itself. Its row is locked while it is copied, so no other write is lost.
   * Returns null if there is no such object, or `copyOf` has returned null.
   */
  copyOntoItself(request: SelfCopyRequest): Promise<(PutOutcome & { copy: ObjectRecord }) | null>
  /**
   * Deletes the key; resolves when committed. `existed` false if there was nothing (no error, as S3). In buckets with
   * versions, this makes a delete marker. With `version`, that version is removed. @throws AnvilError ObjectLocked,
   * PreconditionFailed, NoSuchKey (If-Match, but there is no object), NotImplemented (a condition on the size or time
   * of a version), ConditionalRequestConflict
   */
  delete(
    bucketId: BucketId,
    key: string,
    condition: DeleteCondition,
    version?: VersionToRemove,
    origin?: EventOrigin,
  ): Promise<DeleteOutcome>
  deleteMany(
    bucketId: BucketId,
    keys: DeleteRequest[],
    origin?: EventOrigin,
  ): Promise<(DeleteOutcome | { error: unknown })[]>
  /**
   * Gives an object another key, and replaces what has that key. Everything else stays as it is, its modification time
   * too.
   * @throws AnvilError NoSuchKey, InvalidBucketState (the bucket has versions), IdempotencyParameterMismatch (the token
   *   was used for another rename), and what `check` throws
   */
  rename(request: RenameRequest): Promise<void>
  /**
   * Adds bytes to the end of an object, as a part of it.
   * @throws AnvilError InvalidWriteOffset (or there is no object), TooManyParts, EntityTooLarge, PreconditionFailed,
   *   InvalidBucketState (the bucket has versions), ConditionalRequestConflict (the object was replaced meanwhile),
   *   MetadataUnavailable (also if the part's group was closed)
   */
  append(request: AppendRequest): Promise<AppendOutcome>
  /**
   * Deletes the row that a lifecycle rule has judged: in buckets with versions, a current version gets a delete marker.
   * `changed`: it is another row by now, or gone.
   */
  expire(bucketId: BucketId, row: ExpiringObject): Promise<'expired' | 'changed' | 'locked'>
  list(request: ListRequest): Promise<ListPage>
}

/** All versions of objects, current or not, and delete markers. A version id of null is the `null` version. */
export interface VersionTable {
  get(bucketId: BucketId, key: string, versionId: VersionId | null): Promise<ObjectRecord | DeleteMarker | null>
  head(bucketId: BucketId, key: string, versionId: VersionId | null): Promise<ObjectHead | DeleteMarker | null>
  /** The delete marker that hides the key, if one does. */
  marker(bucketId: BucketId, key: string): Promise<DeleteMarker | null>
  list(request: VersionListRequest): Promise<VersionPage>
  /**
   * These change a version, and leave its bytes and `modifiedMs` alone. `versionId` undefined: the current version.
   * They answer its id.
   * @throws AnvilError NoSuchKey, NoSuchVersion, IsDeleteMarker
   */
  setTags(
    bucketId: BucketId,
    key: string,
    versionId: VersionId | null | undefined,
    tags: Record<string, string>,
  ): Promise<VersionId | null>
  setAcl(
    bucketId: BucketId,
    key: string,
    versionId: VersionId | null | undefined,
    acl: ObjectAcl | undefined,
  ): Promise<VersionId | null>
  /**
   * Saves whether these versions could be replicated to a destination of their bucket. Versions that are gone are left
   * out.
   */
  setReplication(
    bucketId: BucketId,
    versions: readonly VersionName[],
    destination: string,
    outcome: 'COMPLETED' | 'FAILED',
  ): Promise<void>
  /**
   * The same for Object Lock.
   * @throws AnvilError ObjectLocked (the present retention forbids it), NoSuchKey, NoSuchVersion, IsDeleteMarker,
   *   InvalidRequest (a bucket without Object Lock)
   */
  setRetention(
    bucketId: BucketId,
    key: string,
    versionId: VersionId | null | undefined,
    retention: Retention | null,
    bypassGovernance: boolean,
  ): Promise<VersionId | null>
  setLegalHold(
    bucketId: BucketId,
    key: string,
    versionId: VersionId | null | undefined,
    legalHold: boolean,
  ): Promise<VersionId | null>
}

/** Multipart uploads that are under way. */
export interface UploadTable {
  create(upload: UploadRecord): Promise<void>
  /** @throws AnvilError NoSuchUpload */
  get(bucketId: BucketId, key: string, uploadId: UploadId): Promise<UploadRecord>
  /**
   * Replaces a part of that number.
   * @throws AnvilError NoSuchUpload (also when it was completed or aborted meanwhile)
   */
  putPart(bucketId: BucketId, uploadId: UploadId, part: PartRecord, missing: MissingShard[]): Promise<void>
  listParts(
    bucketId: BucketId,
    uploadId: UploadId,
    after: number,
    limit: number,
  ): Promise<{ parts: PartRecord[]; truncated: boolean }>
  list(request: {
    bucketId: BucketId
    prefix: string
    delimiter: string
    keyAfter: string
    uploadIdAfter: string
    limit: number
  }): Promise<{ uploads: UploadRecord[]; prefixes: string[]; truncated: boolean }>
  complete(request: CompleteRequest): Promise<CompleteOutcome>
  abort(bucketId: BucketId, key: string, uploadId: UploadId): Promise<void>
  /**
   * Aborts at most `limit` uploads that were begun, and given their last part, longer ago than `idleMs` by the
   * database's clock.
   * @returns how many
   */
  expire(idleMs: number, limit: number): Promise<number>
}

/** Parts of completed objects. */
export interface PartTable {
  /** Parts of a completed object that cover bytes [from, to), in order, with their offsets. */
  inRange(bucketId: BucketId, uploadId: UploadId, from: number, to: number): Promise<ObjectPart[]>
  /** One part by its number in the object (GET ?partNumber=); null if there is none. */
  get(bucketId: BucketId, uploadId: UploadId, partNumber: number): Promise<ObjectPart | null>
  list(bucketId: BucketId, uploadId: UploadId, after: number, limit: number): Promise<ObjectPart[]>
}

/** The state of each bucket that commits look at. Its configuration is in the directory. */
export interface BucketTable {
  /** Makes the bucket_state row, before the first object. Idempotent; a bucket that was deleted stays so. */
  create(bucketId: BucketId, options?: { objectLock?: boolean }): Promise<void>
  /** @throws AnvilError NoSuchBucket */
  versions(bucketId: BucketId): Promise<BucketVersions>
  /** From then on every commit keeps versions, or does not. @throws AnvilError InvalidBucketState, NoSuchBucket */
  setVersioning(bucketId: BucketId, status: 'Enabled' | 'Suspended'): Promise<void>
  /** Turns Object Lock on, for ever. @throws AnvilError InvalidBucketState, NoSuchBucket */
  setObjectLock(bucketId: BucketId, retention: DefaultRetention | null): Promise<void>
  /**
   * Sets `deleting` under the exclusive lock after the check that it has no objects and versions. Uploads can then not
   * be completed any more.
   * @throws AnvilError BucketNotEmpty
   */
  beginDelete(bucketId: BucketId): Promise<void>
  /** The global row is gone. The id takes nothing for ever. */
  finishDelete(bucketId: BucketId): Promise<void>
  deleting(): Promise<BucketId[]>
  /** Of all buckets of the region, with every write that was answered. */
  usage(): Promise<Map<BucketId, BucketUsage>>
  /**
   * The number of the other database that has the bucket, or will get it. null: this database has the bucket.
   * undefined: this database does not know it.
   */
  movedTo(bucketId: BucketId): Promise<number | null | undefined>
  /** The usage of these buckets, including the parts of uploads that are not completed. */
  stored(buckets: readonly BucketId[]): Promise<Map<BucketId, BucketUsage>>
}

/** Where the bytes of objects and parts lie. */
export interface BlobTable {
  get(bucketId: BucketId, blobId: BlobId): Promise<BlobRow | null>
  getMany(bucketId: BucketId, blobIds: BlobId[]): Promise<(BlobRow | null)[]>
  /**
   * Commits a blob that no object names, with one reference; it is repaired, moved and re-encoded like any other.
   * @throws AnvilError MetadataUnavailable, also when its group is closed or the pair condemned (`details.reason`)
   */
  keep(bucketId: BucketId, blob: BlobLayout, missing: MissingShard[]): Promise<void>
  /** Takes that reference away; no error if the blob has none. */
  drop(bucketId: BucketId, blobId: BlobId): Promise<void>
  /** Blobs of a bucket that have a reference. */
  kept(bucketId: BucketId): Promise<BlobRow[]>
  /**
   * Compare-and-set of a blob's group (re-encoding). False if the blob lost its references or was moved meanwhile, or
   * if `to` is closed or the pair condemned (then take another group).
   */
  move(
    bucketId: BucketId,
    blobId: BlobId,
    from: PgId,
    to: PgId,
    missing: MissingShard[],
    under?: DatabaseIdentity,
  ): Promise<boolean>
  /** Blobs of a group in id order, for repair and moves, with what a rebuild needs. */
  ofGroup(pgId: PgId, after: { bucketId: BucketId; blobId: BlobId } | null, limit: number): Promise<BlobRow[]>
}

/** Placement groups. */
export interface GroupTable {
  get(id: PgId): Promise<PlacementGroup | null>
  /** Leaves out ids that have no row. */
  getMany(ids: readonly PgId[]): Promise<Map<PgId, PlacementGroup>>
  /** Reads all groups in these states. Background work must not read all closed ones (rule `own-share`). */
  list(filter?: { states?: PgState[] }): Promise<PlacementGroup[]>
  /**
   * The groups that a node works on, in the order of their ids. While the share stays the same, a call reads only what
   * has changed. Then `bytes` may be as old as the last change of the group. With `sizes`, each call also reads the
   * sizes of the next 5000 groups of the share.
   */
  ofPartition(share: Partition, filter?: { states?: PgState[]; sizes?: true }): Promise<readonly PlacementGroup[]>
  /** Groups with a member on one of the drives, in the order of their ids. @default all of them */
  onDrives(driveIds: readonly DriveId[], page?: { after: PgId | 0; limit: number }): Promise<PlacementGroup[]>
  /** Groups with the intent of a move. */
  moving(): Promise<PlacementGroup[]>
  /**
   * The bytes of the shards on each drive that is a member of a group. A move that has begun counts as done. Postgres
   * reads all groups for it.
   */
  bytesOnDrives(): Promise<Map<DriveId, number>>
  /** Counts the groups with data that have a narrower code than `code`, or a member on one of the `absent` drives. */
  belowFull(code: { k: number; m: number } | null, absent: readonly DriveId[]): Promise<WeakGroups>
  /** What the groups with data on these drives can still spare without them and without the `absent` ones. */
  withoutDrives(driveIds: readonly DriveId[], absent: readonly DriveId[]): Promise<LossCost>
  /** The open group of exactly this code and these members; made if there is none. */
  open(k: number, m: number, members: DriveId[]): Promise<PlacementGroup>
  seal(id: PgId): Promise<void>
  close(id: PgId): Promise<void>
  /** All sealed groups, and how far the slots have taken turns. */
  sealed(): Promise<{ ids: PgId[]; turns: number }>
  /** Lets the slots of a large cluster go on with their turns. */
  takeTurns(turns: number): Promise<void>
  /** Sealed groups of which every node with a lease has said, since the seal, that it has no upload in them. */
  closable(): Promise<PgId[]>
  /** Ids of closed groups above `after`, in order. */
  closed(after: PgId | null, limit: number): Promise<{ id: PgId; bytes: number }[]>
  /**
   * The intent of a move (rule `moves`), before its first byte: `incoming` is set, generation + 1. Closed groups only;
   * an earlier intent is replaced. Null if the group is not closed, was changed meanwhile, or has `to` as a member
   * already, or if `to` is drained or lost.
   */
  beginMove(id: PgId, index: number, to: DriveId, generation: number): Promise<PlacementGroup | null>
  /**
   * Ends the intent without a new member (generation + 1: its mover fails). False if there is none, or the group was
   * changed meanwhile.
   */
  giveUpMove(id: PgId, generation: number): Promise<boolean>
  /**
   * Compare-and-set of one member of a closed group (moves; generation + 1; ends the intent). `generation` is that of
   * `beginMove`'s answer. False if it was changed meanwhile, or the intent is another one.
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

/** What the nodes have found in their shares of the placement groups. */
export interface PartitionReportTable {
  /** Saves this node's report, and returns those of all `nodes`. @param own null: there is nothing to report */
  exchange<Report>(
    topic: 'risk' | 'repair',
    cluster: { self: NodeId; nodes(): readonly NodeId[] },
    own: Report | null,
  ): Promise<Report[]>
}

/** Groups that were deleted because they held nothing. */
export interface DeletedGroupTable {
  /**
   * Deletes those of them that are closed, without the intent of a move, and that no blob, condemned pair, repair entry
   * and upload names; answers their ids, which are remembered.
   */
  deleteEmpty(ids: readonly PgId[], under: DatabaseIdentity): Promise<PgId[]>
  /**
   * The generation under which a drive may remove what it still holds of a deleted group: above all that the group ever
   * had. Null of a group that is there, and of one that this database has never heard of.
   */
  generation(id: PgId): Promise<number | null>
  /** Condemned rows of deleted groups that are a day old. */
  forgetCondemned(): Promise<void>
}

/** Nodes and the lease that each keeps while it runs. */
export interface NodeTable {
  /** false: the node was removed. */
  register(node: NodeRegistration, leaseMs: number): Promise<boolean>
  /** False when the lease is held by another process of this node. `oldestReadMs` is by this host's clock. */
  renewLease(
    nodeId: NodeId,
    processId: string,
    leaseMs: number,
    oldestReadMs: number | null,
    report?: NodeReport,
  ): Promise<boolean>
  /** What each node with a lease has said of the groups that its slots want, and when, by the database's clock. */
  wantedGroups(): Promise<{ reportedMs: number; wanted: ReadonlySet<number> }[]>
  /** Gives the lease of processes of this node that are known to be dead to this one; no error if they hold none. */
  takeOverLease(nodeId: NodeId, deadProcessIds: string[], processId: string): Promise<void>
  /** Ends this process's lease now: it stops in order. */
  releaseLease(nodeId: NodeId, processId: string): Promise<void>
  /** All but the removed ones. */
  list(): Promise<NodeRecord[]>
  /** Which of these nodes are registered, and all nodes that were removed in the last `removedWithinMs`. */
  registrations(
    nodeIds: readonly NodeId[],
    removedWithinMs: number,
  ): Promise<{ registered: NodeId[]; removed: NodeId[] }>
  /** Nodes without a lease count as gone for longer than any delay from now on, until they are back; answers them. */
  repairWithoutDelay(): Promise<NodeId[]>
  /**
   * Removes a node for good and declares its drives lost. false: there is no such node.
   * @param evenRunning removes it even while it has a lease, and ends the lease
   * @throws AnvilError InvalidRequest while it has a lease
   */
  remove(nodeId: NodeId, evenRunning?: boolean): Promise<boolean>
  /** Undoes `remove`. false: no such node was removed. */
  readmit(nodeId: NodeId): Promise<boolean>
}

/** Drives of all nodes. */
export interface DriveTable {
  register(drive: DriveRegistration): Promise<void>
  /** Notes that the node can use exactly these of its drives. Answers the others, unless they are lost. */
  noteUsable(nodeId: NodeId, usable: readonly DriveId[]): Promise<DriveId[]>
  /**
   * Drives that are away count as gone for longer than any delay, until they are back. Answers them.
   * @param only
   * @default all
   */
  repairWithoutDelay(only?: readonly DriveId[]): Promise<DriveId[]>
  setState(driveId: DriveId, state: DriveRecord['state']): Promise<void>
  list(): Promise<DriveRecord[]>
  /**
   * Begins to drain a drive, or all drives of a node, also those that it gets later. A drain that has begun goes on.
   */
  drain(what: DriveId | { nodeId: NodeId }, weaker: boolean): Promise<void>
  cancelDrain(what: DriveId | { nodeId: NodeId }): Promise<void>
  /**
   * Drives of a node that operators have taken out of use. Drained drives get no new shards. Lost drives do not come
   * back.
   */
  outOfUse(nodeId: NodeId): Promise<{ drained: DriveId[]; lost: DriveId[] }>
  /** Groups that need the drive: they hold blobs, may still get some, or are about to get the drive as a member. */
  groupsOn(driveId: DriveId): Promise<{ id: PgId; state: PgState; shardBytes: number }[]>
  noteDrain(driveId: DriveId, leftBytes: number, waitsFor: string): Promise<void>
  /**
   * Ends a drain if no group needs the drive. From then on, none gets it as a member. false: one does, or the drive is
   * not drained.
   */
  finishDrain(driveId: DriveId): Promise<boolean>
}

/** How fast data may move between drives, and the rebalancing that goes on. */
export interface DataMoveTable {
  /** Bytes a second that each node may write now for repair, drains and rebalancing. null: no limit. */
  rate(): Promise<number | null>
  /** The rate outside of all windows, and the windows. */
  rates(): Promise<{ general: number | null; windows: RateWindow[] }>
  setRate(bytesPerSecond: number | null): Promise<void>
  /** Replaces the window of the same hours and time zone. */
  setWindow(window: RateWindow): Promise<void>
  /** false: there is none of these hours and this time zone. */
  removeWindow(window: Omit<RateWindow, 'rate'>): Promise<boolean>
  rebalancing(): Promise<Rebalancing | null>
  /** false: one goes on already. */
  beginRebalancing(leastBytes: number): Promise<boolean>
  endRebalancing(): Promise<void>
  noteMoved(bytes: number): Promise<void>
  noteBalanceWaits(waitsFor: string): Promise<void>
  /** null: there is nothing to repair. */
  repair(): Promise<RepairProgress | null>
  /** Begins a repair if none goes on. With nothing left, it ends. */
  noteRepair(leftBytes: number, waitsFor: string): Promise<void>
  /** This node has written so much for a repair. */
  noteRepaired(bytes: number): Promise<void>
}

/** What lifecycle rules read of a bucket, in the order of its keys. */
export interface LifecycleTable {
  /** Passes over these buckets, and the time by the database's clock. */
  passes(bucketIds: readonly BucketId[]): Promise<{ nowMs: number; passes: Map<BucketId, LifecyclePass> }>
  notePass(bucketId: BucketId, pass: LifecyclePass): Promise<void>
  /** Current versions that one of the filters wants, among the next `limit` rows. */
  objects(bucketId: BucketId, wanted: readonly OldRows[], from: string, limit: number): Promise<Page<ExpiringObject>>
  /** The same for noncurrent versions and delete markers. */
  versions(
    bucketId: BucketId,
    wanted: readonly OldRows[],
    from: { key: string; sequence?: number },
    limit: number,
  ): Promise<Page<ExpiringVersion>>
  uploads(bucketId: BucketId, wanted: readonly OldRows[], limit: number): Promise<{ key: string; uploadId: UploadId }[]>
}

/** What inventories of buckets read and remember. */
export interface InventoryTable {
  /** The newest inventories of these buckets, and the time by the database's clock. `name` is as it was noted. */
  written(
    bucketIds: readonly BucketId[],
  ): Promise<{ nowMs: number; written: { bucketId: BucketId; id: string; name: string }[] }>
  /** Forgets those of the bucket whose ids are not among `present`. */
  noteWritten(bucketId: BucketId, id: string, name: string, present: readonly string[]): Promise<void>
  /** Current objects, or all versions and delete markers, in the order of keys and the newest first. */
  page(
    bucketId: BucketId,
    wanted: { prefix: string; versions: boolean },
    from: InventoryPlace | null,
    limit: number,
  ): Promise<{ rows: InventoryRow[]; next: InventoryPlace | null }>
}

/** What happened in the region, for operators. Kept for 30 days, and only the last 100,000 entries. */
export interface JournalTable {
  /** Entries whose key is there already are left out. @param nodeId '': a command adds them */
  add(nodeId: NodeId | '', entries: readonly NewJournalEntry[]): Promise<void>
  /** Entries younger than `youngerMs`, in the order in which they were written, after entry `after`. */
  list(youngerMs: number, after: number, limit: number): Promise<JournalEntry[]>
  /** The newest entries that are older than entry `before`, in the order in which they were written. */
  last(before: number, limit: number): Promise<JournalEntry[]>
}

/** Named leases, for work that one node at a time should do. Safety never rests on them. */
export interface LeaseTable {
  /**
   * Takes or renews a named lease: true when `holder` has it for `leaseMs` from now. For economy; safety never rests on
   * it.
   */
  take(name: string, holder: string, leaseMs: number): Promise<boolean>
  /** Ends all leases of a holder that stops: others need not wait until they run out. */
  release(holder: string): Promise<void>
}

/** Which database this is, and whether it may be trusted with removals (rule `lesser-database`). */
export interface DatabaseGuard {
  /**
   * Marks the database as this deployment's and region's. @throws AnvilError InvalidRequest when it is another's
   * @param number which of the region's databases it is. @default 0
   */
  claim(deploymentId: DeploymentId, region: string, number?: number): Promise<void>
  /** Its size on the server. */
  bytes(): Promise<number>
  identity(): Promise<DatabaseIdentity>
  /**
   * Whether the database is still that one, takes writes, and its standbys have all that was committed before the call.
   */
  mayRemove(under: DatabaseIdentity): Promise<boolean>
}

/** Lists of parts, each shared by the objects that were copied from one upload. */
export interface ManifestTable {
  /** Turns parts of deleted multipart objects into garbage, a limited number at a time. true: there may be more. */
  releaseParts(): Promise<boolean>
}

/** Blobs without a reference. */
export interface GarbageTable {
  /**
   * Garbage old enough for every node's reads, oldest first, after `after`. Its rows stay until `forget`. With
   * `deletedBeforeMs`, only what was deleted before that time, by the database's clock.
   */
  list(limit: number, after?: Garbage, deletedBeforeMs?: number): Promise<Garbage[]>
  forget(items: Garbage[], under?: DatabaseIdentity): Promise<void>
}

/** Shards that are damaged or missing. */
export interface RepairTable {
  /**
   * In the order of the groups' numbers.
   * @param after the last entry of the page before
   * @param share
   * @default all groups
   */
  list(limit: number, after: Pick<RepairEntry, 'pgId' | 'entryId'> | null, share?: Partition): Promise<RepairEntry[]>
  report(entries: Omit<RepairEntry, 'entryId' | 'reportedMs'>[]): Promise<void>
  forget(entryIds: number[], under?: DatabaseIdentity): Promise<void>
  /** How many bytes must be written for the queue, by its oldest entries. */
  bytesLeft(): Promise<number>
  /** What the repair queue holds. */
  backlog(): Promise<{ shards: number }>
}

/** Suspected orphans (rule `orphans`). */
export interface CondemnedTable {
  /** Rule `orphans`, in its order: commit, horizon, wait, look, and only then true per suspect that may go. */
  add(suspects: { bucketId: BucketId; blobId: BlobId; pgId: PgId }[]): Promise<void>
  /** Which of them are condemned. */
  among(
    suspects: { bucketId: BucketId; blobId: BlobId; pgId: PgId }[],
  ): Promise<{ bucketId: BucketId; blobId: BlobId; pgId: PgId }[]>
  /** In the order of their ids, after `after`. */
  list(
    limit: number,
    after?: { bucketId: BucketId; blobId: BlobId; pgId: PgId },
  ): Promise<{ bucketId: BucketId; blobId: BlobId; pgId: PgId }[]>
  /**
   * Waits for the horizon, then splits the condemned pairs into those that may be removed and those found referenced
   * (which leave `condemned`). With `condemnedBeforeMs` only those that were condemned before.
   */
  judge(
    suspects: { bucketId: BucketId; blobId: BlobId; pgId: PgId }[],
    under?: DatabaseIdentity,
    condemnedBeforeMs?: number,
  ): Promise<{ bucketId: BucketId; blobId: BlobId; pgId: PgId }[]>
  /** Condemned rows whose group is closed and whose shards are gone. */
  forget(items: { blobId: BlobId; pgId: PgId }[]): Promise<void>
}

/** Tells a node whether the region has work for it. */
export interface RegionState {
  /** Whether there is work: shards to repair, groups to close or to move, drains, a rebalancing, or a check. */
  waits: boolean
  /** The number of registered drives that are not lost. */
  drives: number
  /** A digest. It changes with each change of a placement group, of a drain, or of the set of removed nodes. */
  mark: string
}

export interface WorkStateTable {
  look(): Promise<RegionState>
}

/** The regional database, a member for each family of tables. */
export interface ObjectMetadata {
  objects: ObjectTable
  versions: VersionTable
  uploads: UploadTable
  parts: PartTable
  buckets: BucketTable
  events: EventTable
  blobs: BlobTable
  groups: GroupTable
  deletedGroups: DeletedGroupTable
  nodes: NodeTable
  drives: DriveTable
  dataMoves: DataMoveTable
  leases: LeaseTable
  lifecycle: LifecycleTable
  inventories: InventoryTable
  imports: ImportTable
  journal: JournalTable
  database: DatabaseGuard
  manifests: ManifestTable
  garbage: GarbageTable
  repairs: RepairTable
  condemned: CondemnedTable
  checks: CheckTable
  workState: WorkStateTable
  partitionReports: PartitionReportTable
  bucketMoves: BucketMoveTable

  /**
   * Buckets that have moved to another database, as the connections of this process have reported. Each report sets a
   * new symbol. The list may still have buckets that have come back.
   */
  readonly moved: Map<BucketId, symbol>
  /**
   * Deletes what only had to be kept for a while: settled batches, answers of completed uploads, lists of parts of
   * dropped objects; notes the sizes of placement groups. Runs by itself now and then; tests call it.
   */
  tidy(): Promise<void>
  /** Counts for status and tests. Beyond a million rows they are estimates. */
  counts(): Promise<{
    objects: number
    blobs: number
    garbage: number
    repairs: number
    uploads: number
    condemned: number
  }>
  /** 'ok', or why it is away. */
  health(): { state: 'ok' | 'away'; reason: string }
  /**
   * How many requests wait for a connection. Writes and reads of single objects never count: they share connections.
   */
  waiting(): number
  close(): Promise<void>
}

/** Some methods of some families: `MetadataPart<{ blobs: 'ofGroup'; groups: 'get' | 'list' }>`. */
export type MetadataPart<Methods extends { [Family in keyof ObjectMetadata]?: keyof ObjectMetadata[Family] }> = {
  [Family in keyof Methods & keyof ObjectMetadata]: Pick<
    ObjectMetadata[Family],
    Methods[Family] & keyof ObjectMetadata[Family]
  >
}
