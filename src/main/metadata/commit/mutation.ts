/** One change of one key on its way through the group commit. */
import type { BucketId, VersionId } from '../../../shared/ids.ts'
import type { EventOrigin, ObjectEvent, ObjectRecord } from '../contract.ts'
import type { Origins } from '../features/events.ts'
import { encodeName, encodeObject, STAGE_FIELDS } from './object-row.ts'
import { removesVersions, type ProgramName } from './programs.ts'
import type { RowArray } from '../../postgres/wire/row-array.ts'

export interface MutationResult {
  modifiedMs: number
  /** Of OUTCOME; 0 when there is nothing to tell. */
  code: number
}

export interface Mutation {
  program: ProgramName
  /** What listeners are told. */
  event: ObjectEvent['kind']
  origin?: EventOrigin | undefined
  bucketId: BucketId
  key: string
  /** null: a delete. */
  record: ObjectRecord | null
  /** Of a delete: the version that it removes, or the id for its delete marker. */
  versionId: VersionId | null
  /** ETag of If-Match, `*` for any. For what a lifecycle rule has judged: the revision of its row. */
  condition: string | null
  /** Bit i: shard i is missing. */
  missing: number | null
}

/** About how many bytes the row takes in a batch. */
export const mutationBytes = ({ key, record }: Mutation): number =>
  300 + key.length + (record === null ? 0 : 400 + (record.body.kind === 'inline' ? record.body.data.length : 0))

/**
 * Mutations with the same chain are committed one after the other: a batch writes a key only once. Removals name
 * different versions.
 */
export const chainOf = ({ program, bucketId, key, versionId }: Mutation): string =>
  removesVersions(program) ? `${bucketId}/${key}\0${versionId}` : `${bucketId}/${key}`

/** Whose requests they are, if somebody listens. */
export const originsOf = (mutations: readonly Mutation[]): Origins =>
  mutations.flatMap(({ program, bucketId, key, versionId, origin }) =>
    origin === undefined ? [] : [[bucketId, removesVersions(program) ? (versionId ?? 'null') : '', key, origin]],
  )

export function encodeMutation(
  rows: RowArray,
  ord: number,
  { bucketId, key, record, versionId, condition, missing }: Mutation,
): void {
  rows.row(STAGE_FIELDS + 3)
  rows.int4(ord)
  rows.int8(missing)
  rows.text(condition)
  if (record === null) encodeName(rows, bucketId, key, versionId)
  else encodeObject(rows, record)
}
