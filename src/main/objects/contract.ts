/**
 * The object store as the gateways see it: S3's semantics without HTTP, XML, signatures or permissions. The gateway has
 * authenticated and authorized the call before, and parsed every header into these types.
 *
 * Errors are AnvilErrors; each operation may throw NoSuchBucket (deleted meanwhile), MetadataUnavailable, ShuttingDown,
 * and those named.
 */
import type { ObjectAcl } from '../../shared/s3/acl.ts'
import type { BucketId, UploadId, VersionId } from '../../shared/ids.ts'
import type { ChecksumAlgorithm, ChecksumType } from '../../shared/s3/checksums.ts'
import type { AwsChunked } from '../../shared/native.ts'
import type { Bucket, NewBucket } from '../directory/contract.ts'
import type {
  BucketVersions,
  Checksum,
  DefaultRetention,
  DeleteCondition,
  DeleteOutcome,
  DeleteRequest,
  Encryption,
  EventOrigin,
  ListPage,
  ListRequest,
  ObjectHead,
  ObjectMetadata,
  PartRecord,
  ReadRange,
  ReplicaCompletion,
  Retention,
  StoredHeaders,
  UploadRecord,
  VersionListRequest,
  VersionPage,
  VersionToRemove,
  WriteCondition,
} from '../metadata/contract.ts'
import type { ReplicaName, ReplicaOperations } from './replica-contract.ts'
import type { StagedBody } from './staged-body.ts'
import type { ClassOperations } from './transition-contract.ts'

export type * from './replica-contract.ts'
export type * from './transition-contract.ts'

/** The encryption that the client asks for. An SSE-C key has 32 bytes, and `keyMd5` is its MD5 in base64. */
export type RequestedEncryption =
  | { kind: 'bucket-default' }
  | { kind: 's3' }
  /** SSE-KMS. `context` is in base64. `key` is the client's name for the KMS key. @default the tenant's built-in key */
  | { kind: 'kms'; key?: string; context?: string; bucketKey?: boolean }
  | { kind: 'c'; key: Buffer; keyMd5: string }

/** The SSE-C key that the client sent to decrypt an object, or null if it sent none. */
export type ReadKey = { key: Buffer; keyMd5: string } | null

/** Describes a request body: its length, its encoding, and the digests to verify it against. */
export interface BodySpec {
  /** Bytes of the decoded body; -1 if not known. */
  contentLength: number
  awsChunked: AwsChunked | null
  /** The SHA-256 that the body must have, in hex. It is '' if the signature does not cover the body as a whole. */
  expectSha256: string
  /** The MD5 that the body must have, in hex. It comes from the header Content-MD5, and is '' without that header. */
  expectMd5: string
  /**
   * The checksum to compute. The client may send the expected value in a header (`expected`, in base64), in a trailer
   * after the body (`trailer`), or not at all.
   */
  checksum: { algorithm: ChecksumAlgorithm; expected: string; trailer: boolean } | null
  /** The id of the client's request. The nodes that store the shards use it in their logs. */
  requestId?: string
}

export interface ObjectAttributes {
  headers: StoredHeaders
  userMetadata: Record<string, string>
  storageClass: string
}

/** The Object Lock settings of a new version. If they have no retention, the bucket's default retention applies. */
export interface VersionLock {
  retention: Retention | null
  legalHold: boolean
}

/** The tags of an object, as a map from tag name to value. */
export type Tags = Record<string, string>

/** A request that changes an object. */
export interface ChangeRequest {
  /** Who makes the change, for notifications. */
  origin?: EventOrigin
}

