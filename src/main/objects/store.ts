/** The object store, with the operations of contract.ts. README.md has the overview and the rules. */
import { randomUUID } from 'node:crypto'
import type { ObjectAcl } from '../../shared/s3/acl.ts'
import { AnvilError, invalidWriteOffset } from '../../shared/errors.ts'
import type { BucketId, UploadId, VersionId } from '../../shared/ids.ts'
import { MAX_LIST_KEYS } from '../../shared/limits.ts'
import { listenerOf } from '../../shared/s3/notification-target.ts'
import { LISTENERS_LEASE_MS, listenersLease, replicationListener } from '../../shared/s3/replication.ts'
import type { Bucket, Directory } from '../directory/contract.ts'
import type {
  BucketVersions,
  DefaultRetention,
  DeleteOutcome,
  EventOrigin,
  ListPage,
  ListRequest,
  ObjectHead,
  ObjectMetadata,
  Retention,
  UploadRecord,
  VersionListRequest,
  VersionPage,
} from '../metadata/contract.ts'
import { appendTo } from './append.ts'
import { DEFAULT_CHECKSUM } from './assemble.ts'
import { openBody } from './body-writer.ts'
import { checkWriteCondition } from '../../shared/s3/write-condition.ts'
import { checkCopyConditions, checkDestination } from './conditions.ts'
import { ObjectCopier, type CopierOptions } from './copier.ts'
import type {
  BodySink,
  BodySpec,
  CompleteUploadRequest,
  CopyObjectRequest,
  CopyResult,
  CreateUploadRequest,
  GetResult,
  HeadRequest,
  HeadResult,
  ObjectName,
  ObjectStore,
  OwnObject,
  PartCopyResult,
  PartsPage,
  PutObjectRequest,
  PutObjectResult,
  RenameObjectRequest,
  ReplicaName,
  Tags,
  TransitionRequest,
  UploadPartCopyRequest,
  UploadPartRequest,
  UploadPartResult,
  VersionLock,
} from './contract.ts'
import { newDataKey } from './encryption.ts'
import { checkNotFull } from './full-bucket.ts'
import { ObjectSink } from './object-sink.ts'
import { lockOf, UNLOCKED, withDefaultRetention } from './object-lock.ts'
import { MultipartUploads, type MultipartOptions } from './multipart.ts'
import { headObject, ObjectReader } from './reader.ts'
import { keepsItsId, placeOfReplica } from './replica-place.ts'
import type { RunningReads } from './running-reads.ts'
import { stageBody, type StagedBody } from './staged-body.ts'
import { transitionObject } from './transition.ts'

export interface ObjectStoreOptions extends MultipartOptions {
  directory: Directory
  runningReads: RunningReads
  /** Returns `NewBucket.usedId`. */
  lastBucketId?: () => Promise<number>
  /**
   * Returns the metadata and placement groups of the database that has the bucket. For the same database, it must
   * always return the same `metadata` object. @default all buckets are in one database
   */
  storageOf?: (bucket: Pick<Bucket, 'database'>) => Pick<MultipartOptions, 'metadata' | 'groups'>
  /**
   * Used while a bucket imports from another S3 store. Fetches the source object of a copy from that store, if the
   * object is not imported yet. @default nothing is imported
   */
  bringSource?: CopierOptions['bringSource']
  /** The definitions in the region's first database. @default those of `metadata` */
  classes?: ObjectMetadata['classes']
}

export class AnvilObjectStore implements ObjectStore {
  readonly #options: ObjectStoreOptions
  readonly #reader: ObjectReader
  readonly #multipart: MultipartUploads
  readonly #copier: ObjectCopier
  /** Caches one store for each other database of the region. */
  readonly #others = new Map<ObjectMetadata, AnvilObjectStore>()

