/**
 * Server-side copies. Within a bucket, with the same encryption and on the same drives, a copy adds a reference to the
 * bytes of its source. Otherwise the addon moves the bytes from a read into an upload, and none of them pass through JavaScript.
 */
import { AnvilError } from '../../shared/errors.ts'
import type { VersionId } from '../../shared/ids.ts'
import { MAX_BLOB_BYTES, MAX_PARTS } from '../../shared/limits.ts'
import { definitionFor, STANDARD } from '../../shared/s3/storage-classes.ts'
import { checkWriteCondition } from '../../shared/s3/write-condition.ts'
import type { Encryption, ObjectMetadata, ObjectRecord, PutOutcome } from '../metadata/contract.ts'
import { DEFAULT_CHECKSUM } from './assemble.ts'
import { BlobRangeSource, BufferSource, type PartsSource } from './body-source.ts'
import { fullObject, openBody, unspecifiedBody, type BodyWriter, type BodyWriterOptions } from './body-writer.ts'
import { checkCopyConditions } from './conditions.ts'
import type {
  CopyObjectRequest,
  CopyResult,
  CopySource,
  ObjectAttributes,
  PartCopyResult,
  ReadRange,
  RequestedEncryption,
  UploadPartCopyRequest,
  VersionLock,
} from './contract.ts'
import { newDataKey, openDataKey } from './encryption.ts'
import { lockOf } from './object-lock.ts'
import type { Keyring } from '../secrets/keyring.ts'
import type { MultipartUploads } from './multipart.ts'
import { readObject, resolveObjectRange, type ObjectReader } from './reader.ts'
import type { RunningRead, RunningReads } from './running-reads.ts'

interface SourceStore {
  metadata: ObjectMetadata
  reader: ObjectReader
}

export interface CopierOptions extends BodyWriterOptions {
  metadata: ObjectMetadata
  keys: Keyring
  /**
   * Used while a bucket imports from another S3 store. If the source object is not imported yet, this imports it now.
   */
  bringSource?: (source: CopySource) => Promise<void>
  /** The metadata and the reader for the source bucket, which may be in another database. */
  sourceOf(bucket: CopySource['bucket']): SourceStore
  multipart: MultipartUploads
  runningReads: RunningReads
}

/** The maximum number of attempts for a copy whose source keeps changing. */
const MAX_ATTEMPTS = 3

export class ObjectCopier {
  readonly #options: CopierOptions

  constructor(options: CopierOptions) {
    this.#options = options
  }

  copyObject(request: CopyObjectRequest): Promise<CopyResult> {
    return this.#reading((running) => this.#copyObject(request, running))
  }

  uploadPartCopy(request: UploadPartCopyRequest): Promise<PartCopyResult> {
    return this.#reading((running) => this.#uploadPartCopy(request, running))
  }