export interface PutObjectRequest extends ObjectAttributes, ChangeRequest {
  /** Set if the object is replicated from another bucket. It then keeps the ETag that it has there. */
  replica?: ReplicaName & { etag: string }
  lock?: VersionLock
  bucket: Bucket
  key: string
  /** The tags of the new object. @default no tags */
  tags?: Tags
  /** The ACL of the new object. @default only the bucket's owner has access */
  acl?: ObjectAcl
  body: BodySpec
  encryption: RequestedEncryption
  condition: WriteCondition
  /** The kind of event that notifications report for this write. @default put */
  event?: 'put' | 'post'
  /**
   * If set, the body is appended to the existing object, whose size must equal this offset. The object keeps its
   * headers, tags and ACL. If the key has no object, the offset 0 creates one.
   */
  writeOffset?: number
  /** Called with the existing object before an append. The callback throws to refuse the append. */
  admitAppend?: (object: ObjectHead) => void
}

export interface OwnObject {
  bucket: Bucket
  key: string
  contentType: string
  /** @default the bucket's default encryption */
  encryption?: RequestedEncryption
}

export interface PutObjectResult {
  /** The id of the new version. It is null for S3's `null` version, and in a bucket without versions. */
  versionId: VersionId | null
  etag: string
  size: number
  /**
   * The object's tags. They are null if the client repeats a CompleteMultipartUpload that has already succeeded,
   * because the tags may have changed since the first request.
   */
  tags: Tags | null
  checksum: Checksum | null
  encryption: Encryption
}

export interface UploadPartRequest {
  bucket: Bucket
  key: string
  uploadId: UploadId
  partNumber: number
  body: BodySpec
  /** The SSE-C key. It must be the key that the upload was created with. */
  readKey: ReadKey
}

export interface UploadPartResult {
  etag: string
  checksum: Checksum | null
  encryption: Encryption
}

/** Receives the body of a PUT. The caller passes the chunks in order, and may reuse a chunk after `write` returns. */
export interface BodySink<Result> {
  /**
   * Adds a chunk. If this returns false, wait for `drained()` before writing more. @throws AnvilError if the upload has
   * failed
   */
  write(chunk: Uint8Array): boolean
  drained(): Promise<void>
  /** Call this once, after the last chunk. It resolves when the write is committed and durable. */
  finish(): Promise<Result>
  /**
   * Cancels the write and discards its bytes, for example if the client disconnects. It is safe to call this more than
   * once.
   */
  abort(): void
}

/** The If-* headers of a read. The ETags have no quotes, and are in the order in which the client sent them. */
export interface ReadConditions {
  ifMatch?: string[]
  ifNoneMatch?: string[]
  ifModifiedSinceMs?: number
  ifUnmodifiedSinceMs?: number
  /** The range applies only if the object has exactly this ETag or time. Otherwise the whole object is read. */
  ifRange?: { etag: string } | { modifiedMs: number }
}

export type { ReadRange }

/**
 * Names an object. Without `versionId`, it names the current version. A `versionId` of null names S3's `null` version.
 */
export interface ObjectName {
  bucket: Pick<Bucket, 'id' | 'configuration'>
  key: string
  versionId?: VersionId | null
}

export interface HeadRequest extends ObjectName {
  bucket: Bucket
  conditions: ReadConditions
  range: ReadRange
  /** Whether to look up `partChecksum` for the result. @default false */
  wantsPartChecksum?: boolean
  readKey: ReadKey
  /** The id of the client's request. The nodes that store the shards use it in their logs. */
  requestId?: string
}

export interface HeadResult {
  record: ObjectHead
  /**
   * The bytes to send: `start` is inclusive, `end` exclusive. If `partial` is true, the response is 206 with
   * Content-Range.
   */
  start: number
  end: number
  partial: boolean
  /** The number of parts, or null if the object is not a multipart object. */
  partCount: number | null
  /** The checksum of the selected bytes, if they are exactly one part of an object with a composite checksum. */
  partChecksum?: Checksum | undefined
}

