/**
 * The queries of lifecycle rules. A pass reads the rows of a bucket in the order of their primary key, a page at a
 * time. It reads only keys with a prefix that some rule names. Postgres filters the rows, so most are never sent to the
 * node.
 */
import type { BucketId, UploadId, VersionId } from '../../../shared/ids.ts'
import { STANDARD, STORAGE_CLASSES } from '../../../shared/s3/storage-classes.ts'
import type {
  ExpiringObject,
  ExpiringVersion,
  LifecyclePass,
  LifecyclePlace,
  LifecycleTable,
  OldRows,
  Page,
  PassKind,
} from '../contract.ts'
import { after, compareKeys, successor } from '../objects/keys.ts'
import type { Pool } from '../../postgres/pool.ts'
import { BODY_BLOB, BODY_PARTS, tagsOf } from '../objects/records.ts'
import { CLOCK_MS } from '../commit/references.ts'

/**
 * The limit for counting the newer versions of a key. A lifecycle rule keeps at most 100, plus one for a delete marker.
 */
const MAX_NEWER = 101

const PASSES: Record<PassKind, string> = { expiry: 'lifecycle_passes', transitions: 'transition_passes' }
/** The columns that `Conditions` needs. */
const FILTERED = 'key, size, modified_ms, tags, storage_class, body, content_id'

/** SQL for the storage class in which the last blob of a row lies. A transition moves that one last. NULL without blobs. */
const CLASS_OF_BYTES = `(
  SELECT coalesce(g.storage_class, '${STANDARD}') FROM blobs AS b JOIN placement_groups AS g ON g.id = b.pg_id
  WHERE b.bucket_id = $1 AND b.blob_id = CASE page.body WHEN ${BODY_BLOB} THEN page.content_id WHEN ${BODY_PARTS} THEN (
    SELECT p.blob_id FROM parts AS p
    WHERE p.bucket_id = $1 AND p.upload_id = page.content_id AND p.body = ${BODY_BLOB} AND p.start IS NOT NULL
    ORDER BY p.part_number DESC LIMIT 1
  ) END)`

export class Lifecycle implements LifecycleTable {
  readonly #pool: Pool

  constructor(pool: Pool) {
    this.#pool = pool
  }

