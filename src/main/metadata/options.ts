/** The options for opening the regional database. */
import type { ClientConfig } from 'pg'
import type { Logger } from '../../shared/logger.ts'
import type { CopyOptions, Way } from './commit/copy-policy.ts'

export interface MetadataOptions {
  /** A URL, or the settings of the `pg` client. The database must already be migrated. */
  connection: string | ClientConfig
  logger: Logger
  /** How long a request waits for Postgres. @default METADATA_WAIT_MS */
  waitMs?: number
  /**
   * If a query gets no answer in this time, its connection counts as lost. The statement timeout is a little shorter.
   * @default 5000
   */
  answerTimeoutMs?: number
  /** The maximum number of connections, over all pools. @default each pool gets its full size */
  connections?: number
  /**
   * Set this in threads that only serve requests. No connections are then reserved for background work or the node's
   * lease. @default false
   */
  requestsOnly?: boolean
  /** How many batches of writes may be committing at once. @default 2, or fewer if `connections` is small */
  writers?: number
  /** A connection that has been idle for this long is closed. @default 30 s */
  idleMs?: number
  /**
   * Garbage collection waits this long after a node's lease has ended, because the node may only be cut off from
   * Postgres, and may still be sending blobs to clients. @default one hour
   */
  deadNodeGraceMs?: number
  /**
   * How long a removal of data waits for the Postgres standbys to catch up. After that, it is postponed. @default 5 s
   */
  standbyWaitMs?: number
  /** The interval of the automatic cleanup (`ObjectMetadata.tidy`). 0 turns it off. @default 10 s */
  tidyEveryMs?: number
  /** How many nodes use the database. @default 1 */
  nodes?: () => number
  /** Settings that decide when a batch of new keys is written with COPY. */
  copy?: CopyOptions
  /**
   * Called after each batch of writes, for metrics. It gets the number of rows, the time until the outcome was known,
   * and how the batch was sent. `way` is null if the whole batch failed.
   */
  onBatch?: (rows: number, durationMs: number, way: Way | null) => void
  /** Called for each round trip to the database, for metrics. */
  onRoundTrip?: () => void
  /** Called when a statement fails because the server's disk is full. */
  onDiskFull?: () => void
}
