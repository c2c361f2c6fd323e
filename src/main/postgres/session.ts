/** One connection to the primary: its settings, its timeouts, and what its errors mean. */
import pg from 'pg'
import { AnvilError } from '../../shared/errors.ts'
import { fromUuid, type BucketId } from '../../shared/ids.ts'
import { DatabaseClient } from './client.ts'
import { isUnreplicatedNotice } from './unreplicated.ts'
import { MIN_SERVER_VERSION } from './connection.ts'
import { asLogin, BACKEND_START_US } from './own-connections.ts'
import { BinaryQuery, keepRowsBinary, localSocket, type DataRow } from './wire/binary-rows.ts'
import { PreparedCall, type Results, type Statement } from './wire/prepared-call.ts'
import type { Logger } from '../../shared/logger.ts'

/** The connection is lost. The last statement may have taken effect or not. */
export class ConnectionLost extends Error {
  override name = 'ConnectionLost'
}

/**
 * Identifies the Postgres process of a connection. After that process has ended, nothing that was sent to it can
 * commit.
 */
export interface Backend {
  pid: number
  startUs: number
}

export interface SessionOptions {
  config: pg.ClientConfig
  logger: Logger
  /** The values of `statement_timeout` and `lock_timeout` in Postgres. */
  statementTimeoutMs: number
  lockTimeoutMs: number
  /** If an answer takes longer than this, the connection counts as lost. */
  answerTimeoutMs: number
  connectTimeoutMs: number
  pipeline: boolean
  /** SQL that runs once on each new connection, for example to create functions and prepared statements. */
  setup: string
  /** Called for each new connection, with the ids of the buckets that have moved from this database to another one. */
  onMoved?(bucketIds: readonly BucketId[]): void
  /** Called each time statements are sent, for metrics. */
  onRoundTrip?: (() => void) | undefined
  /** Called when a statement fails because the server's disk is full. */
  onDiskFull?: (() => void) | undefined
}

export class Session {
  readonly backend: Backend
  /** True once the connection cannot be used any more. */
  broken = false
  readonly #client: pg.Client
  readonly #options: SessionOptions
  #unreplicated = false

  private constructor(client: pg.Client, backend: Backend, options: SessionOptions) {
    this.#client = client
    this.backend = backend
    this.#options = options
  }

