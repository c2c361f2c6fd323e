/** Adds up what the blobs take on the drives, without reading a large table. */
import { SYSTEM_BUCKET } from '../../../shared/ids.ts'
import type { Pool } from '../../postgres/pool.ts'
import { NOW_MS } from '../commit/references.ts'
import type { ShardSpace, SpaceTable } from '../contract.ts'

/** A longer garbage queue is estimated from a sample of this many pages. A page has about a hundred blobs. */
const SAMPLED_PAGES = 32
/** Postgres' limit for a page of 8 KiB. */
const ROWS_PER_PAGE = 291
const PAGES = `(pg_relation_size('gc_queue') / current_setting('block_size')::int)`

/** The rows of $2 pages, evenly spaced among $1. With TABLESAMPLE, their number would vary by a fifth. */
const SAMPLE = `SELECT bucket_id, blob_id FROM gc_queue WHERE ctid = ANY (ARRAY(
  SELECT format('(%s,%s)', (2 * page + 1) * $1::int8 / (2 * $2::int), item)::tid
  FROM generate_series(0, $2::int - 1) AS page, generate_series(1, ${ROWS_PER_PAGE}) AS item))`

/** The size of a group includes its garbage and the backups. So they are subtracted from the objects. */
const BY_CODE = `
  WITH sizes (pg_id, objects, deleted, backups) AS (
    SELECT pg_id, bytes::float8, 0::float8, 0::float8 FROM placement_group_sizes WHERE bytes > 1
    UNION ALL
    SELECT pg_id, -size::float8 * $1::int8 / $2::int, size::float8 * $1::int8 / $2::int, 0
    FROM (${SAMPLE}) AS sample
      CROSS JOIN LATERAL (
        SELECT * FROM blobs WHERE bucket_id = sample.bucket_id AND blob_id = sample.blob_id LIMIT 1
      ) AS blob
    WHERE refs = 0
    UNION ALL
    SELECT pg_id, -size, 0, size FROM blobs WHERE bucket_id = ${SYSTEM_BUCKET} AND refs > 0
  )
  SELECT k, m, full_copies, greatest(0, sum(objects))::int8, sum(deleted)::int8, sum(backups)::int8
  FROM sizes JOIN placement_groups ON id = pg_id GROUP BY k, m, full_copies`

type Code = [k: number, m: number, isFullCopies: boolean, objects: number, deleted: number, backups: number]

export class StoredSpace implements SpaceTable {
  readonly #pool: Pool

  constructor(pool: Pool) {
    this.#pool = pool
  }

  async shards(): Promise<ShardSpace> {
    const [row] = await this.#pool.query<[number, number, number]>(
      `SELECT ${PAGES}, (SELECT coalesce(max(deleted_ms), 0) FROM gc_queue),
         (SELECT coalesce(max(until_ms), 0) FROM export_holds WHERE until_ms > ${NOW_MS})`,
    )
    const [pages, lastDeletedMs, heldUntilMs] = row!
    const codes = await this.#pool.query<Code>(BY_CODE, [pages, Math.min(pages, SAMPLED_PAGES)])
    const space = { objectBytes: 0, parityBytes: 0, fullCopyBytes: 0, deletedBytes: 0, backupBytes: 0 }
    for (const [k, m, isFullCopies, objects, deleted, backups] of codes) {
      space.objectBytes += objects
      space[isFullCopies ? 'fullCopyBytes' : 'parityBytes'] += (objects * m) / k
      space.deletedBytes += (deleted * (k + m)) / k
      space.backupBytes += (backups * (k + m)) / k
    }
    return { ...space, lastDeletedMs, heldUntilMs }
  }
}
