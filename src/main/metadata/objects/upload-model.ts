/** Types for multipart uploads, and for objects that are made of parts. */
import type { ChecksumAlgorithm, ChecksumType } from '../../../shared/s3/checksums.ts'
import type { BucketId, UploadId, VersionId } from '../../../shared/ids.ts'
import type { EventOrigin } from '../features/event-model.ts'
import type { Body, Checksum, Encryption, MissingShard, ObjectSettings, WriteCondition } from '../model.ts'
import type { ReplicaCompletion, ReplicaUpdate, SourceTimes } from './replica-model.ts'

export interface UploadRecord extends ObjectSettings {
  uploadId: UploadId
  /**
   * The ARN of the user or session that started the upload. An import stores `import`, and older releases store the id
   * of an access key.
   */
  initiator: string
  startedMs: number
  /** The checksum algorithm and type that the client asked for in CreateMultipartUpload. */
  checksumAlgorithm: ChecksumAlgorithm | null
  checksumType: ChecksumType | null
  /** Set if MinIO's replication sends a version in parts. */
  replica?: { versionId: VersionId | null; times: SourceTimes }
}

export interface PartRecord {
  partNumber: number
  size: number
  etag: string
  /**
   * The checksum of the part. CompleteMultipartUpload compares it with the client's value, and uses it for the checksum
   * of the object.
   */
  checksum: { algorithm: ChecksumAlgorithm; value: string } | null
  modifiedMs: number
  /** The body of a part is a blob, or inline if it is tiny. */
  body: Exclude<Body, { kind: 'parts' }>
}

/** A part of a completed object, with its offset. */
export interface ObjectPart extends PartRecord {
  /** The position of the part's first byte in the object. */
  offset: number
}

/** The body of a completed multipart upload. Its parts are in the table `parts`. */
export interface PartsBody {
  kind: 'parts'
  uploadId: UploadId
  partCount: number
  /** Some consecutive parts, if the object was looked up with a range. */
  knownParts?: ObjectPart[]
}

/** What part of an object is asked for. */
export type ReadRange =
  | { kind: 'whole' }
  /** The bytes from `first` to `last`, both inclusive. If `last` is null, the range goes to the end of the object. */
  | { kind: 'bytes'; first: number; last: number | null }
  /** The last `length` bytes of the object. */
  | { kind: 'suffix'; length: number }
  | { kind: 'part'; partNumber: number }

export interface CompleteRequest {
  bucketId: BucketId
  uploadId: UploadId
  key: string
  /** The parts that the client listed, in ascending order. They are checked against the stored parts. */
  parts: { partNumber: number; etag: string; checksum?: string }[]
  condition: WriteCondition
  /**
   * Set only by imports: the time at which the object was written to the old store. The commit then marks the key as
   * imported (settled), and fails if the key already has that mark.
   */
  adoptedMs?: number
  /** Must be set if the upload has `replica`, and only then. */
  replica?: ReplicaCompletion | undefined
  origin?: EventOrigin
  /**
   * Checks the sizes and checksums of the parts, and computes the object's size, ETag and checksum. It gets the stored
   * records of the listed parts in order, without the bytes of inline parts. It may be called several times, and may
   * throw an AnvilError.
   */
  assemble(upload: UploadRecord, parts: PartRecord[]): { size: number; etag: string; checksum: Checksum | null }
}

export interface CompleteOutcome {
  etag: string
  checksum: Checksum | null
  size: number
  /** The id of the new version. It is null for the `null` version, and in a bucket without versions. */
  versionId: VersionId | null
  encryption: Encryption
  /**
   * The tags of the object. They are null if the client repeats the request (see `repeated`), because the tags may have
   * changed since the first response.
   */
  tags: Record<string, string> | null
  /** True if the upload was completed before, and this is the saved response. Responses are kept for 24 hours. */
  repeated: boolean
  /**
   * Set if the upload is of a replica that is here already, or that replication has removed. The upload is then still
   * open, and this is what it says of the version.
   */
  present?: ReplicaUpdate
}

export interface AppendRequest {
  bucketId: BucketId
  key: string
  /** The position of the new bytes. It must equal the object's size. */
  offset: number
  condition: WriteCondition
  /**
   * The object's encryption when the append began. The new part was encrypted with that data key, so the commit fails
   * if the object has another one now.
   */
  encryption: Encryption
  /** Whether the object's other encryption has the same data key, wrapped anew. @default it has not */
  hasSameDataKey?(stored: Encryption): boolean
  /** Gets the object's present storage class inside the transaction, and throws if the part does not lie in it. */
  admitClass?(stored: string): void
  part: Omit<PartRecord, 'partNumber' | 'modifiedMs'>
  missing: MissingShard[]
  origin?: EventOrigin
  /**
   * Makes the new ETag and checksum of the object. Called inside the transaction. `partCount` includes the new part.
   */
  join(object: { etag: string; checksum: Checksum | null; partCount: number }): {
    etag: string
    checksum: Checksum | null
  }
}

export interface AppendOutcome {
  size: number
  etag: string
  checksum: Checksum | null
}
