/**
 * Lists current objects. A page begins as a range scan, and this code groups the keys into common prefixes. If most
 * keys fall into prefixes, it switches to a skip scan, in which the database jumps past each prefix. After a chunk
 * with nothing but prefixes, the range scan reads only the keys.
 *
 * An entry is a key or a common prefix. A common prefix is a key up to and including the first delimiter after the
 * requested prefix. A page has only entries greater than `after`, in the order of `COLLATE "C"`.
 */
import { AnvilError, assert } from '../../../shared/errors.ts'
import { MAX_SEARCHED_KEYS } from '../../../shared/limits.ts'
import type { ListEntry, ListPage, ListRequest } from '../contract.ts'
import { after as following, compareKeys, isStorable, successor } from './keys.ts'
import { selection } from '../commit/object-row.ts'
import type { Pool } from '../../postgres/pool.ts'
import { checksumOf, storageClassOf } from './records.ts'

const FIRST_CHUNK_ROWS = 64
const MAX_CHUNK_ROWS = 1024
/** The maximum number of entries from one skip scan, the query that jumps past each common prefix. */
const SKIP_ENTRIES = 256
/**
 * A threshold for choosing the scan. If a range scan yields fewer entries than this fraction of its rows, most keys
 * share common prefixes, and the listing switches to a skip scan. It switches back when less than this fraction of the
 * entries are common prefixes.
 */
const SKIP_BELOW = 0.25

const LISTED = selection('key', 'size', 'etag', 'modified_ms', 'storage_class', 'checksum')
type Row = ReturnType<typeof LISTED.read>
const KEY = selection('key')
type KeyRow = Pick<Row, 'key'>

export class Listing {
  readonly #pool: Pool
  readonly #table: string

  /** @param table the table or view to list. Its columns must have the same names as those of `objects` */
  constructor(pool: Pool, table = 'objects') {
    this.#pool = pool
    this.#table = table
  }

  /** Returns one page of the listing. @throws AnvilError InvalidArgument for text that is not Unicode */
  async list({ bucketId, prefix, delimiter, after, limit, tags }: ListRequest): Promise<ListPage> {
    const bounds = listBounds(prefix, delimiter, after)
    if (bounds === null || limit <= 0) return { entries: [], truncated: false }
    const { upper } = bounds
    if (tags !== undefined) return this.#tagged(bucketId, bounds.from, upper, limit, tags)
    const wanted = limit + 1
    const entries: ListEntry[] = []
    let from: string | null = bounds.from
    let chunkRows = bounds.delimiter === '' ? wanted : Math.min(wanted, FIRST_CHUNK_ROWS)
    const skipTo = bounds.delimiter === '' ? null : successor(bounds.delimiter)
    let skip = false
    let keysOnly = false
    while (from !== null && entries.length < wanted) {
      if (skip && skipTo !== null) {
        const asked = Math.min(wanted - entries.length, SKIP_ENTRIES)
        const rows = await this.#skip(bucketId, from, upper, prefix, bounds.delimiter, skipTo, asked)
        const before = entries.length
        from = fold(rows, bounds.delimiter, prefix, entries, wanted)
        const prefixes = entries.slice(before).filter(({ kind }) => kind === 'prefix').length
        if (rows.length < asked) from = null
        skip = prefixes > rows.length * SKIP_BELOW
        continue
      }
      const read: (Row | KeyRow)[] = await this.#range(keysOnly, bucketId, from, upper, chunkRows)
      const firstObject = read.findIndex(
        ({ key }) => bounds.delimiter === '' || !key.includes(bounds.delimiter, prefix.length),
      )
      // An object needs its other columns, so the next chunk reads it again.
      const rows: (Row | KeyRow)[] = keysOnly && firstObject >= 0 ? read.slice(0, firstObject) : read
      const before = entries.length
      if (rows.length > 0) from = fold(rows, bounds.delimiter, prefix, entries, wanted)
      if (rows.length === read.length && read.length < chunkRows) from = null
      skip = entries.length - before < rows.length * SKIP_BELOW
      keysOnly = firstObject < 0
      chunkRows = Math.min(chunkRows * 4, MAX_CHUNK_ROWS)
    }
    const truncated = entries.length > limit
    return { entries: truncated ? entries.slice(0, limit) : entries, truncated }
  }

