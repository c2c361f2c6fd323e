/**
 * Waits until the transactions that are running now have ended. Use it after committing a change that all writers must
 * respect: a transaction that began before the change may not see it.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Pool } from '../../postgres/pool.ts'

const POLL_MS = 20

/**
 * Waits until every transaction that had an id when this was called has ended. Returns false if that takes longer than
 * `waitMs`.
 */
export async function pastHorizon(pool: Pick<Pool, 'query'>, waitMs: number): Promise<boolean> {
  const [taken] = await pool.query<[string]>('SELECT pg_snapshot_xmax(pg_current_snapshot())::text')
  const deadlineMs = Date.now() + waitMs
  for (;;) {
    const [row] = await pool.query<[boolean]>('SELECT pg_snapshot_xmin(pg_current_snapshot()) >= $1::xid8', [taken![0]])
    if (row![0]) return true
    if (Date.now() >= deadlineMs) return false
    await sleep(POLL_MS)
  }
}
