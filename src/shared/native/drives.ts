/** The types for drives and shards in the addon's interface. native.ts has the functions. */

export interface DriveOpen {
  path: string
  deploymentId: string
  /** The id that the drive at `path` must have. With null, any drive of this deployment is accepted. */
  driveId: string | null
  /** Free space in bytes that shards must leave in the file system. */
  reserveBytes: number
  /** How many segment files may stay open, for reads and unfinished shards together. @default no limit */
  openFiles?: number
  /** Most memory for pages of the index file. @default 32 MiB */
  indexCacheBytes?: number
}

/** What one drive may use of the limits that all drives of a node share. */
export type DriveShare = Pick<DriveOpen, 'openFiles' | 'indexCacheBytes'>

export interface DriveInfo {
  driveId: string
  path: string
  formatVersion: number
  /** How the drive is written to: `io_uring` or `pwrite`. */
  io: string
  /** How many records were replayed from the drive's log when it was opened. `recoveryMs` is how long that took. */
  recoveredRecords: number
  recoveryMs: number
}

/** What `probeDrive` has found in a folder. */
export type DriveProbe =
  | { state: 'missing' } // the folder does not exist
  | { state: 'empty' }
  | { state: 'foreign'; found: string } // the folder contains something else
  | { state: 'drive'; driveId: string; deploymentId: string; formatVersion: number }

export interface DriveStats {
  driveId: string
  path: string
  /**
   * - `online`
   * - `full`: takes no new shards.
   * - `hung`: a system call does not return. The drive is out of use until it does.
   * - `failed`: a write or fsync failed, and the drive is out of use until an operator has checked it. Or its index is
   *   damaged; then it is rebuilt automatically.
   * - `gone`: its folder does not exist any more.
   */
  state: 'online' | 'full' | 'hung' | 'failed' | 'gone'
  /** Why the drive is `hung`, `failed` or `gone`. */
  reason: string
  totalBytes: number
  freeBytes: number
  /** Bytes of live shards, and bytes that compaction will free. */
  liveBytes: number
  deadBytes: number
  /** Bytes of segment files that hold no records yet. */
  aheadBytes: number
  indexBytes: number
  shards: number
  writes: number
  writtenBytes: number
  reads: number
  readBytes: number
  fsyncs: number
  /** The median and the 99th percentile of the time for an fsync, in milliseconds. */
  fsyncP50Ms: number
  fsyncP99Ms: number
  /**
   * The time during which at least one system call was running on the drive, and the number of reads, writes and
   * flushes in that time. Each MiB counts as one more access. Both grow from the opening of the drive on.
   */
  busyMs: number
  accesses: number
  ioErrors: number
  crcErrors: number
  queueDepth: number
}

/**
 * Identifies a shard. Calls that change shards also pass the version of the placement group's list of drives, so that a
 * drive can refuse a caller whose list is outdated (rule `generations`).
 */
export interface ShardName {
  bucketId: number
  blobId: string
  pgId: number
  index: number
}

export interface ShardRecord extends ShardName {
  /** Bytes on the drive. */
  bytes: number
  /**
   * When the shard was completed ("sealed"), or when it was started if it is incomplete. Milliseconds since 1970, by
   * this host's clock.
   */
  writtenMs: number
  sealed: boolean
}

export interface ShardPage {
  shards: ShardRecord[]
  /** Pass this to `listShards` to get the next page. null if this is the last page. */
  cursor: string | null
}

export interface ScrubStep {
  bytes: number
  shards: number
  /** Damaged shards. They are also reported to the damage listener. */
  damaged: ShardName[]
  /** Pass this to `scrub` to continue. null if the whole drive has been scrubbed. */
  cursor: string | null
}

export interface CompactStep {
  /** `movedBytes` were copied out of partly unused segment files. `freedBytes` is the size of the freed segments. */
  movedBytes: number
  freedBytes: number
  /** False when nothing is worth compacting now. */
  more: boolean
}

/** A shard that could not be read, or whose checksum did not match. Found by a read, a repair or scrubbing. */
export interface Damage extends ShardName {
  driveId: string
  reason: 'crc' | 'missing' | 'io'
}
