/**
 * Commits a batch of new keys or parts with Postgres' COPY, straight into the tables `objects` or `parts`, and `blobs`.
 * The resulting rows must be the same as if batch.ts had committed the batch (rule `same-rows`). sql/copy-batch.sql
 * lists the steps.
 */
import type { BucketId } from '../../../shared/ids.ts'
import { asText, type Copy, type Statement } from '../../postgres/wire/prepared-call.ts'
import { CopyRows, RowArray } from '../../postgres/wire/row-encoder.ts'
import type { Session } from '../../postgres/session.ts'
import type { BucketUsage } from '../contract.ts'
import { eventKind, originsText } from '../features/events.ts'
import { compareKeys } from '../objects/keys.ts'
import { BODY_BLOB, BODY_INLINE, WRITTEN_PART_COLUMNS } from '../objects/records.ts'
import {
  answerOf,
  arrayText,
  batchBytes,
  batchParameters,
  isIncomplete,
  type Batch,
  type BatchAnswer,
} from './batch.ts'
import { newBlobOf, originsOf, type Mutation } from './mutation.ts'
import { ENCODED, encodeObject, INSERTED, STAGE_FIELDS, type Content } from './object-row.ts'
import { AFTER_COPY, BATCH_COMMENT, BEFORE_COPY, hasVersions, type ProgramName } from './programs.ts'
import { BLOB_COLUMNS } from './references.ts'

/**
 * The programs (kinds of write) that may be sent with COPY. For a new key, each of them does what COPY does: it inserts
 * one row.
 */
export const COPY_PROGRAMS: readonly ProgramName[] = ['put', 'create', 'adopt', 'putVersion', 'putPart']

/** Whether a mutation of these programs only inserts rows. Delete markers, copies and completed uploads do more. */
export const isInsert = ({ program, record, bodyFrom }: Mutation): boolean =>
  program === 'putPart' || (record !== null && bodyFrom === undefined)

const copyInto = (statement: string, table: string, columns: string): Omit<Copy, 'data'> => ({
  statement,
  text: `${BATCH_COMMENT} COPY ${table} (${columns}) FROM STDIN (FORMAT binary)`,
})

/**
 * New objects omit `modified_ms`, which defaults to the time of the transaction. Imported objects set it explicitly.
 */
const COPY_OBJECTS = copyInto('copy-objects', 'objects', ENCODED)
const COPY_IMPORTED_OBJECTS = copyInto('copy-imported-objects', 'objects', INSERTED)
const COPY_PARTS = copyInto('copy-parts', 'parts', WRITTEN_PART_COLUMNS)
const PART_FIELDS = 12
const COPY_BLOBS = copyInto('copy-blobs', 'blobs', BLOB_COLUMNS)
const BLOB_FIELDS = 7
const BLOB_ROW_BYTES = 80
const NO_ROWS = new RowArray().end()

/**
 * Commits the batch with COPY: either all rows or none. The batch's program must be in COPY_PROGRAMS, and each mutation
 * must be an insert (`isInsert`).
 * @param expectsListeners whether to queue events for notifications and replication. If this is false but a bucket
 * needs such events, the batch fails
 * @throws pg.DatabaseError if a key exists or a check refuses a row; ConnectionLost
 */
export async function sendByCopy(session: Session, batch: Batch, expectsListeners: boolean): Promise<BatchAnswer> {
  const { program, event } = batch.mutations[0]!
  const [isImport, isOfParts] = [program === 'adopt', program === 'putPart']
  const mutations = isOfParts ? batch.mutations.toSorted(compareParts) : inLockOrder(batch.mutations)
  // An import only copies objects that clients could already read, so it queues no events for notifications.
  const hasEvents = !isImport && !isOfParts
  const addsEvents = expectsListeners && hasEvents
  const usage = usageOf(mutations)
  const gained = isOfParts ? [] : [...usage.values()]
  const values = batchParameters(session, batch, usage.keys())
  values.push(
    String(addsEvents || !hasEvents),
    arrayText(gained.map(({ objects }) => objects)),
    arrayText(gained.map(({ bytes }) => bytes)),
  )

  const following: Statement[] = [isOfParts ? copyOfParts(mutations) : copyOfObjects(mutations, isImport)]
  if (mutations.some((mutation) => newBlobOf(mutation) !== null)) following.push(copyOfBlobs(mutations))
  const lacksShards = isIncomplete(mutations)
  if (addsEvents || lacksShards) {
    const origins = originsText(originsOf(mutations))
    const values = [eventKind(event), arrayText(usage.keys()), addsEvents, lacksShards, origins].map(String)
    following.push({ statement: AFTER_COPY, values, last: stageOf(mutations) })
  }
  const stage = isImport || isOfParts || hasVersions(program) ? stageOf(mutations) : NO_ROWS
  const [row] = await session.call(BEFORE_COPY, values, stage, asText, following)
  return answerOf(row!)
}

