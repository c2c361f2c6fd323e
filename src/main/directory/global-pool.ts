/** A node's small pool of connections to the global database. Every wait has a timeout (rule `postgres-away`). */
import { setTimeout as sleep } from 'node:timers/promises'
import type { ClientBase, ClientConfig } from 'pg'
import { withTimeout } from '../../shared/concurrency/timeout.ts'
import { pauseAfter, type Pauses } from '../../shared/backoff.ts'
import { AnvilError } from '../../shared/errors.ts'
import { DIRECTORY_CONNECTIONS, METADATA_WAIT_MS } from '../../shared/limits.ts'
import { isUnavailable, sqlState } from '../postgres/connection.ts'
import { ConnectionPool } from '../postgres/connection-pool.ts'
import { DatabaseHealth, type HealthAnswer } from '../postgres/health.ts'
import { PlainConnection } from '../postgres/plain-connection.ts'
import type { Logger } from '../../shared/logger.ts'

export interface ReadOptions {
  /**
   * Which group of connections (lane) to use. Each lane has its own, so lanes never block each other.
   * @default requests
   */
  lane?: 'requests' | 'unknown names' | 'background'
  /** When the caller began to wait, by this host's clock. @default now */
  sinceMs?: number
}

export interface GlobalPool {
  /**
   * Runs `work`, and retries it while the database is unreachable. So `work` must be safe to repeat.
   * @throws AnvilError MetadataUnavailable after `waitMs`
   */
  read<T>(work: (client: ClientBase) => Promise<T>, options?: ReadOptions): Promise<T>
  /**
   * Waits for a connection, then runs `work` without retries. If the database's answer is lost, this method throws
   * MetadataUnavailable, and the S3 client retries its request.
   */
  write<T>(work: (client: ClientBase) => Promise<T>): Promise<T>
  health(): HealthAnswer
  close(): Promise<void>
}

const CONNECT_TIMEOUT_MS = 3000
const STATEMENT_TIMEOUT_MS = 5000
/**
 * A client-side timeout for queries. Postgres has a statement timeout too, but its error never arrives if the
 * connection is dead.
 */
const ANSWER_TIMEOUT_MS = 6000
const IDLE_MS = 10_000
const PAUSES: Pauses = { firstMs: 50, longestMs: 500 }
/** Postgres's error code for "too many connections". It does not mean an outage, as open connections still work. */
const TOO_MANY_CONNECTIONS = '53300'

type Lane = ConnectionPool<PlainConnection>

export function openGlobalPool(
  config: ClientConfig,
  { logger, waitMs = METADATA_WAIT_MS }: { logger: Logger; waitMs?: number },
): GlobalPool {
  const { noteAnswer, noteAway, health } = new DatabaseHealth(logger, {
    away: 'the global database is away; cached entries go on serving',
    back: 'the global database answers again',
  })
  const lane = (size: number): Lane => openLane(config, { size, waitMs, logger, noteAway })
  // The connections are split into three groups ("lanes") that cannot block each other. Lookups of access keys and
  // bucket names that were never seen before have their own lane, because clients can invent any number of them.
  // Polling for changes (change-feed.ts) uses the background lane, so that busy requests cannot delay the revocation of
  // a key.
  const lanes = { requests: lane(DIRECTORY_CONNECTIONS - 2), 'unknown names': lane(1), background: lane(1) }

  const once = async <T>(pool: Lane, work: (client: ClientBase) => Promise<T>, deadlineMs?: number): Promise<T> => {
    const connection = await pool.acquire(deadlineMs).catch((error: Error) => {
      throw unavailable(error.cause ?? error)
    })
    try {
      const result = await connection.use(work)
      noteAnswer()
      return result
    } catch (error) {
      if (AnvilError.is(error) || !isUnavailable(error)) throw error
      await connection.end()
      noteAway(error)
      throw unavailable(error)
    } finally {
      pool.release(connection)
    }
  }

  const retried = async <T>(pool: Lane, work: (client: ClientBase) => Promise<T>, sinceMs = Date.now()): Promise<T> => {
    const deadlineMs = sinceMs + waitMs
    for (let attempt = 1; ; attempt++) {
      try {
        return await inTime(once(pool, work, deadlineMs), deadlineMs)
      } catch (error) {
        const pauseMs = pauseAfter(attempt, PAUSES)
        if (!AnvilError.is(error, 'MetadataUnavailable') || Date.now() + pauseMs >= deadlineMs) throw error
        await sleep(pauseMs)
      }
    }
  }

  return {
    read: (work, options = {}) => retried(lanes[options.lane ?? 'requests'], work, options.sinceMs),
    async write(work) {
      // A write cannot be retried safely, so it should not get a dead connection. First run an empty query with
      // retries, which removes dead connections from the pool.
      await retried(lanes.requests, (client) => client.query('SELECT'))
      return once(lanes.requests, work)
    },
    health,
    async close() {
      await Promise.all(Object.values(lanes).flatMap((pool) => [pool.close(), pool.drained]))
    },
  }
}

function openLane(
  config: ClientConfig,
  { size, waitMs, logger, noteAway }: { size: number; waitMs: number; logger: Logger; noteAway(error: Error): void },
): Lane {
  const connectMs = Math.min(CONNECT_TIMEOUT_MS, waitMs)
  const withTimeouts = {
    ...config,
    connectionTimeoutMillis: connectMs,
    statement_timeout: STATEMENT_TIMEOUT_MS,
    query_timeout: Math.min(ANSWER_TIMEOUT_MS, waitMs),
  }
  // A lost connection is only logged, and the pool replaces it. The database counts as unreachable only after a query
  // or a new connection has failed.
  const onLost = (error: Error): void => logger.debug({ err: error }, 'a connection to the global database was lost')
  return new ConnectionPool({
    open: () => PlainConnection.open(withTimeouts, onLost),
    size,
    idleMs: IDLE_MS,
    waitMs: connectMs,
    pauses: PAUSES,
    servesInOrder: true,
    onConnect(failure) {
      if (failure !== null && sqlState(failure) !== TOO_MANY_CONNECTIONS) noteAway(failure)
    },
  })
}

/** Waits for `attempt`, but throws MetadataUnavailable at the deadline. The attempt itself is not cancelled. */
const inTime = <T>(attempt: Promise<T>, deadlineMs: number): Promise<T> =>
  withTimeout(deadlineMs - Date.now(), attempt, () => {
    throw unavailable(new Error('no answer in time'))
  })

const unavailable = (cause: unknown): AnvilError =>
  new AnvilError('MetadataUnavailable', 'The directory is not available at this moment. Please try again.', { cause })
