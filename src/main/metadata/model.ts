/**
 * The records of the regional database: objects, uploads, placement groups and pending work. This file has only types.
 * Other folders import them from contract.ts.
 */
import type { SourceTimes } from './objects/replica-model.ts'
import type { PartsBody } from './objects/upload-model.ts'
import type { BlobId, BucketId, DriveId, NodeId, PgId, VersionId } from '../../shared/ids.ts'
import type { ObjectAcl } from '../../shared/s3/acl.ts'
import type { LifecycleFilter } from '../../shared/s3/lifecycle.ts'
import type { ChecksumAlgorithm, ChecksumType } from '../../shared/s3/checksums.ts'
import type { ReplicationOutcomes } from '../../shared/s3/replication.ts'
import type { WriteCondition } from '../../shared/s3/write-condition.ts'
import type { EventOrigin } from './features/event-model.ts'

export type * from './objects/upload-model.ts'
export type * from './region/drive-model.ts'
export type { WriteCondition }

// ------------------------------------------------------------------------------------------------------------- objects

export interface Checksum {
  algorithm: ChecksumAlgorithm
  type: ChecksumType
  /** The checksum in base64. A composite checksum ends in `-N`, where N is the number of parts. */
  value: string
}

/** How a body is encrypted. It never holds a key in plaintext. */
export type Encryption =
  | { kind: 'none' }
  /**
   * SSE-S3. `wrappedKey` is the 32-byte data key in base64, wrapped by the key `keyId` of ANVIL_SECRET_ENCRYPTION_KEY.
   */
  | { kind: 's3'; keyId: string; wrappedKey: string }
  /**
   * SSE-KMS. The data key is wrapped by the newest secret of the KMS key. `key` is the ARN of the KMS key, and `keyId`
   * is the number of the secret. A tenant's default key uses the deployment's keyring, as SSE-S3 does.
   */
  | { kind: 'kms'; key: string; keyId: string; wrappedKey: string; context?: string; bucketKey?: boolean }
  /**
   * SSE-C. The client's key wraps the data key. `keyMd5` is the MD5 of the client's key in base64, to detect a wrong
   * key.
   */
  | { kind: 'c'; keyMd5: string; wrappedKey: string }

/**
 * Where a blob is stored, and its stripe size. The placement group `pgId` may be stale; `blobs` has the current one.
 */
export interface BlobLayout {
  blobId: BlobId
  pgId: PgId
  /** The size of the plaintext, in bytes. */
  size: number
  stripeBytes: number
}

export type Body =
  /** The bytes are stored in the row. If they are encrypted, `blobId` is an input of the encryption. */
  { kind: 'inline'; blobId: BlobId; data: Buffer } | { kind: 'blob'; blob: BlobLayout } | PartsBody

/** A `Body` without the bytes of an inline body. */
export type BodyHead = Exclude<Body, { kind: 'inline' }> | { kind: 'inline'; blobId: BlobId }

/** The headers that are stored with an object and returned unchanged. Their names are in lower case. */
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
 * An Object Lock retention. Nobody may delete or overwrite the version before `untilMs`. Users with the permission to
 * do so can bypass the mode GOVERNANCE.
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
  /** The `x-amz-meta-*` headers. The names are in lower case, without the prefix. */
  userMetadata: Record<string, string>
  tags: Record<string, string>
  retention: Retention | null
  legalHold: boolean
  /** The object's ACL. Without one, only the bucket's owner has access. */
  acl?: ObjectAcl
  encryption: Encryption
}

export interface ObjectRecord extends ObjectSettings {
  /**
   * The version id. It is null for the `null` version, which was written while versioning was not enabled. It is also
   * null before the commit, which chooses the id.
   */
  versionId: VersionId | null
  size: number
  /** The ETag, without quotes. */
  etag: string
  modifiedMs: number
  /**
   * `REPLICA` if replication brought this object here. Otherwise, the result of replicating the object to each
   * destination. The field is absent until there is a result.
   */
  replication?: 'REPLICA' | ReplicationOutcomes
  /** Written with a replica from MinIO. Reads leave it out, so no copy gets it. */
  sourceTimes?: SourceTimes | undefined
  checksum: Checksum | null
  body: Body
}

/** The metadata of an object, without its bytes. */
export type ObjectHead = Omit<ObjectRecord, 'body'> & { body: BodyHead }

