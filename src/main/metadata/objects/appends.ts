/**
 * Appends to an object. The existing bytes do not move: the object becomes a multipart object, and gets one more part.
 * A reader uses the size in the row that it found, so it sees the object either before or after the append.
 *
 * The manifest is the list of parts. Copies of an object may share a manifest, and must not change. So an object with a
 * shared manifest first gets its own copy of the manifest.
 */
import { AnvilError, invalidWriteOffset } from '../../../shared/errors.ts'
import { newUploadId, type BucketId, type UploadId } from '../../../shared/ids.ts'
import { MAX_OBJECT_BYTES, MAX_PARTS } from '../../../shared/limits.ts'
import { checkWriteCondition } from '../../../shared/s3/write-condition.ts'
import { lockBucket } from './buckets.ts'
import type { AppendOutcome, AppendRequest, Checksum } from '../contract.ts'
import { appendEvents, eventKind, noteOrigin } from '../features/events.ts'
import { isStorable } from './keys.ts'
import { lockGroupFor } from '../storage/group-lock.ts'
import type { PlacementGroups } from '../storage/placement-groups.ts'
import {
  attributesOf,
  BODY_BLOB,
  BODY_PARTS,
  checksumColumn,
  checksumOf,
  NOT_ENCRYPTED,
  partChecksumColumn,
  storageClassOf,
} from './records.ts'
import { DROP_LISTED_REFERENCES, NOW_MS } from '../commit/references.ts'
import type { Session } from '../../postgres/session.ts'
import type { Transactions } from '../commit/transaction.ts'
import { noteUsage } from '../commit/usage.ts'
import { writePart } from './write-part.ts'

type Row = [
  size: number,
  etag: string,
  checksum: string | null,
  attributes: string | null,
  contentId: UploadId,
  body: number,
  partCount: number | null,
  storageClass: string | null,
]

export class Appends {
  readonly #transactions: Transactions
  readonly #groups: Pick<PlacementGroups, 'addBytes'>

  /** `transactions` must allow slow statements, because a manifest may have ten thousand parts. */
  constructor(transactions: Transactions, groups: Pick<PlacementGroups, 'addBytes'>) {
    this.#transactions = transactions
    this.#groups = groups
  }

  async append(request: AppendRequest): Promise<AppendOutcome> {
    const { bucketId, key, offset, part, missing } = request
    if (!isStorable(key)) throw invalidWriteOffset()
    const outcome = await this.#transactions.run(async (session) => {
      const { hasVersions } = await lockBucket(session, bucketId)
      if (hasVersions)
        throw new AnvilError(
          'InvalidBucketState',
          'Nothing can be appended to objects of a bucket that has, or had, versioning.',
        )
      if (part.body.kind === 'blob') await lockGroupFor(session, bucketId, part.body.blob.blobId, part.body.blob.pgId)
      const [row] = await session.query<Row>(
        `SELECT size, etag, checksum, attributes, content_id, body, part_count, storage_class FROM objects
         WHERE bucket_id = $1 AND key = $2 FOR UPDATE`,
        [bucketId, key],
        'lock-appended',
      )
      // The object was deleted during the append. An append at offset 0 may create an object, but this method only
      // extends existing ones. So report a conflict, not a wrong offset.
      if (row === undefined && offset === 0)
        throw new AnvilError('ConditionalRequestConflict', 'the object was deleted during the append')
      if (row === undefined || row[0] !== offset) throw invalidWriteOffset()
      const [size, etag, checksum, attributes, contentId, body] = row
      checkWriteCondition(request.condition, etag)
      const encryption = attributesOf(attributes).e ?? NOT_ENCRYPTED
      // The new part was encrypted with the data key that the object had when the append began. That key must be
      // unchanged.
      if (JSON.stringify(encryption) !== JSON.stringify(request.encryption) && !request.hasSameDataKey?.(encryption))
        throw new AnvilError('ConditionalRequestConflict', 'the object was replaced during the append')
      if (size + part.size > MAX_OBJECT_BYTES)
        throw new AnvilError('EntityTooLarge', 'the object would be too large', { details: { max: MAX_OBJECT_BYTES } })
      request.admitClass?.(storageClassOf(row[7]))
      const uploadId =
        body === BODY_PARTS
          ? await ownManifest(session, bucketId, contentId, size)
          : await firstManifest(session, bucketId, key, checksumOf(checksum))
      const [last] = await session.query<[number]>(
        'SELECT part_number FROM parts WHERE bucket_id = $1 AND upload_id = $2 ORDER BY part_number DESC LIMIT 1',
        [bucketId, uploadId],
        'last-part',
      )
      const partNumber = last![0] + 1
      if (partNumber > MAX_PARTS)
        throw new AnvilError('TooManyParts', `An object has at most ${MAX_PARTS} parts. A copy of the object has one.`)
      await writePart(
        session,
        { bucketId, uploadId, encrypted: encryption.kind !== 'none', start: size },
        { ...part, partNumber, modifiedMs: 0 },
        missing,
      )
      const partCount = (row[6] ?? 1) + 1
      const whole = { size: size + part.size, ...request.join({ etag, checksum: checksumOf(checksum), partCount }) }
      await session.query(
        'UPDATE manifests SET size = $3, part_count = $4 WHERE bucket_id = $1 AND upload_id = $2',
        [bucketId, uploadId, whole.size, partCount],
        'grow-manifest',
      )
      await noteOrigin(session, bucketId, [key], request.origin)
      await session.query(
        WRITE,
        [bucketId, key, whole.size, whole.etag, checksumColumn(whole.checksum), uploadId, partCount, eventKind('put')],
        'grow-object',
      )
      return whole
    })
    if (part.body.kind === 'blob') this.#groups.addBytes(part.body.blob.pgId, part.size)
    return outcome
  }
}

