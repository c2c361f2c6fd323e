/** Types for the check of a whole region (`anvil admin fsck`), whose state is stored in the database. */
import type { BlobId, BucketId, DriveId, VersionId } from '../../../shared/ids.ts'

export interface CheckOptions {
  /**
   * Whether the check also fixes what it finds: it queues repairs of shards, marks shards without a row (orphans) for
   * removal, and corrects the counters of buckets.
   */
  repairs: boolean
  /** Whether the check also scrubs the drives: it reads the stored bytes and verifies their checksums. */
  deep: boolean
  /** The only bucket to check. null: all buckets. */
  bucketId: BucketId | null
}

export interface RegionCheck extends CheckOptions {
  id: string
  ended: boolean
  /** An operator stopped the check before everything was checked. */
  cancelled: boolean
  /** The duration of the check, by the database's clock. */
  elapsedMs: number
  /** How many shards and rows were checked so far. `whole` is the estimated total. */
  done: number
  whole: number
  found: number
  /** How many of the findings are leftovers. All others are problems. */
  leftovers: number
}

/** One unit of work in a check, done by one node. It checks one drive, one bucket, or the placement groups. */
export interface CheckPiece {
  name: string
  driveId: DriveId | null
  bucketId: BucketId | null
  /**
   * The position at which the checking of this piece resumes. It is '' before the work has begun. For a drive, it is a
   * JSON object, whose field `leftovers` says how many of the piece's findings are leftovers.
   */
  place: string
  done: number
  whole: number
  found: number
  ended: boolean
}

export type FindingKind =
  /** A drive lacks a shard that the database places on it, or the shard has the wrong size. */
  | 'missing-shard'
  | 'wrong-size'
  /** A blob has more damaged or missing shards than its code can spare. */
  | 'beyond-repair'
  /**
   * A drive has a shard whose blob is not in the database, and that is not yet marked for removal. This is the only
   * kind of leftover: orphan collection removes the shard when it is old enough.
   */
  | 'orphan'
  /** A drive has orphans, and the database may lack commits. So they may be the data of lost objects. */
  | 'doubted-database'
  /**
   * `unknown-group`: a blob's placement group does not exist. `lost-drive`: a drive is gone, but groups still need it.
   * `absent-drive`: a drive did not answer, so it was not checked.
   */
  | 'unknown-group'
  | 'lost-drive'
  | 'absent-drive'
  /** A counter is wrong: a bucket's objects or bytes, or the references to a blob or to a list of parts. */
  | 'wrong-usage'
  | 'wrong-references'
  /** An object whose parts overlap, leave a gap, or do not add up to its size. */
  | 'wrong-parts'

export interface Finding {
  kind: FindingKind
  /** Identifies the problem. A later check that finds the same problem gives it the same name. */
  name: string
  bucketId: BucketId | null
  blobId: BlobId | null
  /** The description for operators. */
  text: string
}

/** A finding, with the objects that it affects. */
export interface NamedFinding extends Finding {
  /** The key of an affected object. It is null if the finding is not about a blob, or if no object uses that blob. */
  key: string | null
  /** The first 100 affected versions, by key. Copies of an object share its blob, so there may be several. */
  versions: AffectedVersion[]
  /** Whether it needs no action, because it goes away by itself. */
  isLeftover: boolean
}

export interface AffectedVersion {
  key: string
  /** null is S3's `null` version, which is the only one in a bucket without versioning. */
  versionId: VersionId | null
  isCurrent: boolean
}

export interface BucketAccounts {
  rows: number
  findings: Finding[]
}

/** The check of the whole region that an operator has begun, and what it has found. */
export interface CheckTable {
  /** Begins a check, and deletes the results of the previous one. Returns false if a check is already running. */
  begin(options: CheckOptions): Promise<boolean>
  /**
   * Returns the latest check, or null if there is none. The counters are 0 here; `progress`
   * returns the same check with their real values.
   */
  current(): Promise<RegionCheck | null>
  progress(): Promise<RegionCheck | null>
  cancel(): Promise<void>
  /** Returns the unfinished pieces (units of work) of the current check that are about these drives. */
  ofDrives(driveIds: readonly DriveId[]): Promise<CheckPiece[]>
  /** Returns the unfinished pieces (units of work) of the current check for all drives. */
  openDrives(): Promise<CheckPiece[]>
  /**
   * Leases and returns an unfinished piece of the check that any node can do, which means that it is not about a drive.
   * Returns null if all such pieces are finished or leased.
   */
  take(leaseMs: number): Promise<CheckPiece | null>
  keep(name: string, leaseMs: number): Promise<void>
  /** Saves the progress of a piece, and its findings since the last call. */
  note(checkId: string, piece: CheckPiece, findings: readonly Finding[]): Promise<void>
  /**
   * Ends the last piece and the check. Returns false if other pieces are unfinished, or the check has already ended.
   */
  finish(checkId: string): Promise<boolean>
  /** The first findings: the problems and then the leftovers, each sorted by bucket and key. */
  findings(limit: number): Promise<NamedFinding[]>
  /** Recounts a bucket, and compares the result with its counters. With `repairs`, it corrects the counters. */
  accounts(bucketId: BucketId, repairs: boolean): Promise<BucketAccounts>
}
