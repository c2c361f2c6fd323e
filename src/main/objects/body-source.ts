/**
 * The implementations of `BodySource`. They read the bytes of an object from memory, from one blob, or from its parts.
 */
import { AnvilError } from '../../shared/errors.ts'
import type { BucketId, UploadId } from '../../shared/ids.ts'
import { MIB } from '../../shared/limits.ts'
import { nativeError, nativeErrorKind, type Native, type ReadHandle } from '../../shared/native.ts'
import type { BlobLayout, ObjectMetadata, ObjectPart } from '../metadata/contract.ts'
import type { PlacementGroups } from '../placement/groups.ts'
import type { BodySource } from './contract.ts'
import { whenMemoryIsFree } from './memory-wait.ts'

export interface BlobReading {
  native: Native
  metadata: ObjectMetadata
  groups: PlacementGroups
  /** The id of the client's request, for logs. */
  requestId?: string
  /**
   * True if the request has already read an earlier part of the object. If memory is short, this read then waits
   * instead of failing, because the response has already begun. @default false
   */
  admitted?: boolean
}

/** A source for bytes that are already in memory, such as an inline body. */
export class BufferSource implements BodySource {
  readonly bytes: Buffer
  #rest: Buffer

  constructor(data: Buffer) {
    this.bytes = data
    this.#rest = data
  }