/**
 * Sorts the rows by bucket and key. COPY locks keys in the order of its rows, and all writers must use the same order
 * to avoid deadlocks. JavaScript's string comparison is faster than `compareKeys`, and gives the same order unless a
 * key contains a UTF-16 surrogate.
 */
function inLockOrder(mutations: readonly Mutation[]): Mutation[] {
  const compare = mutations.some(({ key }) => SURROGATE.test(key)) ? compareKeys : compareUnits
  return mutations.toSorted((a, b) => a.bucketId - b.bucketId || compare(a.key, b.key))
}

const SURROGATE = /[\ud800-\udfff]/
const compareUnits = (a: string, b: string): number => (a < b ? -1 : 1)

const compareParts = ({ bucketId, upload }: Mutation, other: Mutation): number =>
  bucketId - other.bucketId ||
  (upload!.id === other.upload!.id
    ? upload!.partNumber! - other.upload!.partNumber!
    : compareUnits(upload!.id, other.upload!.id))

function usageOf(mutations: readonly Mutation[]): Map<BucketId, BucketUsage> {
  const usage = new Map<BucketId, BucketUsage>()
  for (const { bucketId, record } of mutations) {
    let gained = usage.get(bucketId)
    if (gained === undefined) usage.set(bucketId, (gained = { objects: 0, bytes: 0 }))
    gained.objects++
    gained.bytes += record?.size ?? 0
  }
  return usage
}

function copyOfObjects(mutations: readonly Mutation[], isImport: boolean): Copy {
  const rows = new CopyRows(batchBytes(mutations))
  for (const { record, condition } of mutations) {
    rows.row(isImport ? STAGE_FIELDS + 1 : STAGE_FIELDS)
    encodeObject(rows, record!)
    if (isImport) rows.int8(Number(condition))
  }
  return { ...(isImport ? COPY_IMPORTED_OBJECTS : COPY_OBJECTS), data: rows.end() }
}

/** Encodes the COPY into the table `parts`. The fields must be in the order of WRITTEN_PART_COLUMNS. */
function copyOfParts(mutations: readonly Mutation[]): Copy {
  const rows = new CopyRows(batchBytes(mutations))
  for (const { bucketId, upload, columns } of mutations) {
    const part = columns as Content
    rows.row(PART_FIELDS)
    rows.int8(bucketId)
    rows.uuid(upload!.id)
    rows.int4(upload!.partNumber!)
    rows.int8(part.size)
    rows.int2(part.body)
    rows.uuid(part.content_id)
    rows.int8(part.pg_id)
    rows.int4(part.stripe_bytes)
    rows.bool(part.encrypted)
    rows.text(part.etag)
    rows.text(part.checksum)
    rows.bytea(part.data)
  }
  return { ...COPY_PARTS, data: rows.end() }
}

/** Encodes the COPY into the table `blobs`. The fields must be in the order of BLOB_COLUMNS. */
function copyOfBlobs(mutations: readonly Mutation[]): Copy {
  const rows = new CopyRows(mutations.length * BLOB_ROW_BYTES)
  for (const mutation of mutations) {
    const blob = newBlobOf(mutation)
    if (blob === null) continue
    const { bucketId, record, columns } = mutation
    rows.row(BLOB_FIELDS)
    rows.int8(bucketId)
    rows.uuid(blob.blobId)
    rows.int8(blob.pgId)
    rows.int8(record?.size ?? blob.size)
    rows.int4(blob.stripeBytes)
    rows.bool(record === null ? columns!.encrypted! : record.encryption.kind !== 'none')
    rows.int4(1)
  }
  return { ...COPY_BLOBS, data: rows.end() }
}

/** Encodes the mutations as a Postgres array of the row type `copied` (sql/copy-batch.sql). */
function stageOf(mutations: readonly Mutation[]): Buffer {
  const rows = new RowArray()
  mutations.forEach((mutation, ord) => {
    const blob = newBlobOf(mutation)
    rows.row(8)
    rows.int4(ord)
    rows.int8(mutation.missing)
    rows.int8(mutation.bucketId)
    rows.text(mutation.key)
    rows.int2(blob === null ? BODY_INLINE : BODY_BLOB)
    rows.uuid(blob?.blobId ?? null)
    rows.int8(blob?.pgId ?? null)
    rows.uuid(mutation.upload?.id ?? null)
  })
  return rows.end()
}
