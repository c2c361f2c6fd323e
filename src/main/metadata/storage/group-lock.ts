/** The lock on a placement group that a transaction takes before it commits a blob. */
import { AnvilError } from '../../../shared/errors.ts'
import type { BlobId, BucketId, PgId } from '../../../shared/ids.ts'
import type { Session } from '../../postgres/session.ts'

/** The value of `placement_groups.state` for a closed group. */
export const CLOSED = 2

/**
 * Every commit of a blob calls this. It takes a shared lock on the group's row. It refuses the commit if the group is
 * closed (rule `group-lock`), or if the blob is marked for removal as an orphan (rule `orphans`). Postgres must already
 * have assigned an id to the transaction, so that orphan collection waits for it.
 * @throws AnvilError MetadataUnavailable
 */
export async function lockGroupFor(session: Session, bucketId: BucketId, blobId: BlobId, pgId: PgId): Promise<void> {
  const [group] = await session.query<[number]>(
    'SELECT state FROM placement_groups WHERE id = $1 FOR SHARE',
    [pgId],
    'lock-pg',
  )
  if (group === undefined || group[0] === CLOSED) {
    throw new AnvilError('MetadataUnavailable', 'the placement group is closed', {
      details: { reason: 'placement-group-closed' },
    })
  }
  await refuseCondemned(session, bucketId, blobId, pgId)
}

/**
 * Refuses the commit of a blob whose shards are marked for removal as orphans (condemned.ts).
 * @throws AnvilError MetadataUnavailable
 */
async function refuseCondemned(session: Session, bucketId: BucketId, blobId: BlobId, pgId: PgId): Promise<void> {
  const [condemned] = await session.query(
    'SELECT 1 FROM condemned WHERE bucket_id = $1 AND blob_id = $2 AND pg_id = $3',
    [bucketId, blobId, pgId],
    'condemned',
  )
  if (condemned !== undefined) {
    throw new AnvilError('MetadataUnavailable', 'the shards were given up', { details: { reason: 'condemned' } })
  }
}
