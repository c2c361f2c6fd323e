/**
 * Lists versions and delete markers, sorted by key and then newest first. It merges `objects` and `object_versions`,
 * which both have this order. As in listing.ts, a page begins as a range scan. If most keys fall into common prefixes,
 * a skip scan jumps past them in the database.
 */
import type { VersionId } from '../../../shared/ids.ts'
import type { VersionEntry, VersionListRequest, VersionPage } from '../contract.ts'
import { isStorable, successor } from './keys.ts'
import { listBounds } from './listing.ts'
import type { Pool } from '../../postgres/pool.ts'
import { checksumOf, storageClassOf } from './records.ts'

const FIRST_CHUNK_ROWS = 64
const MAX_CHUNK_ROWS = 1024
/** The maximum number of common prefixes from one skip scan, the query that jumps past each prefix. */
const SKIP_ENTRIES = 256
/**
 * If a range scan yields fewer entries than this fraction of its rows, most keys share common prefixes. The listing
 * then switches to a skip scan, which jumps past each prefix.
 */
const SKIP_BELOW = 0.25
/**
 * Versions of a key are sorted by `sequence`. Current versions have no such column, and get this value to sort first.
 */
const CURRENT = -(2 ** 53)
/** An id has a time only if that is after this moment, and so close to the time of its version. */
const FIRST_ID_MS = Date.UTC(2025, 0, 1)
const ID_SKEW_MS = 3_600_000

type Row = [
  key: string,
  sequence: number,
  versionId: VersionId | null,
  isMarker: boolean,
  size: number,
  etag: string,
  modifiedMs: number,
  storageClass: string | null,
  checksum: string | null,
]

/** A position in the listing. The listing continues with the first row at or after it. */
interface Place {
  key: string
  sequence: number
}

/** Returns one page of versions. @throws AnvilError InvalidArgument for text that is not Unicode */
export async function listVersions(pool: Pool, request: VersionListRequest): Promise<VersionPage> {
  const { bucketId, prefix, keyAfter, limit } = request
  const bounds = listBounds(prefix, request.delimiter, keyAfter)
  if (limit <= 0 || bounds === null) return { entries: [], truncated: false }
  const { upper, delimiter } = bounds
  const skipTo = delimiter === '' ? null : successor(delimiter)
  const within = await placeAfter(pool, request)
  const wanted = limit + 1
  const entries: VersionEntry[] = []
  let from: Place | null = within ?? { key: bounds.from, sequence: CURRENT }
  /**
   * The key of the previous row, which may be on the previous page. Versions are sorted newest first. So if a row's key
   * differs from `lastKey`, that row is the latest version of its key.
   */
  let lastKey = from.sequence === CURRENT ? null : from.key
  let chunkRows = delimiter === '' ? wanted : Math.min(wanted, FIRST_CHUNK_ROWS)
  while (from !== null && entries.length < wanted) {
    const rows = await range(pool, bucketId, from, upper, chunkRows)
    const before = entries.length
    let covered: string | null = null
    for (const row of rows) {
      const [key, sequence] = row
      if (covered !== null && key.startsWith(covered)) continue
      if (entries.length === wanted) break
      const at = delimiter === '' ? -1 : key.indexOf(delimiter, prefix.length)
      covered = at < 0 ? null : key.slice(0, at + delimiter.length)
      entries.push(covered === null ? entryOf(row, key !== lastKey) : { kind: 'prefix', prefix: covered })
      lastKey = key
      from = covered === null ? { key, sequence: sequence + 1 } : placeOf(successor(covered))
    }
    if (rows.length < chunkRows) break
    if (
      skipTo !== null &&
      covered !== null &&
      entries.length < wanted &&
      entries.length - before < rows.length * SKIP_BELOW
    ) {
      if (from !== null) from = await skip(pool, request, { from: from.key, upper, delimiter, skipTo }, entries, wanted)
      chunkRows = FIRST_CHUNK_ROWS
    } else chunkRows = Math.min(chunkRows * 4, MAX_CHUNK_ROWS)
  }
  const truncated = entries.length > limit
  return { entries: truncated ? entries.slice(0, limit) : entries, truncated }
}

const placeOf = (key: string | null): Place | null => (key === null ? null : { key, sequence: CURRENT })

/** Returns where the page begins if the request continues after a version. */
async function placeAfter(
  pool: Pool,
  { bucketId, prefix, delimiter, keyAfter, versionAfter }: VersionListRequest,
): Promise<Place | null> {
  if (versionAfter === undefined || !isStorable(keyAfter) || !keyAfter.startsWith(prefix)) return null
  // `keyAfter` is inside a common prefix that an earlier page has listed, so none of its versions are listed.
  if (delimiter !== '' && keyAfter.includes(delimiter, prefix.length)) return null
  const named = `bucket_id = $1 AND key = $2 AND version_id ${versionAfter === null ? 'IS NULL' : '= $3'}`
  const [row] = await pool.query<[number]>(
    `SELECT ${CURRENT}::int8 FROM objects WHERE ${named} UNION ALL SELECT sequence FROM object_versions WHERE ${named}`,
    versionAfter === null ? [bucketId, keyAfter] : [bucketId, keyAfter, versionAfter],
  )
  if (row !== undefined) return { key: keyAfter, sequence: row[0] + 1 }
  return { key: keyAfter, sequence: await sequenceAfterDeleted(pool, bucketId, keyAfter, versionAfter) }
}

