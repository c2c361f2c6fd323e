/** The part of ../contract.ts for objects, their versions and parts, uploads and buckets. */
import type { BucketId, UploadId, VersionId } from '../../../shared/ids.ts'
import type { ObjectAcl } from '../../../shared/s3/acl.ts'
import type { ReplicationOutcome } from '../../../shared/s3/replication.ts'
import type { EventOrigin } from '../features/event-model.ts'
import type { AdoptedName } from '../features/import-model.ts'
import type {
  AppendOutcome,
  AppendRequest,
  BucketUsage,
  BucketVersions,
  CompleteOutcome,
  CompleteRequest,
  DefaultRetention,
  DeleteCondition,
  DeleteMarker,
  DeleteOutcome,
  DeleteRequest,
  ExpiringObject,
  ListPage,
  ListRequest,
  MissingShard,
  ObjectHead,
  ObjectPart,
  ObjectRecord,
  PartRecord,
  PutOutcome,
  ReadRange,
  RenameRequest,
  Retention,
  SelfCopyRequest,
  UploadRecord,
  VersionListRequest,
  VersionName,
  VersionPage,
  VersionToRemove,
  WriteCondition,
} from '../model.ts'
import type { ReplicaUpdate, SourceTimes } from './replica-model.ts'

/** The current version of each key. */
export interface ObjectTable {
  /** With a range, an object of parts comes with the first parts of that range (`knownParts`). */
  get(bucketId: BucketId, key: string, range?: ReadRange): Promise<ObjectRecord | null>
  /** Like `get`, but without the bytes of an inline body, which are the most expensive part of the row to read. */
  head(bucketId: BucketId, key: string): Promise<ObjectHead | null>
  /** Reads several objects at once, and returns them in the order of `keys`. */
  getMany(bucketId: BucketId, keys: string[]): Promise<(ObjectRecord | null)[]>
  /**
   * Writes the current version of a key, and resolves when the commit is durable. The replaced blob loses its reference
   * in the same transaction.
   * @param event the kind of event that notifications report. @default 'put'
   * @param origin the client's request. It is needed only if the bucket has listeners, such as notifications
   * @throws AnvilError PreconditionFailed, NoSuchKey (If-Match without an object), NoSuchBucket (deleting or gone),
   * ConditionalRequestConflict, MetadataUnavailable (the outcome is determined first, rule `unknown-outcome`)
   */
  put(
    record: ObjectRecord,
    condition: WriteCondition,
    missing: MissingShard[],
    event?: 'put' | 'post' | 'copy',
    origin?: EventOrigin,
  ): Promise<PutOutcome>
  /**
   * Adds a version that another Anvil or MinIO has sent. The version keeps its id, and its time decides its place among
   * the versions of the key. The bucket must have versions.
   * @param record null for a delete marker
   * @returns false if nothing was added, because the version is here already or replication has removed it
   */
  replicate(
    name: AdoptedName & { times?: SourceTimes | undefined },
    record: ObjectRecord | null,
    missing: MissingShard[],
    origin?: EventOrigin,
  ): Promise<boolean>
  /**
   * Copies an object within its bucket without copying bytes: the new row adds a reference to the source's blob or
   * manifest (rule `live-references`). `record.body` is the source's body as it was read.
   *
   * Returns null if that content has lost its last reference meanwhile. The caller must then read the source again.
   */
  putReference(record: ObjectRecord, condition: WriteCondition, origin?: EventOrigin): Promise<PutOutcome | null>
  /**
   * Like `putReference`, but copies the current object onto its own key. The copy is made again if the row
   * changes meanwhile, so no other write is lost. Returns null if there is no such object, or if `copyOf` returns null.
   */
  copyOntoItself(request: SelfCopyRequest): Promise<(PutOutcome & { copy: ObjectRecord }) | null>
  /**
   * Deletes the key, and resolves after the commit. As in S3, a missing key is no error: `existed` is then false. In
   * buckets with versions, this makes a delete marker. With `version`, that version is removed.
   * @throws AnvilError ObjectLocked, PreconditionFailed, NoSuchKey (If-Match, but there is no object), NotImplemented
   * (a condition on the size or time of a version), ConditionalRequestConflict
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
   * Gives an object another key, and replaces any object with that key. Nothing else changes, not even the modification
   * time.
   * @throws AnvilError NoSuchKey, InvalidBucketState (the bucket has versions), IdempotencyParameterMismatch (the token
   * was used for another rename), and whatever `check` throws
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
   * Deletes a row that a lifecycle rule has selected. In a bucket with versions, a current version gets a delete marker
   * instead. Returns `changed` if the row was changed or deleted meanwhile.
   */
  expire(bucketId: BucketId, row: ExpiringObject): Promise<'expired' | 'changed' | 'locked'>
  list(request: ListRequest): Promise<ListPage>
}

