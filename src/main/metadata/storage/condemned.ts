/**
 * The table of suspected orphans (rule `orphans`). A suspect is a blob that has shards on the drives of a placement
 * group, but no row in `blobs` for that group. The shards may be left from a failed write or from re-encoding, but they
 * may also belong to a write that has yet to commit.
 *
 * So a suspect is first "condemned": the pair of blob id and group id is inserted here, and commits of that pair are
 * refused from then on. A transaction that began earlier may not see this row. So the shards may be removed only when
 * all such transactions have ended, and `blobs` still has no row.
 */
import type { BlobId, BucketId, PgId } from '../../../shared/ids.ts'
import type { CondemnedTable, DatabaseIdentity } from '../contract.ts'
import { HELD_SINCE_MS } from './export-holds.ts'
import { pastHorizon } from './horizon.ts'
import { requireIdentity, type Identity } from '../region/identity.ts'
import type { Logger } from '../../../shared/logger.ts'
import type { Pool } from '../../postgres/pool.ts'
import { NOW_MS } from '../commit/references.ts'
import type { Transactions } from '../commit/transaction.ts'

const ZERO_ID = '00000000000000000000000000000000'

export interface Suspect {
  bucketId: BucketId
  blobId: BlobId
  pgId: PgId
}

const columns = (suspects: Suspect[]): unknown[] => [
  suspects.map((suspect) => suspect.bucketId),
  suspects.map((suspect) => suspect.blobId),
  suspects.map((suspect) => suspect.pgId),
]
const GIVEN = 'unnest($1::int8[], $2::uuid[], $3::int8[]) AS s (bucket_id, blob_id, pg_id)'

export class Condemned implements CondemnedTable {
  readonly #pool: Pool
  readonly #transactions: Transactions
  readonly #identity: Identity
  readonly #logger: Logger
  readonly #horizonWaitMs: number

  /** @param horizonWaitMs how long `judge` waits for older transactions */
  constructor(pool: Pool, transactions: Transactions, identity: Identity, logger: Logger, horizonWaitMs: number) {
    this.#pool = pool
    this.#transactions = transactions
    this.#identity = identity
    this.#logger = logger
    this.#horizonWaitMs = horizonWaitMs
  }

