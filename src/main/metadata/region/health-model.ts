/** The types of what the health checks read from the regional database. */
import type { DriveId, NodeId, PgId } from '../../../shared/ids.ts'

export interface StoredHealthReport {
  nodeId: NodeId
  /** JSON. */
  report: string
  /** When the report expires, by the database's clock. It changes with each renewal. */
  untilMs: number
}

/** Blobs of one placement group that have the same shards in the repair queue. */
export interface QueuedBlobs {
  pgId: PgId
  k: number
  m: number
  members: DriveId[]
  /** The indexes of the queued shards. */
  bad: number[]
  blobs: number
  /** Whether a shard is damaged or has waited long. Otherwise, a write has just left out a slow drive. */
  isNotable: boolean
}

/** What keeps garbage collection from removing the data of deleted objects. */
export interface RemovalHolds {
  /** Physical replication slots that nobody reads. */
  slots: string[]
  /** Standbys that have not confirmed the log for a while. */
  standbys: string[]
  /** An open write transaction that is old, such as `process 123`. */
  oldTransaction: string | null
  /** For how long exports still keep deleted data. 0 if none does. */
  exportLeftMs: number
}

export interface HealthTable {
  /** Stores this node's report for `validMs`, or deletes it if it is null. */
  report(nodeId: NodeId, report: string | null, validMs: number): Promise<void>
  /** Returns the reports that have not expired. */
  reports(): Promise<StoredHealthReport[]>
  /** Looks at the blobs of the oldest and the newest entries of the repair queue, a few thousand at most. */
  queuedBlobs(): Promise<QueuedBlobs[]>
  /** All fields are empty while no garbage waits. */
  removalHolds(): Promise<RemovalHolds>
}
