/** A Postgres in standby mode, in the standby's folder. streaming-standby.ts and replaying-standby.ts give it the log. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ClientBase, ClientConfig } from 'pg'
import { AdminError } from '../../../shared/admin-error.ts'
import type { Logger } from '../../../shared/logger.ts'
import type { Fork } from '../../config/metadata-place.ts'
import { sqlState, withClient } from '../../postgres/connection.ts'
import { ScratchServer } from '../../postgres/embedded/scratch-server.ts'
import { withBaseBackup } from '../backups/base-backup.ts'
import { historyFile, reserveTimelines, writeSegments } from '../backups/recovery-folder.ts'
import { lastForkIn } from '../log/timelines.ts'
import { RecordScanner } from './record-scanner.ts'
import { STANDBY_FOLDER, writeStopped, type StoppedStandby } from './standby-folder.ts'

export const POLL_MS = 20
export const START_MS = 1_800_000
/** A standby that gets no further for this long has failed. */
const STALL_MS = 30_000
const QUERY_MS = 15_000
const VERIFY_KBPS = 64 * 1024
/** A wrong checksum, an error of the disk, and a file that may not be read. */
const DAMAGE_STATES = new Set(['XX001', '58030', '42501'])

export abstract class StandbyServer {
  readonly postgres: ScratchServer
  /** The timeline that it follows. */
  timeline: number
  /** Set when a promotion begins. The server can follow no primary afterwards. */
  isPromoted = false
  /** Whether `verify` has found a page that is wrong, or cannot be read. */
  isDamaged = false
  /** When the last `verify` has ended, or the server was built. Infinity while one runs. */
  verifiedMs = performance.now()
  protected readonly stateDir: string
  /** If this process exits without `stop`, the server ends at once. */
  readonly #onExit = (): void => this.postgres.quit()

  protected constructor(stateDir: string, timeline: number) {
    this.timeline = timeline
    this.stateDir = stateDir
    this.postgres = new ScratchServer(stateDir, STANDBY_FOLDER)
    process.on('exit', this.#onExit)
  }

  /** The connection to the regional database, as a superuser. */
  protected abstract get connection(): ClientConfig

  /** Called after a clean shutdown. Resolves with what the next start needs to know. */
  protected abstract stopped(): Promise<Pick<StoppedStandby, 'limits' | 'origin'>>

  /**
   * Copies the mirror's log into the server's folder, and waits until the server has applied every whole record of it.
   * The server must not be streaming. Returns where the copied log ends.
   * @param read returns the log from a position on. An empty result ends the copy
   * @throws AdminError if the server stalls, as it does at damage
   */
  async applyLog(read: (position: number) => Promise<Buffer>, signal?: AbortSignal): Promise<number> {
    let position = await this.replayed()
    const records = new RecordScanner(position)
    for (let bytes = await read(position); bytes.length > 0; bytes = await read(position)) {
      signal?.throwIfAborted()
      writeSegments(this.postgres, () => this.timeline, position, bytes)
      records.add(bytes)
      position += bytes.length
    }
    await this.whileAdvancing(async (replayed) => {
      if (replayed >= records.end) return true
      if (await this.wake()) throw new AdminError('the standby needs higher limits for the rest of the log')
      return false
    }, signal)
    return position
  }

  /**
   * Ends the recovery, and begins this timeline. Returns where it begins.
   * @param slots they are made first, so that no checkpoint removes the end of the old timeline
   * @throws Error if Postgres has not done exactly that
   */
  async promote(timeline: number, slots: readonly string[]): Promise<Fork> {
    const replayed = await this.replayed()
    this.isPromoted = true
    reserveTimelines(this.postgres, this.timeline, timeline)
    await this.inRegionalDatabase(async (client) => {
      await client.query('SELECT pg_create_physical_replication_slot(name, true) FROM unnest($1::text[]) AS name', [
        slots,
      ])
      const { rowCount } = await client.query(`SELECT WHERE pg_promote(true, ${QUERY_MS / 1000})`)
      if (rowCount !== 1) throw new AdminError('the promotion of the standby takes too long')
    })
    const fork = lastForkIn(readFileSync(join(this.postgres.folder, historyFile(timeline)), 'utf8'))
    if (fork?.parent !== this.timeline || fork.position < replayed)
      throw new AdminError('the standby has followed another primary')
    return { timeline, ...fork }
  }

  inRegionalDatabase<T>(work: (client: ClientBase) => Promise<T>): Promise<T> {
    const timeouts = { connectionTimeoutMillis: QUERY_MS, query_timeout: 2 * QUERY_MS }
    return withClient({ ...this.connection, ...timeouts }, work)
  }

  /** Postgres pauses for good at a part of the log that a primary with higher limits has written. */
  isPaused(): Promise<boolean> {
    return this.query('SELECT WHERE pg_is_wal_replay_paused()').then(
      (rows) => rows.length === 1,
      () => false,
    )
  }

  /** Waits until the server has applied the log up to `position`. @throws AdminError if it stalls, or on abort */
  async replay(position: number, signal?: AbortSignal): Promise<void> {
    await this.whileAdvancing((replayed) => Promise.resolve(replayed >= position), signal)
  }

  /** The position behind the last record that the server has applied. */
  async replayed(): Promise<number> {
    return Number((await this.query<{ at: string }>(`SELECT pg_last_wal_replay_lsn() - '0/0' AS at`))[0]!.at)
  }

  /**
   * Reads all pages in the background, if the last time is `periodMs` ago. A replay reads only the pages that it changes,
   * so other damage would show only after a promotion. With 0, nothing is read.
   */
  verify(periodMs: number, logger: Logger): void {
    if (periodMs === 0 || performance.now() - this.verifiedMs < periodMs) return
    this.verifiedMs = Number.POSITIVE_INFINITY
    withBaseBackup(this.connection, VERIFY_KBPS, ({ end }) => end, { isDiscarded: true })
      .catch((error: unknown) => {
        this.isDamaged = DAMAGE_STATES.has(sqlState(error) ?? '')
        logger.info({ reason: (error as Error).message }, 'the pages of the standby were not verified')
      })
      .finally(() => (this.verifiedMs = performance.now()))
  }

  /** Writes the changed pages, so that a shutdown is short. */
  async checkpoint(): Promise<void> {
    await this.query('CHECKPOINT', START_MS)
  }

  /** Shuts the server down, so that a later start can go on with its folder. If that fails, the folder is removed. */
  async stop(): Promise<void> {
    try {
      if (this.isPromoted || this.isDamaged) return await this.remove()
      const position = await this.replayed()
      await this.postgres.stop()
      writeStopped(this.stateDir, { position, wasPrimary: false, ...(await this.stopped()) })
    } catch (error) {
      await this.remove()
      throw error
    }
    process.off('exit', this.#onExit)
  }

  async remove(): Promise<void> {
    await this.postgres.remove()
    process.off('exit', this.#onExit)
  }

  protected async whileAdvancing(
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

  /** Without this, the server looks for more of the log only every five seconds. Returns `isPaused`. */
  protected async wake(): Promise<boolean> {
    const [row] = await this.query<{ paused: boolean }>('SELECT pg_reload_conf(), pg_is_wal_replay_paused() AS paused')
    return row!.paused
  }

  protected async query<Row extends object>(sql: string, timeoutMs = QUERY_MS): Promise<Row[]> {
    const config = { ...this.connection, connectionTimeoutMillis: QUERY_MS, query_timeout: timeoutMs }
    return (await withClient(config, (client) => client.query<Row>(sql))).rows
  }
}
