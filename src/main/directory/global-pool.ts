/**
 * A node's connections to the global database. They are few, and every wait has a limit (rule `postgres-away`).
 * postgres/README.md says why they are not in the pool of the regional database.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { Pool, type ClientConfig, type PoolClient } from 'pg'
import { AnvilError } from '../../shared/errors.ts'
import { DIRECTORY_CONNECTIONS, METADATA_WAIT_MS } from '../../shared/limits.ts'
import { DatabaseClient } from '../postgres/client.ts'
import { isUnavailable, sqlState } from '../postgres/connection.ts'
import { DatabaseHealth, type HealthAnswer } from '../postgres/health.ts'
import type { Logger } from '../../shared/logger.ts'

export interface ReadOptions {
  /** Which connections to use. None waits for those of another lane. @default requests */
  lane?: 'requests' | 'unknown names' | 'background'
  /** When the caller began to wait, by this host's clock. @default now */
  sinceMs?: number
}

export interface GlobalPool {
  /**
   * Tried again while the database is away, so `work` must only read.
   * @throws AnvilError MetadataUnavailable after `waitMs`
   */
  read<T>(work: (client: PoolClient) => Promise<T>, options?: ReadOptions): Promise<T>
  /**
   * Waits for a connection, then runs once. If the answer is lost, it throws MetadataUnavailable, and the S3 client
   * tries again.
   */
  write<T>(work: (client: PoolClient) => Promise<T>): Promise<T>
  health(): HealthAnswer
  close(): Promise<void>
}

const CONNECT_TIMEOUT_MS = 3000
const STATEMENT_TIMEOUT_MS = 5000
/** If a connection is dead, the server's own timeout cannot reach this node. So this node has one, too. */
const ANSWER_TIMEOUT_MS = 6000
const BACK_OFF_FIRST_MS = 50
const BACK_OFF_MOST_MS = 500

export function openGlobalPool(
  config: ClientConfig,
  { logger, waitMs = METADATA_WAIT_MS }: { logger: Logger; waitMs?: number },
): GlobalPool {
  const lane = (max: number): Pool => openLane(config, max, logger, waitMs)
  // Clients can invent any number of names, so their lookups have a lane of their own. So has the feed of changes: no
  // request may delay a revocation. It shares its connection with the short reads of background work, so an idle node
  // needs only this one.
  const lanes = { requests: lane(DIRECTORY_CONNECTIONS - 2), 'unknown names': lane(1), background: lane(1) }
  const { noteAnswer, noteAway, health } = new DatabaseHealth(logger, {
    away: 'the global database is away; cached entries go on serving',
    back: 'the global database answers again',
  })

  const connect = async (pool: Pool): Promise<PoolClient> => {
    try {
      return await pool.connect()
    } catch (cause) {
      if (!isBusy(cause)) noteAway(cause)
      throw unavailable(cause)
    }
  }

  const once = async <T>(pool: Pool, work: (client: PoolClient) => Promise<T>): Promise<T> => {
    const client = await connect(pool)
    let broken = false
    try {
      const result = await work(client)
      noteAnswer()
      return result
    } catch (error) {
      if (AnvilError.is(error) || !isUnavailable(error)) throw error
      broken = true
      noteAway(error)
      throw unavailable(error)
    } finally {
      client.release(broken)
    }
  }

  const retried = async <T>(attempt: () => Promise<T>, sinceMs = Date.now()): Promise<T> => {
    const deadline = sinceMs + waitMs
    for (let backOffMs = BACK_OFF_FIRST_MS; ; backOffMs = Math.min(backOffMs * 2, BACK_OFF_MOST_MS)) {
      try {
        return await inTime(attempt(), deadline)
      } catch (error) {
        if (!AnvilError.is(error, 'MetadataUnavailable') || Date.now() + backOffMs >= deadline) throw error
        await sleep(backOffMs)
      }
    }
  }

  return {
    read: (work, options = {}) => retried(() => once(lanes[options.lane ?? 'requests'], work), options.sinceMs),
    async write(work) {
      // This query finds dead connections before the work begins.
      await retried(() => once(lanes.requests, (client) => client.query('SELECT')))
      return once(lanes.requests, work)
    },
    health,
    async close() {
      await Promise.all(Object.values(lanes).map((pool) => pool.end()))
    },
  }
}

function openLane(config: ClientConfig, max: number, logger: Logger, waitMs: number): Pool {
  const pool = new Pool({
    ...config,
    Client: DatabaseClient,
    max,
    connectionTimeoutMillis: Math.min(CONNECT_TIMEOUT_MS, waitMs),
    statement_timeout: STATEMENT_TIMEOUT_MS,
    query_timeout: Math.min(ANSWER_TIMEOUT_MS, waitMs),
    allowExitOnIdle: true,
  })
  // The pool replaces an idle connection that was lost. The next query tells whether the database is away.
  pool.on('error', (error) => logger.debug({ err: error }, 'an idle connection to the global database was lost'))
  // If a connection is lost while it is in use, its query fails, and pg emits the error here, too.
  pool.on('connect', (client) =>
    client.on('error', (error) => logger.debug({ err: error }, 'a connection to the global database was lost')),
  )
  return pool
}

/**
 * Whether the pool or the server has no free connection. The database is not away then: open connections still work.
 */
const isBusy = (error: unknown): boolean =>
  sqlState(error) === '53300' || (error instanceof Error && error.message === 'timeout exceeded when trying to connect')

/** The result of the attempt, or MetadataUnavailable at the deadline. The attempt goes on until its own timeout. */
async function inTime<T>(attempt: Promise<T>, deadlineMs: number): Promise<T> {
  attempt.catch(() => {}) // after the deadline, nobody waits for this error
  const done = new AbortController()
  const late = sleep(Math.max(0, deadlineMs - Date.now()), undefined, { signal: done.signal }).then(() =>
    Promise.reject(unavailable(new Error('no answer in time'))),
  )
  try {
    return await Promise.race([attempt, late])
  } finally {
    done.abort()
  }
}

const unavailable = (cause: unknown): AnvilError =>
  new AnvilError('MetadataUnavailable', 'The directory is not available at this moment. Please try again.', { cause })
