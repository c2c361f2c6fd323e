/**
 * Stores the verdict on the database's identity, and the facts that a verdict rests on (rule `lesser-database`).
 * maintenance/collection/failover-proof.ts draws the conclusion.
 */
import type { NodeId } from '../../../shared/ids.ts'
import { unavailable, type Pool } from '../../postgres/pool.ts'
import { CLOCK_MS } from '../commit/references.ts'
import type {
  DatabaseIdentity,
  DatabaseMark,
  FailoverEvidence,
  StandbyLook,
  Verdict,
  VerdictTable,
} from '../contract.ts'
import { IS_WRITABLE, SYSTEM_ID, TIMELINE } from './identity.ts'

/** The names of the receivers of Anvil's metadata mirror, and of their slots. */
const MIRROR_NAMES = `'^anvil(_[0-9a-f]{16})?$'`

/**
 * SQL for the list of `Standby`. Base backups, logical consumers and the receivers of the mirror cannot be promoted.
 * Neither can archivers, which report no replay position. If two synchronous receivers have one name, they can confirm
 * commits in place of another, so none counts as synchronous.
 */
const STANDBYS = `(
  WITH senders AS MATERIALIZED (SELECT * FROM pg_stat_replication), slots AS MATERIALIZED (SELECT * FROM pg_replication_slots)
  SELECT coalesce(jsonb_agg(to_jsonb(standby) ORDER BY name, slot, follows), '[]') FROM (
    SELECT application_name AS name, slot_name::text AS slot, replay_lsn IS NOT NULL AS follows,
      coalesce(sync_state IN ('sync', 'quorum'), false) AND NOT EXISTS (
        SELECT FROM senders WHERE sync_priority > 0 GROUP BY lower(application_name) HAVING count(*) > 1
      ) AS "isSynchronous"
    FROM senders LEFT JOIN slots ON active_pid = pid
    WHERE state IS DISTINCT FROM 'backup' AND slot_type IS DISTINCT FROM 'logical'
      AND application_name !~ ${MIRROR_NAMES} AND (replay_lsn IS NOT NULL OR write_lsn IS NULL)
    UNION ALL
    SELECT NULL, slot_name::text, false, false FROM slots
    WHERE slot_type = 'physical' AND NOT temporary AND slot_name !~ ${MIRROR_NAMES}
      AND NOT EXISTS (SELECT FROM senders WHERE pid = active_pid)
  ) AS standby)`

const PRESENT = `SELECT ${SYSTEM_ID} AS system_id, ${TIMELINE} AS timeline, timeline_base FROM regional_marker`
/** SQL for whether the database has the identity $1, $2. */
const IS_SAME = `${SYSTEM_ID} = $1 AND ${TIMELINE} = $2`

/** ON CONFLICT would lock an unchanged row, and that is a write. So each INSERT first looks whether it is needed. */
const LOOK = `
  WITH seen AS MATERIALIZED (
    SELECT *, current_setting('synchronous_standby_names') AS synchronous_names, ${STANDBYS} AS standbys,
      current_setting('synchronous_commit') IN ('on', 'remote_apply') AS commits_wait
    FROM (${PRESENT}) AS present
  ), compared AS (
    SELECT * FROM seen WHERE system_id = $1 AND timeline = $2
  ), known AS (
    SELECT version FROM standby_views JOIN seen USING (timeline, system_id, timeline_base, synchronous_names, standbys)
  ), written AS (
    INSERT INTO standby_views AS v (timeline, system_id, timeline_base, first_ms, synchronous_names, standbys)
    SELECT timeline, system_id, timeline_base, ${CLOCK_MS}, synchronous_names, standbys FROM compared
    WHERE NOT EXISTS (SELECT FROM known)
    ON CONFLICT (timeline) DO UPDATE SET system_id = excluded.system_id, timeline_base = excluded.timeline_base,
      version = v.version + 1, synchronous_names = excluded.synchronous_names, standbys = excluded.standbys
    RETURNING version
  ), witnessed AS (
    INSERT INTO timeline_witnesses (timeline, node_id, commits_wait) SELECT timeline, $3, commits_wait FROM compared
    WHERE NOT EXISTS (SELECT FROM timeline_witnesses JOIN seen USING (timeline, commits_wait) WHERE node_id = $3)
    ON CONFLICT (timeline, node_id) DO UPDATE SET commits_wait = excluded.commits_wait
  ), old_views AS (
    DELETE FROM standby_views WHERE timeline < (SELECT timeline - 1 FROM compared)
  ), old_witnesses AS (
    DELETE FROM timeline_witnesses WHERE timeline < (SELECT timeline - 1 FROM compared)
  )
  SELECT json_build_object('systemId', system_id, 'timeline', timeline, 'hasStandbys', standbys <> '[]',
    'version', concat_ws(' ', timeline, (SELECT version FROM written), (SELECT version FROM known), commits_wait))
  FROM seen`

