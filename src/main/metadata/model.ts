/**
 * What the regional metadata knows of objects, uploads, placement groups and pending work, in Anvil's terms. Types
 * only; other folders import them from contract.ts.
 */
import type { BlobId, BucketId, DriveId, NodeId, PgId, UploadId, VersionId } from '../../shared/ids.ts'
import type { ObjectAcl } from '../../shared/s3/acl.ts'
import type { LifecycleFilter } from '../../shared/s3/lifecycle.ts'
import type { ChecksumAlgorithm, ChecksumType } from '../../shared/s3/checksums.ts'
import type { ReplicationOutcomes } from '../../shared/s3/replication.ts'
import type { EventOrigin } from './features/event-model.ts'

export type * from './objects/upload-model.ts'

// ---------------------------------------------------------------------------------------------------------------
// objects

export interface Checksum {
  algorithm: ChecksumAlgorithm
  type: ChecksumType
  /** base64; composite ones end in `-N`. */
  value: string
}

/** How a body is encrypted. Keys are never in here in the clear. */
export type Encryption =
  | { kind: 'none' }
  /** SSE-S3: the 32-byte data key, wrapped by the key of ANVIL_SECRET_ENCRYPTION_KEY with id `keyId`. base64. */
  | { kind: 's3'; keyId: string; wrappedKey: string }
  /**
   * SSE-KMS: the data key, wrapped by the newest secret of the KMS key. `key` is its ARN, `keyId` the number of the
   * secret. The key that every tenant has wraps with the deployment's keyring, as for SSE-S3.
   */
  | { kind: 'kms'; key: string; keyId: string; wrappedKey: string; context?: string; bucketKey?: boolean }
  /** SSE-C: the data key wrapped by the client's key; MD5 of the client's key (base64) to tell a wrong one. */
  | { kind: 'c'; keyMd5: string; wrappedKey: string }

/** Where the bytes of one blob lie and how they are cut. `pgId` is a hint: the blob's own row is the truth. */
export interface BlobLayout {
  blobId: BlobId
  pgId: PgId
  /** Plaintext bytes. */
  size: number
  stripeBytes: number
}

export type Body =
  /** The bytes themselves (sealed when encrypted; blobId then seeds the AEAD). */
  | { kind: 'inline'; blobId: BlobId; data: Buffer }
  | { kind: 'blob'; blob: BlobLayout }
  /** A completed multipart upload: its parts are in `parts`. */
  | { kind: 'parts'; uploadId: UploadId; partCount: number }

/** A body without the bytes that the row may hold. */
export type BodyHead = Exclude<Body, { kind: 'inline' }> | { kind: 'inline'; blobId: BlobId }

/** Headers that are kept with an object and given back as they came. Lower-case names. */
export interface StoredHeaders {
  'content-type'?: string
  'cache-control'?: string
  'content-disposition'?: string
  'content-encoding'?: string
  'content-language'?: string
  expires?: string
  'x-amz-website-redirect-location'?: string
}

/**
 * Object Lock: until then nobody may delete or overwrite the version. GOVERNANCE can be lifted by those who are allowed
 * to.
 */
export interface Retention {
  mode: 'GOVERNANCE' | 'COMPLIANCE'
  untilMs: number
}

/**
 * What is known about an object before its bytes arrive. A multipart upload stores these settings until it is
 * completed.
 */
export interface ObjectSettings {
  bucketId: BucketId
  key: string
  storageClass: string
  headers: StoredHeaders
  /** x-amz-meta-*: names without the prefix, lower case. */
  userMetadata: Record<string, string>
  tags: Record<string, string>
  retention: Retention | null
  legalHold: boolean
  /** Absent: only the bucket's owner has access. */
  acl?: ObjectAcl
  encryption: Encryption
}

export interface ObjectRecord extends ObjectSettings {
  /**
   * Null for the `null` version, which was written while versioning was not enabled. Also null before the commit, which
   * chooses the id.
   */
  versionId: VersionId | null
  size: number
  /** Without quotes. */
  etag: string
  modifiedMs: number
  /**
   * `REPLICA` if replication has brought the object here. Otherwise the outcome of its own replication to each
   * destination. Absent: no outcome yet.
   */
  replication?: 'REPLICA' | ReplicationOutcomes
  checksum: Checksum | null
  body: Body
}

/** All that is known of an object but its bytes. */
export type ObjectHead = Omit<ObjectRecord, 'body'> & { body: BodyHead }

/** S3's If-Match / If-None-Match on writes. ETags without quotes. */
export interface WriteCondition {
  /** The key must be absent. */
  ifNoneMatch?: '*'
  /** The live object must have this ETag (`*`: must exist). NoSuchKey if there is none. */
  ifMatch?: string
}

export interface SelfCopyRequest {
  bucketId: BucketId
  key: string
  condition: WriteCondition
  origin?: EventOrigin
  /**
   * The new record, with the body of the old one. null: the bytes must be copied. It may be called several times, and
   * may throw an AnvilError.
   */
  copyOf(source: ObjectRecord): ObjectRecord | null
}