/** Supplies the bytes of a read. The caller repeats `ready`, `copy` and `consume` until the end, then calls `close`. */
export interface BodySource {
  /** The whole body, if it is in memory already: then it can be sent without waiting. */
  readonly bytes?: Buffer
  /**
   * Resolves with the number of bytes that `copy` can return now, or with 0 at the end. Rejects if the rest cannot be
   * read. The caller must then close the client's connection, because the response headers are already sent.
   */
  ready(): Promise<number>
  /** Copies available bytes into `target`, and returns their number. Only `consume` advances the read position. */
  copy(target: Uint8Array): number
  /**
   * Like `copy`, but avoids the copy: it calls `reader` with the source's own memory. `reader` must not change the
   * buffer, and cannot use it after the call. `reader` is called only if at least `leastBytes` contiguous bytes are
   * available.
   */
  lend?(leastBytes: number, reader: (bytes: ArrayBuffer) => void): void
  /** Advances the read position by this many bytes. Call it after they were sent. */
  consume(bytes: number): void
  /** Frees the buffers while the client is not reading. The next `ready` reads the unconsumed bytes again. */
  release(): void
  close(): void
}

export interface GetResult extends HeadResult {
  /**
   * The object's bytes. The first ones are already read and verified, so damage at the start gives an error response
   * instead of a broken connection.
   */
  body: BodySource
}

export interface CopySource extends ObjectName {
  /** Called with the source object before it is copied. The callback throws to refuse the copy. */
  admit?: (object: ObjectHead) => void
  bucket: Bucket
  conditions: ReadConditions
  readKey: ReadKey
  /** The id of the client's request. The nodes that store the shards use it in their logs. */
  requestId?: string
}

export interface CopyObjectRequest extends ChangeRequest {
  lock?: VersionLock
  source: CopySource
  bucket: Bucket
  key: string
  /**
   * New attributes for the copy (S3's metadata directive REPLACE). If null, the copy keeps the source's (directive
   * COPY).
   */
  replace: ObjectAttributes | null
  /** The tags of the copy. @default the tags of the source */
  tags?: Tags
  /** The ACL of the copy. The source's ACL is never copied. */
  acl?: ObjectAcl
  /** The copy's x-amz-website-redirect-location, used if `replace` is null. The source's value is never copied. */
  redirectLocation?: string
  /** The storage class of the copy. A client may set it even if the other attributes are copied from the source. */
  storageClass: string | null
  checksumAlgorithm: ChecksumAlgorithm | null
  encryption: RequestedEncryption
  condition: WriteCondition
}

export interface CopyResult {
  versionId: VersionId | null
  sourceVersionId: VersionId | null
  etag: string
  size: number
  tags: Tags
  modifiedMs: number
  checksum: Checksum | null
  encryption: Encryption
}

export interface RenameObjectRequest extends ChangeRequest {
  bucket: Bucket
  from: string
  to: string
  conditions: { source: ReadConditions; destination: ReadConditions }
  /** Called with the object before it is renamed. The callback throws to refuse the rename. */
  admit?: (object: ObjectHead) => void
  /** The client's idempotency token: a second rename with the same token does nothing. */
  token?: string
}

export interface UploadPartCopyRequest {
  source: CopySource
  range: ReadRange
  bucket: Bucket
  key: string
  uploadId: UploadId
  partNumber: number
  readKey: ReadKey
}

export type PartCopyResult = UploadPartResult & Pick<CopyResult, 'modifiedMs' | 'sourceVersionId'>

export interface CreateUploadRequest extends ObjectAttributes {
  lock?: VersionLock
  bucket: Bucket
  key: string
  /** The tags of the completed object. @default no tags */
  tags?: Tags
  acl?: ObjectAcl
  /** The most unfinished uploads that the bucket may have. @default no limit */
  maxOpenUploads?: number
  replica?: UploadRecord['replica']
  /** See `UploadRecord.initiator`. */
  initiator: string
  checksumAlgorithm: ChecksumAlgorithm | null
  checksumType: ChecksumType | null
  encryption: RequestedEncryption
}

