/** Whether the database answers, and how much it holds. */
import type { ObjectMetadata } from '../contract.ts'
import type { Logger } from '../../../shared/logger.ts'
import type { Pool } from '../../postgres/pool.ts'
import { isFull } from '../../postgres/session.ts'

const TABLES = {
  objects: 'objects',
  blobs: 'blobs',
  garbage: 'gc_queue',
  repairs: 'repair_queue',
  uploads: 'uploads',
  condemned: 'condemned',
} as const
const COUNT_UP_TO = 1_000_000

/** What the last attempts to connect and the last answers say. */
export class Health {
  #failure: string | null = null
  #isFull = false
  readonly #logger: Logger

  constructor(logger: Logger) {
    this.#logger = logger
  }

  noteConnect = (failure: Error | null): void => {
    // The database is not away: it still answers on open connections.
    if (isFull(failure)) {
      if (!this.#isFull)
        this.#logger.warn(
          { reason: failure!.message },
          'the regional metadata database takes no more connections: raise its max_connections, or lower ANVIL_DATABASE_CONNECTIONS',
        )
      this.#isFull = true
      return
    }
    this.#isFull = false
    if (failure === null) return this.noteAnswer()
    if (this.#failure === null) this.#logger.warn({ reason: failure.message }, 'the regional metadata database is away')
    this.#failure = failure.message
  }

  /**
   * One attempt to connect may fail while open connections work. A node without requests may need no other connection
   * for hours.
   */
  noteAnswer = (): void => {
    if (this.#failure !== null) this.#logger.info({}, 'the regional metadata database is back')
    this.#failure = null
  }

  health = (): { state: 'ok' | 'away'; reason: string } =>
    this.#failure === null ? { state: 'ok', reason: '' } : { state: 'away', reason: this.#failure }
}

export async function counts(pool: Pool): Promise<Awaited<ReturnType<ObjectMetadata['counts']>>> {
  const columns = Object.values(TABLES).map(
    (table) =>
      `(SELECT CASE WHEN reltuples > ${COUNT_UP_TO} THEN reltuples::int8 ELSE (SELECT count(*) FROM ${table}) END FROM pg_class WHERE oid = '${table}'::regclass)`,
  )
  const [row] = await pool.query<number[]>(
    `SELECT ${columns.join(', ')}, (SELECT coalesce(sum(part_count), 0) FROM manifests WHERE dropped_ms IS NOT NULL AND dropped_by IS NULL)`,
  )
  const found = Object.fromEntries(Object.keys(TABLES).map((name, at) => [name, row![at]!])) as Awaited<
    ReturnType<ObjectMetadata['counts']>
  >
  // parts of deleted objects count as garbage before they are in the queue
  return { ...found, garbage: found.garbage + row!.at(-1)! }
}
