/**
 * What the global database does after it was put back from a snapshot or a dump (rule `drive-stamps`). The regions still
 * have the objects of newer buckets, and ACLs that name newer tenants. Whoever got one of these ids would inherit them.
 */
import type { ClientBase, QueryArrayConfig } from 'pg'
import { AnvilError } from '../../shared/errors.ts'
import { stampTable, type StampTable } from '../postgres/stamp-table.ts'
import type { GlobalPool } from './global-pool.ts'

/** How many ids an epoch skips. They have only 32 bits, which is too few for the time. */
const SKIPPED_BUCKETS = 100_000
const SKIPPED_TENANTS = 10_000
/** Nodes empty their caches when the number of the latest change jumps (change-feed.ts). */
const SKIPPED_CHANGES = 1_000_000
/** The load of an export raises the epoch by millions. Skipping ids for each of them would use up the 32 bits. */
const MAX_EPOCHS = 10

export const globalStamps = (pool: GlobalPool): StampTable =>
  stampTable((text, values, name) => whileWritable(pool, { text, values, name, rowMode: 'array' }), {
    stampsTable: 'global_stamps',
    stateTable: 'global_restore_state',
    epoch: 'epoch',
    // Each epoch in between belongs to another copy of the database, which has skipped ids, too.
    beginEpoch: `
        WITH raised AS (
          UPDATE global_restore_state SET epoch = $1, is_confirmed = false WHERE epoch < $1
          RETURNING least(new.epoch - old.epoch, ${MAX_EPOCHS}) AS epochs
        ), announced AS (
          UPDATE change_head SET number = number + epochs * ${SKIPPED_CHANGES} FROM raised
        )
        SELECT setval('buckets_id_seq', nextval('buckets_id_seq') + epochs * ${SKIPPED_BUCKETS}),
          setval('tenants_id_seq', nextval('tenants_id_seq') + epochs * ${SKIPPED_TENANTS})
        FROM raised`,
  })

/** Accepts the database as it is. It writes only if that is needed, so a read-only database is no obstacle otherwise. */
export async function confirmGlobalDatabase(client: ClientBase): Promise<void> {
  const { rowCount } = await client.query('SELECT FROM global_restore_state WHERE NOT is_confirmed')
  if (rowCount !== 0) await client.query('UPDATE global_restore_state SET is_confirmed = true')
}

/** Makes sure that the next bucket gets a higher id than `usedId`, also before a node has noticed a restore. */
export async function skipBucketIds(client: ClientBase, usedId: number): Promise<void> {
  await client.query(
    `SELECT setval('buckets_id_seq', $1::int8 + 1) FROM buckets_id_seq WHERE last_value + is_called::int4 <= $1`,
    [usedId],
  )
}

/** A refused write would count as an outage, although a read-only database still answers every lookup. */
async function whileWritable(pool: GlobalPool, statement: QueryArrayConfig): Promise<unknown[][]> {
  const run = async (client: ClientBase): Promise<unknown[][] | null> => {
    const { rowCount } = await client.query(`SELECT WHERE current_setting('transaction_read_only') = 'off'`)
    return rowCount === 0 ? null : (await client.query(statement)).rows
  }
  const rows = await pool.read(run, { lane: 'background' })
  if (rows === null) throw new AnvilError('MetadataUnavailable', 'the global database is read-only')
  return rows
}