export interface SelfCopyRequest {
  bucketId: BucketId
  key: string
  condition: WriteCondition
  origin?: EventOrigin
  /**
   * Returns the new record, which reuses the body of `source`, or null if the bytes must be copied. This function may
   * be called several times, and may throw an AnvilError.
   */
  copyOf(source: ObjectRecord): ObjectRecord | null
}

/**
 * A shard that its drive did not make durable (rule `write-quorum`). The transaction that commits the object adds the
 * shard to the repair queue.
 */
export interface MissingShard {
  blobId: BlobId
  pgId: PgId
  index: number
}

export interface PutOutcome {
  /** The modification time of the committed row. The database sets it, not this node's clock. */
  modifiedMs: number
  /** The id of the new version. It is null for the `null` version, and in a bucket without versions. */
  versionId: VersionId | null
}

/** A version in a bucket. Its id is null for the `null` version. */
export interface VersionName {
  key: string
  versionId: VersionId | null
}

/** The version that a delete request names. */
export interface VersionToRemove {
  /** The version id, or null for the `null` version. */
  id: VersionId | null
  /** Whether to ignore a retention in GOVERNANCE mode. */
  bypassGovernance: boolean
}

export interface DeleteCondition extends WriteCondition {
  /**
   * The object must have this size. Unlike `ifMatch`, `ifSize` and `ifModifiedMs` do not fail if there is no object.
   */
  ifSize?: number
  /** The object's modification time must equal this time, compared in whole seconds. */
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
  /** Runs inside the transaction, with both objects locked. If it throws, the rename is refused. */
  check(source: ObjectHead, destination: ObjectHead | null): void
  /** The client's idempotency token. A rename that repeats a token does nothing. */
  token?: string
  /** The parameters of the request, as text. A repeated token must come with the same parameters. */
  parameters: string
  origin?: EventOrigin
}

export interface DeleteMarker {
  deleteMarker: true
  versionId: VersionId | null
  modifiedMs: number
}

/** The versioning and Object Lock settings of a bucket. Every commit of an object applies them. */
export interface BucketVersions {
  /** The versioning state, or null if it was never set. */
  versioning: 'Enabled' | 'Suspended' | null
  objectLock: boolean
  defaultRetention: DefaultRetention | null
}

/** The retention for new versions that have none of their own. Either `days` or `years` is set; a year is 365 days. */
export interface DefaultRetention {
  mode: Retention['mode']
  days: number | null
  years: number | null
}

export interface VersionListRequest {
  bucketId: BucketId
  prefix: string
  delimiter: string
  /** The listing begins after this key. If `versionAfter` is set, it begins with the older versions of this key. */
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
  /** The delimiter, which may be any string. '' means no delimiter. */
  delimiter: string
  /**
   * The listing begins after this key; '' begins at the start. If this is a common prefix, all its keys are skipped.
   */
  after: string
  limit: number
  /**
   * Lists only objects that have all of these tags. One page searches a limited number of keys, so it may be empty
   * although more pages follow.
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
  /** Whether more entries follow the last one. */
  truncated: boolean
  /** Set only in a search by tags: the number of keys that were searched, and the last of these keys. */
  searched?: { keys: number; last: string }
}

/** Selects rows that match `filter` and were written at or before `beforeMs`. For an upload, its start time counts. */
export interface OldRows {
  filter: LifecycleFilter
  beforeMs: number
  /** If set, only delete markers are selected. */
  deleteMarkers?: true
  /** If set, only rows are selected that can move to this storage class. */
  toClass?: { name: string; definedMs: number }
}

/** A row that a lifecycle rule has selected. */
export interface ExpiringObject {
  key: string
  /** A value that changes whenever the row changes. */
  revision: string
  /** The id of a noncurrent version or a delete marker. It is absent for the current version. */
  versionId?: VersionId | null
}

export interface ExpiringVersion extends ExpiringObject {
  versionId: VersionId | null
  size: number
  tags: Record<string, string>
  modifiedMs: number
  /** When the version became noncurrent. It is null for a delete marker that is current. */
  noncurrentSinceMs: number | null
  /** The number of newer noncurrent versions of the key. The count may stop at 100. */
  newerNoncurrent: number
  isOnlyVersion: boolean
}

/** Where the scan of a bucket for expired objects continues. `key` is inclusive. */
export interface LifecyclePlace {
  table: 'objects' | 'versions' | 'uploads'
  key: string
  sequence?: number
}

