/** The lookups that concurrent requests share (reader.ts): their SQL, and how their rows become records. */
import { fromUuid, type BucketId } from '../../../shared/ids.ts'
import type { Pool } from '../../postgres/pool.ts'
import { shiftText, type DataRow } from '../../postgres/wire/binary-rows.ts'
import { HEAD, headOf, objectOf, WHOLE, type ObjectRow } from '../commit/object-row.ts'
import type { ObjectHead, ObjectPart, ObjectRecord, ReadRange, UploadRecord } from '../contract.ts'
import { Reader, type Lookup } from './reader.ts'
import {
  BODY_PARTS,
  objectPartOf,
  PART_COLUMNS,
  UPLOAD_COLUMNS,
  uploadOf,
  type PartRow,
  type UploadRow,
} from './records.ts'

const ofKeys = (columns: string): string => `SELECT ${columns} FROM objects WHERE bucket_id = $1 AND key = ANY($2)`

/** Objects without the bytes of inline bodies. */
const HEADS = { name: 'head', sql: ofKeys(HEAD.columns), read: HEAD.read, of: headOf }
const BODIES = { name: 'get', sql: ofKeys(WHOLE.columns), read: WHOLE.read, of: objectOf }

/** A row's revision is the id of the transaction that has written it. */
export const REVISIONS: Lookup<ObjectRow & { revision: string }, { record: ObjectRecord; revision: string }> = {
  name: 'get-revision',
  sql: ofKeys(`xmin::text, ${WHOLE.columns}`),
  read(row) {
    const [revision, rest] = shiftText(row)
    return { ...WHOLE.read(rest), revision: revision! }
  },
  of: (bucketId, row) => ({ record: objectOf(bucketId, row), revision: row.revision }),
}

/** Its keys are the ids of uploads. */
const UPLOADS: Lookup<{ key: string; fields: DataRow['fields'] }, { upload: UploadRecord; revision: string }> = {
  name: 'get-upload',
  sql: `SELECT xmin::text, ${UPLOAD_COLUMNS.replaceAll(/\w+/g, '$&::text')}
    FROM uploads WHERE bucket_id = $1 AND upload_id = ANY($2::uuid[])`,
  read: ({ fields }) => ({ key: fromUuid(fields[1]!), fields }),
  of(bucketId, { key: uploadId, fields: [revision, , key, initiator, startedMs, storageClass, attributes] }) {
    const row = [uploadId, key, initiator, Number(startedMs), storageClass, attributes] as UploadRow
    return { upload: uploadOf(bucketId, row), revision: revision! }
  },
}

/** The most parts that come with an object's row. A read of more parts is long enough to pay for a query of its own. */
const MAX_KNOWN_PARTS = 4
const OWN_PARTS = 'FROM parts WHERE bucket_id = $1 AND upload_id = o.content_id'

/**
 * An object with the parts at the beginning of a range. Its keys come from `rangeKey`. The parts are found in an index,
 * so their number does not matter.
 */