/** A new epoch and the load of an export raise the timeline, too. Unlike a promotion, they change `timeline_base`. */
const EVIDENCE = `
  WITH present AS MATERIALIZED (${PRESENT})
  SELECT json_build_object(
    'systemId', system_id, 'timeline', timeline,
    'before', (
      SELECT json_build_object('synchronousNames', synchronous_names, 'standbys', standbys, 'commitsWait',
        NOT EXISTS (SELECT FROM timeline_witnesses AS w WHERE w.timeline = v.timeline AND NOT commits_wait))
      FROM standby_views AS v
      WHERE (v.timeline, v.system_id, v.timeline_base) = (p.timeline - 1, p.system_id, p.timeline_base)),
    'wasStandby', pg_last_wal_receive_lsn() IS NOT NULL,
    'standbys', ${STANDBYS},
    'defaultNames', ARRAY['walreceiver', current_setting('cluster_name')],
    'awaited', ARRAY(
      SELECT node_id FROM nodes AS n WHERE process_id IS NOT NULL
        AND NOT EXISTS (SELECT FROM timeline_witnesses AS w WHERE (w.timeline, w.node_id) = (p.timeline, n.node_id))
        AND (lease_until_ms >= ${CLOCK_MS}
          OR NOT EXISTS (SELECT FROM standby_views AS v WHERE v.timeline = p.timeline AND first_ms <= ${CLOCK_MS} - $1))
      ORDER BY node_id))
  FROM present AS p`

/**
 * The statement with which the comparison of stamps records a doubt (`StampSchema.whenLacking`). A confirmation has
 * given up the stamps of all earlier timelines.
 */
export const DOUBT_LACKING_STAMP = `
  UPDATE database_verdict SET doubt = 'a drive holds a stamp that it lacks'
  FROM lacked WHERE lacked.epoch >= confirmed_timeline AND doubt = ''`

export class Verdicts implements VerdictTable {
  readonly #pool: Pool

  constructor(pool: Pool) {
    this.#pool = pool
  }

  async current(): Promise<{ identity: DatabaseIdentity; verdict: Verdict }> {
    const [row] = await this.#pool.query<[string, number, boolean, Verdict]>(
      `SELECT ${SYSTEM_ID}, ${TIMELINE}, ${IS_WRITABLE}, json_build_object(
         'systemId', system_id, 'timeline', timeline, 'proof', proof, 'coversFrom', covers_from, 'doubt', doubt)
       FROM database_verdict`,
    )
    if (row === undefined) throw new Error('the table database_verdict is empty: is a dump being restored?')
    const [systemId, timeline, readWrite, verdict] = row
    return { identity: { systemId, timeline, readWrite }, verdict }
  }

  async confirm(): Promise<DatabaseIdentity> {
    // The pool repeats a statement after a failover. So name the identity, or the next one could be confirmed unseen.
    const { identity } = await this.current()
    const rows = await this.#pool.query(
      `UPDATE database_verdict
       SET system_id = $1, timeline = $2, confirmed_timeline = $2, covers_from = 0, proof = '', doubt = ''
       WHERE ${IS_SAME} RETURNING 1`,
      [identity.systemId, identity.timeline],
    )
    if (rows.length === 0) throw unavailable(null, 'the database has changed again: check it, and confirm once more')
    return identity
  }

  async recordLossless({ systemId, timeline }: DatabaseMark, proof: string): Promise<void> {
    await this.#pool.query(
      `UPDATE database_verdict SET system_id = $1, timeline = $2, proof = $3,
         covers_from = CASE WHEN (system_id, timeline) = ($1, $2::int4 - 1) THEN covers_from ELSE $2::int4 - 1 END
       WHERE ${IS_SAME} AND doubt = '' AND (system_id, timeline) <> ($1, $2)`,
      [systemId, timeline, proof],
    )
  }

  async recordDoubt({ systemId, timeline }: DatabaseMark, doubt: string): Promise<void> {
    await this.#pool.query(
      `UPDATE database_verdict SET doubt = $3
       WHERE ${IS_SAME} AND doubt = '' AND (system_id, timeline, proof) <> ($1, $2, '')`,
      [systemId, timeline, doubt],
    )
  }

  async look(nodeId: NodeId, { systemId, timeline }: DatabaseMark): Promise<StandbyLook> {
    const [row] = await this.#pool.query<[StandbyLook]>(LOOK, [systemId, timeline, nodeId], 'standbys')
    return row![0]
  }

  async evidence(graceMs: number): Promise<FailoverEvidence> {
    const [row] = await this.#pool.query<[FailoverEvidence]>(EVIDENCE, [Math.round(graceMs)])
    return row![0]
  }
}
