/** The invitations with which new hosts join. Only a digest of each token's secret is stored. */
import type { NodeId } from '../../../shared/ids.ts'
import type { Pool } from '../../postgres/pool.ts'
import { CLOCK_MS } from '../commit/references.ts'
import type { InvitationState, InvitationTable, ListedInvitation } from './interfaces.ts'

/** An expired invitation is kept this long, so that its token gets the right message. */
const KEPT_MS = 30 * 86_400_000
const ID = `left(encode(digest, 'hex'), 12)`

/** SQL that ends the invitations which have not expired. A further condition may follow. */
export const REVOKE_INVITATIONS = `UPDATE invitations SET is_revoked = true, expires_ms = ${CLOCK_MS}
  WHERE expires_ms > ${CLOCK_MS}`

export class Invitations implements InvitationTable {
  readonly #pool: Pool

  constructor(pool: Pool) {
    this.#pool = pool
  }

  async add(digest: Buffer, validMs: number, uses: number, secretMark: string): Promise<number> {
    const [row] = await this.#pool.query<[number]>(
      `WITH old AS (DELETE FROM invitations WHERE expires_ms < ${CLOCK_MS} - ${KEPT_MS})
       INSERT INTO invitations (digest, expires_ms, uses, secret_mark) VALUES ($1, ${CLOCK_MS} + $2, $3, $4)
       RETURNING expires_ms`,
      [digest, validMs, uses, secretMark],
    )
    return row![0]
  }

  async list(): Promise<ListedInvitation[]> {
    const rows = await this.#pool.query<[string, ListedInvitation['state'], number, number, number]>(
      `SELECT ${ID}, CASE WHEN cardinality(used_by) >= uses THEN 'used' WHEN is_revoked THEN 'revoked'
                          WHEN expires_ms <= ${CLOCK_MS} THEN 'expired' ELSE 'open' END,
         expires_ms, uses, cardinality(used_by)
       FROM invitations ORDER BY expires_ms`,
    )
    return rows.map(([id, state, expiresMs, uses, used]) => ({ id, state, expiresMs, uses, used }))
  }

  async revoke(id: string | null): Promise<number> {
    return (await this.#pool.query(`${REVOKE_INVITATIONS} AND coalesce(${ID} = $1, true) RETURNING 1`, [id])).length
  }

  async bindTo(secretMark: string): Promise<void> {
    await this.#pool.query(
      `WITH unbound AS (UPDATE invitations SET secret_mark = $1 WHERE secret_mark IS NULL)
       ${REVOKE_INVITATIONS} AND secret_mark <> $1`,
      [secretMark],
    )
  }

  async check(digest: Buffer, nodeId: NodeId, secretMark: string): Promise<InvitationState> {
    const [row] = await this.#pool.query<[InvitationState]>(
      `SELECT CASE WHEN EXISTS (SELECT FROM nodes WHERE node_id = $2 AND removed_ms IS NOT NULL) THEN 'removed'
                   WHEN is_revoked OR secret_mark <> $3 THEN 'revoked'
                   WHEN $2 <> ALL (used_by) AND cardinality(used_by) >= uses THEN 'used'
                   WHEN expires_ms <= ${CLOCK_MS} THEN 'expired' ELSE 'valid' END
       FROM invitations WHERE digest = $1`,
      [digest, nodeId, secretMark],
    )
    return row?.[0] ?? 'unknown'
  }

  async use(digest: Buffer, nodeId: NodeId, secretMark: string): Promise<InvitationState> {
    await this.#pool.query(
      `UPDATE invitations SET used_by = used_by || $2::text
       WHERE digest = $1 AND $2 <> ALL (used_by) AND cardinality(used_by) < uses AND expires_ms > ${CLOCK_MS}`,
      [digest, nodeId],
    )
    return this.check(digest, nodeId, secretMark)
  }
}
