/** Cleans up `removed_replicas`, which ../commit/sql/replicas.sql writes and reads (rule `late-replicas`). */
import type { Pool } from '../../postgres/pool.ts'
import { CLOCK_MS } from '../commit/references.ts'

/** Much longer than a request of MinIO can be under way. */
const REMOVAL_KEPT_MS = 24 * 3_600_000

export async function forgetRemovedReplicas(pool: Pool): Promise<void> {
  await pool.query(`DELETE FROM removed_replicas WHERE removed_ms < ${CLOCK_MS} - $1`, [REMOVAL_KEPT_MS])
}