export interface CompleteUploadRequest extends ChangeRequest {
  bucket: Bucket
  key: string
  uploadId: UploadId
  parts: { partNumber: number; etag: string; checksum?: { algorithm: ChecksumAlgorithm; value: string } }[]
  /** The checksum of the whole object, if the client sent one. `value` is in base64. */
  checksum: { algorithm: ChecksumAlgorithm; value: string } | null
  /** The checksum type that the client expects the object to have, if it named one. */
  checksumType?: ChecksumType | null
  /** The size that the client expects the object to have (x-amz-mp-object-size), or null if it sent none. */
  objectSize: number | null
  replica?: ReplicaCompletion | undefined
  condition: WriteCondition
}

export interface PartsPage {
  upload: UploadRecord
  parts: PartRecord[]
  truncated: boolean
}

/**
 * The operations on objects and buckets. A region may have several databases, and one store serves only the buckets of
 * one database. Use `of` to get the right store. Only `of`, `writeObject`, `createBucket` and the source of a copy
 * accept a bucket of any database.
 */
export interface ObjectStore extends ClassOperations, ReplicaOperations {
  /** Returns the store of the database that has this bucket. Use it for all operations on the bucket's objects. */
  of(bucket: Bucket): ObjectStore
  /**
   * Begins to write an object. Pass the body to the returned sink, whose `finish` commits the object.
   * @throws SlowDown, InsufficientRedundancy, InsufficientStorage, EntityTooLarge. With `writeOffset`:
   * InvalidWriteOffset, TooManyParts, EncryptionTypeMismatch, InvalidRequest, InvalidBucketState
   */
  putObject(request: PutObjectRequest): Promise<BodySink<PutObjectResult>>
  /** Writes an object that Anvil itself produces, such as an access log. If `chunks` throws, no object is stored. */
  writeObject(name: OwnObject, chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>): Promise<PutObjectResult>
  /** Takes a body that becomes no object. The sink's `finish` verifies the body, calls `use`, and removes the body. */
  stageBody<T>(bucketId: BucketId, body: BodySpec, use: (body: StagedBody) => Promise<T>): Promise<BodySink<T>>
  /** Returns the event queues of this store's database, for clients that listen to buckets. */
  eventQueues(): Pick<ObjectMetadata, 'events' | 'leases'>
  uploadPart(request: UploadPartRequest): Promise<BodySink<UploadPartResult>>
  /**
   * Returns an object's metadata and the offsets of the requested range, after checking the request's conditions.
   * @throws NoSuchKey, NoSuchVersion, IsDeleteMarker, NotModified, PreconditionFailed, InvalidRange, InvalidPartNumber,
   * InvalidRequest / AccessDenied (SSE-C key missing or wrong)
   */
  headObject(request: HeadRequest): Promise<HeadResult>
  getObject(request: HeadRequest): Promise<GetResult>
  /**
   * Returns the metadata of an object. Unlike `headObject`, it checks no conditions and needs no SSE-C key. @throws
   * NoSuchKey, NoSuchVersion, IsDeleteMarker
   */
  describeObject(name: ObjectName): Promise<ObjectHead>
  /** Lists the parts of an object, for GetObjectAttributes. Returns null if it is not a multipart object. */
  objectParts(
    record: ObjectHead,
    after: number,
    limit: number,
  ): Promise<
    { partNumber: number; size: number; checksum: { algorithm: ChecksumAlgorithm; value: string } | null }[] | null
  >
  /**
   * Deletes an object. If `version` is given, that version is removed permanently. @throws ObjectLocked,
   * PreconditionFailed, NoSuchKey, ConditionalRequestConflict
   */
  deleteObject(
    bucketId: BucketId,
    key: string,
    condition: DeleteCondition,
    version?: VersionToRemove,
    origin?: EventOrigin,
  ): Promise<DeleteOutcome>
  /** Deletes several objects, and returns one result for each, in the order of `keys`. */
  deleteObjects(
    bucketId: BucketId,
    keys: DeleteRequest[],
    origin?: EventOrigin,
  ): Promise<(DeleteOutcome | { error: unknown })[]>
  /** Copies an object on the server. @throws NoSuchKey, NoSuchVersion, IsDeleteMarker */
  copyObject(request: CopyObjectRequest): Promise<CopyResult>
  /**
   * Gives an object another key in the same bucket, without copying its bytes.
   * @throws NoSuchKey, PreconditionFailed, InvalidBucketState (the bucket has versions), IdempotencyParameterMismatch
   */
  renameObject(request: RenameObjectRequest): Promise<void>
  /**
   * `setObjectTags` and `setObjectAcl` return the id of the version that they changed. @throws NoSuchKey,
   * NoSuchVersion, IsDeleteMarker
   */
  setObjectTags(name: ObjectName, tags: Tags): Promise<VersionId | null>
  setObjectAcl(name: ObjectName, acl: ObjectAcl | undefined): Promise<VersionId | null>
  listObjects(request: ListRequest): Promise<ListPage>
  listVersions(request: VersionListRequest): Promise<VersionPage>