const RANGES: Lookup<{ key: string; object: ObjectRow; parts: string | null }, ObjectRecord> = {
  name: 'get-range',
  sql: `SELECT asked, CASE WHEN o.body = ${BODY_PARTS} THEN (
      SELECT json_agg(json_build_array(${PART_COLUMNS}) ORDER BY start, part_number)::text
      FROM (
        SELECT CASE kind WHEN 'bytes' THEN a WHEN 'suffix' THEN greatest(o.size - a, 0)
          ELSE (SELECT start ${OWN_PARTS} AND part_number = a) END AS first OFFSET 0
      ) AS wanted CROSS JOIN LATERAL (
        SELECT * ${OWN_PARTS} AND start <= CASE kind WHEN 'part' THEN first ELSE b END
          AND start >= (SELECT start ${OWN_PARTS} AND start <= first ORDER BY start DESC LIMIT 1)
        ORDER BY start LIMIT ${MAX_KNOWN_PARTS}
      ) AS p
    ) END, o.*
    FROM (
      SELECT asked, split_part(asked, ' ', 1) AS kind, split_part(asked, ' ', 2)::int8 AS a,
        split_part(asked, ' ', 3)::int8 AS b FROM unnest($2) AS asked
    ) AS r CROSS JOIN LATERAL (
      SELECT ${WHOLE.columns} FROM objects WHERE bucket_id = $1 AND key = substr(asked, strpos(asked, '/') + 1) LIMIT 1
    ) AS o`,
  read(row) {
    const [key, afterKey] = shiftText(row)
    const [parts, rest] = shiftText(afterKey)
    return { key: key!, parts, object: WHOLE.read(rest) }
  },
  of(bucketId, { object, parts }) {
    const record = objectOf(bucketId, object)
    if (parts !== null && record.body.kind === 'parts')
      record.body.knownParts = (JSON.parse(parts) as JsonPart[]).map(partOfJson)
    return record
  },
}

/** A `PartRow` in JSON: a uuid has dashes, and bytes are `\x` and hex digits. */
type JsonPart = { [Field in keyof PartRow]: Field extends '9' ? string | null : PartRow[Field] }

function partOfJson(json: JsonPart): ObjectPart {
  const row = [...json] as PartRow
  row[6] = fromUuid(json[6])
  row[9] = json[9] === null ? null : Buffer.from(json[9].slice(2), 'hex')
  return objectPartOf(row)
}

const END = Number.MAX_SAFE_INTEGER

/** Returns `KIND A B /KEY`. A is the first byte, the length of a suffix, or a part number. B is the last byte. */
function rangeKey(key: string, range: Exclude<ReadRange, { kind: 'whole' }>): string {
  const [a, b] =
    range.kind === 'bytes'
      ? [range.first, range.last ?? END]
      : [range.kind === 'suffix' ? range.length : range.partNumber, END]
  // A number beyond int8 would fail the query for all who share it.
  return `${range.kind} ${Math.min(a, END)} ${Math.min(b, END)} /${key}`
}

/** Prepares the statements of the lookups. Run it on each new connection that they use. */
export const LOOKUP_SETUP = [
  // A plan for each batch would cost more than the lookups.
  'SET plan_cache_mode = force_generic_plan',
  // Only an index scan finds the first parts of a range without reading all that follow.
  'SET enable_bitmapscan = off',
  "SET bytea_output = 'hex'",
  ...[HEADS, BODIES, REVISIONS, UPLOADS, RANGES].map(({ name, sql }) => `PREPARE "${name}" (int8, text[]) AS ${sql}`),
].join('; ')

type Finder<Found> = { get(bucketId: BucketId, key: string): Promise<Found | null> }

export interface Lookups {
  heads: Finder<ObjectHead>
  object(bucketId: BucketId, key: string, range?: ReadRange): Promise<ObjectRecord | null>
  revisions: Finder<{ record: ObjectRecord; revision: string }>
  uploads: Finder<{ upload: UploadRecord; revision: string }>
}

/** `lanes` is the number of queries of one kind that may run at the same time. */
export function createLookups(pool: Pool, lanes: number): Lookups {
  const bodies = new Reader(pool, lanes, BODIES)
  const ranges = new Reader(pool, lanes, RANGES)
  const uploads = new Reader(pool, lanes, UPLOADS)
  return {
    heads: new Reader(pool, lanes, HEADS),
    object: (bucketId, key, range) =>
      range === undefined || range.kind === 'whole'
        ? bodies.get(bucketId, key)
        : ranges.get(bucketId, rangeKey(key, range)),
    revisions: new Reader(pool, lanes, REVISIONS),
    uploads: {
      // A malformed id would fail the query for all who share it.
      get: (bucketId, id) => (/^[\da-f]{32}$/.test(id) ? uploads.get(bucketId, id) : Promise.resolve(null)),
    },
  }
}
