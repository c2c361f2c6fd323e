/**
 * Defines the columns of the table `objects` in one place. The binary encoding of rows, the column lists of SQL
 * statements, and the conversion of rows to records are all derived from this definition.
 *
 * A new column needs a migration, a field of ObjectRecord, and two lines here: one in CONTENT, which writes it, and one
 * in `headOf`, which reads it. COPY does not convert values, so the type in CONTENT must be the column's.
 */
import type { BucketId } from '../../../shared/ids.ts'
import { DECODE, type DataRow } from '../../postgres/wire/binary-rows.ts'
import type { ObjectHead, ObjectRecord, Retention } from '../contract.ts'
import {
  attributesColumn,
  attributesOf,
  bodyNumber,
  bodyOf,
  checksumColumn,
  checksumOf,
  contentId,
  groupHint,
  inlineData,
  NOT_ENCRYPTED,
  partCount,
  storageClassColumn,
  storageClassOf,
  stripeBytes,
  tagsColumn,
  tagsOf,
  withData,
} from '../objects/records.ts'
import type { RowEncoder } from '../../postgres/wire/row-encoder.ts'

/** Writes a value of a record as a field of a row. */
type Encode = (rows: RowEncoder, record: ObjectRecord) => void
type ColumnType = keyof typeof DECODE
type Value<Type extends ColumnType> = Parameters<RowEncoder[Type]>[0]

// One encoder factory for each column type. A single generic closure would be slower, because V8 could not tell which
// method it calls. This code runs for every field of every PUT.
const ENCODE: { [Type in ColumnType]: (of: (record: ObjectRecord) => Value<Type>) => Encode } = {
  bool: (of) => (rows, record) => rows.bool(of(record)),
  int2: (of) => (rows, record) => rows.int2(of(record)),
  int4: (of) => (rows, record) => rows.int4(of(record)),
  int8: (of) => (rows, record) => rows.int8(of(record)),
  uuid: (of) => (rows, record) => rows.uuid(of(record)),
  text: (of) => (rows, record) => rows.text(of(record)),
  bytea: (of) => (rows, record) => rows.bytea(of(record)),
}

const column = <Type extends ColumnType, Of extends (record: ObjectRecord) => Value<Type>>(
  type: Type,
  of: Of,
): { type: Type; of: Of; encode: Encode } => ({ type, of, encode: ENCODE[type](of) })

/** The database stores a retention mode as its index in this array. */
export const RETENTION_MODES: readonly Retention['mode'][] = ['GOVERNANCE', 'COMPLIANCE']

/**
 * The columns of `objects` that a write supplies, besides bucket and key. Each has its Postgres type, and a function
 * that takes its value from the record. `modified_ms` is not here, because the database sets it.
 */
const CONTENT = {
  size: column('int8', ({ size }) => size),
  content_id: column('uuid', ({ body }) => contentId(body)),
  pg_id: column('int8', ({ body }) => groupHint(body)),
  stripe_bytes: column('int4', ({ body }) => stripeBytes(body)),
  part_count: column('int4', ({ body }) => partCount(body)),
  body: column('int2', ({ body }) => bodyNumber(body)),
  encrypted: column('bool', ({ encryption }) => encryption.kind !== 'none'),
  etag: column('text', ({ etag }) => etag),
  storage_class: column('text', ({ storageClass }) => storageClassColumn(storageClass)),
  checksum: column('text', ({ checksum }) => checksumColumn(checksum)),
  attributes: column('text', (record) => attributesColumn(record)),
  version_id: column('uuid', ({ versionId }) => versionId),
  tags: column('text', ({ tags }) => tagsColumn(tags)),
  retention_mode: column('int2', ({ retention }) =>
    retention === null ? null : RETENTION_MODES.indexOf(retention.mode),
  ),
  retain_until_ms: column('int8', ({ retention }) => retention?.untilMs ?? null),
  legal_hold: column('bool', ({ legalHold }) => legalHold || null),
  data: column('bytea', ({ body }) => inlineData(body)),
}

export type Content = { [Name in keyof typeof CONTENT]: ReturnType<(typeof CONTENT)[Name]['of']> }
/** A row of `objects` as queries return it. It has no bucket id, because the caller already knows the bucket. */
export type ObjectRow = Content & { key: string; modified_ms: number }
export type ObjectColumn = keyof ObjectRow

const NAMES = Object.keys(CONTENT) as (keyof Content)[]
const COLUMNS = Object.values(CONTENT)

/** The columns that `encodeObject` writes. */
export const ENCODED = ['bucket_id', 'key', ...NAMES].join(', ')

/** The columns for `INSERT INTO objects (…)`. */
export const INSERTED = `${ENCODED}, modified_ms`