  /**
   * Runs `work` as a registered read (running-reads.ts), so that garbage collection keeps the source's blobs meanwhile.
   */
  async #reading<Result>(work: (running: RunningRead) => Promise<Result>): Promise<Result> {
    const running = this.#options.runningReads.start()
    try {
      return await work(running)
    } finally {
      running.end()
    }
  }

  async #copyObject(request: CopyObjectRequest, running: RunningRead): Promise<CopyResult> {
    const lock = await lockOf(this.#options.metadata, request.bucket.id, request)
    const replaced = isOntoItself(request) ? await this.#replaceInPlace(request, lock) : null
    if (replaced !== null) return replaced
    for (let attempt = 1; ; attempt++) {
      const { record, dataKey } = await this.#source(request.source)
      checkCopyable(request, record)
      const result = await this.#copyRecord(request, record, dataKey, running, lock).catch((error: unknown) => {
        if (attempt < MAX_ATTEMPTS && AnvilError.is(error, 'ShardsUnavailable')) return null // source moved: retry
        throw error
      })
      if (result !== null) return result
      if (attempt === MAX_ATTEMPTS)
        throw new AnvilError('ConditionalRequestConflict', 'The source changed while it was copied')
    }
  }

  /**
   * Copies an object onto its own key by changing only its row. Returns null if the bytes must be rewritten, or if the
   * object does not exist.
   */
  async #replaceInPlace(request: CopyObjectRequest, lock: VersionLock): Promise<CopyResult | null> {
    const { source, bucket, key, condition, origin } = request
    if (bucket.configuration.import !== undefined) await this.#options.bringSource?.(source)
    let sourceVersionId: VersionId | null = null
    const outcome = await this.#options.metadata.objects.copyOntoItself({
      bucketId: bucket.id,
      key,
      condition,
      origin,
      copyOf: (record) => {
        this.#open(source, record)
        checkCopyable(request, record)
        sourceVersionId = record.versionId
        return this.#canShare(request, record) ? copiedRecord(request, record, lock) : null
      },
    })
    return outcome === null ? null : resultOf(outcome.copy, outcome, sourceVersionId)
  }

  /**
   * Copies the object `record`. Returns null if the source has changed meanwhile; the caller must then read it again.
   */
  async #copyRecord(
    asked: CopyObjectRequest,
    record: ObjectRecord,
    dataKey: Buffer,
    running: RunningRead,
    lock: VersionLock,
  ): Promise<CopyResult | null> {
    if (!isOntoItself(asked)) return this.#writeCopy(asked, record, dataKey, running, lock)
    // The object is copied onto its own key. Commit only if its ETag is unchanged. Otherwise, the old bytes would
    // overwrite what another client wrote during the copy.
    checkWriteCondition(asked.condition, record.etag)
    return this.#writeCopy({ ...asked, condition: { ifMatch: record.etag } }, record, dataKey, running, lock).catch(
      (error: unknown) => {
        if (AnvilError.is(error, 'PreconditionFailed')) return null
        throw error
      },
    )
  }

  async #writeCopy(
    request: CopyObjectRequest,
    record: ObjectRecord,
    dataKey: Buffer,
    running: RunningRead,
    lock: VersionLock,
  ): Promise<CopyResult | null> {
    if (!this.#canShare(request, record)) return this.#copyBytes(request, record, dataKey, running, lock)
    const copy = copiedRecord(request, record, lock)
    const outcome = await this.#options.metadata.objects.putReference(copy, request.condition, request.origin)
    return outcome === null ? null : resultOf(copy, outcome, record.versionId)
  }

  async #uploadPartCopy(request: UploadPartCopyRequest, running: RunningRead): Promise<PartCopyResult> {
    const { multipart, sourceOf } = this.#options
    for (let attempt = 1; ; attempt++) {
      const { record, dataKey } = await this.#source(request.source)
      const { start, end } = await partRange(sourceOf(request.source.bucket).metadata, record, request.range)
      const { upload, writer } = await multipart.openPart(
        request,
        unspecifiedBody(end - start, null, request.source.requestId),
      )
      try {
        await this.#pump(request.source, record, dataKey, [start, end], writer, running)
      } catch (error) {
        if (attempt < MAX_ATTEMPTS && AnvilError.is(error, 'ShardsUnavailable')) continue // source moved: retry
        throw error
      }
      const { part, result } = await multipart.commitPart(upload, request.partNumber, writer)
      return { ...result, modifiedMs: part.modifiedMs, sourceVersionId: record.versionId }
    }
  }

  async #source(source: CopySource): Promise<{ record: ObjectRecord; dataKey: Buffer }> {
    if (source.bucket.configuration.import !== undefined) await this.#options.bringSource?.(source)
    const record = await readObject(this.#options.sourceOf(source.bucket).metadata, source)
    return { record, dataKey: this.#open(source, record) }
  }

  /** Checks the permission and the conditions for reading the source, and returns its data key. */
  #open(source: CopySource, record: ObjectRecord): Buffer {
    source.admit?.(record)
    checkCopyConditions(source.conditions, record.etag, record.modifiedMs)
    return openDataKey(source.bucket, record.encryption, source.readKey, this.#options.keys)
  }

  /** Whether the copy can share the stored bytes of the source, so that no bytes need to be written. */
  #canShare(request: CopyObjectRequest, record: ObjectRecord): boolean {
    if (request.source.bucket.id !== request.bucket.id) return false
    if (record.body.kind !== 'inline' && !this.#liesWith(record, classOfCopy(request))) return false
    // An object with the maximum number of parts accepts no more appends. Rewrite its bytes as one part, so that
    // clients can append to the copy, as on S3.
    if (record.body.kind === 'parts' && record.body.partCount >= MAX_PARTS && record.size <= MAX_BLOB_BYTES)
      return false
    // A client that names an algorithm gets a checksum of the whole object, also if the source has a composite one.
    const { checksum } = record
    if (
      request.checksumAlgorithm !== null &&
      (checksum?.algorithm !== request.checksumAlgorithm || checksum.type === 'COMPOSITE')
    )
      return false
    return (
      record.encryption.kind === wantedKind(request.encryption, request) &&
      record.encryption.kind !== 'c' &&
      record.encryption.kind !== 'kms'
    )
  }

  /** Whether an object surely lies where this class goes. One that is older than its class may lie with STANDARD. */
  #liesWith(record: ObjectRecord, storageClass: string): boolean {
    const { classes } = this.#options.groups.slots.input
    const [own, wanted] = [definitionFor(classes, record.storageClass), definitionFor(classes, storageClass)]
    return own === wanted && (own === undefined || own.name === STANDARD || record.modifiedMs >= own.definedMs)
  }

  async #copyBytes(
    request: CopyObjectRequest,
    record: ObjectRecord,
    sourceKey: Buffer,
    running: RunningRead,
    lock: VersionLock,
  ): Promise<CopyResult> {
    const { dataKey, encryption } = newDataKey(request.encryption, request.bucket, this.#options.keys)
    const algorithm = request.checksumAlgorithm ?? record.checksum?.algorithm ?? DEFAULT_CHECKSUM.algorithm
    const writer = await openBody(
      this.#options,
      { bucketId: request.bucket.id, dataKey, encryption: encryption.kind, storageClass: classOfCopy(request) },
      unspecifiedBody(record.size, algorithm, request.source.requestId),
    )
    await this.#pump(request.source, record, sourceKey, [0, record.size], writer, running)
    return writer.commit(async (written) => {
      const copy: ObjectRecord = {
        ...copiedRecord(request, record, lock),
        etag: written.etag,
        checksum: fullObject(written.checksum),
        encryption,
        body: written.body,
      }
      const outcome = await this.#options.metadata.objects.put(
        copy,
        request.condition,
        written.missing,
        'copy',
        request.origin,
      )
      return resultOf(copy, outcome, record.versionId)
    })
  }

  /** Copies the bytes [start, end) of an object into `writer`. If that fails, it aborts `writer`. */
  async #pump(
    { bucket, requestId }: CopySource,
    record: ObjectRecord,
    dataKey: Buffer,
    [start, end]: [number, number],
    writer: BodyWriter,
    running: RunningRead,
  ): Promise<void> {
    const source = this.#options.sourceOf(bucket).reader.source(record, dataKey, start, end, requestId)
    running.close = () => source.close()
    try {
      if (source instanceof BufferSource || source instanceof BlobRangeSource) await takeOne(source, writer)
      else await takeParts(source, writer)
    } catch (error) {
      writer.abort()
      throw error
    } finally {
      source.close()
    }
  }
}