const WRITE = `
  WITH written AS (
    UPDATE objects AS o
    SET size = $3, etag = $4, checksum = $5, content_id = $6, part_count = $7, body = ${BODY_PARTS}, pg_id = NULL,
      stripe_bytes = NULL, data = NULL,
      modified_ms = greatest(o.modified_ms, ${NOW_MS})
    WHERE bucket_id = $1 AND key = $2
    RETURNING new.bucket_id, new.key, new.size, new.modified_ms, new.etag, new.version_id, old.size AS old_size
  ), event AS (${appendEvents('written', '= $1', '$8')})
  ${noteUsage('written')}`

/**
 * Creates the manifest (list of parts) for an object that has no parts yet. The object's body becomes part 1, and the
 * part takes over the object's reference to the blob.
 */
async function firstManifest(
  session: Session,
  bucketId: BucketId,
  key: string,
  checksum: Checksum | null,
): Promise<UploadId> {
  const uploadId = newUploadId()
  await session.query(
    `WITH part AS (
       INSERT INTO parts (
         bucket_id, upload_id, part_number, start, size, modified_ms, body, blob_id, pg_id, stripe_bytes, encrypted,
         etag, checksum, data
       )
       SELECT bucket_id, $3, 1, 0, size, modified_ms, body, content_id, pg_id, stripe_bytes, encrypted, etag, $4, data
       FROM objects WHERE bucket_id = $1 AND key = $2
       RETURNING bucket_id, upload_id, size
     )
     INSERT INTO manifests (bucket_id, upload_id, size, part_count, refs) SELECT bucket_id, upload_id, size, 1, 1
     FROM part`,
    [bucketId, key, uploadId, partChecksumColumn(checksum)],
    'first-manifest',
  )
  return uploadId
}

/** Returns a manifest that only this object uses. If the object shares its manifest, the manifest is copied. */
export async function ownManifest(
  session: Session,
  bucketId: BucketId,
  shared: UploadId,
  size: number,
): Promise<UploadId> {
  const [manifest] = await session.query<[number, number]>(
    'SELECT refs, size FROM manifests WHERE bucket_id = $1 AND upload_id = $2 FOR UPDATE',
    [bucketId, shared],
    'lock-manifest',
  )
  // The new part begins at the object's size. If the manifest has another size, the new part could overlap an existing
  // one, and its bytes could never be read.
  if (manifest?.[1] !== size)
    throw new AnvilError(
      'Internal',
      `the parts of the object do not have its size of ${size} bytes; \`anvil admin fsck\` lists such objects`,
    )
  if (manifest[0] === 1) return shared
  const uploadId = newUploadId()
  await session.query(
    `INSERT INTO manifests (bucket_id, upload_id, size, part_count, refs) SELECT bucket_id, $3, size, part_count, 1
     FROM manifests WHERE bucket_id = $1 AND upload_id = $2`,
    [bucketId, shared, uploadId],
  )
  await session.query(
    `WITH copied AS (
       INSERT INTO parts (
         bucket_id, upload_id, part_number, start, size, modified_ms, body, blob_id, pg_id, stripe_bytes, encrypted,
         etag, checksum, data
       )
       SELECT bucket_id, $3, part_number, start, size, modified_ms, body, blob_id, pg_id, stripe_bytes, encrypted, etag,
         checksum, data
       FROM parts WHERE bucket_id = $1 AND upload_id = $2 AND start IS NOT NULL
       RETURNING bucket_id, blob_id, body
     )
     UPDATE blobs AS b SET refs = b.refs + c.n
     FROM (
       SELECT bucket_id, blob_id, count(*)::int4 AS n FROM copied WHERE body = ${BODY_BLOB} GROUP BY 1, 2 ORDER BY 1, 2
     ) AS c
     WHERE b.bucket_id = c.bucket_id AND b.blob_id = c.blob_id`,
    [bucketId, shared, uploadId],
  )
  await session.query(DROP_LISTED_REFERENCES, [[bucketId], [shared], [BODY_PARTS]], 'drop-references')
  return uploadId
}
