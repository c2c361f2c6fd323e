/**
 * Serves GET and HEAD. It looks up the object's row, checks the conditions, and resolves the range. For a GET, it also
 * reads and verifies the first bytes before it returns.
 */
import { AnvilError, isDeleteMarker, noSuchVersion } from '../../shared/errors.ts'
import type { MaybePromise } from '../../shared/maybe-promise.ts'
import type { DeleteMarker, ObjectHead, ObjectMetadata, ObjectPart, ObjectRecord } from '../metadata/contract.ts'
import { BlobRangeSource, BufferSource, openInline, PartsSource, type BlobReading } from './body-source.ts'
import { checkReadConditions, rangeToRead } from './conditions.ts'
import type { BodySource, GetResult, HeadRequest, HeadResult, ObjectName, ReadRange } from './contract.ts'
import { openDataKey } from './encryption.ts'
import type { Keyring } from '../secrets/keyring.ts'
import { resolveRange, type ResolvedRange } from './range.ts'
import type { RunningRead, RunningReads } from './running-reads.ts'

export interface ReaderOptions extends BlobReading {
  keys: Keyring
  runningReads: RunningReads
}

/** The maximum number of attempts for a read whose object is overwritten while it is opened. */
const MAX_ATTEMPTS = 3

export class ObjectReader {
  readonly #options: ReaderOptions

  constructor(options: ReaderOptions) {
    this.#options = options
  }

  head(request: HeadRequest): Promise<HeadResult> {
    const { metadata } = this.#options
    return lookUpHead(metadata, request).then((found) => {
      if (!isObject(found)) return missing(metadata, request, found)
      this.#open(found, request)
      return this.#select(found, request)
    })
  }

  get(request: HeadRequest): Promise<GetResult> {
    // Register the read before the lookup, so that garbage collection cannot remove a blob that the row refers to.
    const running = this.#options.runningReads.start()
    return lookUpRecord(this.#options.metadata, request, request.range).then(
      (found) => {
        if (!isObject(found) || found.body.kind !== 'inline') return this.#getInSteps(found, request, running)
        const range = rangeToRead(request, found)
        if (range.kind === 'part') return this.#getInSteps(found, request, running)
        // The bytes are inline in the row. The read needs no blob, so it no longer has to hold up garbage collection.
        running.end()
        const dataKey = this.#open(found, request)
        const { start, end, partial } = resolveRange(range, found.size)
        return { record: found, start, end, partial, partCount: null, body: this.source(found, dataKey, start, end) }
      },
      (error: unknown) => {
        running.end()
        throw error
      },
    )
  }

  async #getInSteps(found: Found<ObjectRecord>, request: HeadRequest, running: RunningRead): Promise<GetResult> {
    const { metadata } = this.#options
    try {
      let record = isObject(found) ? found : await missing(metadata, request, found)
      for (let attempt = 1; ; attempt++) {
        const dataKey = this.#open(record, request)
        const { start, end, partial, partCount, partChecksum } = await this.#select(record, request)
        const source = this.source(record, dataKey, start, end, request.requestId)
        if (source instanceof BufferSource) {
          running.end()
          return { record, start, end, partial, partCount, partChecksum, body: source }
        }
        running.close = () => source.close()
        try {
          if (end > start) await source.ready()
          return { record, start, end, partial, partCount, partChecksum, body: new RegisteredSource(source, running) }
        } catch (error) {
          source.close()
          if (!AnvilError.is(error, 'ShardsUnavailable') || attempt === MAX_ATTEMPTS) throw error
          // The object may have been overwritten after its row was read, and the old shards removed. Read the row
          // again, and retry if it has other content now.
          const now = await readObject(metadata, request)
          if (bodyId(now) === bodyId(record)) throw error
          record = now
        }
      }
    } catch (error) {
      running.end()
      throw error
    }
  }

  /**
   * Returns a source for the bytes [start, end) of an object. The caller must close the source. The caller must also
   * have registered a read (running-reads.ts) before it looked up `record`.
   */
  source(
    record: ObjectRecord,
    dataKey: Buffer,
    start: number,
    end: number,
    requestId?: string,
  ): BufferSource | BlobRangeSource | PartsSource {
    const { body, bucketId } = record
    const { native, metadata, groups } = this.#options
    if (body.kind === 'inline') {
      const bytes = openInline(native, dataKey, body.blobId, body.data)
      return new BufferSource(end - start === bytes.length ? bytes : bytes.subarray(start, end))
    }
    const reading = { native, metadata, groups, requestId }
    return body.kind === 'blob'
      ? new BlobRangeSource(reading, bucketId, body.blob, dataKey, start, end)
      : new PartsSource(reading, bucketId, body.uploadId, dataKey, start, end, knownParts(body, start, end))
  }

  /** Checks the client's key and the conditions of the request. Returns the data key. */
  #open(record: ObjectHead, request: HeadRequest): Buffer {
    const dataKey = openDataKey(request.bucket, record.encryption, request.readKey, this.#options.keys)
    checkReadConditions(request.conditions, record.etag, record.modifiedMs, record.headers)
    return dataKey
  }

  /** Resolves the requested range to offsets. Only a part number or the checksum of a part may need a query. */
  #select(record: ObjectHead, request: HeadRequest): MaybePromise<HeadResult> {
    const range = rangeToRead(request, record)
    const wantsChecksum = request.wantsPartChecksum === true && record.checksum?.type === 'COMPOSITE'
    return range.kind === 'part' || wantsChecksum
      ? this.#selectInParts(record, range, wantsChecksum)
      : resultOf(record, resolveRange(range, record.size))
  }

  async #selectInParts(record: ObjectHead, range: ReadRange, wantsChecksum: boolean): Promise<HeadResult> {
    const { metadata } = this.#options
    const result = resultOf(record, await resolveObjectRange(metadata, record, range))
    const { start, end, partial } = result
    if (!wantsChecksum || !partial || record.body.kind !== 'parts') return result
    const known = knownParts(record.body, start, end)
    const parts =
      known.length > 0 ? known : await metadata.parts.inRange(record.bucketId, record.body.uploadId, start, start + 1)
    const checksum = parts.find(({ offset, size }) => offset === start && size === end - start)?.checksum
    return checksum == null ? result : { ...result, partChecksum: { ...checksum, type: 'COMPOSITE' } }
  }
}

