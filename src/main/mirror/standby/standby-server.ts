/** An ordinary standby of the embedded Postgres. It streams from the primary through this node's tunnel. */
import { randomBytes } from 'node:crypto'
import { readFileSync, renameSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ClientBase, ClientConfig } from 'pg'
import { AdminError } from '../../../shared/admin-error.ts'
import { formatBytes } from '../../../shared/amounts.ts'
import type { Fork } from '../../config/metadata-place.ts'
import { withClient } from '../../postgres/connection.ts'
import { SOCKET_PORT } from '../../postgres/embedded/layout.ts'
import { ScratchServer } from '../../postgres/embedded/scratch-server.ts'
import { DATABASE_USER } from '../../postgres/embedded/settings.ts'
import { EMBEDDED_DATABASES } from '../../postgres/embedded/supervisor.ts'
import { syncFolder } from '../../secrets/private-file.ts'
import { MAX_RATE_KBPS, withBaseBackup } from '../backups/base-backup.ts'
import { historyFile, reserveTimelines, writeSegments } from '../backups/recovery-folder.ts'
import type { MirrorHost } from '../host.ts'
import { standbyName } from '../log/quorum.ts'
import { SERVER_START, SERVER_TIMELINE } from '../log/roster-table.ts'
import { withTimeouts } from '../log/server-watch.ts'
import { lastForkIn } from '../log/timelines.ts'
import { removeIncoming } from '../place/incoming.ts'
import {
  continuesFrom,
  forgetStopped,
  readStopped,
  removeStandby,
  roomBytes,
  STANDBY_FOLDER,
  writeStopped,
  type Limits,
} from './standby-folder.ts'

export const LIMITS = `(SELECT json_object_agg(name, setting::int) FROM pg_settings WHERE name IN
  ('max_connections', 'max_prepared_transactions', 'max_locks_per_transaction', 'max_wal_senders', 'max_worker_processes'))`

interface PrimaryFacts {
  start: string
  timeline: number
  flushed: number
  limits: Limits
}

const PRIMARY_FACTS = `SELECT ${SERVER_START} AS start, ${LIMITS} AS limits, ${SERVER_TIMELINE} AS timeline,
  (pg_current_wal_flush_lsn() - '0/0')::float8 AS flushed`

const POLL_MS = 20
/** How long a standby may take to connect to a new primary by itself. */
const REJOIN_MS = 3000
/** A standby that gets no further for this long has failed. */
const STALL_MS = 30_000
const QUERY_MS = 15_000
const START_MS = 1_800_000

export class StandbyServer {
  /** When the primary was started that this server follows, and its timeline. */
  primaryStart: string
  timeline: number
  readonly #stateDir: string
  readonly #server: ScratchServer
  readonly #limits: Limits
  /** If this process exits without `stop`, the server ends at once. */
  readonly #onExit = (): void => this.#server.quit()

  private constructor(stateDir: string, { start, timeline }: PrimaryFacts, limits: Limits) {
    this.primaryStart = start
    this.timeline = timeline
    this.#stateDir = stateDir
    this.#server = new ScratchServer(stateDir, STANDBY_FOLDER)
    this.#limits = limits
    process.on('exit', this.#onExit)
  }

  /**
   * Starts the server in the standby's folder if the primary continues its log, and otherwise in a new copy of the
   * primary. Resolves when it streams. @throws Error
   */
  static start(node: MirrorHost, config: ClientConfig, cancel: AbortSignal): Promise<StandbyServer> {
    const { stateDir } = node.config
    return withClient(config, async (primary) => {
      const lost = new AbortController()
      primary.once('end', () => lost.abort(new AdminError('the connection to the database has ended')))
      const signal = AbortSignal.any([cancel, lost.signal, AbortSignal.timeout(START_MS)])
      // This slot keeps the log until the standby has one of its own.
      const { rows } = await primary.query<PrimaryFacts>(
        `${PRIMARY_FACTS} FROM pg_create_physical_replication_slot($1, true, true)`,
        [`standby_start_${randomBytes(8).toString('hex')}`],
      )
      // The database runs on another node, so that node has given up any handover to this one.
      removeIncoming(stateDir)
      const stopped = readStopped(stateDir)
      forgetStopped(stateDir)
      const kept = stopped !== null && (await continuesFrom(stateDir, primary, stopped.position)) ? stopped : null
      if (kept === null) await removeStandby(stateDir)
      if (kept === null) await requireRoom(stateDir, primary)
      const limits = Object.entries(rows[0]!.limits).map(([name, value]) => [
        name,
        Math.max(value, kept?.limits[name] ?? 0),
      ])
      const standby = new StandbyServer(stateDir, rows[0]!, Object.fromEntries(limits) as Limits)
      try {
        if (kept === null) await standby.#copy(config, signal)
        await standby.#start(standbyName(node.nodeId), signal)
      } catch (error) {
        await standby.remove()
        throw error
      }
      node.logger.info({ isCopied: kept === null }, 'this node keeps a standby of the database')
      return standby
    })
  }

  /** Whether the server runs, and receives the log. */
  isStreaming(): Promise<boolean> {
    return this.#query(`SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'`).then(
      (rows) => rows.length === 1,
      () => false,
    )
  }