  async #tagged(
    bucketId: number,
    from: string,
    upper: string | null,
    limit: number,
    tags: Record<string, string>,
  ): Promise<ListPage> {
    // The query returns the last searched row even if it does not match, because that row shows how far the search got.
    const rows = await this.#pool.query<
      [
        key: string,
        size: number,
        etag: string,
        modifiedMs: number,
        storageClass: string | null,
        checksum: string | null,
        n: number,
        found: boolean,
      ]
    >(
      `WITH page AS MATERIALIZED (
         SELECT ${LISTED.columns}, coalesce(tags::jsonb @> $3::jsonb, false) AS found,
           row_number() OVER (ORDER BY key) AS n
         FROM objects WHERE bucket_id = $1 AND key >= $2 ${upper === null ? '' : 'AND key < $4'}
         ORDER BY key LIMIT ${MAX_SEARCHED_KEYS}
       )
       SELECT key, size, etag, modified_ms, storage_class, checksum, n, found FROM page
       WHERE found OR n = (SELECT count(*) FROM page) ORDER BY n`,
      [bucketId, from, JSON.stringify(tags), ...(upper === null ? [] : [upper])],
    )
    const found = rows.filter((row) => row[7])
    const last = found.length > limit ? found[limit - 1] : rows.at(-1)
    if (last === undefined) return { entries: [], truncated: false }
    return {
      entries: found.slice(0, limit).map(([key, size, etag, modifiedMs, storageClass, checksum]) => ({
        kind: 'object',
        key,
        size,
        etag,
        modifiedMs,
        storageClass: storageClassOf(storageClass),
        checksum: checksumOf(checksum),
      })),
      truncated: found.length > limit || last[6] === MAX_SEARCHED_KEYS,
      searched: { keys: last[6], last: last[0] },
    }
  }

  #range(
    keysOnly: boolean,
    bucketId: number,
    from: string,
    upper: string | null,
    rows: number,
  ): Promise<(Row | KeyRow)[]> {
    const [wanted, name] = keysOnly ? [KEY, 'list-keys'] : [LISTED, 'list']
    const select = `SELECT ${wanted.columns} FROM ${this.#table} WHERE bucket_id = $1 AND key >= $2`
    return upper === null
      ? this.#pool.objects(wanted, `${select} ORDER BY key LIMIT $3`, [bucketId, from, rows], `${name} ${this.#table}`)
      : this.#pool.objects(
          wanted,
          `${select} AND key < $3 ORDER BY key LIMIT $4`,
          [bucketId, from, upper, rows],
          `${name}-within ${this.#table}`,
        )
  }

  /** Runs a skip scan, which returns only the first key of each entry. */
  #skip(
    bucketId: number,
    from: string,
    upper: string | null,
    prefix: string,
    delimiter: string,
    skipTo: string,
    entries: number,
  ): Promise<Row[]> {
    const within = upper === null ? '' : 'AND o.key < $7'
    const at = 'strpos(substr(o.key, $3), $4) AS at'
    const values: unknown[] = [bucketId, from, Array.from(prefix).length + 1, delimiter, skipTo, entries]
    if (upper !== null) values.push(upper)
    return this.#pool.objects(
      LISTED,
      `WITH RECURSIVE walk AS (
         (
           SELECT 1 AS n, ${columnsOf('o')}, ${at} FROM ${this.#table} AS o
           WHERE o.bucket_id = $1 AND o.key >= $2 ${within} ORDER BY o.key LIMIT 1
         )
         UNION ALL
         SELECT w.n + 1, next.* FROM walk AS w CROSS JOIN LATERAL (
           SELECT ${columnsOf('o')}, ${at} FROM ${this.#table} AS o
           WHERE o.bucket_id = $1 ${within}
             AND o.key >= CASE WHEN w.at > 0 THEN left(w.key, $3 + w.at - 2) || $5 ELSE w.key || chr(1) END
           ORDER BY o.key LIMIT 1
         ) AS next
         WHERE w.n < $6
       )
       SELECT ${LISTED.columns} FROM walk ORDER BY n`,
      values,
      `${upper === null ? 'skip' : 'skip-within'} ${this.#table}`,
    )
  }
}

const columnsOf = (table: string): string =>
  LISTED.columns
    .split(', ')
    .map((column) => `${table}.${column}`)
    .join(', ')

/**
 * Returns the range of keys for a page, or null if the page is empty. `from` is inclusive. `upper` is exclusive, and
 * null for the end of the bucket.
 */
export function listBounds(
  prefix: string,
  delimiter: string,
  after: string,
): { from: string; upper: string | null; delimiter: string } | null {
  for (const text of [prefix, delimiter, after]) {
    if (!text.isWellFormed()) throw new AnvilError('InvalidArgument', 'prefix, delimiter and marker must be Unicode')
  }
  // No key contains NUL, so a prefix with NUL matches nothing.
  if (!isStorable(prefix)) return null
  const folds = isStorable(delimiter) ? delimiter : ''
  const upper = prefix === '' ? null : successor(prefix)
  const nul = after.indexOf('\0')
  const marker = nul < 0 ? after : after.slice(0, nul)
  if (marker === '' || compareKeys(marker, prefix) < 0) return { from: prefix, upper, delimiter: folds }
  if (upper !== null && compareKeys(marker, upper) >= 0) return null
  let from: string | null = following(marker)
  if (folds !== '') {
    const at = marker.indexOf(folds, prefix.length)
    // The page continues after a key (`marker`) that is inside a common prefix. An earlier page has listed that prefix,
    // so skip all its keys.
    if (at >= 0) from = successor(marker.slice(0, at + folds.length))
  }
  return from === null ? null : { from, upper, delimiter: folds }
}

/**
 * Appends the entries for these sorted rows to `entries`. Returns the key to resume at, or null if no key can follow.
 */
function fold(
  rows: (Row | KeyRow)[],
  delimiter: string,
  prefix: string,
  entries: ListEntry[],
  wanted: number,
): string | null {
  let covered: string | null = null
  let lastKey: string | null = null
  for (const row of rows) {
    const { key } = row
    if (covered !== null && key.startsWith(covered)) continue
    if (entries.length === wanted) break
    const at = delimiter === '' ? -1 : key.indexOf(delimiter, prefix.length)
    if (at >= 0) {
      covered = key.slice(0, at + delimiter.length)
      entries.push({ kind: 'prefix', prefix: covered })
    } else {
      assert('size' in row, 'an object was read without its columns')
      const { size, etag, modified_ms: modifiedMs, storage_class: storageClass, checksum } = row
      covered = null
      entries.push({
        kind: 'object',
        key,
        size,
        etag,
        modifiedMs,
        storageClass: storageClassOf(storageClass),
        checksum: checksumOf(checksum),
      })
      lastKey = key
    }
  }
  if (covered !== null) return successor(covered)
  return lastKey === null ? null : following(lastKey)
}
