/** Copies and moves objects and folders. The node copies the bytes; they do not pass through the browser. */
import { forEachOf } from '../../../../shared/concurrency/for-each.ts'
import { MAX_BLOB_BYTES } from '../../../../shared/limits.ts'
import { keptSettings } from '../../../../shared/s3/copy-headers.ts'
import { CHANGED_SOURCE, moveObject, type SeenWrite } from '../../../../shared/s3/move.ts'
import { ApiError, isMissing } from '../../../api/http.ts'
import {
  copyObject,
  copySource,
  deleteObjects,
  headObject,
  type ObjectHead,
  s3,
  type S3Object,
} from '../../../api/s3.ts'
import type { Row } from '../listing.ts'
import { copyInParts } from './copy-in-parts.ts'
import { encryptsByDefault, sourceAcl, sourceHead } from './kept-settings.ts'
import { objectsBelow, patiently } from './walk.ts'
import type { Work } from './work.tsx'

export interface Transfer {
  from: string
  to: string
  /** Each object or folder, with its new key. The keys of folders end with `/`, but so may the key of an object. */
  items: readonly (Pick<Row, 'key' | 'kind' | 'size'> & { newKey: string })[]
  moves: boolean
  /** Whether objects at the target are replaced. If not, their sources stay where they are, and are reported. */
  replaces: boolean
}

export const TAKEN = 'An object with this name exists.'
const AT_ONCE = 4

/** @throws Error if something would go onto itself or into itself */
export function checkTransfer({ from, to, items }: Transfer): void {
  if (from !== to) return
  for (const { key, kind, newKey } of items) {
    if (newKey === key) throw new Error(`${key} is there already. Choose another folder.`)
    if (kind === 'folder' && newKey.startsWith(key)) throw new Error(`The folder ${key} cannot go into itself.`)
  }
}

export async function transfer(work: Work, asked: Transfer): Promise<void> {
  const run = new TransferRun(work, asked)
  // A search can show an object beside its folder. The object is then copied as a part of the folder.
  const folders = new Set(asked.items.filter(({ kind }) => kind === 'folder').map(({ key }) => key))
  const items = asked.items.filter(
    ({ key, kind }) => !foldersOf(kind === 'folder' ? key.slice(0, -1) : key).some((folder) => folders.has(folder)),
  )
  await forEachOf(
    items.filter(({ kind }) => kind !== 'folder'),
    AT_ONCE,
    ({ key, size, newKey }) => run.take({ key, size }, newKey),
  )
  for (const { key, newKey } of items.filter(({ kind }) => kind === 'folder'))
    for await (const objects of objectsBelow(asked.from, key, work.signal))
      await forEachOf(objects, AT_ONCE, (object) => run.take(object, newKey + object.key.slice(key.length)))
}

