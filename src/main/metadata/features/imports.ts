/**
 * Stores the state of imports from other S3 stores: the keys to copy, and the progress of each import. The copied
 * objects themselves are committed by objects/objects.ts.
 */
import type { BucketId } from '../../../shared/ids.ts'
import { writeBackListener } from '../../../shared/s3/replication.ts'
import { lockBucket } from '../objects/buckets.ts'
import type {
  AdoptedName,
  ComparedKey,
  ImportDifference,
  ImportedKey,
  ImportProgress,
  ImportReport,
  ImportTable,
  ListPage,
  ListRequest,
  MissingShard,
  ObjectRecord,
  PendingKey,
} from '../contract.ts'
import { appendEvents, eventKind } from './events.ts'
import { differences, forgetCompared, keepFailures, noteDifferences } from './import-differences.ts'
import { IMPORT_PHASES, RUNNING } from './import-phases.ts'
import { isStorable } from '../objects/keys.ts'
import { Listing } from '../objects/listing.ts'
import type { Objects } from '../objects/objects.ts'
import type { Pool } from '../../postgres/pool.ts'
import { storageClassColumn } from '../objects/records.ts'
import { CLOCK_MS, NOW_MS } from '../commit/references.ts'
import type { Lane } from '../commit/transaction.ts'

/**
 * How long after an import's end its rows in `import_keys` are deleted. By then, all its running commits have finished.
 */
const KEYS_KEPT_MS = 60_000
const DELETE_BATCH_ROWS = 10_000
/** The maximum number of example keys in `report.unsent`. */
const UNSENT_EXAMPLES = 20

type ProgressRow = [phase: number, place: string, report: string]
const progressOf = ([phase, place, report]: ProgressRow): ImportProgress => ({
  phase: IMPORT_PHASES[phase]!,
  place,
  report: JSON.parse(report) as ImportReport,
})

export class Imports implements ImportTable {
  readonly #pool: Pool
  readonly #background: Lane
  readonly #objects: Objects
  readonly #listing: Listing

  constructor(pool: Pool, background: Lane, objects: Objects) {
    this.#pool = pool
    this.#background = background
    this.#objects = objects
    this.#listing = new Listing(pool, 'pending_imports')
  }

