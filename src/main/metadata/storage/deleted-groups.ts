/**
 * Deletes closed placement groups that hold nothing (docs/internals/maintenance.md). Their ids are kept as ranges. That
 * lets Anvil distinguish a group that was deleted because it was empty from a group that this database has never known.
 */
import { GENERATION_SPAN, type PgId } from '../../../shared/ids.ts'
import type { DatabaseIdentity, DeletedGroupTable } from '../contract.ts'
import { requireIdentity, TIMELINE } from '../region/identity.ts'
import { HELD_SINCE_MS } from './export-holds.ts'
import type { Pool } from '../../postgres/pool.ts'
import { CLOCK_MS } from '../commit/references.ts'
import type { Session } from '../../postgres/session.ts'
import type { Transactions } from '../commit/transaction.ts'

/**
 * How long the table of suspected orphans (`condemned`) keeps rows whose placement group was deleted. If such a shard
 * still exists after that, orphan collection finds it again and adds a new row.
 */
const CONDEMNED_KEPT_MS = 24 * 3_600_000

export class DeletedGroups implements DeletedGroupTable {
  readonly #pool: Pool
  readonly #transactions: Transactions

  constructor(pool: Pool, transactions: Transactions) {
    this.#pool = pool
    this.#transactions = transactions
  }

  deleteEmpty(ids: readonly PgId[], under: DatabaseIdentity): Promise<PgId[]> {
    return this.#transactions.run(async (session) => {
      await requireIdentity(session, under)
      // Lock the closed groups before checking that they are empty. A commit that waits for this lock cannot add a blob
      // afterwards, because it finds the group closed or deleted.
      const locked = await session.query<[PgId]>(
        `SELECT id FROM placement_groups WHERE id = ANY($1::int8[]) AND state = 2 AND incoming_drive IS NULL
         ORDER BY id FOR UPDATE`,
        [ids],
      )
      const empty = await unreferenced(
        session,
        locked.map(([id]) => id),
      )
      if (empty.length === 0) return []
      await session.query('DELETE FROM placement_groups WHERE id = ANY($1::int8[])', [empty])
      await session.query('DELETE FROM placement_group_sizes WHERE pg_id = ANY($1::int8[])', [empty])
      await remember(session, empty)
      return empty
    })
  }

  async generation(id: PgId): Promise<number | null> {
    // Removing leftover shards needs their group's version (generation), but a deleted group has no row. Drives refuse
    // requests with a lower generation than they know. So return the highest generation that is possible before the
    // next failover of Postgres: no drive can know a higher one.
    const [row] = await this.#pool.query<[number]>(
      `SELECT (${TIMELINE} + 1)::int8 * ${GENERATION_SPAN} - 1
       FROM deleted_groups WHERE $1::int8 BETWEEN first_id AND last_id`,
      [id],
    )
    return row?.[0] ?? null
  }

  async confirmUnknown(): Promise<void> {
    await this.#pool.query(`UPDATE database_verdict SET operator_confirmed_ms = ${CLOCK_MS}`)
  }

  async confirmedMs(): Promise<number> {
    const [row] = await this.#pool.query<[number]>('SELECT operator_confirmed_ms FROM database_verdict')
    return row?.[0] ?? 0
  }

  writeOff(id: PgId, writtenMs: number, under: DatabaseIdentity): Promise<boolean> {
    return this.#transactions.run(async (session) => {
      await requireIdentity(session, under)
      const confirmed = await session.query('SELECT FROM database_verdict WHERE operator_confirmed_ms > $1', [
        writtenMs,
      ])
      if (confirmed.length === 0) return false
      // Whoever moves the sequence of ids holds one of these locks, and takes them in this order.
      await session.query('SELECT FROM regional_marker FOR UPDATE')
      await session.query('SELECT FROM restore_state FOR UPDATE')
      await session.query('LOCK TABLE placement_groups IN SHARE MODE')
      if ((await session.query('SELECT FROM placement_groups WHERE id = $1', [id])).length > 0) return false
      await session.query(`SELECT setval('placement_group_id', greatest(last_value, $1)) FROM placement_group_id`, [id])
      await remember(session, [id])
      return true
    })
  }

  /**
   * Deletes old suspected orphans (table `condemned`) whose placement group was deleted. After CONDEMNED_KEPT_MS,
   * orphan collection has checked every drive, so these rows are no longer needed. That time begins when no export holds
   * the shards any more. Otherwise they would be condemned anew, and the next export would hold them again.
   */
  async forgetCondemned(): Promise<void> {
    await this.#pool.query(
      `DELETE FROM condemned AS c USING deleted_groups AS d
       WHERE c.pg_id BETWEEN d.first_id AND d.last_id AND c.condemned_ms < least(${CLOCK_MS}, ${HELD_SINCE_MS}) - $1`,
      [CONDEMNED_KEPT_MS],
    )
  }
}

/**
 * Returns the groups that no blob, suspected orphan, repair entry or running upload uses. The caller must have locked
 * them. The group ids in the rows of objects and parts are only hints for reads, and do not count.
 */
async function unreferenced(session: Session, ids: readonly PgId[]): Promise<PgId[]> {
  const named = new Set(
    (
      await session.query<[PgId]>(
        `SELECT pg_id FROM condemned WHERE pg_id = ANY($1::int8[])
     UNION SELECT pg_id FROM repair_queue WHERE pg_id = ANY($1::int8[])
     UNION SELECT g.id FROM nodes AS n, unnest(n.in_use) AS g (id)
     WHERE g.id = ANY($1::int8[]) AND n.process_id IS NOT NULL AND n.lease_until_ms >= ${CLOCK_MS}`,
        [ids],
      )
    ).map(([id]) => id),
  )
  const empty: PgId[] = []
  for (const id of ids) {
    if (named.has(id)) continue
    // The index of `blobs` begins with `bucket_id`, but this query names only a group. Sorting in index order lets
    // Postgres use the index anyway, with one lookup for each bucket (a skip scan).
    const blobs = await session.query(
      'SELECT 1 FROM blobs WHERE pg_id = $1 ORDER BY bucket_id, blob_id LIMIT 1',
      [id],
      'blob-in-group',
    )
    if (blobs.length === 0) empty.push(id)
  }
  return empty
}

/** Records these placement groups as deleted. The table stores ranges of ids, so ranges that touch are joined. */
async function remember(session: Session, ids: readonly PgId[]): Promise<void> {
  await session.query('LOCK TABLE deleted_groups IN SHARE ROW EXCLUSIVE MODE')
  const touched = await session.query<[number, number]>(
    `DELETE FROM deleted_groups AS d USING unnest($1::int8[]) AS g (id)
     WHERE d.first_id <= g.id + 1 AND d.last_id >= g.id - 1 RETURNING d.first_id, d.last_id`,
    [ids],
  )
  await session.query(
    `INSERT INTO deleted_groups (first_id, last_id)
     SELECT lower(r), upper(r) - 1 FROM unnest((
       SELECT range_agg(int8range(first_id, last_id, '[]'))
       FROM unnest($1::int8[], $2::int8[]) AS given (first_id, last_id)
     )) AS r`,
    [
      [...ids, ...touched.map(([first]) => first)],
      [...ids, ...touched.map(([, last]) => last)],
    ],
  )
}
