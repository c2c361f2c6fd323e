/**
 * Prepares an additional database for a region. The new database takes its ids from a range of its own. It starts with
 * a copy of the first database's nodes, drives and rate limits, so it knows which nodes and drives are out of use.
 */
import type { Client } from 'pg'
import { AnvilError } from '../../../shared/errors.ts'
import { DATABASE_ID_SPAN, databaseOf, type DeploymentId } from '../../../shared/ids.ts'
import { inTransaction } from '../../postgres/connection.ts'
import { SEQUENCES } from '../transfer/tables.ts'

export interface FurtherDatabase {
  /** The database of REGIONAL_DATABASE_URL. */
  first: Client
  /** The new database, which is already migrated. */
  client: Client
  number: number
  /** The numbers of the region's existing databases. */
  taken: readonly number[]
  deploymentId: DeploymentId
  region: string
}

/**
 * The columns that are copied to the new database. Columns about running processes or the first database's data are
 * left out.
 */
const COPIED = {
  nodes: [
    'node_id',
    'addrs',
    'grpc_addr',
    'zone',
    'version',
    'removed_ms',
    'drain',
    'maintenance_until_ms',
    'lease_until_ms',
    'oldest_read_ms',
  ],
  // An empty drive (`drain` = 3) is copied as still being drained (1). Each database decides by itself that it has no
  // data on the drive, so the new one must finish the drain too.
  drives: [
    'drive_id',
    'node_id',
    'path',
    'total_bytes',
    'state',
    'CASE drain WHEN 3 THEN 1 ELSE drain END AS drain',
    'drain_since_ms',
  ],
  data_moves: ['singleton', 'rate', 'rate_windows'],
} as const

/**
 * Prepares the database. The call may be retried after a failure.
 * @throws AnvilError InvalidRequest if the database is already in use
 */
export async function prepareFurtherDatabase({
  first,
  client,
  number,
  taken,
  deploymentId,
  region,
}: FurtherDatabase): Promise<void> {
  await inTransaction(client, async () => {
    const {
      rows: [marker],
    } = await client.query<{ owner: string | null; last: string; used: boolean }>(
      `SELECT replace(deployment_id::text, '-', '') AS owner, (SELECT last_value FROM placement_group_id) AS last,
         EXISTS (SELECT FROM bucket_state) OR EXISTS (SELECT FROM placement_groups)
           OR EXISTS (SELECT FROM blobs) AS used
       FROM regional_marker FOR UPDATE`,
    )
    const { owner, last, used } = marker!
    // The database is free if no deployment has claimed it. It is also free if an earlier attempt to add it to this
    // region failed. Each database takes its ids from a range that depends on its number. After a failed attempt, the
    // ids are in the range of a number that the region does not use. Number 0 is the region's first database.
    const isFree = owner === null || (owner === deploymentId && ![0, ...taken].includes(databaseOf(Number(last))))
    if (used || !isFree) throw new AnvilError('InvalidRequest', 'the database is used already: give an empty one')
    await client.query('UPDATE regional_marker SET deployment_id = $1, region = $2', [deploymentId, region])
    for (const sequence of Object.keys(SEQUENCES.regional))
      await client.query('SELECT setval($1, $2)', [sequence, number * DATABASE_ID_SPAN])
    for (const [table, columns] of Object.entries(COPIED)) {
      const names = columns.map((column) => column.replace(/^.* AS /, '')).join(', ')
      const { rows } = await first.query<{ all: string | null }>(
        `SELECT json_agg(r)::text AS all FROM (SELECT ${columns.join(', ')} FROM ${table}) AS r`,
      )
      await client.query(`DELETE FROM ${table}`)
      await client.query(
        `INSERT INTO ${table} (${names}) SELECT ${names} FROM json_populate_recordset(NULL::${table}, $1)`,
        [rows[0]!.all ?? '[]'],
      )
    }
  })
}
