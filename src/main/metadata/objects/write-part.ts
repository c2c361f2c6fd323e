/** Writes the row of a part that is appended to an object, and the reference to its blob. */
import type { BucketId, UploadId } from '../../../shared/ids.ts'
import type { MissingShard, PartRecord } from '../contract.ts'
import {
  bodyNumber,
  contentId,
  groupHint,
  inlineData,
  partChecksumColumn,
  stripeBytes,
  WRITTEN_PART_COLUMNS,
} from './records.ts'
import { missingMask, reportMissing } from '../commit/references.ts'
import type { Session } from '../../postgres/session.ts'

export interface PartPlace {
  bucketId: BucketId
  uploadId: UploadId
  encrypted: boolean
  /** The position of the part's first byte in the object. */
  start: number
}

/** The caller must have locked the placement group. */
export async function writePart(
  session: Session,
  { bucketId, uploadId, encrypted, start }: PartPlace,
  part: PartRecord,
  missing: MissingShard[],
): Promise<void> {
  const [content, pgId] = [contentId(part.body), groupHint(part.body)]
  await session.query(
    `INSERT INTO parts (${WRITTEN_PART_COLUMNS}, start)
     VALUES ($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12, $13)`,
    [
      bucketId,
      uploadId,
      part.partNumber,
      part.size,
      bodyNumber(part.body),
      content,
      pgId,
      stripeBytes(part.body),
      encrypted,
      part.etag,
      partChecksumColumn(part.checksum),
      inlineData(part.body),
      start,
    ],
    'put-part',
  )
  if (part.body.kind === 'blob') {
    await session.query(
      `INSERT INTO blobs (bucket_id, blob_id, pg_id, size, stripe_bytes, encrypted, refs)
       VALUES ($1, $2, $3, $4, $5, $6, 1)`,
      [bucketId, content, pgId, part.size, stripeBytes(part.body), encrypted],
      'new-blob',
    )
    if (missing.length > 0) {
      await session.query(
        reportMissing('SELECT $1::int8 AS bucket_id, $2::uuid AS content_id, $3::int8 AS pg_id, $4::int8 AS missing'),
        [bucketId, content, pgId, missingMask(missing)],
      )
    }
  }
}
