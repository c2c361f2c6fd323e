/** The reports that nodes exchange about their health, and the queries of the health checks. */
import type { DriveId, NodeId, PgId } from '../../../shared/ids.ts'
import type { Pool } from '../../postgres/pool.ts'
import { CLOCK_MS } from '../commit/references.ts'
import type { HealthTable, QueuedBlobs, RemovalHolds, StoredHealthReport } from '../contract.ts'

/** How many entries are read at each end of the repair queue. Those that cannot be repaired end up at one of them. */
const SAMPLED_ENTRIES = 2000
/** The repair usually writes a shard that a write has left out within this time. */
const USUAL_WAIT_MS = 15_000

const QUEUED_BLOBS = `
  WITH sample AS (
    (SELECT bucket_id, blob_id, pg_id FROM repair_queue ORDER BY entry_id LIMIT ${SAMPLED_ENTRIES})
    UNION (SELECT bucket_id, blob_id, pg_id FROM repair_queue ORDER BY entry_id DESC LIMIT ${SAMPLED_ENTRIES})
  ), patterns AS (
    SELECT s.pg_id, q.bad, count(*) AS blobs, bool_or(q.is_notable) AS is_notable
    FROM sample AS s, LATERAL (
      SELECT array_agg(shard_index::int8 ORDER BY shard_index) AS bad,
        bool_or(reason <> 0 OR reported_ms < ${CLOCK_MS} - ${USUAL_WAIT_MS}) AS is_notable
      FROM repair_queue WHERE (bucket_id, blob_id, pg_id) = (s.bucket_id, s.blob_id, s.pg_id)
    ) AS q
    WHERE (SELECT refs FROM blobs WHERE (bucket_id, blob_id, pg_id) = (s.bucket_id, s.blob_id, s.pg_id)) > 0
    GROUP BY 1, 2
  )
  SELECT g.id, g.k, g.m, g.members, p.bad, p.blobs, p.is_notable
  FROM patterns AS p JOIN placement_groups AS g ON g.id = p.pg_id`

/** The standbys are those of `Identity.flushedOnStandbys`. One that keeps up replies every ten seconds. */
const REMOVAL_HOLDS = `
  SELECT
    ARRAY(
      SELECT slot_name::text FROM pg_replication_slots
      WHERE slot_type = 'physical' AND NOT active AND NOT temporary AND inactive_since < now() - interval '10 s'
    ),
    ARRAY(
      SELECT coalesce(nullif(application_name, ''), pid::text) FROM pg_stat_replication
      WHERE (state IS NULL OR flush_lag > interval '20 s' OR reply_time < now() - interval '20 s')
        AND state IS DISTINCT FROM 'backup' AND (write_lsn IS NULL OR replay_lsn IS NOT NULL)
        AND NOT EXISTS (SELECT FROM pg_replication_slots WHERE active_pid = pid AND slot_type = 'logical')
    ),
    (
      SELECT name FROM (
        SELECT 'process ' || pid AS name, xact_start FROM pg_stat_activity WHERE backend_xid IS NOT NULL
        UNION ALL SELECT 'prepared as ' || gid, prepared FROM pg_prepared_xacts
      ) AS open WHERE xact_start < now() - interval '10 min' ORDER BY xact_start LIMIT 1
    ),
    (SELECT greatest(0, max(until_ms) - ${CLOCK_MS}) FROM export_holds)
  WHERE EXISTS (SELECT FROM gc_queue)`

export class HealthQueries implements HealthTable {
  readonly #quick: Pool
  readonly #background: Pool

  /** @param quick a pool that runs no long statement */
  constructor(quick: Pool, background: Pool) {
    this.#quick = quick
    this.#background = background
  }

  async report(nodeId: NodeId, report: string | null, validMs: number): Promise<void> {
    if (report === null) await this.#quick.query('DELETE FROM health_reports WHERE node_id = $1', [nodeId])
    else
      await this.#quick.query(
        `INSERT INTO health_reports VALUES ($1, $2, ${CLOCK_MS} + $3)
         ON CONFLICT (node_id) DO UPDATE SET report = excluded.report, until_ms = excluded.until_ms`,
        [nodeId, report, Math.round(validMs)],
      )
  }

  async reports(): Promise<StoredHealthReport[]> {
    const rows = await this.#quick.query<[NodeId, string, number]>(
      `SELECT node_id, report, until_ms FROM health_reports WHERE until_ms > ${CLOCK_MS} ORDER BY node_id`,
    )
    return rows.map(([nodeId, report, untilMs]) => ({ nodeId, report, untilMs }))
  }

  async queuedBlobs(): Promise<QueuedBlobs[]> {
    const rows =
      await this.#background.query<[PgId, number, number, DriveId[], number[], number, boolean]>(QUEUED_BLOBS)
    return rows.map(([pgId, k, m, members, bad, blobs, isNotable]) => ({ pgId, k, m, members, bad, blobs, isNotable }))
  }

  async removalHolds(): Promise<RemovalHolds> {
    const [row] = await this.#background.query<[string[], string[], string | null, number]>(REMOVAL_HOLDS)
    const [slots, standbys, oldTransaction, exportLeftMs] = row ?? [[], [], null, 0]
    return { slots, standbys, oldTransaction, exportLeftMs }
  }
}
