/**
 * An ObjectStore in memory with the semantics of its contract, for tests of the gateway alone. Its buckets cannot have
 * versions.
 */
import { digestBase64 } from '../../../src/main/gateway/request/checksum.ts'
import type { Bucket, NewBucket } from '../../../src/main/directory/contract.ts'
import type {
  BucketVersions,
  Checksum,
  DeleteCondition,
  ListPage,
  ListRequest,
  ObjectHead,
  ObjectRecord,
  PartRecord,
  UploadRecord,
  VersionListRequest,
  VersionPage,
  WriteCondition,
} from '../../../src/main/metadata/contract.ts'
import { checkCopyConditions, checkReadConditions } from '../../../src/main/objects/conditions.ts'
import type {
  BodySink,
  CompleteUploadRequest,
  CopyObjectRequest,
  CopyResult,
  CopySource,
  CreateUploadRequest,
  GetResult,
  HeadRequest,
  HeadResult,
  ObjectName,
  ObjectStore,
  OwnObject,
  PartsPage,
  PutObjectRequest,
  PutObjectResult,
  Tags,
  UploadPartCopyRequest,
  UploadPartRequest,
  PartCopyResult,
  UploadPartResult,
} from '../../../src/main/objects/contract.ts'
import { checkWriteCondition } from '../../../src/shared/s3/write-condition.ts'
import { resolveRange } from '../../../src/main/objects/range.ts'
import type { ObjectAcl } from '../../../src/shared/s3/acl.ts'
import { AnvilError } from '../../../src/shared/errors.ts'
import { type BucketId, newUploadId, type UploadId } from '../../../src/shared/ids.ts'
import { MIN_PART_BYTES } from '../../../src/shared/limits.ts'
import type { ChecksumAlgorithm } from '../../../src/shared/s3/checksums.ts'
import { md5, MemoryBodies } from './memory-bodies.ts'
import type { MemoryDirectory } from './memory-directory.ts'
import { checkKey, encryptionOf } from './memory-encryption.ts'
import { listObjects, listUploads, type UploadListRequest, type UploadPage } from './memory-listings.ts'

interface Stored {
  record: ObjectRecord
  data: Buffer
  parts: { partNumber: number; size: number; checksum: { algorithm: ChecksumAlgorithm; value: string } | null }[] | null
}

interface Upload {
  record: UploadRecord
  parts: Map<number, { record: PartRecord; data: Buffer }>
}

const unlocked = { versionId: null, retention: null, legalHold: false }
const withoutVersions = (): Promise<never> => Promise.reject(new AnvilError('NotImplemented', 'versions in memory'))

export class MemoryStore extends MemoryBodies implements ObjectStore {
  readonly #directory: MemoryDirectory
  readonly objects = new Map<BucketId, Map<string, Stored>>()
  readonly uploads = new Map<UploadId, Upload>()
  /** How a test makes copies slow or broken. */
  copyDelayMs = 0
  copyError: Error | null = null

  constructor(directory: MemoryDirectory) {
    super()
    this.#directory = directory
  }

  definedClasses = () => Promise.resolve([])
  knownClasses = () => []
  transitionObject = () => Promise.reject(new Error('this store has no drives'))

  of(): this {
    return this
  }

  putObject(request: PutObjectRequest): Promise<BodySink<PutObjectResult>> {
    const { bucket, key, condition } = request
    const encryption = encryptionOf(bucket, request.encryption)
    return this.sink(request.body, (data, checksum) => {
      this.#checkWrite(bucket.id, key, condition)
      const record: ObjectRecord = {
        bucketId: bucket.id,
        key,
        size: data.length,
        etag: md5(data),
        modifiedMs: Date.now(),
        storageClass: request.storageClass,
        headers: request.headers,
        userMetadata: request.userMetadata,
        tags: request.tags ?? {},
        acl: request.acl,
        ...unlocked,
        checksum,
        encryption,
        body: { kind: 'inline', blobId: '' as never, data: Buffer.alloc(0) },
      }
      this.#of(bucket.id).set(key, { record, data, parts: null })
      return { versionId: null, etag: record.etag, size: data.length, tags: record.tags, checksum, encryption }
    })
  }

  async writeObject(
    { bucket, key, contentType, encryption = { kind: 'bucket-default' } }: OwnObject,
    chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  ): Promise<PutObjectResult> {
    const sink = await this.putObject({
      bucket,
      key,
      headers: { 'content-type': contentType },
      userMetadata: {},
      storageClass: 'STANDARD',
      encryption,
      condition: {},
      body: { contentLength: -1, awsChunked: null, expectSha256: '', expectMd5: '', checksum: null },
    })
    for await (const chunk of chunks) sink.write(chunk)
    return sink.finish()
  }