/**
 * Returns a SELECT list of the columns of CONTENT. A column named in `expressions` is replaced by that SQL expression.
 */
export const contentWith = (expressions: Partial<Record<keyof Content, string>>): string =>
  NAMES.map((name) => expressions[name] ?? name).join(', ')

/** The columns that a row keeps when it moves between `objects` and `object_versions`, besides bucket and key. */
export const MOVED_COLUMNS: readonly string[] = [...NAMES, 'modified_ms']

/** A SET list that copies the columns of CONTENT from the row `from`. */
export const contentFrom = (from: string): string => NAMES.map((name) => `${name} = ${from}.${name}`).join(', ')

/**
 * SQL that declares the object's columns in a staged row. A staged row is one element of the array in which a batch is
 * sent to Postgres.
 */
export const STAGE_COLUMNS = [
  'bucket_id int8',
  'key text COLLATE "C"',
  ...NAMES.map((name) => `${name} ${CONTENT[name].type}`),
].join(', ')
export const STAGE_FIELDS = 2 + NAMES.length

/** Encodes an object as a row of a batch. The fields are in the order of STAGE_COLUMNS. */
export function encodeObject(rows: RowEncoder, record: ObjectRecord): void {
  rows.int8(record.bucketId)
  rows.text(record.key)
  for (const { encode } of COLUMNS) encode(rows, record)
}

/** Encodes a row of a batch that is no whole object, such as a delete. Columns without a value are null. */
export function encodeColumns(rows: RowEncoder, bucketId: BucketId, key: string, values: Partial<Content>): void {
  rows.int8(bucketId)
  rows.text(key)
  for (const name of NAMES) {
    const [{ type }, value = null] = [CONTENT[name], values[name]]
    if (value === null) rows.null(type)
    else rows[type](value as never)
  }
}

const typeOf = (name: ObjectColumn): ColumnType =>
  name === 'key' ? 'text' : name === 'modified_ms' ? 'int8' : CONTENT[name].type

/** A SELECT list, and the decoder of its rows. */
export interface Selection<Name extends ObjectColumn> {
  columns: string
  read(row: DataRow): Pick<ObjectRow, Name>
}

export function selection<Name extends ObjectColumn>(...names: Name[]): Selection<Name> {
  const decoders = names.map((name) => DECODE[typeOf(name)])
  // A template for each row. Copying an object that has all fields is faster than adding the fields one by one.
  const nulls: Record<string, unknown> = { ...Object.fromEntries(names.map((name) => [name, null])) }
  return {
    columns: names.join(', '),
    read({ bytes, start }) {
      const row = { ...nulls }
      for (let i = 0, at = start; i < names.length; i++) {
        const length = bytes.readInt32BE(at)
        at += 4
        if (length >= 0) row[names[i]!] = decoders[i]!(bytes, at, at + length)
        if (length > 0) at += length
      }
      return row as Pick<ObjectRow, Name>
    },
  }
}

type HeadColumn = Exclude<ObjectColumn, 'data'>
/** All columns except the bytes of inline bodies, which Postgres keeps outside the row. */
export const HEAD: Selection<HeadColumn> = selection('key', 'modified_ms', ...NAMES.filter((name) => name !== 'data'))
export const WHOLE: Selection<ObjectColumn> = selection('key', 'modified_ms', ...NAMES)

export function headOf(bucketId: BucketId, row: Pick<ObjectRow, HeadColumn>): ObjectHead {
  const { h, u, e, a, p } = attributesOf(row.attributes)
  const head: ObjectHead = {
    bucketId,
    key: row.key,
    versionId: row.version_id,
    size: row.size,
    etag: row.etag,
    modifiedMs: row.modified_ms,
    storageClass: storageClassOf(row.storage_class),
    headers: h ?? {},
    userMetadata: u ?? {},
    tags: tagsOf(row.tags),
    retention:
      row.retention_mode === null
        ? null
        : { mode: RETENTION_MODES[row.retention_mode]!, untilMs: row.retain_until_ms ?? 0 },
    legalHold: row.legal_hold ?? false,
    checksum: checksumOf(row.checksum),
    encryption: e ?? NOT_ENCRYPTED,
    body: bodyOf(row.body, row.content_id, row.size, row.pg_id, row.stripe_bytes, row.part_count),
  }
  if (a !== undefined) head.acl = a
  if (p !== undefined) head.replication = p
  return head
}

export function objectOf(bucketId: BucketId, row: ObjectRow): ObjectRecord {
  const head = headOf(bucketId, row)
  head.body = withData(head.body, row.data)
  return head as ObjectRecord
}
