/** A mutation is one write or delete of one key, upload or part. group-commit.ts commits them in batches. */
import type { BucketId, UploadId, VersionId } from '../../../shared/ids.ts'
import type { BlobLayout, EventOrigin, ObjectEvent, ObjectRecord } from '../contract.ts'
import type { Origins } from '../features/events.ts'
import { BODY_BLOB } from '../objects/records.ts'
import { encodeColumns, encodeObject, STAGE_FIELDS, type Content } from './object-row.ts'
import { removesVersions, type ProgramName } from './programs.ts'
import type { RowArray } from '../../postgres/wire/row-encoder.ts'

export interface MutationResult {
  modifiedMs: number
  /** A code of OUTCOME (outcome.ts), or 0 if the row was committed normally. */
  code: number
  /** The version that was changed, if the mutation was for whichever is the current one. */
  versionId: VersionId | null
}

export interface Mutation {
  program: ProgramName
  /** The kind of event that is queued for this change, if the bucket has notifications or replication. */
  event: ObjectEvent['kind']
  origin?: EventOrigin | undefined
  bucketId: BucketId
  key: string
  /** The object to write. It is null for all other mutations. */
  record: ObjectRecord | null
  /** What a mutation without a record writes: the columns of a part or an upload, or tags. */
  columns?: Partial<Content>
  /**
   * Where the object's body is from, unless it is new. A copy shares the blob or manifest of its `source`, and a
   * completed `upload` gives its parts to the object.
   */
  bodyFrom?: 'source' | 'upload' | undefined
  /** The upload that is created or completed, or that gets a part. `details` is JSON for sql/uploads.sql. */
  upload?: { id: UploadId; partNumber?: number; details?: string } | undefined
  /** The version that is removed or changed, or the id for its delete marker. */
  versionId: VersionId | null
  /**
   * An extra argument whose meaning depends on `program`, the kind of write. For If-Match, it is the ETag, or `*` for
   * any object. For If-None-Match, it is MUST_BE_ABSENT, or ETags separated by commas. For a lifecycle rule or a
   * rewrite, it is the revision of the row that was read. For an import or a replica, it is the object's modification
   * time. For the tags of a version, any text stands for the current version.
   */
  condition: string | null
  /** A bit mask of the shards that were not stored: bit i stands for shard i. It is null if none is missing. */
  missing: number | null
}

/** Estimates how many bytes the mutation takes in a batch. */
export const mutationBytes = ({ key, condition, record, columns, upload }: Mutation): number =>
  340 +
  key.length +
  (condition?.length ?? 0) +
  (upload?.details?.length ?? 0) +
  (columns === undefined ? 0 : 400 + (columns.data ?? columns.tags ?? columns.attributes ?? '').length) +
  (record === null ? 0 : 400 + (record.body.kind === 'inline' ? record.body.data.length : 0))

/** The blob whose shards were written for this mutation, or null if there is none. */
export function newBlobOf({ record, columns, bodyFrom }: Mutation): BlobLayout | null {
  if (record !== null) return record.body.kind === 'blob' && bodyFrom === undefined ? record.body.blob : null
  if (columns?.body !== BODY_BLOB) return null
  const { content_id: blobId, pg_id: pgId, size, stripe_bytes: stripeBytes } = columns
  return { blobId, pgId, size, stripeBytes } as BlobLayout
}

/** All mutations of a batch are of one kind. */
export const kindOf = ({ program, event, bodyFrom }: Mutation): string =>
  bodyFrom === undefined ? `${program} ${event}` : `${program} ${event} ${bodyFrom}`

/**
 * Returns the name of the queue (chain) in which a mutation waits. The mutations of one chain write the same row, and
 * take effect in order. Removals of different versions have different chains.
 */
export function chainOf({ program, bucketId, key, versionId, record, upload }: Mutation): string {
  if (upload !== undefined && record === null) return `${bucketId}\0${upload.id}/${upload.partNumber}`
  return removesVersions(program) ? `${bucketId}/${key}\0${versionId}` : `${bucketId}/${key}`
}

/**
 * Lists which client request caused each mutation, so that notifications can name the request. Mutations without such a
 * request (`origin`) are left out.
 */
export const originsOf = (mutations: readonly Mutation[]): Origins =>
  mutations.flatMap(({ program, bucketId, key, versionId, origin }) =>
    origin === undefined ? [] : [[bucketId, removesVersions(program) ? (versionId ?? 'null') : '', key, origin]],
  )

/** Encodes a row of the type `staged` (sql/commit-batch.sql). */
export function encodeMutation(rows: RowArray, ord: number, turn: number, mutation: Mutation): void {
  const { bucketId, key, record, columns, upload, versionId, condition, missing } = mutation
  rows.row(STAGE_FIELDS + 7)
  rows.int4(ord)
  rows.int2(turn)
  rows.int8(missing)
  rows.text(condition)
  rows.uuid(upload?.id ?? null)
  rows.int4(upload?.partNumber ?? null)
  rows.jsonb(upload?.details ?? null)
  if (record === null) encodeColumns(rows, bucketId, key, { ...columns, version_id: versionId })
  else encodeObject(rows, record)
}
