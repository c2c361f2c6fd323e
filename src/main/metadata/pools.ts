/** The connections of one thread to a regional database: a pool for each purpose (rule `separate-connections`). */
import type { BucketId } from '../../shared/ids.ts'
import { METADATA_WAIT_MS } from '../../shared/limits.ts'
import { Pool, type PoolOptions } from '../postgres/pool.ts'
import { WRITER_SETUP } from './commit/programs.ts'
import { LOOKUP_SETUP } from './objects/lookups.ts'
import { divideConnections } from './region/purposes.ts'
import { Health } from './region/status.ts'
import type { MetadataOptions } from './options.ts'

const BACKGROUND_TIMEOUT_MS = 60_000
/** Background work waits this long for a busy connection before it opens another. So an idle node needs only one. */
const BACKGROUND_PATIENCE_MS = 2000
/** The timeout of a statement that reads all rows of a bucket, as `anvil admin fsck` does. */
const WHOLE_TABLE_TIMEOUT_MS = 4 * 3_600_000
/** The timeout for completing or aborting an upload. */
export const LONG_TIMEOUT_MS = 30_000

export interface Pools {
  /** The pool for all queries of requests that do not use `read`, `write` or `uploads`. */
  requests: Pool
  read: Pool
  write: Pool
  uploads: Pool
  background: Pool
  /** The pool for checks (fsck). Its connection is open only while it is used. */
  wholeTables: Pool
  lease: Pool
  /** How many reads and how many batches of writes and of completed uploads may run at once. */
  readers: number
  writers: number
  completers: number
  health: Health
  /** The buckets that have moved to another database (see `ObjectMetadata.moved`). */
  moved: Map<BucketId, symbol>
  close(): Promise<void>
}

/** Creates the pools. They open connections only on demand. */
export function createPools(options: MetadataOptions): Pools {
  const { logger, waitMs = METADATA_WAIT_MS, answerTimeoutMs = 5000, requestsOnly = false } = options
  const sizes = divideConnections(options.connections ?? Infinity, requestsOnly)
  const writers = options.writers ?? sizes.write
  const config = typeof options.connection === 'string' ? { connectionString: options.connection } : options.connection
  const health = new Health(logger)
  const moved = new Map<BucketId, symbol>()
  const common: PoolOptions = {
    config,
    logger,
    waitMs,
    answerTimeoutMs,
    statementTimeoutMs: Math.round(answerTimeoutMs * 0.9),
    lockTimeoutMs: Math.round(answerTimeoutMs * 0.6),
    connectTimeoutMs: answerTimeoutMs,
    pipeline: false,
    setup: '',
    size: sizes.requests,
    idleMs: options.idleMs ?? 30_000,
    onConnect: health.noteConnect,
    onAnswer: health.noteAnswer,
    onRoundTrip: options.onRoundTrip,
    onDiskFull: options.onDiskFull,
    onMoved: (bucketIds) => bucketIds.forEach((bucketId) => moved.set(bucketId, Symbol())),
  }
  // Postgres takes a bucket for small until it has analyzed its rows. A bitmap scan would then read all of them for each
  // page of a listing.
  const requests = new Pool({ ...common, setup: 'SET enable_bitmapscan = off' })
  const read = new Pool({ ...common, size: sizes.read, setup: LOOKUP_SETUP })
  const write = new Pool({ ...common, size: writers, setup: WRITER_SETUP })
  const uploads = new Pool({
    ...common,
    size: sizes.uploads,
    setup: WRITER_SETUP,
    answerTimeoutMs: LONG_TIMEOUT_MS,
    statementTimeoutMs: LONG_TIMEOUT_MS * 0.9,
  })
  const background = requestsOnly
    ? requests
    : new Pool({
        ...common,
        size: sizes.background,
        patienceMs: BACKGROUND_PATIENCE_MS,
        answerTimeoutMs: BACKGROUND_TIMEOUT_MS,
        statementTimeoutMs: BACKGROUND_TIMEOUT_MS * 0.9,
      })
  const wholeTables = requestsOnly
    ? requests
    : new Pool({
        ...common,
        size: 1,
        answerTimeoutMs: WHOLE_TABLE_TIMEOUT_MS,
        statementTimeoutMs: WHOLE_TABLE_TIMEOUT_MS * 0.9,
        setup: 'SET enable_seqscan = on; SET enable_hashjoin = on; SET enable_mergejoin = on',
      })
  const lease = requestsOnly ? requests : new Pool({ ...common, size: sizes.lease })
  const pools = { requests, read, write, uploads, background, wholeTables, lease }
  const close = async (): Promise<void> => {
    await Promise.all([...new Set(Object.values(pools))].map((pool) => pool.close()))
  }
  return { ...pools, readers: sizes.read, writers, completers: sizes.uploads, health, moved, close }
}
