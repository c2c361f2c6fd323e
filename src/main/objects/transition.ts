/**
 * Moves an object to another storage class. Each of its blobs is re-encoded into a placement group of that class. A
 * blob that a copy shares stays with that copy, and the object gets a new one (rule `own-class`).
 *
 * The object gets its new class last. So after a crash, the lifecycle rule finds it again, and only the rest moves.
 */
import { AnvilError, assert } from '../../shared/errors.ts'
import type { BlobId } from '../../shared/ids.ts'
import { nativeError, nativeErrorKind } from '../../shared/native.ts'
import type { BlobChange, BlobRow, MovingRow } from '../metadata/contract.ts'
import { protectsLike } from '../placement/class-plan.ts'
import { reencodeBlob } from '../placement/reencode-blob.ts'
import { BlobRangeSource } from './body-source.ts'
import { openBody, unspecifiedBody } from './body-writer.ts'
import { isRefusal } from './commit-sealed.ts'
import type { TransitionOutcome, TransitionRequest } from './contract.ts'
import { openDataKey } from './encryption.ts'
import type { MultipartOptions } from './multipart.ts'

const PARTS_PAGE = 1000
/** A blob is tried again if its row, its old group or its new group has changed meanwhile. */
const MAX_ATTEMPTS = 5

const outcomeOf = (isDone: boolean): TransitionOutcome => (isDone ? 'moved' : 'changed')

export async function transitionObject(
  options: MultipartOptions,
  request: TransitionRequest,
): Promise<TransitionOutcome> {
  const { transitions, parts } = options.metadata
  const { bucket, record, storageClass } = request
  const { body } = record
  const row: MovingRow = { ...request.row, bucketId: bucket.id }
  if (body.kind === 'inline') return outcomeOf(await transitions.setClass(row, storageClass))
  if (body.kind === 'blob') return moveBlob(options, request, row, body.blob.blobId, { storageClass })
  const own = await transitions.ownParts(row)
  if (own === null) return 'changed'
  row.revision = own.revision
  for (let after = 0; ;) {
    const page = await parts.list(bucket.id, own.uploadId, after, PARTS_PAGE)
    for (const { partNumber, body: part } of page) {
      const outcome =
        part.kind === 'blob' ? await moveBlob(options, request, row, part.blob.blobId, { partNumber }) : 'moved'
      if (outcome !== 'moved') return outcome
    }
    if (page.length < PARTS_PAGE) return outcomeOf(await transitions.setClass(row, storageClass))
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
): Promise<TransitionOutcome> {
  const { metadata, groups } = options
  const { storageClass, under } = request
  for (let attempt = 1; attempt <= MAX_ATTEMPTS; attempt++) {
    const from = await metadata.blobs.get(row.bucketId, blobId)
    if (from === null || from.references === 0) return 'changed'
    const group = await groups.ensure(from.pgId)
    if (group.storageClass === storageClass)
      return outcomeOf('partNumber' in of || (await metadata.transitions.setClass(row, storageClass)))
    try {
      const outcome = await writeBlob(options, request, from, (to, missing) =>
        metadata.transitions.changeBlob(row, { from, to, missing, of, under }),
      )
      if (outcome !== 'retry') return outcome
    } catch (error) {
      if (attempt === MAX_ATTEMPTS || !(await wasOutdated(options, from, group.generation, error))) throw error
    }
  }
  throw new AnvilError('MetadataUnavailable', `no placement group of ${storageClass} has taken blob ${blobId}`)
}

async function writeBlob(
  options: MultipartOptions,
  request: TransitionRequest,
  from: BlobRow,
  commit: Commit,
): Promise<TransitionOutcome | 'retry'> {
  const { groups } = options
  const { storageClass, pace, signal } = request
  // An upload must take the drives that are there. A transition can wait until they protect the blob as usual.
  const usual = await request.usualCode(storageClass)
  const mayWrite = (): boolean => {
    const { name, plan, isOnKind, parity } = groups.slots.of(storageClass)
    if (signal.aborted || name !== storageClass || !isOnKind || plan === null || usual === null) return false
    return groups.allowedCode !== null && protectsLike(plan, { ...usual, m: Math.min(usual.m, parity) })
  }
  if (!mayWrite()) return 'waits'
  if (from.references > 1) return copyBlob(options, request, from, { mayWrite, commit })
  let outcome = 'refused' as 'refused' | 'changed'
  const isMoved = await reencodeBlob({ ...options, pace }, from, {
    storageClass,
    allowsCopies: true,
    work: 'planned',
    admits: mayWrite,
    async commit(pgId, missing) {
      try {
        return (await commit({ ...from, pgId }, missing)) ? 'moved' : (outcome = 'changed')
      } catch (error) {
        if (!isRefusal(error)) throw error
        return 'refused'
      }
    },
  })
  if (isMoved) return 'moved'
  return outcome === 'changed' && (await isUnchanged(options, from)) ? 'changed' : 'retry'
}

/** Whether an attempt has failed because the blob or one of the two groups had changed. */
async function wasOutdated(
  options: MultipartOptions,
  from: BlobRow,
  generation: number,
  error: unknown,
): Promise<boolean> {
  const { kind, cause } = nativeError(error)
  if (kind !== 'ShardsUnavailable') return false
  const group = await options.groups.refresh(from.pgId)
  return (
    nativeErrorKind(cause) === 'StaleGeneration' ||
    group?.generation !== generation ||
    !(await isUnchanged(options, from))
  )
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
  { mayWrite, commit }: { mayWrite: () => boolean; commit: Commit },
): Promise<TransitionOutcome> {
  const { k, m } = options.groups.slots.of(storageClass).plan ?? { k: 1, m: 0 }
  await pace.take((from.size * (k + m)) / k, 'planned')
  if (!mayWrite()) return 'waits'
  const dataKey = openDataKey(bucket, encryption, null, options.keys)
  const target = { bucketId: bucket.id, dataKey, encryption: encryption.kind, storageClass }
  const writer = await openBody(options, target, unspecifiedBody(from.size, null))
  try {
    await writer.takeFrom(await new BlobRangeSource(options, bucket.id, from, dataKey, 0, from.size).openToCopy())
  } catch (error) {
    writer.abort()
    throw error
  }
  return writer.commit(async ({ body, missing }) => {
    assert(body.kind === 'blob', 'the copy of a blob is too large for a row')
    return outcomeOf(await commit(body.blob, missing))
  })
}
