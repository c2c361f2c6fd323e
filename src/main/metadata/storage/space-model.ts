/** What the shards that the rows name take on the drives. All figures are approximate. */

export interface ShardSpace {
  /** The data of blobs that are in use, each byte once. */
  objectBytes: number
  parityBytes: number
  /** The further copies of blobs that are stored as full copies. */
  fullCopyBytes: number
  /** All shards of the blobs that wait for garbage collection. */
  deletedBytes: number
  /** All shards of the backups of Postgres. */
  backupBytes: number
  /** When the newest garbage was deleted, and until when exports hold garbage. 0 if there is none. */
  lastDeletedMs: number
  heldUntilMs: number
}

export interface SpaceTable {
  /** Its cost grows with the number of placement groups, but not with that of objects. */
  shards(): Promise<ShardSpace>
}