/** The parts with the first of the bytes [start, end), if they came with the object's row. */
function knownParts(body: { knownParts?: ObjectPart[] }, start: number, end: number): ObjectPart[] {
  const parts = body.knownParts?.filter(({ offset, size }) => size > 0 && offset < end && offset + size > start) ?? []
  return (parts[0]?.offset ?? 0) <= start ? parts : []
}

function resultOf(record: ObjectHead, { start, end, partial }: ResolvedRange): HeadResult {
  return { record, start, end, partial, partCount: record.body.kind === 'parts' ? record.body.partCount : null }
}

/** Wraps a source. Closing it also ends the registered read, so that garbage collection may remove the blobs. */
class RegisteredSource implements BodySource {
  readonly #source: BodySource
  readonly #running: RunningRead

  constructor(source: BodySource, running: RunningRead) {
    this.#source = source
    this.#running = running
  }

  ready(): Promise<number> {
    return this.#source.ready()
  }

  copy(target: Uint8Array): number {
    return this.#source.copy(target)
  }

  lend(leastBytes: number, reader: (bytes: ArrayBuffer) => void): void {
    this.#source.lend?.(leastBytes, reader)
  }

  consume(bytes: number): void {
    this.#source.consume(bytes)
  }

  release(): void {
    this.#source.release()
  }

  close(): void {
    this.#source.close()
    this.#running.end()
  }
}

/**
 * Converts a requested range or part number to offsets in the object.
 * @throws AnvilError InvalidRange, InvalidPartNumber
 */
export async function resolveObjectRange(
  metadata: ObjectMetadata,
  record: ObjectHead,
  range: ReadRange,
): Promise<ResolvedRange> {
  if (range.kind !== 'part') return resolveRange(range, record.size)
  const { body, size } = record
  const part =
    body.kind === 'parts'
      ? (body.knownParts?.find(({ partNumber }) => partNumber === range.partNumber) ??
        (await metadata.parts.get(record.bucketId, body.uploadId, range.partNumber)))
      : range.partNumber === 1
        ? { offset: 0, size }
        : null
  if (part === null) {
    const details = { partNumber: range.partNumber, partCount: body.kind === 'parts' ? body.partCount : 1 }
    throw new AnvilError('InvalidPartNumber', 'The requested partnumber is not satisfiable', { details })
  }
  // An empty part is not sent as a partial response, because Content-Range cannot express an empty range.
  return { start: part.offset, end: part.offset + part.size, partial: part.size > 0 }
}

/**
 * Looks up an object or one of its versions, and returns its record.
 * @throws AnvilError NoSuchKey, NoSuchVersion, IsDeleteMarker
 */
export async function readObject(metadata: ObjectMetadata, name: ObjectName): Promise<ObjectRecord> {
  const found = await lookUpRecord(metadata, name)
  return isObject(found) ? found : missing(metadata, name, found)
}

/** Like `readObject`, but does not fetch the bytes of an inline body. */
export async function headObject(metadata: ObjectMetadata, name: ObjectName): Promise<ObjectHead> {
  const found = await lookUpHead(metadata, name)
  return isObject(found) ? found : missing(metadata, name, found)
}

type Found<Row> = Row | DeleteMarker | null

const isObject = <Row extends ObjectHead>(found: Found<Row>): found is Row =>
  found !== null && !('deleteMarker' in found)

const lookUpRecord = (
  metadata: ObjectMetadata,
  { bucket, key, versionId }: ObjectName,
  range?: ReadRange,
): Promise<Found<ObjectRecord>> =>
  versionId === undefined
    ? metadata.objects.get(bucket.id, key, range)
    : metadata.versions.get(bucket.id, key, versionId)

const lookUpHead = (metadata: ObjectMetadata, { bucket, key, versionId }: ObjectName): Promise<Found<ObjectHead>> =>
  versionId === undefined ? metadata.objects.head(bucket.id, key) : metadata.versions.head(bucket.id, key, versionId)

/**
 * Throws the right error for an object that was not found. If a delete marker hides the key, the error is NoSuchKey,
 * with the marker's version id in its details.
 */
async function missing(
  metadata: ObjectMetadata,
  { bucket, key, versionId }: ObjectName,
  marker: DeleteMarker | null,
): Promise<never> {
  if (marker !== null) throw isDeleteMarker(marker.versionId, marker.modifiedMs)
  if (versionId !== undefined) throw noSuchVersion(key, versionId)
  const hiding = bucket.configuration.versioning === undefined ? null : await metadata.versions.marker(bucket.id, key)
  throw new AnvilError(
    'NoSuchKey',
    'The specified key does not exist.',
    hiding === null ? {} : { details: { deleteMarker: hiding.versionId ?? 'null' } },
  )
}

function bodyId(record: ObjectHead): string {
  switch (record.body.kind) {
    case 'inline':
      return record.body.blobId
    case 'blob':
      return record.body.blob.blobId
    case 'parts':
      return record.body.uploadId
  }
}