const resultOf = (
  { etag, size, tags, checksum, encryption }: ObjectRecord,
  { modifiedMs, versionId }: PutOutcome,
  sourceVersionId: VersionId | null,
): CopyResult => ({ modifiedMs, versionId, sourceVersionId, etag, size, tags, checksum, encryption })

async function partRange(
  metadata: ObjectMetadata,
  record: ObjectRecord,
  range: ReadRange,
): Promise<{ start: number; end: number }> {
  // A GET shortens a range that goes past the end of the object. A copy must refuse such a range.
  if (range.kind === 'bytes' && range.last !== null && range.last >= record.size) {
    throw new AnvilError('InvalidArgument', `Range specified is not valid for source object of size: ${record.size}`, {
      details: { argument: 'x-amz-copy-source-range', value: `bytes=${range.first}-${range.last}` },
    })
  }
  const { start, end } = await resolveObjectRange(metadata, record, range)
  if (end - start > MAX_BLOB_BYTES) {
    throw new AnvilError('EntityTooLarge', 'The copied range exceeds the maximum size of a part', {
      details: { max: MAX_BLOB_BYTES },
    })
  }
  return { start, end }
}

async function takeParts(source: PartsSource, writer: BodyWriter): Promise<void> {
  for (let next = await source.nextRange(); next !== null; next = await source.nextRange()) {
    source.skip(await takeOne(next, writer))
  }
}