  stageBody(): Promise<never> {
    return Promise.reject(new AnvilError('NotImplemented', 'staged bodies in memory'))
  }

  eventQueues(): never {
    throw new AnvilError('NotImplemented', 'events in memory')
  }

  async uploadPart(request: UploadPartRequest): Promise<BodySink<UploadPartResult>> {
    const upload = this.#upload(request.uploadId, request.key)
    checkKey(upload.record.encryption, request.readKey)
    return this.sink(request.body, (data, checksum) => this.#putPart(upload, request.partNumber, data, checksum))
  }

  async headObject({ bucket, key, conditions, range, readKey }: HeadRequest): Promise<HeadResult> {
    const stored = this.#stored(bucket.id, key)
    const { record, parts } = stored
    checkReadConditions(conditions, record.etag, record.modifiedMs)
    checkKey(record.encryption, readKey)
    if (range.kind !== 'part') return { record, ...resolveRange(range, record.size), partCount: parts?.length ?? null }
    const sizes = parts?.map((part) => part.size) ?? [record.size]
    if (range.partNumber > sizes.length)
      throw new AnvilError('InvalidRange', 'no such part', { details: { size: record.size } })
    const start = sizes.slice(0, range.partNumber - 1).reduce((sum, size) => sum + size, 0)
    return { record, start, end: start + sizes[range.partNumber - 1]!, partial: true, partCount: parts?.length ?? null }
  }

  async describeObject({ bucket, key }: ObjectName): Promise<ObjectHead> {
    return this.#stored(bucket.id, key).record
  }

  async getObject(request: HeadRequest): Promise<GetResult> {
    const head = await this.headObject(request)
    const { data } = this.#stored(request.bucket.id, request.key)
    return { ...head, body: this.source(data.subarray(head.start, head.end)) }
  }

  async objectParts(record: ObjectRecord, after: number, limit: number): ReturnType<ObjectStore['objectParts']> {
    return (
      this.#stored(record.bucketId, record.key)
        .parts?.filter((part) => part.partNumber > after)
        .slice(0, limit) ?? null
    )
  }

  async deleteObject(bucketId: BucketId, key: string, condition: DeleteCondition): Promise<{ existed: boolean }> {
    if (condition.ifSize !== undefined || condition.ifModifiedMs !== undefined)
      throw new AnvilError('NotImplemented', 'conditions on size and time in memory')
    if (condition.ifMatch !== undefined) this.#checkWrite(bucketId, key, condition)
    return { existed: this.#of(bucketId).delete(key) }
  }

  deleteObjects(
    bucketId: BucketId,
    keys: { key: string; ifMatch?: string }[],
  ): ReturnType<ObjectStore['deleteObjects']> {
    return Promise.all(
      keys.map(({ key, ...condition }) =>
        this.deleteObject(bucketId, key, condition).catch((error: unknown) => ({ error })),
      ),
    )
  }

  async copyObject(request: CopyObjectRequest): Promise<CopyResult> {
    const { data, record } = this.#copySource(request.source)
    if (this.copyDelayMs > 0) await new Promise((done) => setTimeout(done, this.copyDelayMs))
    if (this.copyError !== null) throw this.copyError
    const { bucket, key, replace } = request
    request.source.admit?.(record)
    this.#checkWrite(bucket.id, key, request.condition)
    const checksum =
      request.checksumAlgorithm === null
        ? record.checksum
        : {
            algorithm: request.checksumAlgorithm,
            type: 'FULL_OBJECT' as const,
            value: digestBase64(request.checksumAlgorithm, data),
          }
    const copy: ObjectRecord = {
      ...record,
      bucketId: bucket.id,
      key,
      modifiedMs: Date.now(),
      etag: md5(data),
      checksum,
      ...(replace === null
        ? { headers: { ...record.headers, 'x-amz-website-redirect-location': request.redirectLocation } }
        : { headers: replace.headers, userMetadata: replace.userMetadata }),
      tags: request.tags ?? record.tags,
      acl: request.acl,
      storageClass: request.storageClass ?? replace?.storageClass ?? 'STANDARD',
      encryption: encryptionOf(bucket, request.encryption),
    }
    this.#of(bucket.id).set(key, { record: copy, data, parts: null })
    return {
      versionId: null,
      sourceVersionId: null,
      etag: copy.etag,
      size: copy.size,
      tags: copy.tags,
      modifiedMs: copy.modifiedMs,
      checksum,
      encryption: copy.encryption,
    }
  }

  renameObject(): Promise<never> {
    return Promise.reject(new AnvilError('NotImplemented', 'renames in memory'))
  }

  async setObjectAcl({ bucket, key }: ObjectName, acl: ObjectAcl | undefined): Promise<null> {
    const stored = this.#stored(bucket.id, key)
    stored.record = { ...stored.record, acl }
    return null
  }

  async setObjectTags({ bucket, key }: ObjectName, tags: Tags): Promise<null> {
    this.#stored(bucket.id, key).record.tags = tags
    return null
  }

  async listObjects(request: ListRequest): Promise<ListPage> {
    return listObjects(this.#of(request.bucketId), request)
  }

  async listVersions({ keyAfter, ...request }: VersionListRequest): Promise<VersionPage> {
    const { entries, truncated } = await this.listObjects({ ...request, after: keyAfter })
    return {
      truncated,
      entries: entries.map((entry) =>
        entry.kind === 'prefix' ? entry : { ...entry, kind: 'version', versionId: null, isLatest: true },
      ),
    }
  }

  async bucketVersions(): Promise<BucketVersions> {
    return { versioning: null, objectLock: false, defaultRetention: null }
  }

  setVersioning = withoutVersions
  setObjectLock = withoutVersions
  setRetention = withoutVersions
  setLegalHold = withoutVersions

  async createUpload(request: CreateUploadRequest): Promise<UploadRecord> {
    const {
      bucket,
      key,
      initiator,
      checksumAlgorithm,
      checksumType,
      storageClass,
      headers,
      userMetadata,
      tags = {},
      acl,
    } = request
    const record: UploadRecord = {
      bucketId: bucket.id,
      uploadId: newUploadId(),
      key,
      initiator,
      startedMs: Date.now(),
      storageClass,
      headers,
      userMetadata,
      checksumAlgorithm,
      checksumType,
      tags,
      acl,
      retention: null,
      legalHold: false,
      encryption: encryptionOf(bucket, request.encryption),
    }
    this.uploads.set(record.uploadId, { record, parts: new Map() })
    return record
  }

  async uploadPartCopy(request: UploadPartCopyRequest): Promise<PartCopyResult> {
    const upload = this.#upload(request.uploadId, request.key)
    const { data } = this.#copySource(request.source)
    if (request.range.kind === 'part') throw new Error('not a range of a copy')
    const { start, end } = resolveRange(request.range, data.length)
    return {
      ...this.#putPart(upload, request.partNumber, data.subarray(start, end), null),
      modifiedMs: Date.now(),
      sourceVersionId: null,
    }
  }

  async completeUpload(request: CompleteUploadRequest): Promise<PutObjectResult> {
    const { bucket, key, uploadId } = request
    const upload = this.#upload(uploadId, key)
    if (this.copyDelayMs > 0) await new Promise((done) => setTimeout(done, this.copyDelayMs))
    const listed = request.parts.map(({ partNumber, etag }, index) => {
      if (index > 0 && partNumber <= request.parts[index - 1]!.partNumber)
        throw new AnvilError('InvalidPartOrder', 'order')
      const part = upload.parts.get(partNumber)
      if (part === undefined || part.record.etag !== etag)
        throw new AnvilError('InvalidPart', 'part', { details: { partNumber, etag } })
      return part
    })
    const small = listed.slice(0, -1).find((part) => part.data.length < MIN_PART_BYTES)
    if (small !== undefined) {
      throw new AnvilError('EntityTooSmall', 'small', {
        details: {
          partNumber: small.record.partNumber,
          etag: small.record.etag,
          minimum: MIN_PART_BYTES,
          proposed: small.data.length,
        },
      })
    }
    const data = Buffer.concat(listed.map((part) => part.data))
    if (request.objectSize !== null && request.objectSize !== data.length)
      throw new AnvilError('InvalidRequest', 'size')
    this.#checkWrite(bucket.id, key, request.condition)
    const etag = `${md5(Buffer.concat(listed.map((part) => Buffer.from(part.record.etag, 'hex'))))}-${listed.length}`
    const { checksumAlgorithm: algorithm, checksumType: type } = upload.record
    const checksum: Checksum | null =
      algorithm === null || type === null
        ? null
        : {
            algorithm,
            type,
            value:
              type === 'FULL_OBJECT'
                ? digestBase64(algorithm, data)
                : `${digestBase64(algorithm, Buffer.concat(listed.map((part) => Buffer.from(part.record.checksum!.value, 'base64'))))}-${listed.length}`,
          }
    if (request.checksum !== null && request.checksum.value.split('-')[0] !== checksum?.value.split('-')[0])
      throw new AnvilError('BadDigest', 'checksum')
    const { storageClass, headers, userMetadata, tags, acl, encryption } = upload.record
    const record: ObjectRecord = {
      bucketId: bucket.id,
      key,
      size: data.length,
      etag,
      modifiedMs: Date.now(),
      storageClass,
      headers,
      userMetadata,
      tags,
      acl,
      ...unlocked,
      checksum,
      encryption,
      body: { kind: 'parts', uploadId, partCount: listed.length },
    }
    this.#of(bucket.id).set(key, {
      record,
      data,
      parts: listed.map((part) => ({
        partNumber: part.record.partNumber,
        size: part.data.length,
        checksum: part.record.checksum,
      })),
    })
    this.uploads.delete(uploadId)
    return { versionId: null, etag, size: data.length, tags, checksum, encryption }
  }

  async abortUpload(_bucketId: BucketId, key: string, uploadId: UploadId): Promise<void> {
    this.#upload(uploadId, key)
    this.uploads.delete(uploadId)
  }

  async listParts(
    _bucketId: BucketId,
    key: string,
    uploadId: UploadId,
    after: number,
    limit: number,
  ): Promise<PartsPage> {
    const upload = this.#upload(uploadId, key)
    const parts = [...upload.parts.values()]
      .map((part) => part.record)
      .filter((part) => part.partNumber > after)
      .sort((a, b) => a.partNumber - b.partNumber)
    return { upload: upload.record, parts: parts.slice(0, limit), truncated: parts.length > limit }
  }

  async listUploads(request: UploadListRequest): Promise<UploadPage> {
    return listUploads(this.uploads, request)
  }

  replicateMarker(): Promise<never> {
    return withoutVersions()
  }

  updateReplica(): Promise<never> {
    return withoutVersions()
  }

  setReplication({ id }: Bucket, replication: object | null): Promise<void> {
    return this.#directory.configureBucket(id, 'replication', replication === null ? null : JSON.stringify(replication))
  }

  setNotifications(bucketId: BucketId, rules: readonly object[]): Promise<void> {
    return this.#directory.configureBucket(bucketId, 'notification', rules.length === 0 ? null : JSON.stringify(rules))
  }

  createBucket({ objectLock = false, ...input }: NewBucket & { objectLock?: boolean }): Promise<Bucket> {
    if (objectLock) return withoutVersions()
    return this.#directory.createBucket(input)
  }

  async deleteBucket(bucket: Bucket): Promise<void> {
    if (this.#of(bucket.id).size > 0) throw new AnvilError('BucketNotEmpty', 'not empty')
    await this.#directory.removeBucket(bucket.id)
  }

  #of(bucketId: BucketId): Map<string, Stored> {
    const objects = this.objects.get(bucketId) ?? new Map<string, Stored>()
    this.objects.set(bucketId, objects)
    return objects
  }

  #stored(bucketId: BucketId, key: string): Stored {
    const stored = this.#of(bucketId).get(key)
    if (stored === undefined) throw new AnvilError('NoSuchKey', 'no such key')
    return stored
  }

