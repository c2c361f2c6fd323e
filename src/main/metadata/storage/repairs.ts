/**
 * The queue of shards to repair. Each new report of a shard gives its entry a new id, and a finished repair removes the
 * entry by its id. So a report that arrives during a repair is not lost (rule `repair-ids`).
 */
import type { BlobId, BucketId, PgId } from '../../../shared/ids.ts'
import type { BlobBeyondRepair, DatabaseIdentity, Partition, RepairEntry, RepairTable } from '../contract.ts'
import { requireIdentity } from '../region/identity.ts'
import { numberOf } from './placement-groups.ts'
import type { Pool } from '../../postgres/pool.ts'
import { NOW_MS } from '../commit/references.ts'
import type { Transactions } from '../commit/transaction.ts'

/** The rows store a reason as its index in this list. */
const REASONS: RepairEntry['reason'][] = ['left-out', 'crc', 'missing', 'io', 'drive-lost']

/**
 * SQL that chooses the `reason` when a shard in the queue is reported again. The new reason wins, unless the old one
 * says that the shard is damaged (`crc`, `io`). For a reason such as `left-out` (never written), repair skips a shard
 * that exists on the drive. A damaged shard would then never be repaired.
 */
const WORSE_REASON = `
  CASE WHEN repair_queue.reason IN (${REASONS.indexOf('crc')},${REASONS.indexOf('io')}) THEN repair_queue.reason
  ELSE excluded.reason END`

const ALL_GROUPS: Partition = { from: 0, to: 65536 }

export class Repairs implements RepairTable {
  readonly #pool: Pool
  readonly #transactions: Transactions

  constructor(pool: Pool, transactions: Transactions) {
    this.#pool = pool
    this.#transactions = transactions
  }

  async list(
    limit: number,
    after: Pick<RepairEntry, 'pgId' | 'entryId'> | null,
    { from, to }: Partition = ALL_GROUPS,
  ): Promise<RepairEntry[]> {
    const number = numberOf('pg_id')
    // `greatest` merges the start of the partition and of the page into one bound. With two bounds, Postgres could scan
    // the index from the start of the partition for each page.
    const rows = await this.#pool.query<[number, BucketId, BlobId, PgId, number, number, number]>(
      `SELECT entry_id, bucket_id, blob_id, pg_id, shard_index, reason, reported_ms FROM repair_queue
       WHERE (${number}, entry_id) > (greatest($2::int8, ${numberOf('$4::int8')}), $5::int8) AND ${number} < $3
       ORDER BY ${number}, entry_id LIMIT $1`,
      [limit, from, to, after?.pgId ?? 0, after?.entryId ?? 0],
    )
    return rows.map(([entryId, bucketId, blobId, pgId, index, reason, reportedMs]) => ({
      entryId,
      bucketId,
      blobId,
      pgId,
      index,
      reason: REASONS[reason]!,
      reportedMs,
    }))
  }

  async report(entries: Omit<RepairEntry, 'entryId' | 'reportedMs'>[]): Promise<void> {
    if (entries.length === 0) return
    await this.#pool.query(
      `INSERT INTO repair_queue (bucket_id, blob_id, pg_id, shard_index, reason, reported_ms)
       SELECT bucket_id, blob_id, pg_id, shard_index, max(reason), ${NOW_MS}
       FROM unnest(
         $1::int8[], $2::uuid[], $3::int8[], $4::int2[], $5::int2[]
       ) AS e (bucket_id, blob_id, pg_id, shard_index, reason)
       GROUP BY 1, 2, 3, 4 ORDER BY 1, 2, 3, 4
       ON CONFLICT (bucket_id, blob_id, pg_id, shard_index)
       DO UPDATE SET entry_id = nextval('repair_entry_id'), reason = ${WORSE_REASON},
         reported_ms = excluded.reported_ms`,
      [
        entries.map((entry) => entry.bucketId),
        entries.map((entry) => entry.blobId),
        entries.map((entry) => entry.pgId),
        entries.map((entry) => entry.index),
        entries.map((entry) => REASONS.indexOf(entry.reason)),
      ],
    )
  }

  async forget(entryIds: number[], under?: DatabaseIdentity): Promise<void> {
    if (entryIds.length === 0) return
    await this.#transactions.run(async (session) => {
      await requireIdentity(session, under)
      await session.query('DELETE FROM repair_queue WHERE entry_id = ANY($1::int8[])', [entryIds])
    })
  }

  async backlog(): Promise<{ shards: number }> {
    const [row] = await this.#pool.query<[number]>('SELECT count(*) FROM repair_queue')
    return { shards: row![0] }
  }

  async beyondRepair(): Promise<BlobBeyondRepair[]> {
    const rows = await this.#pool.query<[BucketId, BlobId, PgId, number, number, number]>(
      `WITH suspects AS MATERIALIZED (
         SELECT bucket_id, blob_id, pg_id, count(*) AS bad FROM repair_queue GROUP BY 1, 2, 3
         HAVING count(*) > (SELECT m FROM placement_groups WHERE id = pg_id)
       )
       SELECT bucket_id, blob_id, pg_id, g.k, g.m, bad
       FROM suspects JOIN blobs AS b USING (bucket_id, blob_id, pg_id) JOIN placement_groups AS g ON g.id = pg_id
       WHERE b.refs > 0 LIMIT 100000`,
    )
    return rows.map(([bucketId, blobId, pgId, k, m, bad]) => ({ bucketId, blobId, pgId, k, m, bad }))
  }

  async bytesLeft(): Promise<number> {
    const [row] = await this.#pool.query<[number]>(
      `SELECT ((SELECT count(*) FROM repair_queue) * coalesce(avg(b.size / g.k), 0))::int8
       FROM (SELECT bucket_id, blob_id, pg_id FROM repair_queue ORDER BY entry_id LIMIT 1000) AS oldest
       JOIN blobs AS b USING (bucket_id, blob_id, pg_id) JOIN placement_groups AS g ON g.id = b.pg_id WHERE b.refs > 0`,
    )
    return row![0]
  }
}
