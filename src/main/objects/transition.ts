/**
 * Moves an object to another storage class. Each of its blobs is re-encoded into a placement group of that class. A
 * blob that a copy shares stays with that copy, and the object gets a new one (rule `own-class`).
 *
 * The object gets its new class last. So after a crash, the lifecycle rule finds it again, and only the rest moves.
 */
import { AnvilError, assert } from '../../shared/errors.ts'
import type { BlobId } from '../../shared/ids.ts'
import type { BlobChange, BlobRow, MovingRow } from '../metadata/contract.ts'
import { reencodeBlob } from '../placement/reencode-blob.ts'
import { BlobRangeSource } from './body-source.ts'
import { openBody, unspecifiedBody } from './body-writer.ts'
import { isRefusal } from './commit-sealed.ts'
import type { TransitionRequest } from './contract.ts'
import { openDataKey } from './encryption.ts'
import type { MultipartOptions } from './multipart.ts'

const PARTS_PAGE = 1000
/** A blob is tried again if its new group was closed, or if repair or a copy has changed its row meanwhile. */
const MAX_ATTEMPTS = 3

/** Returns false if the object has changed meanwhile, or if `signal` has ended the work. */
export async function transitionObject(options: MultipartOptions, request: TransitionRequest): Promise<boolean> {
  const { transitions, parts } = options.metadata
  const { bucket, record, storageClass, signal } = request
  const { body } = record
  const row: MovingRow = { ...request.row, bucketId: bucket.id }
  if (body.kind === 'inline') return transitions.setClass(row, storageClass)
  if (body.kind === 'blob') return moveBlob(options, request, row, body.blob.blobId, { storageClass })
  const own = await transitions.ownParts(row)
  if (own === null) return false
  row.revision = own.revision
  for (let after = 0; ;) {
    const page = await parts.list(bucket.id, own.uploadId, after, PARTS_PAGE)
    for (const { partNumber, body: part } of page) {
      if (signal.aborted) return false
      if (part.kind === 'blob' && !(await moveBlob(options, request, row, part.blob.blobId, { partNumber })))
        return false
    }
    if (page.length < PARTS_PAGE) return transitions.setClass(row, storageClass)
    after = page.at(-1)!.partNumber
  }
}

type Commit = (to: BlobChange['to'], missing: BlobChange['missing']) => Promise<boolean>

async function moveBlob(
  options: MultipartOptions,
  request: TransitionRequest,
  row: MovingRow,
  blobId: BlobId,
  of: BlobChange['of'],
): Promise<boolean> {
  const { metadata, groups } = options
  const { storageClass, pace, under } = request
  for (let attempt = 1; attempt <= MAX_ATTEMPTS; attempt++) {
    const from = await metadata.blobs.get(row.bucketId, blobId)
    if (from === null || from.references === 0) return false
    if ((await groups.ensure(from.pgId)).storageClass === storageClass)
      return 'partNumber' in of || metadata.transitions.setClass(row, storageClass)
    const commit: Commit = (to, missing) => metadata.transitions.changeBlob(row, { from, to, missing, of, under })
    if (from.references > 1) return copyBlob(options, request, from, commit)
    let outcome = 'refused' as 'refused' | 'changed'
    const isMoved = await reencodeBlob({ ...options, pace }, from, {
      storageClass,
      work: 'planned',
      admits: (group) => group.storageClass === storageClass,
      async commit(pgId, missing) {
        try {
          if (await commit({ ...from, pgId }, missing)) return 'moved'
          return (outcome = 'changed')
        } catch (error) {
          if (!isRefusal(error)) throw error
          return 'refused'
        }
      },
    })
    if (isMoved) return true
    if (outcome === 'changed' && (await isUnchanged(options, from))) return false
  }
  throw new AnvilError('MetadataUnavailable', `no placement group of ${storageClass} has taken blob ${blobId}`)
}

async function isUnchanged({ metadata }: MultipartOptions, before: BlobRow): Promise<boolean> {
  const now = await metadata.blobs.get(before.bucketId, before.blobId)
  return now?.pgId === before.pgId && now.references === before.references
}

/** The id of a blob is an input of its encryption, so the bytes are decrypted and encrypted again. */
async function copyBlob(
  options: MultipartOptions,
  { bucket, record: { encryption }, storageClass, pace }: TransitionRequest,
  from: BlobRow,
  commit: Commit,
): Promise<boolean> {
  const { k, m } = options.groups.slots.of(storageClass).plan ?? { k: 1, m: 0 }
  await pace.take((from.size * (k + m)) / k, 'planned')
  const dataKey = openDataKey(bucket, encryption, null, options.keys)
  const target = { bucketId: bucket.id, dataKey, encryption: encryption.kind, storageClass }
  const writer = await openBody(options, target, unspecifiedBody(from.size, null))
  try {
    await writer.takeFrom(await new BlobRangeSource(options, bucket.id, from, dataKey, 0, from.size).openToCopy())
  } catch (error) {
    writer.abort()
    throw error
  }
  return writer.commit(({ body, missing }) => {
    assert(body.kind === 'blob', 'the copy of a blob is too large for a row')
    return commit(body.blob, missing)
  })
}
