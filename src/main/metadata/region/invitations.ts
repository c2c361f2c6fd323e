/** The invitations with which new hosts join. Only a digest of each token's secret is stored. */
import type { NodeId } from '../../../shared/ids.ts'
import type { Pool } from '../../postgres/pool.ts'
import { CLOCK_MS } from '../commit/references.ts'
import type { InvitationState, InvitationTable } from './interfaces.ts'

/** An expired invitation is kept this long, so that its token gets the right message. */
const KEPT_MS = 30 * 86_400_000

export class Invitations implements InvitationTable {
  readonly #pool: Pool

  constructor(pool: Pool) {
    this.#pool = pool
  }

  async add(digest: Buffer, validMs: number, uses: number): Promise<number> {
    const [row] = await this.#pool.query<[number]>(
      `WITH old AS (DELETE FROM invitations WHERE expires_ms < ${CLOCK_MS} - ${KEPT_MS})
       INSERT INTO invitations (digest, expires_ms, uses) VALUES ($1, ${CLOCK_MS} + $2, $3) RETURNING expires_ms`,
      [digest, validMs, uses],
    )
    return row![0]
  }

  async check(digest: Buffer, nodeId: NodeId): Promise<InvitationState> {
    const [row] = await this.#pool.query<[InvitationState]>(
      `SELECT CASE WHEN EXISTS (SELECT FROM nodes WHERE node_id = $2 AND removed_ms IS NOT NULL) THEN 'removed'
                   WHEN $2 <> ALL (used_by) AND cardinality(used_by) >= uses THEN 'used'
                   WHEN expires_ms <= ${CLOCK_MS} THEN 'expired' ELSE 'valid' END
       FROM invitations WHERE digest = $1`,
      [digest, nodeId],
    )
    return row?.[0] ?? 'unknown'
  }

  async use(digest: Buffer, nodeId: NodeId): Promise<InvitationState> {
    await this.#pool.query(
      `UPDATE invitations SET used_by = used_by || $2::text
       WHERE digest = $1 AND $2 <> ALL (used_by) AND cardinality(used_by) < uses AND expires_ms > ${CLOCK_MS}`,
      [digest, nodeId],
    )
    return this.check(digest, nodeId)
  }
}