  /** Connects, and prepares the session. @throws ConnectionLost, or AnvilError Internal if the server is unsuitable */
  static async open(options: SessionOptions): Promise<Session> {
    const client = new DatabaseClient({
      ...options.config,
      pipeline: options.pipeline,
      connectionTimeoutMillis: options.connectTimeoutMs,
      ...(options.config.host?.startsWith('/') === true ? { stream: localSocket } : {}),
      types: { getTypeParser: typeParser },
    })
    keepRowsBinary(client)
    // Catch connection errors that occur between queries. During a query, the query's promise is rejected instead.
    let lost = false
    client.on('error', () => (lost = true))
    const timer = setTimeout(() => destroy(client), options.connectTimeoutMs)
    try {
      await client.connect()
      const backend = await prepare(client, options)
      const session = new Session(client, backend, options)
      session.broken = lost
      client.on('error', () => (session.broken = true))
      client.on('end', () => (session.broken = true))
      client.on('notice', (notice) => (session.#unreplicated ||= isUnreplicatedNotice(notice)))
      return session
    } catch (error) {
      destroy(client)
      if (error instanceof AnvilError) throw error
      const refusal = error instanceof pg.DatabaseError ? lastingRefusal(error) : null
      if (refusal !== null)
        throw new AnvilError('Internal', `REGIONAL_DATABASE_URL: ${refusal}: ${(error as Error).message}`, {
          cause: error,
        })
      throw new ConnectionLost(`cannot connect to Postgres: ${(error as Error).message}`, { cause: error })
    } finally {
      clearTimeout(timer)
    }
  }

  /**
   * Runs a statement, and returns its rows as arrays. With `name`, the statement is prepared once for the connection.
   * @throws pg.DatabaseError when the server refuses it, ConnectionLost
   */
  async query<Row extends unknown[]>(text: string, values: unknown[] = [], name?: string): Promise<Row[]> {
    const config =
      name === undefined
        ? { text, values, rowMode: 'array' as const }
        : { name, text, values, rowMode: 'array' as const }
    return lastRows(await this.#answer(this.#client.query<Row>(config)))
  }

  /** Like `query`, but the rows arrive in binary format, and `read` decodes them. */
  rows<Row>(text: string, values: unknown[], name: string, read: (row: DataRow) => Row): Promise<Row[]> {
    const query = new BinaryQuery({ text, values, name }, read)
    this.#client.query(query)
    return this.#answer(query.done)
  }

  /**
   * Runs a statement that `SessionOptions.setup` has prepared, and returns its rows. `values` are its parameters as
   * text, followed by the binary parameter `last`.
   * @param following further statements for the same transaction and round trip
   */
  call<Row>(
    statement: string,
    values: readonly string[],
    last: Buffer,
    results: Results<Row>,
    following: readonly Statement[] = [],
  ): Promise<Row[]> {
    const call = new PreparedCall({ statement, values, last }, following, results)
    this.#client.query(call)
    return this.#answer(call.done)
  }

  /**
   * Returns whether Postgres has finished a commit without the standby's confirmation, and resets that flag. A failover
   * may lose such a commit, so it must not be acknowledged to the client.
   */
  takeUnreplicated(): boolean {
    const taken = this.#unreplicated
    this.#unreplicated = false
    return taken
  }

  /** Closes the socket at once, without waiting for a running query. */
  destroy(): void {
    this.broken = true
    destroy(this.#client)
  }

  async end(): Promise<void> {
    this.broken = true
    await this.#client.end()
  }

  async #answer<T>(answer: Promise<T>): Promise<T> {
    this.#options.onRoundTrip?.()
    const timer = setTimeout(() => this.destroy(), this.#options.answerTimeoutMs)
    try {
      return await answer
    } catch (error) {
      if (error instanceof pg.DatabaseError && error.code === DISK_FULL) this.#options.onDiskFull?.()
      if (error instanceof pg.DatabaseError && error.code === MOVED) throw bucketMoved(error)
      if (error instanceof pg.DatabaseError && !endsConnection(error)) throw error
      this.destroy()
      throw new ConnectionLost(`connection to Postgres lost: ${(error as Error).message}`, { cause: error })
    } finally {
      clearTimeout(timer)
    }
  }
}

/**
 * The SQLSTATE with which this database refuses a write to a bucket that is moving, or has moved, to another database
 * (migrations/regional/0024_bucket_moves.sql).
 */
const MOVED = 'AN001'
const DISK_FULL = '53100'

/**
 * Returns the error for a bucket that is in another database, or is moving there. After this error, the request has
 * changed nothing in this database.
 */
export const bucketMoved = (cause?: unknown): AnvilError =>
  new AnvilError('MetadataUnavailable', 'the bucket is moving to another database', {
    cause,
    details: { reason: 'bucket-moved' },
  })

/**
 * Whether the server closes the connection after this error, as in a shutdown, a session timeout, or a protocol error.
 * The code is checked too, because `severity` is translated into the server's language (lc_messages).
 */
const endsConnection = ({ severity, code }: pg.DatabaseError): boolean =>
  severity === 'FATAL' || severity === 'PANIC' || /^57P0[1-5]$|^08|^25P0[34]$/.test(code ?? '')

/** Errors after which the same statement may succeed. The transaction has been rolled back. */
export function isTransient(error: unknown): error is pg.DatabaseError {
  if (!(error instanceof pg.DatabaseError)) return false
  // The SQLSTATE codes of: serialization failure, deadlock, lock timeout, statement timeout, transaction timeouts, and
  // a lack of memory, disk space or connections.
  return /^40001$|^40P01$|^55P03$|^57014$|^25P0[34]$|^53/.test(error.code ?? '')
}

/** Whether connecting failed because the server has no connection left for this user. */
export const isFull = (error: Error | null): boolean =>
  error?.cause instanceof pg.DatabaseError && error.cause.code === '53300'

/** Whether the server has refused a write because it is read-only, for example after a failover. */
export const isReadOnly = (error: unknown): boolean => error instanceof pg.DatabaseError && error.code === '25006'

export const isUniqueViolation = (error: unknown, constraint?: string): error is pg.DatabaseError =>
  error instanceof pg.DatabaseError &&
  error.code === '23505' &&
  (constraint === undefined || error.constraint === constraint)

/** If a text has several statements, `pg` returns an array of results. */
const lastRows = <Row extends unknown[]>(result: pg.QueryArrayResult<Row>): Row[] =>
  (Array.isArray(result) ? (result.at(-1) as pg.QueryArrayResult<Row>) : result).rows

function destroy(client: pg.Client): void {
  ;(client as unknown as { connection: { stream: { destroy(): void } } }).connection.stream.destroy()
}

/** Why the server refuses the connection, if a retry cannot help. Otherwise null. */
function lastingRefusal({ code }: pg.DatabaseError): string | null {
  if (code?.startsWith('28')) return 'the server refuses this user'
  if (code === '3D000') return 'there is no such database'
  if (code === '42501') return 'the role lacks a privilege (docs/operate/postgres.md)'
  if (code?.startsWith('42')) return 'the database has not been migrated'
  return null
}

async function prepare(client: pg.Client, options: SessionOptions): Promise<Backend> {
  const result = await client.query<unknown[]>({
    rowMode: 'array',
    text: asLogin(`SELECT current_setting('server_version_num')::int4, current_setting('server_version'),
             current_setting('server_encoding'),
             pg_is_in_recovery() OR current_setting('transaction_read_only') = 'on', pg_backend_pid(),
             (SELECT ${BACKEND_START_US} FROM pg_stat_activity WHERE pid = pg_backend_pid())`),
  })
  const [version, versionText, encoding, readOnly, pid, startUs] = lastRows(result)[0] as [
    number,
    string,
    string,
    boolean,
    number,
    number,
  ]
  if (version < MIN_SERVER_VERSION * 10_000) {
    throw new AnvilError(
      'Internal',
      `REGIONAL_DATABASE_URL: Postgres ${versionText} is too old, it must be 18 or newer`,
    )
  }
  if (encoding !== 'UTF8')
    throw new AnvilError('Internal', `REGIONAL_DATABASE_URL: the database's encoding is ${encoding}, it must be UTF8`)
  if (readOnly) throw new Error('the server is a standby or read-only')
  // Force index lookups, which suit all statements on these connections. Otherwise, Postgres might cache a plan with a
  // full scan while a table is empty, and keep using it when the table is large.
  await client.query(`
    SET jit = off;
    SET enable_seqscan = off; SET enable_hashjoin = off; SET enable_mergejoin = off;
    SET statement_timeout = ${options.statementTimeoutMs}; SET lock_timeout = ${options.lockTimeoutMs};
    SET idle_in_transaction_session_timeout = ${options.answerTimeoutMs * 2}`)
  if (options.setup !== '') await client.query(options.setup)
  // Read the list of buckets that have moved to another database, before the connection serves its first request.
  // Otherwise, it could answer from the stale rows that a move has left here (rule `one-home`).
  const moved = await client.query<[BucketId]>({
    rowMode: 'array',
    text: 'SELECT bucket_id FROM bucket_state WHERE moved_to IS NOT NULL',
  })
  options.onMoved?.(moved.rows.map(([bucketId]) => bucketId))
  return { pid, startUs }
}

const INT8 = 20
const UUID = 2950
const INT8_ARRAY = 1016
const UUID_ARRAY = 2951
const noDashes = (text: string): string => fromUuid(text)
const listOf =
  <T>(one: (text: string) => T) =>
  (text: string): T[] =>
    text === '{}' ? [] : text.slice(1, -1).split(',').map(one)
const int8List = listOf(Number)
const uuidList = listOf(noDashes)

/**
 * Chooses the parser for a column type. An int8 becomes a number (Anvil's are below 2^53), and a uuid loses its dashes.
 */
function typeParser(oid: number, format?: 'text' | 'binary'): unknown {
  if (format !== 'binary') {
    if (oid === INT8) return Number
    if (oid === UUID) return noDashes
    if (oid === INT8_ARRAY) return int8List
    if (oid === UUID_ARRAY) return uuidList
  }
  return pg.types.getTypeParser(oid, format)
}
