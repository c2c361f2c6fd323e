/** The part of ../contract.ts for moving an object to another storage class. */
import type { BucketId, UploadId } from '../../../shared/ids.ts'
import type { BlobLayout, BlobRow, DatabaseIdentity, ExpiringObject, MissingShard } from '../model.ts'

/** The row of an object or a version. Each step does nothing if the row has changed. */
export interface MovingRow extends ExpiringObject {
  bucketId: BucketId
}

export interface BlobChange {
  from: BlobRow
  /** With the same id, the blob was re-encoded. With another id, it is a copy of a blob that others share. */
  to: BlobLayout
  missing: MissingShard[]
  /** Either the blob is one part of the object, or it is the whole object, which gets this class with it. */
  of: { partNumber: number } | { storageClass: string }
  under: DatabaseIdentity
}

export interface TransitionTable {
  /** Gives a multipart object a list of parts that no copy shares. Returns null if the row has changed. */
  ownParts(row: MovingRow): Promise<{ uploadId: UploadId; revision: string } | null>
  /**
   * Points the object or part to its new shards. Returns false if the row or the blob has changed.
   * @throws AnvilError MetadataUnavailable with a `reason`, if the new group refuses the blob
   */
  changeBlob(row: MovingRow, change: BlobChange): Promise<boolean>
  /** Changes only the class. Returns false if the row has changed. */
  setClass(row: MovingRow, storageClass: string): Promise<boolean>
}