  #upload(uploadId: UploadId, key: string): Upload {
    const upload = this.uploads.get(uploadId)
    if (upload === undefined || upload.record.key !== key)
      throw new AnvilError('NoSuchUpload', 'no such upload', { details: { uploadId } })
    return upload
  }

  #copySource({ bucket, key, conditions, readKey }: CopySource): Stored {
    const stored = this.#stored(bucket.id, key)
    checkCopyConditions(conditions, stored.record.etag, stored.record.modifiedMs)
    checkKey(stored.record.encryption, readKey)
    return stored
  }

  #checkWrite(bucketId: BucketId, key: string, condition: WriteCondition): void {
    checkWriteCondition(condition, this.#of(bucketId).get(key)?.record.etag ?? null)
  }

  #putPart(upload: Upload, partNumber: number, data: Buffer, given: Checksum | null): UploadPartResult {
    const algorithm = upload.record.checksumAlgorithm
    const checksum =
      given ??
      (algorithm === null ? null : { algorithm, type: 'FULL_OBJECT' as const, value: digestBase64(algorithm, data) })
    const record: PartRecord = {
      partNumber,
      size: data.length,
      etag: md5(data),
      checksum,
      modifiedMs: Date.now(),
      body: { kind: 'inline', blobId: '' as never, data: Buffer.alloc(0) },
    }
    upload.parts.set(partNumber, { record, data })
    return { etag: record.etag, checksum, encryption: upload.record.encryption }
  }
}