/** The prefixes of a key that end with `/`. */
const foldersOf = (key: string): string[] => [...key.matchAll(/\//g)].map(({ index }) => key.slice(0, index + 1))

/** An object from a listing. Its size may be outdated. */
type Source = Pick<S3Object, 'key' | 'size'>

class TransferRun {
  readonly #work: Work
  readonly #asked: Transfer
  readonly #chosen: ReadonlySet<string>
  /** RenameObject moves an object in one step, but only within a bucket that never had versions. */
  #renames: boolean
  #targetEncrypts: Promise<boolean> | undefined

  constructor(work: Work, asked: Transfer) {
    this.#work = work
    this.#asked = asked
    this.#chosen = new Set(asked.from === asked.to ? asked.items.map(({ key }) => key) : [])
    this.#renames = asked.moves && asked.from === asked.to
  }

  /** Copies or moves one object, and reports a refusal. @throws the errors that all other objects would get too */
  async take(object: Source, newKey: string): Promise<void> {
    const { key } = object
    const work = this.#work
    if (this.#isChosen(newKey)) return work.refuse({ key, message: `Its new name ${newKey} is among the sources.` })
    try {
      if (!(await this.#rename(object, newKey))) {
        const head = await patiently(work.signal, () => sourceHead(this.#asked.from, key))
        const copy = (): Promise<void> => this.#copy(object, head, newKey)
        if (!this.#asked.moves) await copy()
        else if (!(await moveObject(head, { copy, deleteIf: (seen) => this.#deleteIf(key, seen) })))
          return work.refuse({ key, message: `It ${CHANGED_SOURCE}.` })
      }
      work.done++
    } catch (error) {
      if (!(error instanceof ApiError) || error.status === 0 || error.code === 'NoSuchBucket') throw error
      const isTaken = error.code === 'PreconditionFailed' && !this.#asked.replaces && (await this.#exists(newKey))
      work.refuse(isTaken ? { key: newKey, message: TAKEN } : { key, message: reasonOf(error) })
    }
  }

  /** Whether a key is one of the sources, or is in one. Writing there could replace an object that is not yet copied. */
  #isChosen(key: string): boolean {
    return [key, ...foldersOf(key)].some((name) => this.#chosen.has(name))
  }

  get #condition(): Record<string, string> {
    return this.#asked.replaces ? {} : { 'if-none-match': '*' }
  }

  /** Returns false if the object must be copied instead. */
  async #rename({ key, size }: Source, newKey: string): Promise<boolean> {
    if (!this.#renames || key.endsWith('/')) return false
    const bucket = this.#asked.from
    const headers = { ...this.#condition, 'x-amz-rename-source': copySource({ bucket, key }) }
    try {
      await patiently(this.#work.signal, () => s3(bucket, newKey, { renameObject: '' }, { method: 'PUT', headers }))
    } catch (error) {
      if (!(error instanceof ApiError && error.code === 'InvalidBucketState')) throw error
      this.#renames = false
      return false
    }
    this.#work.doneBytes += size
    return true
  }

  async #copy({ key, size: listedSize }: Source, head: ObjectHead, newKey: string): Promise<void> {
    const { from, to, moves } = this.#asked
    const { size, etag } = head
    const settings = keptSettings(head.headers, {
      targetEncrypts: await this.#leavesEncryptionToTarget(),
      move: moves ? { acl: await patiently(this.#work.signal, () => sourceAcl(from, key)) } : null,
    })
    if (Math.max(size, listedSize) > MAX_BLOB_BYTES) {
      const target = { bucket: to, key: newKey, settings, replace: this.#asked.replaces }
      return copyInParts(this.#work, { bucket: from, key, head }, target)
    }
    const headers = { ...settings, ...this.#condition, 'x-amz-copy-source-if-match': `"${etag}"` }
    try {
      await patiently(this.#work.signal, () => copyObject(to, newKey, { bucket: from, key }, headers))
    } catch (error) {
      // The empty object that stands for a folder is not a conflict: the two folders are merged.
      const isMerged = key.endsWith('/') && size === 0 && error instanceof ApiError && error.status === 412
      if (!isMerged) throw error
    }
    this.#work.doneBytes += size
  }

  /** Another bucket with default encryption uses its own key. In all other cases, a copy is encrypted like its source. */
  async #leavesEncryptionToTarget(): Promise<boolean> {
    const { from, to } = this.#asked
    return from !== to && (this.#targetEncrypts ??= patiently(this.#work.signal, () => encryptsByDefault(to)))
  }

  async #deleteIf(key: string, seen: SeenWrite): Promise<boolean> {
    const [refused] = await patiently(null, () => deleteObjects(this.#asked.from, [{ key, ...seen }]))
    if (refused === undefined || refused.code === 'NoSuchKey') return true
    if (refused.code === 'PreconditionFailed') return false
    throw new ApiError(409, 'NotDeleted', `It was copied, but not deleted: ${refused.message}`)
  }

  async #exists(key: string): Promise<boolean> {
    // A user who may only write cannot ask. The name is then the likely reason for the failed condition.
    return headObject(this.#asked.to, key).then(
      () => true,
      (error: unknown) => !isMissing(error),
    )
  }
}

const reasonOf = ({ code, message }: ApiError): string =>
  code === 'PreconditionFailed' ? 'It was changed in the meantime. Try again.' : message