/**
 * A shard that its member did not make durable (rule `write-quorum`): goes to the repair queue in the object's
 * transaction.
 */
export interface MissingShard {
  blobId: BlobId
  pgId: PgId
  index: number
}

export interface PutOutcome {
  /** Of the row as committed: the database's order, not this node's clock. */
  modifiedMs: number
  /** Null: it is the `null` version, or the bucket has no versions. */
  versionId: VersionId | null
}

/** A version in a bucket. Its id is null for the `null` version. */
export interface VersionName {
  key: string
  versionId: VersionId | null
}

/** A delete that names a version. */
export interface VersionToRemove {
  /** null: the `null` version. */
  id: VersionId | null
  /** Governance retention does not count. */
  bypassGovernance: boolean
}

export interface DeleteCondition extends WriteCondition {
  /** The object must have this size. Unlike `ifMatch`, these two do not fail if there is no object. */
  ifSize?: number
  /** The object must have been written in this second. */
  ifModifiedMs?: number
}

export interface DeleteRequest extends Omit<DeleteCondition, 'ifNoneMatch'> {
  key: string
  version?: VersionToRemove
}

export interface DeleteOutcome {
  existed: boolean
  /** The version that was removed, or the delete marker that was made. Absent in buckets without versions. */
  version?: { id: VersionId | null; isDeleteMarker: boolean }
}

export interface RenameRequest {
  bucketId: BucketId
  from: string
  to: string
  /** Called inside the transaction with the locked objects. What it throws refuses the rename. */
  check(source: ObjectHead, destination: ObjectHead | null): void
  /** The client's idempotency token. A rename that repeats a token does nothing. */
  token?: string
  /** What the client asked for. The same token must come with the same parameters. */
  parameters: string
  origin?: EventOrigin
}

export interface DeleteMarker {
  deleteMarker: true
  versionId: VersionId | null
  modifiedMs: number
}

/** What commits know of a bucket's versions. */
export interface BucketVersions {
  /** Null: never set. */
  versioning: 'Enabled' | 'Suspended' | null
  objectLock: boolean
  defaultRetention: DefaultRetention | null
}

/** Of new versions that bring no retention of their own. Either days or years; a year is 365 days. */
export interface DefaultRetention {
  mode: Retention['mode']
  days: number | null
  years: number | null
}

export interface VersionListRequest {
  bucketId: BucketId
  prefix: string
  delimiter: string
  /** Exclusive, unless `versionAfter` names a version of this key: then its older versions follow. */
  keyAfter: string
  versionAfter?: VersionId | null
  limit: number
}

export type VersionEntry =
  | {
      kind: 'version'
      key: string
      versionId: VersionId | null
      isLatest: boolean
      size: number
      etag: string
      modifiedMs: number
      storageClass: string
      checksum: Checksum | null
    }
  | { kind: 'marker'; key: string; versionId: VersionId | null; isLatest: boolean; modifiedMs: number }
  | { kind: 'prefix'; prefix: string }

export interface VersionPage {
  entries: VersionEntry[]
  truncated: boolean
}

export interface ListRequest {
  bucketId: BucketId
  prefix: string
  /** '' for none; any string otherwise. */
  delimiter: string
  /**
   * Exclusive: keys (and common prefixes) after this. '' from the start. A common prefix as marker skips all that it
   * covers.
   */
  after: string
  limit: number
  /**
   * Only objects with all of these tags. The page then looks through a limited number of keys. So it may be empty
   * although more follow.
   */
  tags?: Record<string, string>
}

export type ListEntry =
  | {
      kind: 'object'
      key: string
      size: number
      etag: string
      modifiedMs: number
      storageClass: string
      checksum: Checksum | null
    }
  | { kind: 'prefix'; prefix: string }

export interface ListPage {
  entries: ListEntry[]
  /** Whether there is more after the last entry. */
  truncated: boolean
  /** For a search by tags: how many keys it has looked through, and the last of them. */
  searched?: { keys: number; last: string }
}

/** Rows of a filter that were written, or uploads that were started, at this time or before. */
export interface OldRows {
  filter: LifecycleFilter
  beforeMs: number
  /** Only these. */
  deleteMarkers?: true
}

/** A row as a lifecycle rule has judged it. */
export interface ExpiringObject {
  key: string
  /** Changes with the row. */
  revision: string
  /** A noncurrent version or a delete marker. Absent: the current version. */
  versionId?: VersionId | null
}

export interface ExpiringVersion extends ExpiringObject {
  versionId: VersionId | null
  size: number
  tags: Record<string, string>
  modifiedMs: number
  /** Null: a delete marker that is current. */
  noncurrentSinceMs: number | null
  /** Noncurrent versions of the key that are newer; 100 or more may count as 100. */
  newerNoncurrent: number
  isOnlyVersion: boolean
}

