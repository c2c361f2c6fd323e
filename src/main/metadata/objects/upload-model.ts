/** Types for multipart uploads, and for objects that are made of parts. */
import type { ChecksumAlgorithm, ChecksumType } from '../../../shared/s3/checksums.ts'
import type { BucketId, UploadId, VersionId } from '../../../shared/ids.ts'
import type { EventOrigin } from '../features/event-model.ts'
import type { Body, Checksum, Encryption, MissingShard, ObjectSettings, WriteCondition } from '../model.ts'

export interface UploadRecord extends ObjectSettings {
  uploadId: UploadId
  /** Client id of the app that started it. */
  initiator: string
  startedMs: number
  /** What the client asked for at CreateMultipartUpload. */
  checksumAlgorithm: ChecksumAlgorithm | null
  checksumType: ChecksumType | null
}

export interface PartRecord {
  partNumber: number
  size: number
  etag: string
  /** CompleteMultipartUpload compares it with the client's value, and makes the checksum of the object from it. */
  checksum: { algorithm: ChecksumAlgorithm; value: string } | null
  modifiedMs: number
  /** Parts are blobs or, if tiny, inline. */
  body: Exclude<Body, { kind: 'parts' }>
}

/** A part of a completed object with its place in it. */
export interface ObjectPart extends PartRecord {
  /** The position of its first byte in the object. */
  offset: number
}

export interface CompleteRequest {
  bucketId: BucketId
  uploadId: UploadId
  key: string
  /** As the client listed them, ascending. Checked against what is stored, in the transaction. */
  parts: { partNumber: number; etag: string; checksum?: string }[]
  condition: WriteCondition
  /**
   * Only for imports: when the object was written to the old store. This request settles the key, and fails if the key
   * was settled before.
   */
  adoptedMs?: number
  origin?: EventOrigin
  /**
   * Called inside the transaction with the stored records of exactly the listed parts, in order: checks sizes and
   * checksums (may throw an AnvilError, which rolls back) and makes the object's ETag, checksum and size.
   */
  assemble(upload: UploadRecord, parts: PartRecord[]): { size: number; etag: string; checksum: Checksum | null }
}

export interface CompleteOutcome {
  etag: string
  checksum: Checksum | null
  size: number
  /** As in PutOutcome. */
  versionId: VersionId | null
  encryption: Encryption
  /** Null if this answer is repeated, because the tags may have changed since. */
  tags: Record<string, string> | null
  /** True when this answers a retry of a Complete that had already won (kept 24 h). */
  repeated: boolean
}

export interface AppendRequest {
  bucketId: BucketId
  key: string
  /** Must be the object's size. */
  offset: number
  ifMatch?: string
  /** The encryption of the object at the time when the part was encrypted with the object's key. */
  encryption: Encryption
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
