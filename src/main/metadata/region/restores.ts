/** What a regional database does after it was put back from a snapshot or a dump (rule `drive-stamps`). */
import { DATABASE_ID_SPAN } from '../../../shared/ids.ts'
import type { Pool } from '../../postgres/pool.ts'
import type { Session } from '../../postgres/session.ts'
import { stampTable, type StampTable } from '../../postgres/stamp-table.ts'
import { CLOCK_MS } from '../commit/references.ts'
import { TIMELINE } from './identity.ts'
import { DOUBT_LACKING_STAMP } from './verdicts.ts'

/** SQL for a text that changes when Postgres restarts, or when the database is loaded from a dump. */
export const SERVER = `extract(epoch FROM pg_postmaster_start_time()) || '/' || 'restore_state'::regclass::oid`

/**
 * SQL that advances a sequence to the time in milliseconds. Ids are used more slowly than that, so no other copy of the
 * database has come this far. A sequence that is ahead of the clock takes a random step, which differs between copies.
 */
const skipIds = (sequence: string): string => `(
  SELECT setval('${sequence}', CASE WHEN clock > last_value THEN clock ELSE last_value + random(1000000, 10000000) END)
  FROM ${sequence}, LATERAL (SELECT last_value - last_value % ${DATABASE_ID_SPAN} + ${CLOCK_MS} AS clock) AS now)`

/** The epoch is the timeline. So all nodes treat a restore as a failover, also those of earlier versions. */
export const regionalStamps = (pool: Pool): StampTable =>
  stampTable((text, values, name) => pool.query(text, values, name), {
    stampsTable: 'drive_stamps',
    stateTable: 'restore_state',
    epoch: TIMELINE,
    whenLacking: DOUBT_LACKING_STAMP,
    beginEpoch: `
      WITH wanted AS MATERIALIZED (
        SELECT $1::int4 - (${TIMELINE} - timeline_base) AS base FROM regional_marker
      ), raised AS (
        UPDATE regional_marker SET timeline_base = base, timeline = $1 FROM wanted WHERE timeline_base < base RETURNING 1
      ), unconfirmed AS (
        UPDATE restore_state SET is_confirmed = false, server = ${SERVER} FROM raised
      )
      SELECT ${['placement_group_id', 'repair_entry_id', 'event_id'].map(skipIds).join()} FROM raised`,
  })

/**
 * Call this before a placement group gets its id. A running node may use a restored database for some seconds before it
 * compares its stamps. So ids are skipped after each start of Postgres, and after a restore of a dump.
 */
export async function skipGroupIdsAfterRestart(session: Session): Promise<void> {
  await session.query(
    `WITH changed AS (UPDATE restore_state SET server = ${SERVER} WHERE server <> ${SERVER} RETURNING 1)
     SELECT ${skipIds('placement_group_id')} FROM changed`,
  )
}
