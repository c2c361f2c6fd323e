/** An ordinary standby of the embedded Postgres. It streams from the primary through this node's tunnel. */
import { randomBytes } from 'node:crypto'
import type { ClientBase, ClientConfig } from 'pg'
import { AdminError } from '../../../shared/admin-error.ts'
import type { Logger } from '../../../shared/logger.ts'
import { withClient } from '../../postgres/connection.ts'
import { SOCKET_PORT } from '../../postgres/embedded/layout.ts'
import { DATABASE_USER } from '../../postgres/embedded/settings.ts'
import { EMBEDDED_DATABASES } from '../../postgres/embedded/supervisor.ts'
import { MAX_RATE_KBPS, withBaseBackup } from '../backups/base-backup.ts'
import type { MirrorHost } from '../host.ts'
import { standbyName } from '../log/quorum.ts'
import { SERVER_START, SERVER_TIMELINE } from '../log/roster-table.ts'
import { withTimeouts } from '../log/server-watch.ts'
import { removeIncoming } from '../place/incoming.ts'
import {
  continuesFrom,
  forgetStopped,
  hasAllFiles,
  higherLimits,
  readStopped,
  removeStandby,
  requireRoom,
  type Limits,
} from './standby-folder.ts'
import { POLL_MS, StandbyServer, START_MS } from './standby-server.ts'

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

/** How long a standby may take to connect to a new primary by itself. */
const REJOIN_MS = 3000
/** The pages of a folder that was kept are verified after this time, when the reboots of an update are over. */
const VERIFY_KEPT_MS = 600_000

export class StreamingStandby extends StandbyServer {
  /** When the primary was started that this server follows. */
  primaryStart: string
  readonly #limits: Limits

  private constructor(stateDir: string, { start, timeline }: PrimaryFacts, limits: Limits) {
    super(stateDir, timeline)
    this.primaryStart = start
    this.#limits = limits
  }

  /**
   * Starts the server in the standby's folder if the primary continues its log, and otherwise in a new copy of the
   * primary. Resolves when it streams. @throws Error
   */
  static start(node: MirrorHost, config: ClientConfig, cancel: AbortSignal): Promise<StreamingStandby> {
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
      const isUsable = stopped !== null && stopped.origin === undefined && hasAllFiles(stateDir, stopped)
      const kept = isUsable && (await continuesFrom(stateDir, primary, stopped.position)) ? stopped : null
      if (kept === null) await removeStandby(stateDir)
      if (kept === null) requireRoom(stateDir, await neededBytes(primary))
      const standby = new StreamingStandby(stateDir, rows[0]!, higherLimits(rows[0]!.limits, kept?.limits))
      try {
        if (kept === null) await standby.#copy(config, signal)
        await standby.#start(standbyName(node.nodeId), signal)
      } catch (error) {
        await standby.remove()
        throw error
      }
      if (kept !== null) standby.verifiedMs -= node.config.replayCheckMs - VERIFY_KEPT_MS
      node.logger.info({ isCopied: kept === null }, 'this node keeps a standby of the database')
      return standby
    })
  }

  /** Whether the server runs, and receives the log. */
  isStreaming(): Promise<boolean> {
    return this.query(`SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'`).then(
      (rows) => rows.length === 1,
      () => false,
    )
  }

  /**
   * Follows a primary that was started anew, or is on another host, without a restart. Returns false if that fails: the
   * primary may need higher limits, or have another history. @throws Error if the primary does not answer
   */
  async rejoin(config: ClientConfig, logger: Logger): Promise<boolean> {
    const { rows } = await withClient(withTimeouts(config), (client) => client.query<PrimaryFacts>(PRIMARY_FACTS))
    const { start, timeline, flushed, limits } = rows[0]!
    if (Object.entries(limits).some(([name, value]) => value > (this.#limits[name] ?? 0))) return false
    const streams = `SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming' AND received_tli = ${timeline}`
    const deadlineMs = performance.now() + REJOIN_MS
    const follows = async (replayed: number): Promise<boolean> => {
      if ((await this.query(streams)).length === 1) return replayed >= flushed
      if (performance.now() > deadlineMs) throw new AdminError('the standby does not connect')
      await this.wake()
      return false
    }
    try {
      await this.whileAdvancing(follows, AbortSignal.timeout(START_MS), 10 * POLL_MS)
    } catch (error) {
      logger.info({ reason: (error as Error).message }, 'the standby does not follow the new primary, so it restarts')
      return false
    }
    ;[this.primaryStart, this.timeline] = [start, timeline]
    return true
  }

  protected get connection(): ClientConfig {
    return this.postgres.config(EMBEDDED_DATABASES.regional)
  }

  protected stopped(): Promise<{ limits: Limits }> {
    return Promise.resolve({ limits: this.#limits })
  }

  async #copy(primary: ClientConfig, signal: AbortSignal): Promise<void> {
    await withBaseBackup(primary, MAX_RATE_KBPS, async ({ tar, end }) => {
      await this.postgres.unpack(tar, signal)
      await end
    })
  }

  async #start(name: string, signal: AbortSignal): Promise<void> {
    this.postgres.write('standby.signal', '')
    await this.postgres.start({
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
    await this.whileAdvancing(() => this.isStreaming(), signal)
  }
}

/** A standby keeps as much of the log as its primary does. */
async function neededBytes(primary: ClientBase): Promise<number> {
  const { rows } = await primary.query<{ bytes: number }>(
    `SELECT (sum(pg_database_size(oid)) + (SELECT sum(size) FROM pg_ls_waldir()))::float8 AS bytes FROM pg_database`,
  )
  return rows[0]!.bytes
}
