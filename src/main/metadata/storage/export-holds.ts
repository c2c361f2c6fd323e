/**
 * The holds of exports, as background work sees them (rule `export-holds`). transfer/hold.ts records them. The statements
 * that choose what to remove read the holds themselves, so none can miss a hold that began before the export's snapshot.
 */
import type { PgId } from '../../../shared/ids.ts'
import type { Pool } from '../../postgres/pool.ts'
import { NOW_MS } from '../commit/references.ts'
import type { ExportHoldTable } from '../contract.ts'

const ACTIVE = `export_holds WHERE until_ms > ${NOW_MS}`

/** SQL for a time. What became unused at that time or later is kept. */
export const HELD_SINCE_MS = `(SELECT coalesce(min(since_ms), ${Number.MAX_SAFE_INTEGER}) FROM ${ACTIVE})`

/**
 * SQL for a transaction id. What this transaction or a later one has made unused is kept. A time alone is not enough,
 * because a transaction may delete before the hold begins, and commit after the export's snapshot.
 */
export const HELD_FROM_XID = `(SELECT coalesce(min(oldest_xid), '18446744073709551615') FROM ${ACTIVE})`

export class ExportHolds implements ExportHoldTable {
  readonly #pool: Pool

  constructor(pool: Pool) {
    this.#pool = pool
  }

  async sinceMs(): Promise<number> {
    const [row] = await this.#pool.query<[number]>(`SELECT ${HELD_SINCE_MS}`)
    return row![0]
  }

  async keepFormerMembers(pgId: PgId): Promise<boolean> {
    const rows = await this.#pool.query(
      `SELECT 1 FROM placement_groups WHERE id = $1 AND changed_by >= ${HELD_FROM_XID}`,
      [pgId],
    )
    return rows.length > 0
  }

  async endAll(): Promise<number> {
    return (await this.#pool.query(`DELETE FROM ${ACTIVE} RETURNING 1`)).length
  }
}