  ready(): Promise<number> {
    return Promise.resolve(this.#rest.length)
  }

  copy(target: Uint8Array): number {
    const n = Math.min(target.length, this.#rest.length)
    target.set(this.#rest.subarray(0, n))
    return n
  }

  consume(bytes: number): void {
    this.#rest = this.#rest.subarray(bytes)
  }

  /**
   * Does nothing. Other sources free their buffers here and read the bytes again later. This source has nowhere to read
   * them from, and holds only a few.
   */
  release(): void {}

  close(): void {
    this.#rest = this.#rest.subarray(this.#rest.length)
  }
}

/** How many times one read looks up the new placement group of a moved blob before it fails. */
const MAX_RELOCATIONS = 3

/**
 * Reads a byte range of one blob. The placement group in the object's row may be stale. If the blob has moved to
 * another group, this source looks up the new group and continues there.
 */
export class BlobRangeSource implements BodySource {
  readonly #reading: BlobReading
  readonly #bucketId: BucketId
  readonly #blob: BlobLayout
  readonly #dataKey: Buffer
  #offset: number
  readonly #end: number
  #handle: ReadHandle | null = null
  #relocations = 0
  /** True from `readAhead` until the first `ready`. */
  #mayReadAhead = false
  #closed = false

  constructor(reading: BlobReading, bucketId: BucketId, blob: BlobLayout, dataKey: Buffer, start: number, end: number) {
    this.#reading = reading
    this.#bucketId = bucketId
    this.#blob = { ...blob, pgId: reading.groups.relocated(blob.blobId) ?? blob.pgId }
    this.#dataKey = dataKey
    this.#offset = start
    this.#end = end
  }

  /** Starts to fetch the first bytes before `ready` is called, if memory allows. Never rejects. */
  async readAhead(): Promise<void> {
    const { native, groups } = this.#reading
    this.#mayReadAhead = true
    try {
      await groups.ensure(this.#blob.pgId)
      if (this.#closed || !this.#mayReadAhead) return
      this.#handle = this.#openHandle(true)
      if (!native.readAhead(this.#handle)) this.#closeHandle()
    } catch {
      // `ready` tries again, and reports the error if it lasts.
    }
  }

  async ready(): Promise<number> {
    this.#mayReadAhead = false
    for (;;) {
      if (this.#closed || this.#offset === this.#end) return 0
      try {
        this.#handle ??= await this.#open(this.#reading.admitted === true || this.#relocations > 0)
        if (this.#closed) {
          this.close()
          return 0
        }
        const waiting = await this.#reading.native.readReady(this.#handle)
        if (waiting === 0 && !this.#closed) {
          throw new AnvilError(
            'ShardsUnavailable',
            `blob ${this.#blob.blobId} ended ${this.#end - this.#offset} bytes early`,
          )
        }
        return waiting
      } catch (error) {
        this.#closeHandle()
        if (this.#closed) return 0
        await this.#relocate(error)
      }
    }
  }

  /** Bytes of the range that have not been consumed yet. */
  get length(): number {
    return this.#end - this.#offset
  }

  copy(target: Uint8Array): number {
    return this.#handle === null ? 0 : this.#reading.native.readCopy(this.#handle, target)
  }

  lend(leastBytes: number, reader: (bytes: ArrayBuffer) => void): void {
    if (this.#handle !== null) this.#reading.native.readLend(this.#handle, leastBytes, reader)
  }

  consume(bytes: number): void {
    this.#offset += bytes
    if (this.#handle !== null) this.#reading.native.readConsume(this.#handle, bytes)
  }

  release(): void {
    if (this.#handle !== null) this.#reading.native.readRelease(this.#handle)
  }

  close(): void {
    this.#closed = true
    this.#closeHandle()
  }

  /**
   * Opens the range in the addon for a server-side copy. The caller owns the returned handle. A handle cannot follow a
   * blob to another placement group, so this method first reloads the blob's location. If the blob moves after that,
   * the copy fails with ShardsUnavailable.
   */
  async openToCopy(): Promise<ReadHandle> {
    const { metadata, groups } = this.#reading
    const row = await metadata.blobs.get(this.#bucketId, this.#blob.blobId)
    if (row !== null) this.#blob.pgId = row.pgId
    await groups.reload(this.#blob.pgId)
    return this.#open(true)
  }

  async #open(admitted: boolean): Promise<ReadHandle> {
    await this.#reading.groups.ensure(this.#blob.pgId)
    try {
      return await whenMemoryIsFree(() => this.#openHandle(admitted))
    } catch (error) {
      throw nativeError(error)
    }
  }

  #openHandle(admitted: boolean): ReadHandle {
    const { native, requestId } = this.#reading
    return native.openRead({
      bucketId: this.#bucketId,
      blobId: this.#blob.blobId,
      pgId: this.#blob.pgId,
      size: this.#blob.size,
      stripeBytes: this.#blob.stripeBytes,
      encrypted: this.#dataKey.length > 0,
      dataKey: this.#dataKey,
      offset: this.#offset,
      length: this.#end - this.#offset,
      requestId,
      admitted,
    })
  }

  #closeHandle(): void {
    if (this.#handle !== null) this.#reading.native.readClose(this.#handle)
    this.#handle = null
  }

  /** After a failed read, looks up the blob's current placement group. Rethrows `error` if a retry cannot help. */
  async #relocate(error: unknown): Promise<void> {
    const failure = nativeError(error)
    const moved = nativeErrorKind(error) === 'Moved'
    if ((!moved && failure.kind !== 'ShardsUnavailable') || this.#relocations++ >= MAX_RELOCATIONS) throw failure
    const { metadata, groups } = this.#reading
    const row = await metadata.blobs.get(this.#bucketId, this.#blob.blobId)
    if (row === null) throw failure
    const known = await groups.ensure(row.pgId)
    const fresh = await groups.reload(row.pgId)
    if (row.pgId === this.#blob.pgId && fresh.generation === known.generation && !moved) throw failure
    this.#blob.pgId = row.pgId
    groups.noteRelocation(this.#blob.blobId, row.pgId)
  }
}

/** The drives begin to read the next part when at most this much of the current one has not arrived yet. */
const NEXT_PART_WITHIN_BYTES = 4 * MIB
/** After a pause, a client must consume this much before a part is read ahead again. So little is read twice. */
const CONSUMED_AFTER_RELEASE_BYTES = 8 * MIB

/**
 * Reads a byte range of a multipart object, one part after the other. It loads the rows of the parts page by page,
 * because an object may have ten thousand parts.
 */
export class PartsSource implements BodySource {
  #reading: BlobReading
  readonly #bucketId: BucketId
  readonly #uploadId: UploadId
  readonly #dataKey: Buffer
  #offset: number
  readonly #end: number
  #parts: ObjectPart[]
  #current: BodySource | null = null
  /** The source of the part after the current one, if it is being read ahead. */
  #following: BlobRangeSource | null = null
  /** Before this offset, no part is read ahead. */
  #readAheadFrom = 0
  #closed = false

  constructor(
    reading: BlobReading,
    bucketId: BucketId,
    uploadId: UploadId,
    dataKey: Buffer,
    start: number,
    end: number,
    firstParts: ObjectPart[] = [],
  ) {
    this.#parts = firstParts
    this.#reading = reading
    this.#bucketId = bucketId
    this.#uploadId = uploadId
    this.#dataKey = dataKey
    this.#offset = start
    this.#end = end
  }

  async ready(): Promise<number> {
    while (!this.#closed && this.#offset < this.#end) {
      if (this.#current === null) {
        const next = await this.nextRange()
        if (next === null) break
        // `close` may have been called during the lookup. Do not start reading the part then, because nobody would
        // close it.
        if (this.#closed) return 0
        this.#current = next
      }
      const current = this.#current
      const waiting = await current.ready()
      if (waiting > 0) {
        this.#readAhead(waiting)
        return waiting
      }
      current.close()
      if (this.#current === current) this.#current = null
    }
    return 0
  }

  /** Starts the next part if the current one has nearly arrived, so that the drives do not rest between parts. */
  #readAhead(waitingBytes: number): void {
    const part = this.#parts[0]
    if (this.#closed || this.#following !== null || this.#offset < this.#readAheadFrom) return
    if (part?.body.kind !== 'blob' || part.offset >= this.#end) return
    if (part.offset - this.#offset - waitingBytes > NEXT_PART_WITHIN_BYTES) return
    const end = Math.min(part.size, this.#end - part.offset)
    this.#following = new BlobRangeSource(this.#reading, this.#bucketId, part.body.blob, this.#dataKey, 0, end)
    void this.#following.readAhead()
  }

  copy(target: Uint8Array): number {
    return this.#current?.copy(target) ?? 0
  }

  lend(leastBytes: number, reader: (bytes: ArrayBuffer) => void): void {
    this.#current?.lend?.(leastBytes, reader)
  }

  consume(bytes: number): void {
    this.#offset += bytes
    this.#current?.consume(bytes)
  }

  release(): void {
    this.#current?.release()
    this.#closeFollowing()
    this.#readAheadFrom = this.#offset + CONSUMED_AFTER_RELEASE_BYTES
  }

  close(): void {
    this.#closed = true
    this.#current?.close()
    this.#current = null
    this.#closeFollowing()
  }

  #closeFollowing(): void {
    this.#following?.close()
    this.#following = null
  }

  /**
   * Returns a source for the wanted bytes of the next part, or null at the end of the range. Server-side copies call
   * this directly, so that the bytes need not pass through `copy`.
   */
  async nextRange(): Promise<BufferSource | BlobRangeSource | null> {
    if (this.#offset >= this.#end) return null
    if (this.#parts.length === 0) {
      this.#parts = await this.#reading.metadata.parts.inRange(this.#bucketId, this.#uploadId, this.#offset, this.#end)
    }
    const part = this.#parts.shift()
    if (part === undefined) {
      throw new AnvilError('ShardsUnavailable', `the parts of ${this.#uploadId} end at ${this.#offset} of ${this.#end}`)
    }
    const start = this.#offset - part.offset
    const end = Math.min(part.size, this.#end - part.offset)
    const source = this.#following ?? partSource(this.#reading, this.#bucketId, part, this.#dataKey, start, end)
    this.#following = null
    this.#reading = { ...this.#reading, admitted: true }
    return source
  }

  /** Advances the read position past bytes that a server-side copy has read through `nextRange`. */
  skip(bytes: number): void {
    this.#offset += bytes
  }
}

function partSource(
  reading: BlobReading,
  bucketId: BucketId,
  part: ObjectPart,
  dataKey: Buffer,
  start: number,
  end: number,
): BufferSource | BlobRangeSource {
  if (part.body.kind === 'blob') return new BlobRangeSource(reading, bucketId, part.body.blob, dataKey, start, end)
  return new BufferSource(openInline(reading.native, dataKey, part.body.blobId, part.body.data).subarray(start, end))
}

/** Decrypts a body that is stored in its row (inline). Without a data key, the body is returned unchanged. */
export function openInline(native: Native, dataKey: Buffer, blobId: string, data: Buffer): Buffer {
  if (dataKey.length === 0) return data
  try {
    return native.openInline(dataKey, blobId, data)
  } catch (error) {
    throw nativeError(error)
  }
}