  constructor(options: ObjectStoreOptions) {
    this.#options = options
    this.#reader = new ObjectReader(options)
    this.#multipart = new MultipartUploads(options)
    this.#copier = new ObjectCopier({
      ...options,
      multipart: this.#multipart,
      sourceOf: (bucket) => {
        const store = this.of(bucket)
        return { metadata: store.#options.metadata, reader: store.#reader }
      },
    })
  }

  of(bucket: Pick<Bucket, 'database'>): AnvilObjectStore {
    const { storageOf, metadata } = this.#options
    const storage = storageOf?.(bucket)
    if (storage === undefined || storage.metadata === metadata) return this
    const known = this.#others.get(storage.metadata)
    if (known !== undefined) return known
    const store = new AnvilObjectStore({
      classes: metadata.classes,
      ...this.#options,
      metadata: storage.metadata,
      groups: storage.groups,
    })
    this.#others.set(storage.metadata, store)
    return store
  }

  putObject(request: PutObjectRequest): Promise<BodySink<PutObjectResult>> {
    const { condition, lock, replica, writeOffset } = request
    const needsLookups = (condition.ifMatch ?? condition.ifNoneMatch ?? lock ?? replica ?? writeOffset) !== undefined
    return needsLookups ? this.#putAfterLookups(request) : this.#putObject(request, UNLOCKED)
  }

  async #putAfterLookups(request: PutObjectRequest): Promise<BodySink<PutObjectResult>> {
    const { metadata } = this.#options
    const { bucket, key, condition, writeOffset } = request
    // Check the condition now, so that the client does not upload a body that will be refused. The commit checks it
    // again.
    if ((condition.ifMatch ?? condition.ifNoneMatch) !== undefined)
      checkWriteCondition(condition, (await metadata.objects.head(bucket.id, key))?.etag ?? null)
    const asked = await lockOf(metadata, bucket.id, request)
    const lock = keepsItsId(request.replica) ? await withDefaultRetention(metadata, bucket.id, asked) : asked
    if (writeOffset === undefined) return this.#putObject(request, lock)
    if (bucket.configuration.versioning !== undefined)
      throw new AnvilError(
        'InvalidBucketState',
        'Nothing can be appended to objects of a bucket that has, or had, versioning.',
      )
    const object = await metadata.objects.head(bucket.id, key)
    if (object !== null) return appendTo(this.#options, object, request, writeOffset)
    // If-Match was checked above, but another request has deleted the object since then.
    if (condition.ifMatch !== undefined) throw new AnvilError('NoSuchKey', 'The specified key does not exist.')
    if (writeOffset !== 0) throw invalidWriteOffset()
    const created = await this.#putObject({ ...request, condition: { ifNoneMatch: '*' } }, lock)
    return {
      write: (chunk) => created.write(chunk),
      drained: () => created.drained(),
      abort: () => created.abort(),
      finish: () =>
        created.finish().catch(async (error: unknown) => {
          if (!AnvilError.is(error, 'PreconditionFailed') || condition.ifNoneMatch === '*') throw error
          // Another request has created the object meanwhile. If that object has bytes, the append's offset 0 is wrong.
          // If it is empty, the offset is still right, so report only a conflict.
          if (((await metadata.objects.head(bucket.id, key))?.size ?? 0) > 0) throw invalidWriteOffset(error)
          throw new AnvilError('ConditionalRequestConflict', 'the object was created during the append', {
            cause: error,
          })
        }),
    }
  }

  async #putObject(request: PutObjectRequest, lock: VersionLock): Promise<BodySink<PutObjectResult>> {
    const { metadata, keys } = this.#options
    const { bucket } = request
    const { dataKey, encryption } = newDataKey(request.encryption, bucket, keys)
    const { contentLength, awsChunked, expectSha256, expectMd5, checksum, requestId } = request.body
    const body = {
      contentLength,
      awsChunked,
      expectSha256,
      expectMd5,
      checksum: checksum ?? DEFAULT_CHECKSUM,
      requestId,
    }
    const target = { bucketId: bucket.id, dataKey, encryption: encryption.kind, storageClass: request.storageClass }
    const writer = await openBody(this.#options, target, body)
    return new ObjectSink(metadata, request, lock, encryption, writer)
  }

  async writeObject(
    { bucket, key, contentType, encryption = { kind: 'bucket-default' } }: OwnObject,
    chunks: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
  ): Promise<PutObjectResult> {
    await checkNotFull(this.#options.directory, bucket)
    const sink = await this.of(bucket).putObject({
      bucket,
      key,
      headers: { 'content-type': contentType },
      userMetadata: {},
      storageClass: bucket.configuration.storageClass ?? 'STANDARD',
      encryption,
      condition: {},
      body: { contentLength: -1, awsChunked: null, expectSha256: '', expectMd5: '', checksum: null },
    })
    try {
      for await (const chunk of chunks) if (!sink.write(chunk)) await sink.drained()
    } catch (error) {
      sink.abort()
      throw error
    }
    return sink.finish()
  }

  stageBody<T>(bucketId: BucketId, body: BodySpec, use: (body: StagedBody) => Promise<T>): Promise<BodySink<T>> {
    return stageBody(this.#options, bucketId, body, use)
  }

  definedClasses(): ReturnType<ObjectStore['definedClasses']> {
    return (this.#options.classes ?? this.#options.metadata.classes).list()
  }

  knownClasses(): ReturnType<ObjectStore['knownClasses']> {
    return this.#options.groups.slots.input.classes
  }

  transitionObject(request: TransitionRequest): ReturnType<ObjectStore['transitionObject']> {
    return transitionObject(this.#options, request)
  }

  eventQueues(): ObjectMetadata {
    return this.#options.metadata
  }

  uploadPart(request: UploadPartRequest): Promise<BodySink<UploadPartResult>> {
    return this.#multipart.uploadPart(request)
  }

  headObject(request: HeadRequest): Promise<HeadResult> {
    return this.#reader.head(request)
  }

  describeObject(name: ObjectName): Promise<ObjectHead> {
    return headObject(this.#options.metadata, name)
  }

  getObject(request: HeadRequest): Promise<GetResult> {
    return this.#reader.get(request)
  }

  async objectParts(record: ObjectHead, after: number, limit: number): ReturnType<ObjectStore['objectParts']> {
    if (record.body.kind !== 'parts') return null
    const parts = await this.#options.metadata.parts.list(record.bucketId, record.body.uploadId, after, limit)
    return parts.map(({ partNumber, size, checksum }) => ({ partNumber, size, checksum }))
  }

  deleteObject(...request: Parameters<ObjectStore['deleteObject']>): Promise<DeleteOutcome> {
    return this.#options.metadata.objects.delete(...request)
  }

  async replicateMarker(bucketId: BucketId, key: string, marker: ReplicaName, origin: EventOrigin): Promise<boolean> {
    const { metadata } = this.#options
    return metadata.objects.replicate(await placeOfReplica(metadata, bucketId, key, marker), null, [], origin)
  }

  updateReplica(update: Parameters<ObjectStore['updateReplica']>[0]): Promise<void> {
    return this.#options.metadata.versions.updateReplica(update)
  }

  deleteObjects(...request: Parameters<ObjectStore['deleteObjects']>): ReturnType<ObjectStore['deleteObjects']> {
    return this.#options.metadata.objects.deleteMany(...request)
  }

  copyObject(request: CopyObjectRequest): Promise<CopyResult> {
    return this.#copier.copyObject(request)
  }

  renameObject({ bucket, from, to, conditions, admit, token, origin }: RenameObjectRequest): Promise<void> {
    return this.#options.metadata.objects.rename({
      bucketId: bucket.id,
      from,
      to,
      token,
      origin,
      parameters: JSON.stringify([from, to, conditions]),
      check: (source, destination) => {
        admit?.(source)
        checkCopyConditions(conditions.source, source.etag, source.modifiedMs)
        checkDestination(conditions.destination, destination)
      },
    })
  }

  setObjectTags({ bucket, key, versionId }: ObjectName, tags: Tags): Promise<VersionId | null> {
    return this.#options.metadata.versions.setTags(bucket.id, key, versionId, tags)
  }

  setObjectAcl({ bucket, key, versionId }: ObjectName, acl: ObjectAcl | undefined): Promise<VersionId | null> {
    return this.#options.metadata.versions.setAcl(bucket.id, key, versionId, acl)
  }

  listObjects(request: ListRequest): Promise<ListPage> {
    return this.#options.metadata.objects.list(request)
  }

  listVersions(request: VersionListRequest): Promise<VersionPage> {
    return this.#options.metadata.versions.list(request)
  }

  setRetention(
    { bucket, key, versionId }: ObjectName,
    retention: Retention | null,
    bypassGovernance: boolean,
  ): Promise<VersionId | null> {
    return this.#options.metadata.versions.setRetention(bucket.id, key, versionId, retention, bypassGovernance)
  }

  setLegalHold({ bucket, key, versionId }: ObjectName, legalHold: boolean): Promise<VersionId | null> {
    return this.#options.metadata.versions.setLegalHold(bucket.id, key, versionId, legalHold)
  }

  createUpload(request: CreateUploadRequest): Promise<UploadRecord> {
    return this.#multipart.create(request)
  }

  uploadPartCopy(request: UploadPartCopyRequest): Promise<PartCopyResult> {
    return this.#copier.uploadPartCopy(request)
  }

  completeUpload(request: CompleteUploadRequest): Promise<PutObjectResult> {
    return this.#multipart.complete(request)
  }

  abortUpload(bucketId: BucketId, key: string, uploadId: UploadId): Promise<void> {
    return this.#options.metadata.uploads.abort(bucketId, key, uploadId)
  }

  async listParts(
    bucketId: BucketId,
    key: string,
    uploadId: UploadId,
    after: number,
    limit: number,
  ): Promise<PartsPage> {
    const upload = await this.#options.metadata.uploads.get(bucketId, key, uploadId)
    const page = await this.#options.metadata.uploads.listParts(bucketId, uploadId, after, limit)
    return { upload, ...page }
  }

  listUploads(request: Parameters<ObjectStore['listUploads']>[0]): ReturnType<ObjectStore['listUploads']> {
    return this.#options.metadata.uploads.list(request)
  }

  setNotifications(
    bucketId: BucketId,
    rules: NonNullable<Bucket['configuration']['notification']>,
    test?: EventOrigin,
  ): Promise<void> {
    return this.#setListeners(
      bucketId,
      'notification',
      rules.length === 0 ? null : JSON.stringify(rules),
      { prefix: listenerOf(''), wanted: new Set(rules.map(({ target }) => listenerOf(target))) },
      test,
    )
  }

  setReplication(
    { id, configuration: { destinations = [] } }: Bucket,
    replication: NonNullable<Bucket['configuration']['replication']> | null,
  ): Promise<void> {
    const wanted = destinations
      .filter(({ name }) => replication?.rules.some(({ destination }) => destination === name))
      .map((destination) => replicationListener(destination.id))
    return this.#setListeners(id, 'replication', replication === null ? null : JSON.stringify(replication), {
      prefix: replicationListener(''),
      wanted: new Set(wanted),
    })
  }

  /**
   * Saves the notification or replication rules of a bucket. Also subscribes the receivers (listeners) that these rules
   * need to the bucket's events, and unsubscribes those that are no longer needed.
   */
  async #setListeners(
    bucketId: BucketId,
    kind: 'notification' | 'replication',
    document: string | null,
    { prefix, wanted }: { prefix: string; wanted: ReadonlySet<string> },
    test?: EventOrigin,
  ): Promise<void> {
    const {
      directory,
      metadata: { events, leases },
    } = this.#options
    const holder = randomUUID()
    if (!(await leases.take(listenersLease(bucketId), holder, LISTENERS_LEASE_MS))) {
      throw new AnvilError(
        'ConditionalRequestConflict',
        'Somebody else is changing the notifications or the replication of this bucket.',
      )
    }
    try {
      for (const listener of wanted) await events.listen(bucketId, listener)
      await directory.configureBucket(bucketId, kind, document)
      const old = (await events.listeners(bucketId)).filter(
        (listener) => listener.startsWith(prefix) && !wanted.has(listener),
      )
      for (const listener of old) await events.ignore(bucketId, listener)
      if (test !== undefined) await events.test(bucketId, [...wanted], test)
    } finally {
      await leases.release(holder)
    }
  }

  async createBucket({ objectLock = false, ...input }: Parameters<ObjectStore['createBucket']>[0]): Promise<Bucket> {
    const { directory } = this.#options
    const begin = (bucket: Bucket): Promise<void> =>
      this.of(bucket).#options.metadata.buckets.create(bucket.id, { objectLock })
    const configuration = { ...input.configuration, ...(objectLock ? { versioning: hasVersions(false) } : {}) }
    try {
      const bucket = await directory.createBucket({
        ...input,
        configuration,
        usedId: await this.#options.lastBucketId?.(),
      })
      await begin(bucket)
      return bucket
    } catch (error) {
      // An earlier attempt may have added the bucket to the global database and crashed before it wrote the bucket's
      // row in the regional database. Write that row now.
      if (AnvilError.is(error, 'BucketAlreadyOwnedByYou')) {
        const bucket = await directory.bucket(input.name)
        if (bucket?.region === input.region) await begin(bucket)
      }
      throw error
    }
  }

  bucketVersions({ id }: Bucket): Promise<BucketVersions> {
    return this.#options.metadata.buckets.versions(id)
  }

  async setVersioning({ id, configuration }: Bucket, status: 'Enabled' | 'Suspended'): Promise<void> {
    if (configuration.versioning === undefined) await this.#noteVersions(id, false)
    await this.#options.metadata.buckets.setVersioning(id, status)
  }

  async setObjectLock({ id }: Bucket, retention: DefaultRetention | null): Promise<void> {
    await this.#options.metadata.buckets.setObjectLock(id, retention)
    await this.#noteVersions(id, retention !== null)
  }

  #noteVersions(bucketId: BucketId, defaultRetention: boolean): Promise<void> {
    return this.#options.directory.configureBucket(bucketId, 'versioning', hasVersions(defaultRetention))
  }

  async deleteBucket(bucket: Bucket): Promise<void> {
    const { directory, metadata } = this.#options
    await metadata.buckets.beginDelete(bucket.id)
    await this.#abortUploads(bucket.id)
    await directory.removeBucket(bucket.id)
    await metadata.buckets.finishDelete(bucket.id)
  }

  /**
   * Aborts all unfinished uploads of a bucket that is being deleted. As on S3, they do not prevent the deletion. If
   * this is interrupted, the background task that aborts idle uploads removes the rest.
   */
  async #abortUploads(bucketId: BucketId): Promise<void> {
    const { uploads } = this.#options.metadata
    for (let more = true; more;) {
      const page = await uploads.list({
        bucketId,
        prefix: '',
        delimiter: '',
        keyAfter: '',
        uploadIdAfter: '',
        limit: MAX_LIST_KEYS,
      })
      for (const { key, uploadId } of page.uploads) {
        await uploads.abort(bucketId, key, uploadId).catch((error: unknown) => {
          // NoSuchUpload is harmless here: another request has already ended the upload.
          if (!AnvilError.is(error, 'NoSuchUpload')) throw error
        })
      }
      more = page.truncated
    }
  }
}

/** Returns the JSON that is stored as `versioning` in the configuration of a bucket with versions. */
const hasVersions = (defaultRetention: boolean): string => JSON.stringify({ defaultRetention })