async function takeOne(source: BufferSource | BlobRangeSource, writer: BodyWriter): Promise<number> {
  if (source instanceof BlobRangeSource) {
    if (source.length > 0) await writer.takeFrom(await source.openToCopy())
    return source.length
  }
  const data = Buffer.alloc(await source.ready())
  source.copy(data)
  if (!writer.write(data)) await writer.drained()
  return data.length
}

function wantedKind(requested: RequestedEncryption, request: CopyObjectRequest): Encryption['kind'] {
  if (requested.kind !== 'bucket-default') return requested.kind
  const { encryption } = request.bucket.configuration
  return encryption === undefined ? 'none' : encryption.algorithm === 'AES256' ? 's3' : 'kms'
}

/**
 * Whether source and destination are the same object. If the request names a source version, it is an ordinary copy.
 */
const isOntoItself = ({ source, bucket, key }: CopyObjectRequest): boolean =>
  source.bucket.id === bucket.id && source.key === key && source.versionId === undefined

/** S3 refuses a source that is too large, and a copy of an object to itself that changes nothing. */
function checkCopyable(request: CopyObjectRequest, record: ObjectRecord): void {
  if (record.size > MAX_BLOB_BYTES) {
    throw new AnvilError(
      'InvalidRequest',
      `The specified copy source is larger than the maximum allowable size for a copy source: ${MAX_BLOB_BYTES}`,
    )
  }
  if (!isOntoItself(request) || request.replace !== null) return
  if (request.storageClass !== null && request.storageClass !== record.storageClass) return
  if (request.redirectLocation !== undefined) return
  if (request.encryption.kind !== 'bucket-default') return
  throw new AnvilError(
    'InvalidRequest',
    "This copy request is illegal because it is trying to copy an object to itself without changing the object's " +
      'metadata, storage class, website redirect location or encryption attributes.',
  )
}

const classOfCopy = ({ replace, storageClass, bucket }: CopyObjectRequest): string =>
  replace?.storageClass ?? storageClass ?? bucket.configuration.storageClass ?? STANDARD

function copiedRecord(
  request: CopyObjectRequest,
  { acl: _acl, replication: _replication, ...record }: ObjectRecord,
  lock: VersionLock,
): ObjectRecord {
  const { 'x-amz-website-redirect-location': _location, ...headers } = record.headers
  const kept: ObjectAttributes = request.replace ?? {
    headers:
      request.redirectLocation === undefined
        ? headers
        : { ...headers, 'x-amz-website-redirect-location': request.redirectLocation },
    userMetadata: record.userMetadata,
    storageClass: classOfCopy(request),
  }
  return {
    ...record,
    bucketId: request.bucket.id,
    key: request.key,
    versionId: null,
    modifiedMs: Date.now(),
    headers: kept.headers,
    userMetadata: kept.userMetadata,
    storageClass: kept.storageClass,
    tags: request.tags ?? record.tags,
    ...(request.acl === undefined ? {} : { acl: request.acl }),
    // A copy gets the Object Lock settings of the request, never those of its source.
    ...lock,
  }
}