  async passes(
    bucketIds: readonly BucketId[],
    kind: PassKind,
  ): Promise<{ nowMs: number; passes: Map<BucketId, LifecyclePass> }> {
    const rows = await this.#pool.query<[number, BucketId | null, string, string | null]>(
      `SELECT ${CLOCK_MS}, p.bucket_id, p.name, p.place
       FROM (SELECT) AS clock LEFT JOIN ${PASSES[kind]} AS p ON p.bucket_id = ANY($1::int8[])`,
      [bucketIds],
    )
    const passes = rows.flatMap(([, bucketId, name, place]): [BucketId, LifecyclePass][] =>
      bucketId === null
        ? []
        : [[bucketId, { name, place: place === null ? null : (JSON.parse(place) as LifecyclePlace) }]],
    )
    return { nowMs: rows[0]![0], passes: new Map(passes) }
  }

  async notePass(bucketId: BucketId, { name, place }: LifecyclePass, kind: PassKind): Promise<void> {
    await this.#pool.query(
      `INSERT INTO ${PASSES[kind]} (bucket_id, name, place) VALUES ($1, $2, $3)
       ON CONFLICT (bucket_id) DO UPDATE SET name = excluded.name, place = excluded.place`,
      [bucketId, name, place === null ? null : JSON.stringify(place)],
    )
  }

  async objects(
    bucketId: BucketId,
    wanted: readonly OldRows[],
    from: string,
    limit: number,
  ): Promise<Page<ExpiringObject>> {
    const range = rangeFrom(wanted, from)
    if (range === null) return { rows: [], next: null }
    const sql = new Conditions([bucketId, range.from, pageSize(range, limit)])
    const old = sql.anyOf(range)
    const rows = await this.#pool.query<[string, string, boolean, boolean]>(
      `SELECT key, revision::text, n = $3, ${old} FROM (
         SELECT ${FILTERED}, xmin AS revision, row_number() OVER (ORDER BY key) AS n
         FROM objects WHERE bucket_id = $1 AND key >= $2 ${sql.below(range.upper)} ORDER BY key LIMIT $3
       ) AS page WHERE n = $3 OR ${old}`,
      sql.values,
    )
    const last = rows.at(-1)
    return {
      rows: rows.filter(([, , , isOld]) => isOld).map(([key, revision]) => ({ key, revision })),
      next: last?.[2] === true ? { key: after(last[0]) } : placeAt(range.upper),
    }
  }

  async versions(
    bucketId: BucketId,
    wanted: readonly OldRows[],
    from: { key: string; sequence?: number },
    limit: number,
  ): Promise<Page<ExpiringVersion>> {
    const range = rangeFrom(wanted, from.key)
    if (range === null) return { rows: [], next: null }
    const sql = new Conditions([
      bucketId,
      range.from,
      pageSize(range, limit),
      range.from === from.key ? (from.sequence ?? Number.MIN_SAFE_INTEGER) : Number.MIN_SAFE_INTEGER,
    ])
    const old = sql.anyOf(range)
    const newestMs = sql.value(
      Math.max(0, ...range.wanted.flatMap(({ beforeMs, deleteMarkers }) => (deleteMarkers === true ? [] : [beforeMs]))),
    )
    const others = (table: string, condition = ''): string =>
      `FROM ${table} AS o WHERE o.bucket_id = $1 AND o.key = page.key ${condition}`
    // The inner queries filter the rows first, so that the costly lookups of the outer queries run for fewer rows.
    // OFFSET 0 keeps the planner from merging the queries. `since_ms` is when a version became noncurrent, which is the
    // time of the next newer version. Versions are sorted newest first, so `lag` usually finds that time.
    const rows = await this.#pool.query<VersionRow>(
      `SELECT key, sequence, n = $3, old AND (since_ms IS NULL OR since_ms <= ${newestMs}), revision::text, version_id,
         size, tags, modified_ms, since_ms,
         (
           SELECT count(*)::int4
           FROM (SELECT ${others('object_versions', 'AND o.sequence < page.sequence')} LIMIT ${MAX_NEWER}) AS newer
         ) - (NOT EXISTS (SELECT ${others('objects')}))::int4,
         since_ms IS NULL AND NOT EXISTS (SELECT ${others('object_versions', 'AND o.sequence > page.sequence')})
       FROM (
         SELECT *, CASE WHEN old THEN coalesce(
           CASE WHEN n = 1 THEN (
             SELECT o.modified_ms
               ${others('object_versions', 'AND o.sequence < page.sequence ORDER BY o.sequence DESC LIMIT 1')}
           )
           WHEN key_before = key THEN modified_before END,
           (SELECT o.modified_ms ${others('objects')})) END AS since_ms
         FROM (
           SELECT *, ${old} AS old FROM (
             SELECT ${FILTERED}, sequence, version_id, delete_marker, xmin AS revision,
               row_number() OVER w AS n, lag(key) OVER w AS key_before, lag(modified_ms) OVER w AS modified_before
             FROM object_versions
             WHERE bucket_id = $1 AND (key, sequence) >= ($2, $4) ${sql.below(range.upper)}
             WINDOW w AS (ORDER BY key, sequence)
             ORDER BY key, sequence LIMIT $3
           ) AS page OFFSET 0
         ) AS page WHERE n = $3 OR old OFFSET 0
       ) AS page WHERE n = $3 OR since_ms IS NULL OR since_ms <= ${newestMs}`,
      sql.values,
    )
    const last = rows.at(-1)
    return {
      rows: rows.filter(([, , , isOld]) => isOld).map(expiringVersionOf),
      next: last?.[2] === true ? { key: last[0], sequence: last[1] + 1 } : placeAt(range.upper),
    }
  }

  async uploads(
    bucketId: BucketId,
    wanted: readonly OldRows[],
    limit: number,
  ): Promise<{ key: string; uploadId: UploadId }[]> {
    const sql = new Conditions([bucketId, limit])
    const old = sql.anyOf({ from: '', upper: null, wanted, prefix: '' }, 'started_ms')
    const rows = await this.#pool.query<[string, UploadId]>(
      `SELECT key, upload_id FROM uploads WHERE bucket_id = $1 AND ${old} ORDER BY key, upload_id LIMIT $2`,
      sql.values,
    )
    return rows.map(([key, uploadId]) => ({ key, uploadId }))
  }
}

type VersionRow = [
  key: string,
  sequence: number,
  endsPage: boolean,
  isOld: boolean,
  revision: string,
  versionId: VersionId | null,
  size: number,
  tags: string | null,
  modifiedMs: number,
  noncurrentSinceMs: number | null,
  newerNoncurrent: number,
  isOnlyVersion: boolean,
]

