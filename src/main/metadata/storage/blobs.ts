/** The rows of blobs, for repair and re-encoding. */
import { AnvilError } from '../../../shared/errors.ts'
import type { BlobId, BucketId, PgId } from '../../../shared/ids.ts'
import type { BlobLayout, BlobRow, BlobTable, DatabaseIdentity, MissingShard } from '../contract.ts'
import { requireIdentity } from '../region/identity.ts'
import { lockGroupFor } from './group-lock.ts'
import type { PlacementGroups } from './placement-groups.ts'
import type { Session } from '../../postgres/session.ts'
import type { Pool } from '../../postgres/pool.ts'
import { BODY_BLOB } from '../objects/records.ts'
import { DROP_LISTED_REFERENCES, missingMask, reportMissing } from '../commit/references.ts'
import { RolledBack, type Lane, type Transactions } from '../commit/transaction.ts'

const COLUMNS = 'bucket_id, blob_id, pg_id, size, stripe_bytes, encrypted, refs'
type Row = [
  bucketId: BucketId,
  blobId: BlobId,
  pgId: PgId,
  size: number,
  stripeBytes: number,
  encrypted: boolean,
  refs: number,
]

const blobOf = ([bucketId, blobId, pgId, size, stripeBytes, encrypted, references]: Row): BlobRow => ({
  bucketId,
  blobId,
  pgId,
  size,
  stripeBytes,
  encrypted,
  references,
})

export class Blobs implements BlobTable {
  readonly #pool: Pool
  readonly #background: Pool
  readonly #transactions: Transactions
  readonly #groups: PlacementGroups

  constructor(requests: Lane, background: Lane, groups: PlacementGroups) {
    this.#pool = requests.pool
    this.#background = background.pool
    this.#transactions = background.transactions
    this.#groups = groups
  }

