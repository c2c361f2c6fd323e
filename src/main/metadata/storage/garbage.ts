/**
 * The queue of blobs without references. Their shards may be removed when no running read can need them (rule
 * `running-reads`).
 *
 * Every node publishes when its oldest running read began. A blob may be removed if the transaction that dropped its
 * last reference ended before all these times. To compare transactions with times, this class regularly samples the
 * clock together with the `xmin` of a snapshot: all transactions with a lower id had ended at that time.
 */
import type { DatabaseIdentity, Garbage, GarbageTable } from '../contract.ts'
import { requireIdentity, type Identity } from '../region/identity.ts'
import type { Pool } from '../../postgres/pool.ts'
import type { BlobId, BucketId, PgId } from '../../../shared/ids.ts'
import { CLOCK_MS } from '../commit/references.ts'
import { HELD_FROM_XID, HELD_SINCE_MS } from './export-holds.ts'
import type { Transactions } from '../commit/transaction.ts'

const MAX_SAMPLES = 1000
const ZERO_ID = '00000000000000000000000000000000'

export interface GarbageOptions {
  /**
   * Garbage collection stops waiting for a node's reads when the node's lease ended longer ago than this. It stops
   * waiting at once if the node has released its lease or was removed.
   */
  deadNodeGraceMs: number
  /** Called when rows of blobs were deleted, with their total size, so that the size of their group can be reduced. */
  onForgotten(pgId: PgId, bytes: number): void
}

interface Sample {
  takenMs: number
  /** All transactions with a lower id had ended when the sample was taken. */
  xmin: string
}

export class GarbageQueue implements GarbageTable {
  readonly #pool: Pool
  readonly #transactions: Transactions
  readonly #identity: Identity
  readonly #options: GarbageOptions
  /**
   * The samples of the database's clock and oldest running transaction, oldest first. `horizon` takes and uses them.
   */
  #samples: Sample[] = []

  constructor(pool: Pool, transactions: Transactions, identity: Identity, options: GarbageOptions) {
    this.#pool = pool
    this.#transactions = transactions
    this.#identity = identity
    this.#options = options
  }

  async list(limit: number, after?: Garbage, deletedBeforeMs?: number): Promise<Garbage[]> {
    const horizon = await this.horizon()
    if (horizon === null) return []
    const rows = await this.#pool.query<[BucketId, BlobId, PgId, number]>(
      `SELECT g.bucket_id, g.blob_id, b.pg_id, g.deleted_ms
       FROM gc_queue AS g JOIN blobs AS b USING (bucket_id, blob_id)
       WHERE b.refs = 0 AND g.dropped_by < least($1::xid8, ${HELD_FROM_XID})
         AND g.deleted_ms < least($6::int8, ${HELD_SINCE_MS})
         AND (g.deleted_ms, g.bucket_id, g.blob_id) > ($3, $4, $5)
       ORDER BY g.deleted_ms, g.bucket_id, g.blob_id LIMIT $2`,
      [
        horizon,
        limit,
        after?.deletedMs ?? -1,
        after?.bucketId ?? -1,
        after?.blobId ?? ZERO_ID,
        deletedBeforeMs ?? Number.MAX_SAFE_INTEGER,
      ],
    )
    if (rows.length === 0 || !(await this.#identity.flushedOnStandbys())) return []
    return rows.map(([bucketId, blobId, pgId, deletedMs]) => ({ bucketId, blobId, pgId, deletedMs }))
  }

  /**
   * Deletes the rows of these blobs, and their entries in the garbage queue and the repair queue. Call this after their
   * shards were removed from the drives.
   */
  async forget(items: Garbage[], under?: DatabaseIdentity): Promise<void> {
    if (items.length === 0) return
    const forgotten = await this.#transactions.run(async (session) => {
      await requireIdentity(session, under)
      return session.query<[PgId, number]>(
        `WITH gone AS (
           DELETE FROM blobs AS b USING unnest($1::int8[], $2::uuid[]) AS i (bucket_id, blob_id)
           WHERE b.bucket_id = i.bucket_id AND b.blob_id = i.blob_id AND b.refs = 0
           RETURNING b.bucket_id, b.blob_id, b.pg_id, b.size
         ), repairs AS (
           DELETE FROM repair_queue AS r USING gone AS g WHERE r.bucket_id = g.bucket_id AND r.blob_id = g.blob_id
         ), queue AS (
           DELETE FROM gc_queue AS q USING gone AS g WHERE q.bucket_id = g.bucket_id AND q.blob_id = g.blob_id
         )
         SELECT pg_id, sum(size)::int8 FROM gone GROUP BY pg_id`,
        [items.map((item) => item.bucketId), items.map((item) => item.blobId)],
      )
    })
    for (const [pgId, bytes] of forgotten) this.#options.onForgotten(pgId, bytes)
  }

  /**
   * Returns the transaction id up to which garbage may be removed. If a transaction with a lower id dropped a blob's
   * last reference, no running read needs that blob. Returns null if no such id is known yet.
   */
  async horizon(): Promise<string | null> {
    const [row] = await this.#pool.query<[number, string, number | null, boolean]>(
      `SELECT ${CLOCK_MS}, pg_snapshot_xmin(pg_current_snapshot())::text,
         (SELECT min(oldest_read_ms) FROM nodes WHERE process_id IS NOT NULL AND lease_until_ms >= ${CLOCK_MS} - $1),
         NOT pg_is_in_recovery() AND current_setting('transaction_read_only') = 'off'`,
      [this.#options.deadNodeGraceMs],
    )
    const [nowMs, xmin, oldestReadMs, readWrite] = row!
    if (!readWrite) return null
    // After the load of an export under a running node, the transaction ids are those of another server.
    if (BigInt(xmin) < BigInt(this.#samples.at(-1)?.xmin ?? 0)) this.#samples = []
    this.#samples.push({ takenMs: nowMs, xmin })
    // Find the last sample that was taken before the oldest running read began. A sample from the same millisecond does
    // not count, because it may be later than the read. `oldestReadMs` is null if no node is running.
    const readMs = oldestReadMs ?? Infinity
    const known = this.#samples.findLastIndex(({ takenMs }) => takenMs < readMs)
    if (known > 0) this.#samples = this.#samples.slice(known)
    // A read may run for a day, and samples pile up meanwhile. Drop every second one, but keep the first and the last.
    if (this.#samples.length > MAX_SAMPLES)
      this.#samples = this.#samples.filter((_, at, all) => at % 2 === 0 || at === all.length - 1)
    return known < 0 ? null : this.#samples[0]!.xmin
  }
}