function expiringVersionOf(row: VersionRow): ExpiringVersion {
  const [key, , , , revision, versionId, size, tags, modifiedMs, noncurrentSinceMs, newerNoncurrent, isOnlyVersion] =
    row
  return {
    key,
    revision,
    versionId,
    size,
    tags: tagsOf(tags),
    modifiedMs,
    noncurrentSinceMs,
    newerNoncurrent,
    isOnlyVersion,
  }
}

/** A range of keys with a common prefix, and the filters that apply to it. */
interface Range {
  prefix: string
  /** The start of the range (inclusive). */
  from: string
  /** The end of the range (exclusive), or null for the end of the bucket. */
  upper: string | null
  wanted: readonly OldRows[]
}

/**
 * Returns the next range of keys to scan, at or after `from`. Each prefix of a rule gives one range. A prefix inside
 * another one, such as `a/b` inside `a/`, belongs to the range of the shorter prefix.
 */
function rangeFrom(wanted: readonly OldRows[], from: string): Range | null {
  const prefixes = [...new Set(wanted.map(({ filter }) => filter.prefix ?? ''))]
    .map((text) => ({ text, bytes: Buffer.from(text) }))
    .sort((a, b) => a.bytes.compare(b.bytes))
    .map(({ text }) => text)
  let prefix: string | null = null
  for (const next of prefixes) {
    if (prefix !== null && next.startsWith(prefix)) continue
    prefix = next
    const upper = prefix === '' ? null : successor(prefix)
    if (upper !== null && compareKeys(from, upper) >= 0) continue
    return {
      prefix,
      from: compareKeys(from, prefix) > 0 ? from : prefix,
      upper,
      wanted: wanted.filter(({ filter }) => (filter.prefix ?? '').startsWith(next)),
    }
  }
  return null
}

/**
 * Limits the work of one query: the rows of a page, multiplied by the number of filters, stay below this number. A
 * filter with tags counts as TAG_FILTER_COST filters, because it must parse the row's tags.
 */
const MOST_COMPARISONS = 1_000_000
const TAG_FILTER_COST = 40

/** Returns the size of a page. More filters give a shorter page, so that each query takes about the same time. */
function pageSize({ wanted }: Range, limit: number): number {
  const perRow = wanted.reduce((sum, { filter }) => sum + (filter.tags === undefined ? 1 : TAG_FILTER_COST), 0)
  return Math.min(limit, Math.ceil(MOST_COMPARISONS / perRow))
}

const placeAt = (upper: string | null): { key: string } | null => (upper === null ? null : { key: upper })

/** Builds SQL conditions, and collects the values of their parameters. */
class Conditions {
  readonly values: unknown[]

  constructor(values: unknown[]) {
    this.values = values
  }

  below(upper: string | null): string {
    return upper === null ? '' : `AND key < ${this.value(upper)}`
  }

  /** Returns an SQL condition for rows that match one of the filters and are old enough for that filter. */
  anyOf({ prefix: common, wanted }: Range, time = 'modified_ms'): string {
    return `(${wanted
      .map(({ filter: { prefix = '', tags, sizeAbove, sizeBelow }, beforeMs, deleteMarkers, toClass }) =>
        [
          `${time} <= ${this.value(beforeMs)}`,
          ...(deleteMarkers === true ? ['delete_marker'] : []),
          ...(prefix === common ? [] : [`starts_with(key, ${this.value(prefix)})`]),
          ...(sizeAbove === undefined ? [] : [`size > ${this.value(sizeAbove)}`]),
          ...(sizeBelow === undefined ? [] : [`size < ${this.value(sizeBelow)}`]),
          ...(tags === undefined ? [] : [`tags::jsonb @> ${this.value(JSON.stringify(tags))}::jsonb`]),
          ...(toClass === undefined ? [] : [this.#canMove(toClass)]),
        ].join(' AND '),
      )
      .join(' OR ')})`
  }

  /** An object can move if its class is an earlier one, or if it had this class before the class had drives. */
  #canMove({ name, definedMs }: NonNullable<OldRows['toClass']>): string {
    const earlier = this.value(STORAGE_CLASSES.slice(0, STORAGE_CLASSES.indexOf(name)))
    const wanted = this.value(name)
    return `content_id IS NOT NULL AND CASE WHEN storage_class = ${wanted} AND modified_ms < ${this.value(definedMs)}
      THEN coalesce(${CLASS_OF_BYTES} <> ${wanted}, false)
      ELSE coalesce(storage_class, '${STANDARD}') = ANY(${earlier}::text[]) END`
  }

  value(value: unknown): string {
    return `$${this.values.push(value)}`
  }
}