/** Where a pass of lifecycle rules goes on: `key` is inclusive. */
export interface LifecyclePlace {
  table: 'objects' | 'versions' | 'uploads'
  key: string
  sequence?: number
}

export interface LifecyclePass {
  /** The day and the rules that it began with. */
  name: string
  /** Null: it is complete. */
  place: LifecyclePlace | null
}

/** A version or a delete marker, which has no content. */
export interface InventoryRow extends ObjectHead {
  isLatest: boolean
  isDeleteMarker: boolean
  isMultipart: boolean
}

/** Where an inventory goes on; inclusive. */
export interface InventoryPlace {
  key: string
  sequence: number
}

export interface Page<Row> {
  rows: Row[]
  /** Null: there are no more. */
  next: { key: string; sequence?: number } | null
}

/** What a bucket holds. Parts of running uploads do not count. */
export interface BucketUsage {
  objects: number
  /** Plaintext bytes. */
  bytes: number
}

// ---------------------------------------------------------------------------------------------- placement groups,
// drives

export type PgState = 'open' | 'sealed' | 'closed'

export interface PlacementGroup {
  id: PgId
  k: number
  m: number
  members: DriveId[]
  state: PgState
  /** Timeline and generation in one number, as `PgDefinition.generation` wants it. */
  generation: number
  /** Bytes committed into it so far (plaintext sizes, approximate). */
  bytes: number
  /** By the database's clock. */
  openedMs: number
  /** The intent of a move under way (`beginMove`): this drive counts as a member too. */
  incoming: { index: number; drive: DriveId } | null
}

export interface DriveRecord {
  driveId: DriveId
  nodeId: NodeId
  path: string
  totalBytes: number
  /** `active`; `lost`: an operator said that it is gone (drive replace), its shards are to be rebuilt elsewhere. */
  state: 'active' | 'lost'
  /** null: it is not drained. */
  drain: DriveDrain | null
  /** For how long its node has not been able to use it, by the database's clock. null: it can, or has not said so. */
  awayMs: number | null
  /** Drives of one node with the same value share a file system. '': not known. */
  fileSystem: string
}

export type DriveRegistration = Pick<DriveRecord, 'driveId' | 'nodeId' | 'path' | 'totalBytes'> & {
  fileSystem?: string
}

/** An operator takes the drive out of use: it gets no new shards, and its shards move to others. */
export interface DriveDrain {
  /** `empty`: nothing needs it any more, and it may be removed. */
  state: 'emptying' | 'empty'
  /** Data may be protected less afterwards: an operator has accepted that. */
  weaker: boolean
  /** Since it began, by the database's clock. */
  elapsedMs: number
  /** What lay on it and what is left, approximately. */
  bytes: number
  leftBytes: number
  /** What the rest waits for, for people; '' while it moves. */
  waitsFor: string
}

export interface NodeRecord {
  nodeId: NodeId
  addrs: string[]
  grpcAddr: string
  zone: string
  version: string
  /** By the database's clock, when the lease ends. */
  leaseUntilMs: number
  /** For how long it has had no lease, by the database's clock; 0 while it has one. */
  awayMs: number
  /** The state of its lease, by the database's clock. A node releases its lease when it stops in order. */
  lease: 'held' | 'expired' | 'released'
}

/** What a node says of itself when it starts. */
export type NodeRegistration = Omit<NodeRecord, 'leaseUntilMs' | 'awayMs' | 'lease'>

/** What a node says with its lease. */
export interface NodeReport {
  /** When it was asked, by this host's clock; null: now. */
  askedMs: number | null
  /** Groups with an upload of the node in them. */
  inUse: readonly PgId[]
  /** Which groups its slots want (`groupDigest`); null: as it said last. */
  wanted: readonly number[] | null
}

// ------------------------------------------------------------------------------------------------------- background
// work

export interface BlobRow {
  bucketId: BucketId
  blobId: BlobId
  pgId: PgId
  /** Plaintext bytes, bytes of a stripe, whether stripes carry AEAD tags: all that a rebuild needs, without any key. */
  size: number
  stripeBytes: number
  encrypted: boolean
  references: number
}

/** A blob whose last reference went: its shards may be removed once no read is older than `deletedMs`. */
export interface Garbage {
  bucketId: BucketId
  blobId: BlobId
  pgId: PgId
  deletedMs: number
}

/** One damaged or absent shard. `entryId` is new for each report (rule `repair-ids`). */
export interface RepairEntry {
  entryId: number
  bucketId: BucketId
  blobId: BlobId
  pgId: PgId
  index: number
  reason: 'left-out' | 'crc' | 'missing' | 'io' | 'drive-lost'
  reportedMs: number
}

/**
 * What a removal rests on: which database, which timeline (rule `lesser-database`). Background work notes it when it
 * begins and gives it to the calls that end it (`under`): they throw MetadataUnavailable when the database is another
 * one by then, or takes no writes.
 */
export interface DatabaseIdentity {
  systemId: string
  timeline: number
  readWrite: boolean
}
