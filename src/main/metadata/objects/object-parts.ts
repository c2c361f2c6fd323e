/** Finds the parts of completed objects, by range of bytes or by number. */
import type { BucketId, UploadId } from '../../../shared/ids.ts'
import type { ObjectPart, PartTable } from '../contract.ts'
import type { Pool } from '../../postgres/pool.ts'
import { objectPartOf, PART_COLUMNS, type PartRow } from './records.ts'

/** The most parts of a range that one query returns. */
const PAGE_PARTS = 256
const OF_OBJECT = 'bucket_id = $1 AND upload_id = $2 AND start IS NOT NULL'

export class ObjectParts implements PartTable {
  readonly #pool: Pool

  constructor(pool: Pool) {
    this.#pool = pool
  }

  async inRange(bucketId: BucketId, uploadId: UploadId, from: number, to: number): Promise<ObjectPart[]> {
    const rows = await this.#pool.query<PartRow>(
      `SELECT ${PART_COLUMNS} FROM parts WHERE ${OF_OBJECT} AND start < $4 AND start + size > $3
         AND start >= coalesce((SELECT max(start) FROM parts WHERE ${OF_OBJECT} AND start <= $3), 0)
       ORDER BY start, part_number LIMIT ${PAGE_PARTS}`,
      [bucketId, uploadId, from, to],
      'parts-of-range',
    )
    return rows.map(objectPartOf)
  }

  async get(bucketId: BucketId, uploadId: UploadId, partNumber: number): Promise<ObjectPart | null> {
    const [row] = await this.#pool.query<PartRow>(
      `SELECT ${PART_COLUMNS} FROM parts WHERE bucket_id = $1 AND upload_id = $2 AND part_number = $3`,
      [bucketId, uploadId, partNumber],
      'object-part',
    )
    return row === undefined ? null : objectPartOf(row)
  }

  async list(bucketId: BucketId, uploadId: UploadId, after: number, limit: number): Promise<ObjectPart[]> {
    const rows = await this.#pool.query<PartRow>(
      `SELECT ${PART_COLUMNS} FROM parts WHERE ${OF_OBJECT} AND part_number > $3 ORDER BY part_number LIMIT $4`,
      [bucketId, uploadId, after, limit],
      'object-parts',
    )
    return rows.map(objectPartOf)
  }
}