  begin(bucketId: BucketId, importId: string): Promise<ImportProgress> {
    return this.#background.transactions.run(async (session) => {
      await lockBucket(session, bucketId)
      const [begun] = await session.query(
        `INSERT INTO bucket_imports AS b (bucket_id, import_id) VALUES ($1, $2)
         ON CONFLICT (bucket_id)
         DO UPDATE SET import_id = excluded.import_id, phase = 0, place = '', ended_ms = NULL, state = '{}'
         WHERE b.import_id <> excluded.import_id RETURNING 1`,
        [bucketId, importId],
      )
      for (const table of begun === undefined ? [] : ['import_keys', 'import_differences'])
        await session.query(`DELETE FROM ${table} WHERE bucket_id = $1`, [bucketId])
      const [row] = await session.query<ProgressRow>(
        'SELECT phase, place, state FROM bucket_imports WHERE bucket_id = $1',
        [bucketId],
      )
      return progressOf(row!)
    })
  }

  async progress(): Promise<Map<BucketId, ImportProgress>> {
    const rows = await this.#background.pool.query<[BucketId, ...ProgressRow]>(
      'SELECT bucket_id, phase, place, state FROM bucket_imports',
    )
    return new Map(rows.map(([bucketId, ...row]) => [bucketId, progressOf(row)]))
  }

  async note(bucketId: BucketId, importId: string, { phase, place, report }: ImportProgress): Promise<void> {
    // Keep the stored `report.unsent`, the changes that could not be sent back to the old store. `noteUnsent` may
    // update it at the same time on another node.
    const state = "($5::jsonb || jsonb_strip_nulls(jsonb_build_object('unsent', state::jsonb -> 'unsent')))::text"
    await this.#background.pool.query(
      `UPDATE bucket_imports
       SET phase = $3, place = $4, state = ${state},
         ended_ms = CASE WHEN $3::int2 = ${IMPORT_PHASES.indexOf('ended')} THEN ${CLOCK_MS} END
       WHERE bucket_id = $1 AND import_id = $2 AND ${RUNNING}`,
      [bucketId, importId, IMPORT_PHASES.indexOf(phase), place, JSON.stringify(report)],
    )
  }

  async add(bucketId: BucketId, keys: readonly ImportedKey[], isRead = false): Promise<void> {
    // A client's request can add a key to `import_keys` before the listing of the old store reaches it. Only such rows
    // may have a NULL `modified_ms`, which tells this statement to fill them in. So a listed key without a current
    // object gets the time 0, not NULL.
    const replaces = isRead
      ? 'NOT import_keys.settled'
      : 'import_keys.modified_ms IS NULL OR (import_keys.etag IS NULL AND NOT import_keys.settled)'
    await this.#background.pool.query(
      `INSERT INTO import_keys (bucket_id, key, settled, size, etag, modified_ms, storage_class)
       SELECT DISTINCT ON (e.key COLLATE "C") $1::int8, e.key, false, e.size, e.etag, e.modified_ms, e.storage_class
       FROM unnest(
         $2::text[], $3::int8[], $4::text[], $5::int8[], $6::text[]
       ) AS e (key, size, etag, modified_ms, storage_class)
       ORDER BY e.key COLLATE "C"
       ON CONFLICT (bucket_id, key)
       DO UPDATE SET size = excluded.size, etag = excluded.etag, modified_ms = excluded.modified_ms WHERE ${replaces}`,
      [
        bucketId,
        keys.map(({ key }) => key),
        keys.map(({ current }) => current?.size ?? null),
        keys.map(({ current }) => current?.etag ?? null),
        keys.map(({ current }) => current?.modifiedMs ?? 0),
        keys.map(({ current }) => (current === null ? null : storageClassColumn(current.storageClass))),
      ],
    )
  }

  async look(bucketId: BucketId, key: string): Promise<'pending' | 'settled' | 'absent' | 'unlisted'> {
    if (!isStorable(key)) return 'absent'
    const [row] = await this.#pool.query<[boolean | null, boolean]>(
      `SELECT (SELECT settled FROM import_keys WHERE bucket_id = $1 AND key = $2), ${IS_LISTED}`,
      [bucketId, key],
      'look-import',
    )
    const [settled, isListed] = row!
    return settled === null ? (isListed ? 'absent' : 'unlisted') : settled ? 'settled' : 'pending'
  }

  async settle(bucketId: BucketId, keys: readonly string[]): Promise<void> {
    await this.#pool.query(SETTLE, [bucketId, keys.filter(isStorable)], 'settle-import')
  }

  async markWrittenBack(bucketId: BucketId, key: string): Promise<void> {
    await this.#pool.query(
      'UPDATE import_keys SET written_back = true WHERE bucket_id = $1 AND key = $2 AND NOT written_back',
      [bucketId, key],
      'mark-written-back',
    )
  }

  async giveUp(bucketId: BucketId, key: string, reason: string): Promise<void> {
    await this.#pool.query(
      'UPDATE import_keys SET settled = true, failure = $3 WHERE bucket_id = $1 AND key = $2 AND NOT settled',
      [bucketId, key, reason.replaceAll('\0', '')],
    )
  }

  async reopen(bucketId: BucketId, key: string): Promise<boolean> {
    const rows = await this.#pool.query(
      'UPDATE import_keys SET settled = false WHERE bucket_id = $1 AND key = $2 AND failure IS NOT NULL RETURNING 1',
      [bucketId, key],
    )
    return rows.length > 0
  }

  async settleDeleted(bucketId: BucketId, keys: readonly string[]): Promise<void> {
    await this.#pool.query(SETTLE_DELETED, [bucketId, keys.filter(isStorable), eventKind('delete')], 'settle-deleted')
  }

  async known(bucketId: BucketId, keys: readonly string[]): Promise<Set<string>> {
    const rows = await this.#pool.query<[string]>(
      `SELECT key FROM import_keys WHERE bucket_id = $1 AND key = ANY ($2::text[]) AND settled
       UNION SELECT key FROM object_versions WHERE bucket_id = $1 AND key = ANY ($2::text[])`,
      [bucketId, keys.filter(isStorable)],
    )
    return new Set(rows.map(([key]) => key))
  }

  async list(request: ListRequest): Promise<ListPage & { complete: boolean }> {
    const [row] = await this.#pool.query<[boolean]>(`SELECT ${IS_LISTED}`, [request.bucketId], 'import-is-listed')
    return { ...(await this.#listing.list(request)), complete: row![0] }
  }

  async pending(bucketId: BucketId, after: string, limit: number): Promise<PendingKey[]> {
    const rows = await this.#background.pool.query<[string, string | null, number, boolean, boolean]>(
      `SELECT key, etag, coalesce(size, 0), failure IS NOT NULL,
         EXISTS (SELECT FROM objects AS o WHERE o.bucket_id = i.bucket_id AND o.key = i.key)
       FROM import_keys AS i
       WHERE bucket_id = $1 AND key > $2 AND NOT settled ORDER BY key LIMIT $3`,
      [bucketId, after, limit],
      'pending-imports',
    )
    return rows.map(([key, etag, size, hasFailed, isHere]) => ({ key, etag, size, isHere, hasFailed }))
  }

  async left(bucketId: BucketId): Promise<{ objects: number; bytes: number }> {
    const [row] = await this.#background.pool.query<[number, number]>(
      'SELECT count(*), coalesce(sum(size), 0)::int8 FROM import_keys WHERE bucket_id = $1 AND NOT settled',
      [bucketId],
      'left-of-import',
    )
    return { objects: row![0], bytes: row![1] }
  }

  async noteFailure(bucketId: BucketId, key: string, failure: string): Promise<void> {
    await this.#background.pool.query(
      'UPDATE import_keys SET failure = $3 WHERE bucket_id = $1 AND key = $2 AND NOT settled',
      [bucketId, key, failure.replaceAll('\0', '')],
    )
  }

  noteUnsent(bucketId: BucketId, keys: readonly string[]): Promise<void> {
    return this.#background.transactions.run(async (session) => {
      const [row] = await session.query<[string]>('SELECT state FROM bucket_imports WHERE bucket_id = $1 FOR UPDATE', [
        bucketId,
      ])
      if (row === undefined) return
      const report = JSON.parse(row[0]) as ImportReport
      const { changes, examples } = report.unsent ?? { changes: 0, examples: [] }
      const unsent = {
        changes: changes + keys.length,
        examples: [...new Set([...examples, ...keys])].slice(0, UNSENT_EXAMPLES),
      }
      await session.query('UPDATE bucket_imports SET state = $2 WHERE bucket_id = $1', [
        bucketId,
        JSON.stringify({ ...report, unsent }),
      ])
    })
  }

  noteDifferences(bucketId: BucketId, found: readonly ImportDifference[]): Promise<void> {
    return noteDifferences(this.#background.pool, bucketId, found)
  }

  forgetCompared(bucketId: BucketId): Promise<void> {
    return forgetCompared(this.#background.pool, bucketId)
  }

  keepFailures(bucketId: BucketId): Promise<void> {
    return keepFailures(this.#background.pool, bucketId)
  }

  differences(bucketId: BucketId): AsyncIterable<ImportDifference[]> {
    return differences(this.#background.pool, bucketId)
  }

  async failures(bucketId: BucketId): Promise<{ objects: number; first: { key: string; failure: string } | null }> {
    const [row] = await this.#background.pool.query<[number, string, string]>(
      `SELECT count(*) OVER (), key, failure FROM import_keys
       WHERE bucket_id = $1 AND failure IS NOT NULL AND NOT settled ORDER BY key LIMIT 1`,
      [bucketId],
    )
    return row === undefined
      ? { objects: 0, first: null }
      : { objects: row[0], first: { key: row[1], failure: row[2] } }
  }

  adopt(name: AdoptedName, record: ObjectRecord | null, missing: MissingShard[]): Promise<boolean> {
    return this.#objects.adopt(name, record, missing)
  }

  async compare(bucketId: BucketId, keys: readonly string[]): Promise<Map<string, ComparedKey>> {
    // An imported copy keeps the ETag and time of the original. Compare the times in whole seconds, because S3 listings
    // have milliseconds but HTTP headers do not.
    const rows = await this.#background.pool.query<
      [
        string,
        string | null,
        boolean | null,
        string | null,
        string | null,
        number | null,
        number,
        boolean | null,
        boolean,
      ]
    >(
      `SELECT k, i.etag, i.settled, i.failure, o.etag, o.size, coalesce(o.modified_ms, 0),
         o.etag = i.etag AND o.modified_ms / 1000 = i.modified_ms / 1000, i.written_back IS TRUE
       FROM unnest($2::text[]) AS k
       LEFT JOIN import_keys AS i ON i.bucket_id = $1 AND i.key = k
       LEFT JOIN objects AS o ON o.bucket_id = $1 AND o.key = k`,
      [bucketId, keys],
      'compare-import',
    )
    return new Map(
      rows.map(
        ([key, listed, settled, failure, etag, size, modifiedMs, isCopy, isWrittenBack]): [string, ComparedKey] => [
          key,
          {
            listed,
            here: etag === null || size === null ? null : { etag, size, modifiedMs },
            isCopy: isCopy === true,
            isWrittenBack,
            state: settled === null ? 'unknown' : settled ? 'settled' : 'pending',
            givenUp: settled === true ? failure : null,
          },
        ],
      ),
    )
  }

  /** Deletes a batch of the keys of ended imports, and the import rows of deleted buckets. */
  async tidy(): Promise<void> {
    await this.#background.pool.query(
      `DELETE FROM import_keys WHERE ctid = ANY (ARRAY(
         SELECT i.ctid FROM bucket_imports AS b JOIN import_keys AS i USING (bucket_id)
         WHERE b.ended_ms < ${CLOCK_MS} - $1::int8 LIMIT $2))`,
      [KEYS_KEPT_MS, DELETE_BATCH_ROWS],
    )
    await this.#background.pool.query(
      `WITH gone AS (
         DELETE FROM bucket_imports AS b USING bucket_state AS s
         WHERE s.bucket_id = b.bucket_id AND s.deleted
           AND NOT EXISTS (SELECT FROM import_keys AS i WHERE i.bucket_id = b.bucket_id)
         RETURNING b.bucket_id
       ) DELETE FROM import_differences WHERE bucket_id = ANY (ARRAY(SELECT bucket_id FROM gone))`,
    )
  }
}

