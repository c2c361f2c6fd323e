/**
 * Prepares a further database of a region. It gives ids from a range of its own, and begins with what the first one
 * knows of nodes, drives and rates: which are removed, lost or drained.
 */
import type { Client } from 'pg'
import { AnvilError } from '../../../shared/errors.ts'
import { DATABASE_ID_SPAN, databaseOf, type DeploymentId } from '../../../shared/ids.ts'
import { inTransaction } from '../../postgres/connection.ts'
import { SEQUENCES } from '../transfer/tables.ts'

export interface FurtherDatabase {
  /** The database of REGIONAL_DATABASE_URL. */
  first: Client
  /** The new database. It has been migrated. */
  client: Client
  number: number
  /** Numbers that the region's databases have. */
  taken: readonly number[]
  deploymentId: DeploymentId
  region: string
}

/** Rows of these tables are copied, without what belongs to running processes and to data of the first database. */
const COPIED = {
  nodes: [
    'node_id',
    'addrs',
    'grpc_addr',
    'zone',
    'version',
    'removed_ms',
    'drain',
    'lease_until_ms',
    'oldest_read_ms',
  ],
  // A finished drain becomes a running one, and ends by itself if the drive holds nothing of this database.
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

/** May be repeated after a failure. @throws AnvilError InvalidRequest when the database is used already */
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
    // Number 0 marks the first database of a region. If no database of this region has the number, it is from a failed
    // attempt to add this database.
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
