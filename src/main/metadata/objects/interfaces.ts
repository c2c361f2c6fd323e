/** The part of ../contract.ts for objects, their versions and parts, uploads and buckets. */
import type { BucketId, UploadId, VersionId } from '../../../shared/ids.ts'
import type { ObjectAcl } from '../../../shared/s3/acl.ts'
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
  /** Called when the global row is gone. Writes to this id are refused for ever. */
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

/** Lists of parts, each shared by the objects that were copied from one upload. */
export interface ManifestTable {
  /** Turns parts of deleted multipart objects into garbage, a limited number at a time. true: there may be more. */
  releaseParts(): Promise<boolean>
}