  /**
   * Sets the retention of a version, and returns its id.
   * @throws ObjectLocked, NoSuchKey, NoSuchVersion, IsDeleteMarker, InvalidRequest
   */
  setRetention(name: ObjectName, retention: Retention | null, bypassGovernance: boolean): Promise<VersionId | null>
  setLegalHold(name: ObjectName, legalHold: boolean): Promise<VersionId | null>

  createUpload(request: CreateUploadRequest): Promise<UploadRecord>
  uploadPartCopy(request: UploadPartCopyRequest): Promise<PartCopyResult>
  /**
   * Joins the parts of a multipart upload into an object.
   * @throws NoSuchUpload, InvalidPart, InvalidPartOrder, EntityTooSmall, BadDigest, InvalidRequest, PreconditionFailed
   */
  completeUpload(request: CompleteUploadRequest): Promise<PutObjectResult>
  abortUpload(bucketId: BucketId, key: string, uploadId: UploadId): Promise<void>
  listParts(bucketId: BucketId, key: string, uploadId: UploadId, after: number, limit: number): Promise<PartsPage>
  listUploads(request: {
    bucketId: BucketId
    prefix: string
    delimiter: string
    keyAfter: string
    uploadIdAfter: string
    limit: number
  }): Promise<{ uploads: UploadRecord[]; prefixes: string[]; truncated: boolean }>

  /**
   * Sets the notification rules of a bucket. When this has returned, all further changes that fit a rule are notified.
   * @param test if given, each target gets a test event that names this request as its cause
   * @throws ConditionalRequestConflict if somebody else is changing the rules
   */
  setNotifications(
    bucketId: BucketId,
    rules: NonNullable<Bucket['configuration']['notification']>,
    test?: EventOrigin,
  ): Promise<void>

  /**
   * Sets the replication rules of a bucket. When this has returned, all further changes that fit a rule are replicated.
   * @param replication null removes all rules
   * @throws ConditionalRequestConflict if somebody else is changing the rules
   */
  setReplication(bucket: Bucket, replication: NonNullable<Bucket['configuration']['replication']> | null): Promise<void>

  createBucket(input: NewBucket & { objectLock?: boolean }): Promise<Bucket>
  bucketVersions(bucket: Bucket): Promise<BucketVersions>
  /** Enables or suspends the versioning of a bucket. @throws InvalidBucketState */
  setVersioning(bucket: Bucket, status: 'Enabled' | 'Suspended'): Promise<void>
  /** Turns Object Lock on, with this retention for new versions. @throws InvalidBucketState */
  setObjectLock(bucket: Bucket, retention: DefaultRetention | null): Promise<void>
  /** Deletes an empty bucket, and aborts its unfinished multipart uploads. @throws BucketNotEmpty */
  deleteBucket(bucket: Bucket): Promise<void>
}
