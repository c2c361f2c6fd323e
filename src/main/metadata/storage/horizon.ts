/** Waits for running transactions, because they may not see what was committed since they began. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Pool } from '../../postgres/pool.ts'

const POLL_MS = 20

/**
 * Waits until every transaction that had an id when this was called has ended. Returns false if that takes longer than
 * `waitMs`.
 */
export async function pastHorizon(pool: Pool, waitMs: number): Promise<boolean> {
  const [taken] = await pool.query<[string]>('SELECT pg_snapshot_xmax(pg_current_snapshot())::text')
  const deadlineMs = Date.now() + waitMs
  for (;;) {
    const [row] = await pool.query<[boolean]>('SELECT pg_snapshot_xmin(pg_current_snapshot()) >= $1::xid8', [taken![0]])
    if (row![0]) return true
    if (Date.now() >= deadlineMs) return false
    await sleep(POLL_MS)
  }
}
