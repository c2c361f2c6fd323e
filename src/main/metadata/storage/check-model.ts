/** The check of a whole region, as the database keeps it. */
import type { BlobId, BucketId, DriveId } from '../../../shared/ids.ts'

export interface CheckOptions {
  /** What is found goes to the repair queue, to orphan collection, and into the counters of buckets. */
  repairs: boolean
  /** The drives are scrubbed as well. */
  deep: boolean
  /** null: all buckets. */
  bucketId: BucketId | null
}

export interface RegionCheck extends CheckOptions {
  id: string
  ended: boolean
  /** An operator stopped the check before everything was checked. */
  cancelled: boolean
  /** By the database's clock. */
  elapsedMs: number
  /** Shards and rows that were looked at, and about how many there are. */
  done: number
  whole: number
  found: number
}

/** A part of a check that one node does. */
export interface CheckPiece {
  name: string
  driveId: DriveId | null
  bucketId: BucketId | null
  /** Where it goes on; '' at its beginning. */
  place: string
  done: number
  whole: number
  found: number
  ended: boolean
}

export type FindingKind =
  /** A row wants a shard that its drive does not have, or has in another size. */
  | 'missing-shard'
  | 'wrong-size'
  /** A shard that no row names and that was not condemned yet. */
  | 'orphan'
  /**
   * A blob whose placement group does not exist; a drive that placement groups need and that is gone, or could not be
   * asked.
   */
  | 'unknown-group'
  | 'lost-drive'
  | 'absent-drive'
  /** Accounts that do not add up: objects and bytes of a bucket, references of blobs and of lists of parts. */
  | 'wrong-usage'
  | 'wrong-references'
  /** An object whose parts overlap, leave a gap, or do not add up to its size. */
  | 'wrong-parts'

export interface Finding {
  kind: FindingKind
  /** What it is about, the same each time it is found. */
  name: string
  bucketId: BucketId | null
  blobId: BlobId | null
  /** For people. */
  text: string
}

/** A finding with an object that it concerns. */
export interface NamedFinding extends Finding {
  /** null: no object needs the blob, or it is about no blob. */
  key: string | null
}

export interface BucketAccounts {
  rows: number
  findings: Finding[]
}

/** The check of the whole region that an operator has begun, and what it has found. */
export interface CheckTable {
  /** Begins a check, and forgets the last one. false: a check is running. */
  begin(options: CheckOptions): Promise<boolean>
  /** The latest check, without its figures, which `progress` adds up. */
  current(): Promise<RegionCheck | null>
  progress(): Promise<RegionCheck | null>
  cancel(): Promise<void>
  /** Open pieces: those of some drives, those of all drives. */
  ofDrives(driveIds: readonly DriveId[]): Promise<CheckPiece[]>
  openDrives(): Promise<CheckPiece[]>
  /** An open piece that is about no drive. Nobody else takes it for this time. */
  take(leaseMs: number): Promise<CheckPiece | null>
  keep(name: string, leaseMs: number): Promise<void>
  /** Saves the progress of a piece, and its findings since the last call. */
  note(checkId: string, piece: CheckPiece, findings: readonly Finding[]): Promise<void>
  /** Ends the last piece and the check. false: other pieces are open, or it has ended. */
  finish(checkId: string): Promise<boolean>
  /** In the order of buckets and keys. */
  findings(limit: number): Promise<NamedFinding[]>
  /** Counts a bucket again. With `repairs`, its counters become right. */
  accounts(bucketId: BucketId, repairs: boolean): Promise<BucketAccounts>
}