  /**
   * Follows a primary that was started anew, or is on another host, without a restart. Returns false if that fails: the
   * primary may need higher limits, or have another history. @throws Error if the primary does not answer
   */
  async rejoin(config: ClientConfig): Promise<boolean> {
    const { rows } = await withClient(withTimeouts(config), (client) => client.query<PrimaryFacts>(PRIMARY_FACTS))
    const { start, timeline, flushed, limits } = rows[0]!
    if (Object.entries(limits).some(([name, value]) => value > (this.#limits[name] ?? 0))) return false
    const streams = `SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming' AND received_tli = ${timeline}`
    const deadlineMs = performance.now() + REJOIN_MS
    const follows = async (replayed: number): Promise<boolean> => {
      if ((await this.#query(streams)).length === 1) return replayed >= flushed
      if (performance.now() > deadlineMs) throw new AdminError('the standby does not connect')
      await this.#wake()
      return false
    }
    try {
      await this.#whileAdvancing(follows, AbortSignal.timeout(START_MS), 10 * POLL_MS)
    } catch {
      return false // The caller starts the standby anew.
    }
    ;[this.primaryStart, this.timeline] = [start, timeline]
    return true
  }

  /** Puts a piece of the primary's log into the server's folder. */
  writeLog(position: number, bytes: Buffer): void {
    writeSegments(this.#server, () => this.timeline, position, bytes)
  }

  /** Like `replay`, for what `writeLog` has written. The primary must be out of reach. */
  async replayWritten(position: number, signal: AbortSignal): Promise<void> {
    await this.#whileAdvancing(async (replayed) => {
      if (replayed < position) await this.#wake()
      return replayed >= position
    }, signal)
  }

  /**
   * Ends the recovery, and begins this timeline. Returns where it begins.
   * @param slots they are made first, so that no checkpoint removes the end of the old timeline
   * @throws Error if Postgres has not done exactly that
   */
  async promote(timeline: number, slots: readonly string[]): Promise<Fork> {
    const replayed = await this.replayed()
    reserveTimelines(this.#server, this.timeline, timeline)
    await this.inRegionalDatabase(async (client) => {
      await client.query('SELECT pg_create_physical_replication_slot(name, true) FROM unnest($1::text[]) AS name', [
        slots,
      ])
      const { rowCount } = await client.query(`SELECT WHERE pg_promote(true, ${QUERY_MS / 1000})`)
      if (rowCount !== 1) throw new AdminError('the promotion of the standby takes too long')
    })
    const fork = lastForkIn(readFileSync(join(this.#server.folder, historyFile(timeline)), 'utf8'))
    if (fork?.parent !== this.timeline || fork.position < replayed)
      throw new AdminError('the standby has followed another primary')
    return { timeline, ...fork }
  }

  inRegionalDatabase<T>(work: (client: ClientBase) => Promise<T>): Promise<T> {
    const timeouts = { connectionTimeoutMillis: QUERY_MS, query_timeout: 2 * QUERY_MS }
    return withClient({ ...this.#server.config(EMBEDDED_DATABASES.regional), ...timeouts }, work)
  }

  /** Postgres pauses for good at a part of the log that a primary with higher limits has written. */
  isPaused(): Promise<boolean> {
    return this.#query('SELECT WHERE pg_is_wal_replay_paused()').then(
      (rows) => rows.length === 1,
      () => false,
    )
  }

  /** Waits until the server has applied the log up to `position`. @throws AdminError if it stalls, or on abort */
  async replay(position: number, signal?: AbortSignal): Promise<void> {
    await this.#whileAdvancing((replayed) => Promise.resolve(replayed >= position), signal)
  }

  /** The position behind the last record that the server has applied. */
  async replayed(): Promise<number> {
    return Number((await this.#query<{ at: string }>(`SELECT pg_last_wal_replay_lsn() - '0/0' AS at`))[0]!.at)
  }

  /** Writes the changed pages, so that a shutdown is short. */
  async checkpoint(): Promise<void> {
    await this.#query('CHECKPOINT', START_MS)
  }

  /** Shuts the server down, so that a later start can go on with its folder. If that fails, the folder is removed. */
  async stop(): Promise<void> {
    try {
      const position = await this.replayed()
      await this.#server.stop()
      writeStopped(this.#stateDir, { position, limits: this.#limits, wasPrimary: false })
    } catch (error) {
      await this.remove()
      throw error
    }
    process.off('exit', this.#onExit)
  }

  /**
   * Shuts the server down, and makes its files a database in `folder`.
   * @param settings postgresql.auto.conf
   */
  async becomeDatabase(folder: string, settings: string): Promise<void> {
    const server = this.#server
    await server.stop()
    rmSync(join(server.folder, 'standby.signal'), { force: true })
    server.alteredSettings = settings
    syncFolder(server.folder)
    renameSync(server.folder, folder)
    syncFolder(dirname(folder))
  }

  async remove(): Promise<void> {
    await this.#server.remove()
    process.off('exit', this.#onExit)
  }

  async #copy(primary: ClientConfig, signal: AbortSignal): Promise<void> {
    await withBaseBackup(primary, MAX_RATE_KBPS, async ({ tar, end }) => {
      const chunks = async function* (): AsyncGenerator<Buffer, void> {
        for await (const chunk of tar) {
          signal.throwIfAborted()
          yield chunk
        }
      }
      await this.#server.unpack(chunks())
      await end
    })
  }

  async #start(name: string, signal: AbortSignal): Promise<void> {
    this.#server.write('standby.signal', '')
    await this.#server.start({
      signal,
      settings: (socketDir) => ({
        ...this.#limits,
        primary_conninfo:
          `host='${socketDir.replaceAll(/['\\]/g, '\\$&')}' port=${SOCKET_PORT} user=${DATABASE_USER} ` +
          `application_name=${name}`,
        // A lasting slot would stop the removal of deleted data while this host is off.
        wal_receiver_create_temp_slot: 'on',
        recovery_target_timeline: 'latest',
      }),
    })
    await this.#whileAdvancing(() => this.isStreaming(), signal)
  }

  async #whileAdvancing(
    isDone: (replayed: number) => Promise<boolean>,
    signal?: AbortSignal,
    firstPollMs = POLL_MS,
  ): Promise<void> {
    let [reached, advancedMs] = [0, performance.now()]
    for (let pollMs = firstPollMs; ; pollMs = Math.min(1.1 * pollMs, 500)) {
      const replayed = await this.replayed()
      if (await isDone(replayed)) return
      if (replayed > reached) [reached, advancedMs] = [replayed, performance.now()]
      if (performance.now() - advancedMs > STALL_MS || signal?.aborted === true)
        throw new AdminError('the standby does not follow the database')
      await sleep(pollMs)
    }
  }

  /** Without this, the server looks for more of the log only every five seconds. */
  async #wake(): Promise<void> {
    await this.#query('SELECT pg_reload_conf()')
  }

  async #query<Row extends object>(sql: string, timeoutMs = QUERY_MS): Promise<Row[]> {
    const config = { ...this.#server.config('postgres'), connectionTimeoutMillis: QUERY_MS, query_timeout: timeoutMs }
    return (await withClient(config, (client) => client.query<Row>(sql))).rows
  }
}

/** A standby keeps as much of the log as its primary does. @throws AdminError */
async function requireRoom(stateDir: string, primary: ClientBase): Promise<void> {
  const { rows } = await primary.query<{ bytes: number }>(
    `SELECT (sum(pg_database_size(oid)) + (SELECT sum(size) FROM pg_ls_waldir()))::float8 AS bytes FROM pg_database`,
  )
  const lackingBytes = rows[0]!.bytes - roomBytes(stateDir)
  if (lackingBytes > 0)
    throw new AdminError(`a standby needs ${formatBytes(lackingBytes)} more free space in ${stateDir}`)
}