/** All versions of objects, current or not, and delete markers. A version id of null is the `null` version. */
export interface VersionTable {
  get(bucketId: BucketId, key: string, versionId: VersionId | null): Promise<ObjectRecord | DeleteMarker | null>
  head(bucketId: BucketId, key: string, versionId: VersionId | null): Promise<ObjectHead | DeleteMarker | null>
  /** Returns the delete marker that hides the key, or null if there is none. */
  marker(bucketId: BucketId, key: string): Promise<DeleteMarker | null>
  list(request: VersionListRequest): Promise<VersionPage>
  /**
   * `setTags` and `setAcl` change a version, but not its bytes or `modifiedMs`. They return the version's id. If
   * `versionId` is undefined, they change the current version.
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
  /** Saves the outcome of replicating these versions to one destination. Versions that no longer exist are skipped. */
  setReplication(
    bucketId: BucketId,
    versions: readonly VersionName[],
    destination: string,
    outcome: ReplicationOutcome,
  ): Promise<void>
  /**
   * `setRetention` and `setLegalHold` change the Object Lock of a version. Otherwise, they work like `setTags`.
   * @throws AnvilError ObjectLocked (the present retention forbids the change), NoSuchKey, NoSuchVersion,
   * IsDeleteMarker, InvalidRequest (the bucket has no Object Lock)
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
  /**
   * Gives a version the tags and the lock that it has in MinIO, unless they are older than those that it has got before.
   * @throws AnvilError ObjectLocked (the retention would be weaker; the other settings are changed), NoSuchVersion,
   * IsDeleteMarker, InvalidRequest (another ETag, or the bucket has no Object Lock)
   */
  updateReplica(update: ReplicaUpdate): Promise<void>
}

/** The multipart uploads that are in progress. */
export interface UploadTable {
  /** @throws AnvilError TooManyUploads if the bucket has `maxOpen` uploads. Concurrent calls do not count each other. */
  create(upload: UploadRecord, maxOpen?: number): Promise<void>
  /** Returns an upload that is in progress. @throws AnvilError NoSuchUpload */
  get(bucketId: BucketId, key: string, uploadId: UploadId): Promise<UploadRecord>
  /**
   * Adds a part, or replaces the part with the same number.
   * @param isEncrypted whether the upload has a data key. @default false
   * @throws AnvilError NoSuchUpload, also if the upload was completed or aborted meanwhile
   */
  putPart(
    bucketId: BucketId,
    uploadId: UploadId,
    part: PartRecord,
    missing: MissingShard[],
    isEncrypted?: boolean,
  ): Promise<void>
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
   * Aborts up to `limit` uploads that have been idle for longer than `idleMs`, by the database's clock. Beginning an
   * upload and adding a part count as activity. Returns the number of aborted uploads.
   */
  expire(idleMs: number, limit: number): Promise<number>
}

/** Parts of completed objects. */
export interface PartTable {
  /** Returns the first parts of a completed object that cover the bytes [from, to), in order and with their offsets. */
  inRange(bucketId: BucketId, uploadId: UploadId, from: number, to: number): Promise<ObjectPart[]>
  /** Returns the part with this number (GET ?partNumber=), or null if there is none. */
  get(bucketId: BucketId, uploadId: UploadId, partNumber: number): Promise<ObjectPart | null>
  list(bucketId: BucketId, uploadId: UploadId, after: number, limit: number): Promise<ObjectPart[]>
}

/**
 * The settings of each bucket that a commit must check, such as versioning. The rest of a bucket's configuration is in
 * the global database (src/main/directory).
 */
export interface BucketTable {
  /**
   * Creates the bucket's row in `bucket_state`, before its first object. Does nothing if the row exists, even if the
   * bucket was deleted.
   */
  create(bucketId: BucketId, options?: { objectLock?: boolean }): Promise<void>
  /** Returns the highest id of a bucket that this database has ever had, or 0. */
  lastId(): Promise<number>
  /** Returns the bucket's versioning and Object Lock settings. @throws AnvilError NoSuchBucket */
  versions(bucketId: BucketId): Promise<BucketVersions>
  /** Enables or suspends versioning for all later commits. @throws AnvilError InvalidBucketState, NoSuchBucket */
  setVersioning(bucketId: BucketId, status: 'Enabled' | 'Suspended'): Promise<void>
  /** Turns Object Lock on, for ever. @throws AnvilError InvalidBucketState, NoSuchBucket */
  setObjectLock(bucketId: BucketId, retention: DefaultRetention | null): Promise<void>
  /**
   * Marks the bucket as being deleted, after checking under the exclusive lock that it has no objects or versions. From
   * then on, no upload can be completed in it.
   * @throws AnvilError BucketNotEmpty
   */
  beginDelete(bucketId: BucketId): Promise<void>
  /**
   * Completes a bucket's deletion, after it was removed from the global database. Its id never accepts writes again.
   */
  finishDelete(bucketId: BucketId): Promise<void>
  deleting(): Promise<BucketId[]>
  /** Returns the usage of all buckets. It includes every acknowledged write. */
  usage(): Promise<Map<BucketId, BucketUsage>>
  /**
   * Returns the number of the database to which the bucket has moved or is moving. Returns null if this database has
   * the bucket, and undefined if it does not know the bucket.
   */
  movedTo(bucketId: BucketId): Promise<number | null | undefined>
  /** The usage of these buckets, including the parts of uploads that are not completed. */
  stored(buckets: readonly BucketId[]): Promise<Map<BucketId, BucketUsage>>
}

/** A manifest is the list of parts of a completed upload. The object and all its copies share it. */
export interface ManifestTable {
  /** Releases the blobs of some deleted multipart objects for garbage collection. Returns true if there may be more. */
  releaseParts(): Promise<boolean>
}