/** SQL that marks the keys $2 of the bucket $1 as settled, so that the import copies nothing more to them. */
const SETTLE = `
  INSERT INTO import_keys (bucket_id, key, settled) SELECT DISTINCT $1::int8, k COLLATE "C", true
  FROM unnest($2::text[]) AS k ORDER BY 2
  ON CONFLICT (bucket_id, key) DO UPDATE SET settled = true, failure = NULL`

/**
 * Like SETTLE, for keys that a client deletes. It also queues events of the kind $3, so that an import with
 * `--write-back` deletes the keys in the old store too. That is needed because deleting an object that was never copied
 * causes no event of its own.
 */
const SETTLE_DELETED = `
  WITH changed AS (
    ${SETTLE}
    RETURNING new.bucket_id, new.key, old.settled IS TRUE AND old.failure IS NULL AS was_settled
  )
  ${appendEvents(
    `(
    SELECT bucket_id, key, ${NOW_MS} AS modified_ms, NULL::int8 AS size, NULL::text AS etag, NULL::uuid AS version_id
    FROM changed WHERE NOT was_settled
  )`,
    '= $1',
    '$3',
  )} WHERE l.listener LIKE '${writeBackListener('%')}'`

const IS_LISTED = 'coalesce((SELECT phase > 0 FROM bucket_imports WHERE bucket_id = $1), false)'