  async add(suspects: Suspect[]): Promise<void> {
    if (suspects.length === 0) return
    // Skip suspects that have a row in `blobs`, because they are not orphans. While such a blob is in `condemned`,
    // copies of its object would fail, until `judge` takes it out again.
    await this.#pool.query(
      `INSERT INTO condemned (bucket_id, blob_id, pg_id, condemned_ms)
       SELECT DISTINCT s.bucket_id, s.blob_id, s.pg_id, ${NOW_MS} FROM ${GIVEN}
       WHERE NOT EXISTS (
         SELECT FROM blobs AS b WHERE b.bucket_id = s.bucket_id AND b.blob_id = s.blob_id AND b.pg_id = s.pg_id
       )
       ORDER BY 1, 2, 3 ON CONFLICT DO NOTHING`,
      columns(suspects),
    )
  }

  async among(suspects: Suspect[]): Promise<Suspect[]> {
    const rows = await this.#pool.query<[BucketId, BlobId, PgId]>(
      `SELECT bucket_id, blob_id, pg_id FROM ${GIVEN} JOIN condemned USING (bucket_id, blob_id, pg_id)`,
      columns(suspects),
    )
    return rows.map(([bucketId, blobId, pgId]) => ({ bucketId, blobId, pgId }))
  }

  async list(limit: number, after?: Suspect): Promise<Suspect[]> {
    const rows = await this.#pool.query<[BucketId, BlobId, PgId]>(
      `SELECT bucket_id, blob_id, pg_id FROM condemned WHERE (bucket_id, blob_id, pg_id) > ($2, $3, $4)
       ORDER BY bucket_id, blob_id, pg_id LIMIT $1`,
      [limit, after?.bucketId ?? -1, after?.blobId ?? ZERO_ID, after?.pgId ?? -1],
    )
    return rows.map(([bucketId, blobId, pgId]) => ({ bucketId, blobId, pgId }))
  }

  async judge(suspects: Suspect[], under?: DatabaseIdentity, condemnedBeforeMs?: number): Promise<Suspect[]> {
    if (suspects.length === 0) return []
    // First read which suspects are in `condemned`, then wait for the running transactions. Every transaction that
    // begins after this read sees those rows, and so cannot commit these blobs.
    const committed = await this.#pool.query<[BucketId, BlobId, PgId]>(
      `SELECT c.bucket_id, c.blob_id, c.pg_id FROM ${GIVEN} JOIN condemned AS c USING (bucket_id, blob_id, pg_id)
       WHERE $4::int8 IS NULL OR c.condemned_ms < $4::int8`,
      [...columns(suspects), condemnedBeforeMs ?? null],
    )
    const pairs = committed.map(([bucketId, blobId, pgId]) => ({ bucketId, blobId, pgId }))
    if (pairs.length === 0 || !(await this.#pastHorizon())) return []
    const orphans = await this.#transactions.run(async (session) => {
      await requireIdentity(session, under)
      // A suspect that has a row in `blobs` is not an orphan: delete it from `condemned`, and return the others. The
      // SELECT checks `blobs` itself, instead of returning every row that the DELETE has left. If another node has just
      // deleted a row of `condemned`, the DELETE skips it, but the SELECT's snapshot still shows it. That blob would
      // then wrongly count as an orphan. An export may name the old shards of a re-encoded blob (rule `export-holds`).
      const rows = await session.query<[BucketId, BlobId, PgId]>(
        `WITH known AS (
           DELETE FROM condemned AS c USING (
             SELECT b.bucket_id, b.blob_id, b.pg_id FROM ${GIVEN} JOIN blobs AS b USING (bucket_id, blob_id, pg_id)
           ) AS b
           WHERE c.bucket_id = b.bucket_id AND c.blob_id = b.blob_id AND c.pg_id = b.pg_id
           RETURNING c.bucket_id, c.blob_id, c.pg_id
         )
         SELECT c.bucket_id, c.blob_id, c.pg_id FROM ${GIVEN} JOIN condemned AS c USING (bucket_id, blob_id, pg_id)
         WHERE c.condemned_ms < ${HELD_SINCE_MS} AND NOT EXISTS (
           SELECT FROM blobs AS b WHERE b.bucket_id = c.bucket_id AND b.blob_id = c.blob_id AND b.pg_id = c.pg_id
         )`,
        columns(pairs),
      )
      return rows.map(([bucketId, blobId, pgId]) => ({ bucketId, blobId, pgId }))
    })
    // Return the orphans only when the standbys have their rows in `condemned`. Otherwise, a failover could lose these
    // rows, and a blob could be committed after its shards were removed (rule `lesser-database`).
    return orphans.length > 0 && (await this.#identity.flushedOnStandbys()) ? orphans : []
  }

  /**
   * Deletes these blobs from `condemned`, but only if their placement group is closed. In any other group, the row is
   * still needed to refuse a late commit of the blob.
   */
  async forget(items: { blobId: BlobId; pgId: PgId }[]): Promise<void> {
    if (items.length === 0) return
    await this.#pool.query(
      `DELETE FROM condemned AS c USING unnest($1::uuid[], $2::int8[]) AS i (blob_id, pg_id)
       WHERE c.blob_id = i.blob_id AND c.pg_id = i.pg_id
         AND EXISTS (SELECT FROM placement_groups AS p WHERE p.id = c.pg_id AND p.state = 2)`,
      [items.map((item) => item.blobId), items.map((item) => item.pgId)],
    )
  }

  async #pastHorizon(): Promise<boolean> {
    const isPast = await pastHorizon(this.#pool, this.#horizonWaitMs)
    if (!isPast) this.#logger.warn({}, 'a transaction is still running, so suspected orphans are judged later')
    return isPast
  }
}
