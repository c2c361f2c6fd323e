/**
 * Protects against removing data because of a database that has lost rows, as after a failover or a restore
 * (rule `lesser-database`). The identity of a database is its server's system id and its timeline. Data is removed only
 * under three conditions: the database is the same as when the work began, it accepts writes, and its standbys have
 * every commit that the removal relies on.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { AnvilError } from '../../../shared/errors.ts'
import { databaseOf, type DeploymentId } from '../../../shared/ids.ts'
import type { Logger } from '../../../shared/logger.ts'
import type { DatabaseGuard, DatabaseIdentity } from '../contract.ts'
import { unavailable, type Pool } from '../../postgres/pool.ts'
import type { Session } from '../../postgres/session.ts'

/**
 * SQL for the database's timeline, a number that grows with each failover. It is part of each placement group's version
 * (generation). The value is Postgres' own timeline plus `timeline_base`. Loading an export raises the base above the
 * timelines of all earlier servers.
 *
 * On a primary, the timeline comes from the name of the WAL file, because the control file shows a promotion only after
 * the next checkpoint.
 */
export const TIMELINE = `(CASE WHEN pg_is_in_recovery() THEN (SELECT timeline_id FROM pg_control_checkpoint())
  ELSE ('x' || substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8))::bit(32)::int4 END
  + (SELECT timeline_base FROM regional_marker))`
export const SYSTEM_ID = '(SELECT system_identifier::text FROM pg_control_system())'
export const IS_WRITABLE = `NOT pg_is_in_recovery() AND current_setting('transaction_read_only') = 'off'`
const IDENTITY = `SELECT ${SYSTEM_ID}, ${TIMELINE}, ${IS_WRITABLE}`

type IdentityRow = [systemId: string, timeline: number, readWrite: boolean]
const identityOf = ([systemId, timeline, readWrite]: IdentityRow): DatabaseIdentity => ({
  systemId,
  timeline,
  readWrite,
})

const STANDBY_POLL_MS = 50

export class Identity implements DatabaseGuard {
  readonly #pool: Pool
  readonly #logger: Logger
  readonly #standbyWaitMs: number

  constructor(pool: Pool, logger: Logger, standbyWaitMs: number) {
    this.#pool = pool
    this.#logger = logger
    this.#standbyWaitMs = standbyWaitMs
  }

  async claim(deploymentId: DeploymentId, region: string, number = 0): Promise<void> {
    await this.#pool.query('UPDATE regional_marker SET deployment_id = $1, region = $2 WHERE deployment_id IS NULL', [
      deploymentId,
      region,
    ])
    const [row] = await this.#pool.query<[string, string, number]>(
      'SELECT deployment_id, region, (SELECT last_value FROM placement_group_id) FROM regional_marker',
    )
    if (row?.[0] !== deploymentId || row[1] !== region || databaseOf(row[2]) !== number) {
      const name = number === 0 ? 'REGIONAL_DATABASE_URL' : `database ${number}`
      throw new AnvilError(
        'InvalidRequest',
        `${name}: this database belongs to deployment ${row?.[0]}, region ${row?.[1]}, ` +
          `as its database ${databaseOf(row?.[2] ?? 0)}`,
      )
    }
    // pg_upgrade resets the server's timeline to 1. The timeline is part of each placement group's version
    // (generation), and drives refuse requests with a lower version than they know. So raise `timeline_base` until
    // TIMELINE is back at its recorded value.
    await this.#pool.query(
      `UPDATE regional_marker SET timeline_base = timeline_base + timeline - ${TIMELINE} WHERE timeline > ${TIMELINE}`,
    )
  }

  async bytes(): Promise<number> {
    const [row] = await this.#pool.query<[number]>('SELECT pg_database_size(current_database())')
    return row![0]
  }

  async identity(): Promise<DatabaseIdentity> {
    const [row] = await this.#pool.query<IdentityRow>(IDENTITY)
    return identityOf(row!)
  }

  /**
   * Whether it is safe to remove data that background work found unused. The database must still have the identity
   * `under` from the start of that work, and accept writes. Its standbys must have all earlier commits.
   */
  async mayRemove(under: DatabaseIdentity): Promise<boolean> {
    const now = await this.identity()
    return (
      now.readWrite &&
      now.systemId === under.systemId &&
      now.timeline === under.timeline &&
      (await this.flushedOnStandbys())
    )
  }

  /**
   * Waits until every standby has flushed all earlier commits. Returns false if a standby does not do so in time.
   *
   * A standby counts if it streams now or owns a physical replication slot. So a disconnected standby counts until its
   * slot is dropped. Archivers, base backups and logical consumers cannot be promoted, and do not count.
   */
  async flushedOnStandbys(): Promise<boolean> {
    const [row] = await this.#pool.query<[string]>('SELECT pg_current_wal_insert_lsn()::text')
    const lsn = row![0]
    const deadlineMs = Date.now() + this.#standbyWaitMs
    for (;;) {
      // Without the role pg_read_all_stats, the `flush_lsn` of other users is null. Count such a standby as behind.
      // An archiver such as pg_receivewal reports what it has written, but replays nothing.
      const [behind] = await this.#pool.query<[number, number]>(
        `SELECT (
                  SELECT count(*) FROM pg_stat_replication
                  WHERE (flush_lsn IS NULL OR flush_lsn < $1::pg_lsn) AND state IS DISTINCT FROM 'backup'
                    AND (write_lsn IS NULL OR replay_lsn IS NOT NULL)
                    AND NOT EXISTS (SELECT FROM pg_replication_slots WHERE active_pid = pid AND slot_type = 'logical')
                ),
                (
                  SELECT count(*)
                  FROM pg_replication_slots WHERE slot_type = 'physical' AND NOT active AND NOT temporary
                )`,
        [lsn],
      )
      const [streaming, away] = behind!
      if (streaming === 0 && away === 0) return true
      if (Date.now() >= deadlineMs) {
        this.#logger.warn({ streaming, away }, 'standbys are behind: nothing is removed until they have caught up')
        return false
      }
      await sleep(STANDBY_POLL_MS)
    }
  }
}

/** Throws the AnvilError MetadataUnavailable if the database is read-only, or its identity is no longer `under`. */
export async function requireIdentity(session: Session, under: DatabaseIdentity | undefined): Promise<void> {
  const [row] = await session.query<IdentityRow>(IDENTITY, [], 'identity')
  const { systemId, timeline, readWrite } = identityOf(row!)
  if (!readWrite) throw unavailable(null, 'the metadata database does not take writes')
  if (under !== undefined && (under.systemId !== systemId || under.timeline !== timeline)) {
    throw unavailable(null, 'the metadata database is another one since this work began')
  }
}