/** Each bucket has one pass for the rules that delete, and one for those that move. */
export type PassKind = 'expiry' | 'transitions'

export interface LifecyclePass {
  /** Identifies the day on which this scan of the bucket began, and the lifecycle rules that it applies. */
  name: string
  /** Where the pass resumes, or null if it is complete. */
  place: LifecyclePlace | null
}

/** A version or a delete marker in an inventory. A delete marker has no content. */
export interface InventoryRow extends ObjectHead {
  isLatest: boolean
  isDeleteMarker: boolean
  isMultipart: boolean
}

/** The position at which an inventory resumes (inclusive). */
export interface InventoryPlace {
  key: string
  sequence: number
}

export interface Page<Row> {
  rows: Row[]
  /** Where the next page begins, or null if there are no more rows. */
  next: { key: string; sequence?: number } | null
}

/** The objects and bytes in a bucket. Parts of unfinished uploads are not counted. */
export interface BucketUsage {
  objects: number
  /** The total size of the plaintext, in bytes. */
  bytes: number
}

// -------------------------------------------------------------------------------------------- placement groups, drives

/** An open group takes new writes, a sealed one only the commits of running writes, and a closed one nothing. */
export type PgState = 'open' | 'sealed' | 'closed'

export interface PlacementGroup {
  id: PgId
  k: number
  m: number
  members: DriveId[]
  state: PgState
  /** The group's version. It grows when the group's drives change, and after a failover (`PgDefinition.generation`). */
  generation: number
  /** About how many plaintext bytes were committed to the group so far. */
  bytes: number
  /** When the group was opened, by the database's clock. */
  openedMs: number
  /** Set while shard `index` is moving to `drive` (`beginMove`). That drive already counts as a member of the group. */
  incoming: { index: number; drive: DriveId } | null
  /** Whether the group holds small blobs as full copies. Then k is 1, however many drives there are. */
  fullCopies: boolean
  storageClass: string
}

export interface NodeRecord {
  nodeId: NodeId
  addrs: string[]
  grpcAddr: string
  zone: string
  version: string
  /** '' for a node of an earlier version. */
  hostName: string
  /** For how long the node is still in maintenance. 0 if it is not. */
  maintenanceLeftMs: number
  /** How long its lease still lasts. */
  leaseLeftMs: number
  /** When the node's lease ends, by the database's clock. */
  leaseUntilMs: number
  /** How long the node has been without a lease, by the database's clock. It is 0 while the node has one. */
  awayMs: number
  /** The state of the node's lease, by the database's clock. A node releases its lease in a clean shutdown. */
  lease: 'held' | 'expired' | 'released'
}

/** What a node writes into the database about itself when it starts. */
export type NodeRegistration = Pick<NodeRecord, 'nodeId' | 'addrs' | 'grpcAddr' | 'zone' | 'version'> & {
  hostName?: string
}

/** The facts that a node reports each time it renews its lease. */
export interface NodeReport {
  /** When the facts were collected, by this host's clock. null means now. */
  askedMs: number | null
  /** The placement groups to which the node is uploading. */
  inUse: readonly PgId[]
  /**
   * The placement groups that the node wants to write to, each as a hash of its erasure code and drives (`groupDigest`
   * in placement/groups.ts). If this is null, the list from the node's last report stays.
   */
  wanted: readonly number[] | null
}

// ----------------------------------------------------------------------------------------------------- background work

export interface BlobRow {
  bucketId: BucketId
  blobId: BlobId
  pgId: PgId
  /**
   * The size of the plaintext, in bytes. A repair needs only this, `stripeBytes` and `encrypted` (encrypted stripes are
   * longer). It does not need the encryption key.
   */
  size: number
  stripeBytes: number
  encrypted: boolean
  references: number
}

/**
 * A blob that has lost its last reference. Its shards may be removed once no running read is older than `deletedMs`.
 */
export interface Garbage {
  bucketId: BucketId
  blobId: BlobId
  pgId: PgId
  deletedMs: number
}

/** A damaged or missing shard in the repair queue. Each new report of it changes `entryId` (rule `repair-ids`). */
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
 * The identity of a database: its server and its timeline (rule `lesser-database`).
 *
 * Background work reads the identity when it begins, and passes it as `under` to the calls that finish the work. These
 * calls throw MetadataUnavailable if the identity has changed, or if the database is read-only.
 */
export interface DatabaseIdentity {
  systemId: string
  timeline: number
  readWrite: boolean
}