  async get(bucketId: BucketId, blobId: BlobId): Promise<BlobRow | null> {
    const [row] = await this.#pool.query<Row>(
      `SELECT ${COLUMNS} FROM blobs WHERE bucket_id = $1 AND blob_id = $2`,
      [bucketId, blobId],
      'blob',
    )
    return row === undefined ? null : blobOf(row)
  }

  async getMany(bucketId: BucketId, blobIds: BlobId[]): Promise<(BlobRow | null)[]> {
    const rows = await this.#background.query<Row>(
      `SELECT ${COLUMNS} FROM blobs WHERE bucket_id = $1 AND blob_id = ANY($2::uuid[])`,
      [bucketId, blobIds],
      'blobs',
    )
    const byId = new Map(rows.map((row) => [row[1], blobOf(row)]))
    return blobIds.map((id) => byId.get(id) ?? null)
  }

  /**
   * Inserts a blob that belongs to no object. Like every commit, this fails if the placement group is closed
   * (rule `group-lock`), or if the blob is marked for removal as an orphan (rule `orphans`).
   */
  keep(bucketId: BucketId, { blobId, pgId, size, stripeBytes }: BlobLayout, missing: MissingShard[]): Promise<void> {
    return this.#transactions.run(async (session) => {
      await lockGroupFor(session, bucketId, blobId, pgId)
      await session.query(
        `INSERT INTO blobs (bucket_id, blob_id, pg_id, size, stripe_bytes, refs, encrypted)
         VALUES ($1, $2, $3, $4, $5, 1, false)`,
        [bucketId, blobId, pgId, size, stripeBytes],
      )
      await queueMissing(session, bucketId, { blobId, pgId }, missing)
      this.#groups.addBytes(pgId, size)
    })
  }

  drop(bucketId: BucketId, blobId: BlobId): Promise<void> {
    return this.#transactions.run(async (session) => {
      const [row] = await session.query<[number]>(
        'SELECT refs FROM blobs WHERE bucket_id = $1 AND blob_id = $2 FOR UPDATE',
        [bucketId, blobId],
      )
      if (row !== undefined && row[0] > 0)
        await session.query(DROP_LISTED_REFERENCES, [[bucketId], [blobId], [BODY_BLOB]])
    })
  }

  async kept(bucketId: BucketId): Promise<BlobRow[]> {
    const rows = await this.#background.query<Row>(
      `SELECT ${COLUMNS} FROM blobs WHERE bucket_id = $1 AND refs > 0 ORDER BY blob_id`,
      [bucketId],
    )
    return rows.map(blobOf)
  }

  async hasReferenced(pgId: PgId): Promise<boolean> {
    const first = 'SELECT 1 FROM blobs WHERE pg_id = $1 AND refs > 0 ORDER BY bucket_id, blob_id LIMIT 1'
    return (await this.#background.query(first, [pgId])).length > 0
  }

  async ofGroup(pgId: PgId, after: { bucketId: BucketId; blobId: BlobId } | null, limit: number): Promise<BlobRow[]> {
    // The index of `blobs` begins with `bucket_id`, but this query names only a group. Sorting in index order lets
    // Postgres use the index anyway, with one lookup for each bucket (a skip scan).
    const rows =
      after === null
        ? await this.#background.query<Row>(
            `SELECT ${COLUMNS} FROM blobs WHERE pg_id = $1 ORDER BY bucket_id, blob_id LIMIT $2`,
            [pgId, limit],
          )
        : await this.#background.query<Row>(
            `SELECT * FROM (
               (
                 SELECT ${COLUMNS} FROM blobs WHERE pg_id = $1 AND bucket_id = $2 AND blob_id > $3
                 ORDER BY blob_id LIMIT $4
               )
               UNION ALL
               (SELECT ${COLUMNS} FROM blobs WHERE pg_id = $1 AND bucket_id > $2 ORDER BY bucket_id, blob_id LIMIT $4)
             ) AS page ORDER BY bucket_id, blob_id LIMIT $4`,
            [pgId, after.bucketId, after.blobId, limit],
          )
    return rows.map(blobOf)
  }

  /**
   * Records that a blob was rewritten into the placement group `to`. Like every commit, this is refused if that group
   * is closed (rule `group-lock`), or if the blob is marked for removal as an orphan (rule `orphans`).
   */
  move(
    bucketId: BucketId,
    blobId: BlobId,
    from: PgId,
    to: PgId,
    missing: MissingShard[],
    under?: DatabaseIdentity,
  ): Promise<boolean> {
    return this.#transactions.run(async (session) => {
      await requireIdentity(session, under)
      try {
        await lockGroupFor(session, bucketId, blobId, to)
      } catch (error) {
        if (AnvilError.is(error, 'MetadataUnavailable') && 'reason' in error.details) throw new RolledBack(false)
        throw error
      }
      const size = await moveBlobRow(session, { bucketId, blobId, pgId: from, to, missing })
      if (size === null) throw new RolledBack(false)
      this.#groups.addBytes(to, size)
      this.#groups.addBytes(from, -size)
      return true
    })
  }
}

interface BlobMove extends Pick<BlobRow, 'bucketId' | 'blobId' | 'pgId'> {
  to: PgId
  missing: MissingShard[]
  /** @default any number */
  mostReferences?: number
}

/** Call `lockGroupFor` first. Returns the size of the blob, or null if it was deleted, moved or shared meanwhile. */
export async function moveBlobRow(session: Session, move: BlobMove): Promise<number | null> {
  const { bucketId, blobId, pgId, to, missing, mostReferences = null } = move
  const [moved] = await session.query<[number]>(
    `UPDATE blobs SET pg_id = $4
     WHERE bucket_id = $1 AND blob_id = $2 AND pg_id = $3 AND refs BETWEEN 1 AND coalesce($5, refs) RETURNING size`,
    [bucketId, blobId, pgId, to, mostReferences],
  )
  if (moved === undefined) return null
  await session.query('DELETE FROM repair_queue WHERE bucket_id = $1 AND blob_id = $2 AND pg_id = $3', [
    bucketId,
    blobId,
    pgId,
  ])
  await queueMissing(session, bucketId, { blobId, pgId: to }, missing)
  return moved[0]
}

/** Puts the shards that a write has left out into the repair queue. */
export async function queueMissing(
  session: Session,
  bucketId: BucketId,
  { blobId, pgId }: Pick<BlobLayout, 'blobId' | 'pgId'>,
  missing: MissingShard[],
): Promise<void> {
  if (missing.length === 0) return
  await session.query(
    reportMissing('SELECT $1::int8 AS bucket_id, $2::uuid AS content_id, $3::int8 AS pg_id, $4::int8 AS missing'),
    [bucketId, blobId, pgId, missingMask(missing)],
  )
}