/**
 * Finds the position of a deleted version by the time in its id: behind the leading versions that are newer. The id
 * `null` and those of imported versions have no time, so the listing then goes on with the newest version of the key.
 */
async function sequenceAfterDeleted(pool: Pool, bucketId: number, key: string, id: VersionId | null): Promise<number> {
  const madeMs = id?.[12] === '7' ? Number.parseInt(id.slice(0, 12), 16) : 0
  if (madeMs < FIRST_ID_MS) return CURRENT
  // A version is committed a little after its id is made. So ids are compared with ids, where they have a time.
  const idMs = `('x' || encode(substr(uuid_send(version_id), 1, 6), 'hex'))::bit(48)::int8`
  const isOlder = `CASE WHEN abs(${idMs} - modified_ms) < ${ID_SKEW_MS} THEN version_id < $4 ELSE modified_ms <= $3 END`
  const ofKey = 'bucket_id = $1 AND key = $2'
  const [row] = await pool.query<[isCurrentOlder: boolean | null, newest: number | null, firstOlder: number | null]>(
    `SELECT (SELECT ${isOlder} FROM objects WHERE ${ofKey}), (SELECT min(sequence) FROM object_versions WHERE ${ofKey}),
       (SELECT sequence FROM object_versions WHERE ${ofKey} AND ${isOlder} ORDER BY sequence LIMIT 1)`,
    [bucketId, key, madeMs, id],
  )
  const [isCurrentOlder, newest, firstOlder] = row!
  return (isCurrentOlder ?? firstOlder === newest) ? CURRENT : (firstOlder ?? Number.MAX_SAFE_INTEGER)
}

function range(
  pool: Pool,
  bucketId: number,
  { key, sequence }: Place,
  upper: string | null,
  rows: number,
): Promise<Row[]> {
  const within = upper === null ? '' : 'AND key < $5'
  const columns = 'size, etag, modified_ms, storage_class, checksum'
  return pool.query<Row>(
    `(SELECT key, ${CURRENT}::int8 AS sequence, version_id, false, ${columns} FROM objects
      WHERE bucket_id = $1 AND key >= $2 AND (key > $2 OR $3::int8 <= ${CURRENT}) ${within} ORDER BY key LIMIT $4)
     UNION ALL
     (SELECT key, sequence, version_id, delete_marker, ${columns} FROM object_versions
      WHERE bucket_id = $1 AND (key, sequence) >= ($2, $3::int8) ${within} ORDER BY key, sequence LIMIT $4)
     ORDER BY key, sequence LIMIT $4`,
    upper === null ? [bucketId, key, sequence, rows] : [bucketId, key, sequence, rows, upper],
    upper === null ? 'versions' : 'versions-within',
  )
}

/**
 * Runs a skip scan: adds the common prefixes from `from` on, until it meets a key that is in no common prefix. Returns
 * the position to resume at, or null if nothing follows.
 */
async function skip(
  pool: Pool,
  { bucketId, prefix }: VersionListRequest,
  { from, upper, delimiter, skipTo }: { from: string; upper: string | null; delimiter: string; skipTo: string },
  entries: VersionEntry[],
  wanted: number,
): Promise<Place | null> {
  const least = (start: string): string => {
    const first = (table: string): string =>
      `(
         SELECT t.key FROM ${table} AS t
         WHERE t.bucket_id = $1 AND t.key >= ${start} ${upper === null ? '' : 'AND t.key < $7'} ORDER BY t.key LIMIT 1
       )`
    return `least(${first('objects')}, ${first('object_versions')})`
  }
  const asked = Math.min(wanted - entries.length, SKIP_ENTRIES)
  const values: unknown[] = [bucketId, from, Array.from(prefix).length + 1, delimiter, skipTo, asked]
  const rows = await pool.query<[string | null]>(
    `WITH RECURSIVE walk AS (
       SELECT 1 AS n, ${least('$2')} AS key
       UNION ALL
       SELECT n + 1, ${least('left(w.key, $3 + strpos(substr(w.key, $3), $4) - 2) || $5::text')} FROM walk AS w
       WHERE n < $6 AND strpos(substr(w.key, $3), $4) > 0
     )
     SELECT key FROM walk ORDER BY n`,
    upper === null ? values : [...values, upper],
    upper === null ? 'skip-versions' : 'skip-versions-within',
  )
  for (const [key] of rows) {
    if (key === null) return null
    const at = key.indexOf(delimiter, prefix.length)
    if (at < 0) return placeOf(key)
    entries.push({ kind: 'prefix', prefix: key.slice(0, at + delimiter.length) })
  }
  const last = entries.at(-1)
  return placeOf(last?.kind === 'prefix' ? successor(last.prefix) : from)
}

function entryOf(
  [key, , versionId, isMarker, size, etag, modifiedMs, storageClass, checksum]: Row,
  isLatest: boolean,
): VersionEntry {
  const shared = { key, versionId, isLatest, modifiedMs }
  return isMarker
    ? { kind: 'marker', ...shared }
    : {
        kind: 'version',
        ...shared,
        size,
        etag,
        storageClass: storageClassOf(storageClass),
        checksum: checksumOf(checksum),
      }
}
