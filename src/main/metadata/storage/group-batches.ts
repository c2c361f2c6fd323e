/** Opens many placement groups with one statement. */
import { STANDARD } from '../../../shared/s3/storage-classes.ts'
import type { Pool } from '../../postgres/pool.ts'
import { CLOCK_MS, NOW_MS } from '../commit/references.ts'
import { EMPTY } from '../region/drives.ts'
import { TIMELINE } from '../region/identity.ts'
import { SERVER } from '../region/restores.ts'
import type { GroupBatch } from './interfaces.ts'

/** The state of an open group of another class than STANDARD (migration 0039_storage_classes). */
export const OPEN_IN_CLASS = -1

/** SQL that finds a running node of a version that knows no full copies. */
export const NODE_WITHOUT_FULL_COPIES = `SELECT 1 FROM nodes
  WHERE process_id IS NOT NULL AND lease_until_ms >= ${CLOCK_MS} AND full_copies_process_id IS DISTINCT FROM process_id
  LIMIT 1`

/** SQL that is false while the ids of groups must still skip ahead, after a restart or failover of Postgres. */
export const HAS_SAFE_IDS = `(SELECT timeline = ${TIMELINE} FROM regional_marker)
  AND (SELECT server = ${SERVER} FROM restore_state)`

/** The name of the advisory lock for opening a group is this, and its members. */
export const lockPrefix = (k: number, m: number): string => `placement group ${k}+${m} `

/**
 * Creates the groups of the batch that are not open yet, and returns `columns` of all that are open then.
 *
 * It leaves out groups on lost or drained drives, and all groups unless HAS_SAFE_IDS. Many uploads wait for it, so it
 * also leaves out a group whose lock or drives another transaction holds.
 */
export async function openBatch<Row extends unknown[]>(pool: Pool, batch: GroupBatch, columns: string): Promise<Row[]> {
  const { k, m, fullCopies, storageClass, memberLists } = batch
  const state = storageClass === STANDARD ? 0 : OPEN_IN_CLASS
  const lists = [...new Set(memberLists.map((members) => `{${members.join()}}`))]
  const values = [k, m, lists, fullCopies, state === 0 ? null : storageClass]
  const isOpen = `state = ${state} AND k = $1::int2 AND m = $2::int2 AND members = wanted.list::uuid[]
    AND full_copies = $4::bool AND ${state === 0 ? '$5::text IS NULL' : 'storage_class = $5::text'}`
  await pool.query(
    `WITH usable AS MATERIALIZED (
       SELECT drive_id FROM drives WHERE drive_id = ANY($6::uuid[]) AND state <> 1 AND drain <> ${EMPTY}
       FOR SHARE SKIP LOCKED
     ), made AS (
       INSERT INTO placement_groups (k, m, members, full_copies, opened_ms, storage_class, state)
       SELECT $1::int2, $2::int2, list::uuid[], $4::bool, ${NOW_MS}, $5::text, ${state}
       FROM unnest($3::text[]) AS wanted (list)
       WHERE ${HAS_SAFE_IDS} AND NOT ($4::bool AND EXISTS (${NODE_WITHOUT_FULL_COPIES}))
         AND NOT list::uuid[] && ARRAY(SELECT drive_id FROM drives WHERE drive_id = ANY($6::uuid[]) EXCEPT TABLE usable)
         AND CASE WHEN (SELECT id FROM placement_groups WHERE ${isOpen}) IS NULL
           THEN pg_try_advisory_xact_lock(hashtextextended($7::text || btrim(list, '{}'), 0)) END
       ON CONFLICT DO NOTHING RETURNING id
     ) INSERT INTO placement_group_sizes SELECT id, 0 FROM made`,
    [...values, [...new Set(memberLists.flat())], lockPrefix(k, m)],
  )
  return pool.query<Row>(
    `SELECT ${columns} FROM placement_groups WHERE id = ANY (ARRAY(
       SELECT (SELECT id FROM placement_groups WHERE ${isOpen}) FROM unnest($3::text[]) AS wanted (list)
     ))`,
    values,
  )
}
