/** Sends replicas to another S3 store (docs/internals/replication.md). */
import { createHash, hash } from 'node:crypto'
import type { IncomingHttpHeaders } from 'node:http'
import { isDeepStrictEqual } from 'node:util'
import { AnvilError } from '../../../shared/errors.ts'
import { GIB, MAX_BLOB_BYTES, MAX_PARTS } from '../../../shared/limits.ts'
import { REPLICA_HEADER } from '../../../shared/s3/names.ts'
import type { Logger } from '../../../shared/logger.ts'
import { destinationPurpose } from '../../directory/bucket-configuration/destinations.ts'
import { unwrapAccess } from '../../directory/bucket-configuration/remote-bucket.ts'
import { lockHeaders, userMetadataHeaders } from '../../s3/object-headers.ts'
import { RemoteUpload, type SentPart } from '../../s3/remote-upload.ts'
import { element, parent } from '../../s3/xml/writer.ts'
import type { ObjectHead } from '../../metadata/contract.ts'
import type { OutgoingReplica, ReplicaTarget, ReplicaTargets } from './contract.ts'
import type { Keyring } from '../../secrets/keyring.ts'
import { type Body, sendPlain, type SentBody, sendWithTrailer, WrongAnswer } from './body-sender.ts'
import { OptionalHeaders, optionalHeadersOf } from './optional-headers.ts'
import { expectingOwner, ownerOfBucket } from '../other-stores/bucket-owner.ts'
import { messageOf, storeFailureText } from '../other-stores/failure-text.ts'
import { keyKeeping, mayFold } from '../other-stores/folding.ts'
import { objectOf } from '../other-stores/remote-object.ts'
import { isRetryable, S3Client, S3Failure, type Connection, type S3Request } from '../../s3/client.ts'

/**
 * The retry and timeout settings of the S3 client. Two attempts are enough, because the replication queue retries a
 * failed change later.
 */
const PATIENCE = { attempts: 2, silentMs: 30_000 }

/**
 * The S3 errors that mean that the other store will never accept this object. All other errors are retried, because an
 * operator can fix causes such as a wrong access key, a missing bucket or a full store.
 */
const PERMANENT_ERRORS = new Set([
  'EntityTooLarge',
  'InvalidArgument',
  'InvalidHeaderValue',
  'InvalidStorageClass',
  'InvalidTag',
  'InvalidURI',
  'KeyTooLongError',
  'MetadataTooLarge',
  'NotImplemented',
  'XMinioInvalidObjectName',
])

/**
 * The S3 errors with which a store answers a version id that it does not know. Either the replica was deleted there, or
 * that store assigns its own version ids.
 */
const UNKNOWN_VERSION = new Set([
  'InvalidArgument',
  'InvalidVersionId',
  'MethodNotAllowed',
  'NoSuchKey',
  'NoSuchVersion',
  'NotImplemented',
])

/** The S3 errors that a store returns if it does not support a checksum trailer after the body. */
const UNKNOWN_TRAILER = new Set(['NotImplemented', 'XAmzContentSHA256Mismatch'])

/**
 * Returns a function that gives the client for a destination. Clients are cached, so that their connections are reused.
 */
export function replicaTargets(keyring: Keyring, logger: Logger): ReplicaTargets {
  const targets = new Map<string, { document: string; target: ReplicaTarget }>()
  return (destination) => {
    const { id, bucket, owner, writeBack = false } = destination
    const document = JSON.stringify(destination)
    const known = targets.get(id)
    if (known?.document === document) return known.target
    const connection = { ...unwrapAccess(destination, keyring, destinationPurpose(id)), headers: expectingOwner(owner) }
    const onRefusedHeader = (header: string): void =>
      logger.warn(
        { destination: destination.name, header },
        `the destination refuses ${header}, so replicas go without it`,
      )
    const target = replicaTarget(connection, bucket, { becomesCurrent: writeBack, onRefusedHeader })
    targets.set(id, { document, target })
    return target
  }
}

/**
 * The `Server` header values of the stores that we trust to follow S3 exactly. They do not normalize keys like paths,
 * and they support checksum trailers.
 */
const EXACT_STORES = new Set(['Anvil', 'AmazonS3'])

export interface TargetOptions {
  /**
   * Matters only if the destination is also Anvil. If true, each change that we send becomes the current version of its
   * key there, even if the destination has a version with a later time.
   * @default false
   */
  becomesCurrent?: boolean
  /**
   * The largest object that is sent with a single PUT. Larger objects are sent as multipart uploads.
   * @default the limit of a PUT
   */
  largestPut?: number
  /** The size of each part of a multipart upload. @default 1 GiB */
  partBytes?: number
  /** Called now and then while replicas are stored without a header that the destination refuses. */
  onRefusedHeader?: (header: string) => void
}

export const replicaTarget = (connection: Connection, bucket: string, options: TargetOptions = {}): ReplicaTarget =>
  new S3Target(connection, bucket, options)

class S3Target implements ReplicaTarget {
  readonly #client: S3Client
  readonly #bucket: string
  readonly #options: Required<TargetOptions>
  readonly #optional = new OptionalHeaders((header) => this.#options.onRefusedHeader(header))
  readonly #keeps: (key: string) => Promise<boolean>
  /**
   * Whether the destination is Anvil or AWS, which follow the S3 protocol exactly (see EXACT_STORES). It is null until
   * the first response shows which product it is.
   */
  #isExact: boolean | null = null

  constructor(connection: Connection, bucket: string, options: TargetOptions) {
    this.#client = new S3Client(connection, undefined, PATIENCE)
    this.#bucket = bucket
    this.#options = {
      becomesCurrent: false,
      largestPut: MAX_BLOB_BYTES,
      partBytes: GIB,
      onRefusedHeader() {},
      ...options,
    }
    this.#keeps = keyKeeping(this.#client, bucket)
  }

  async put(replica: OutgoingReplica): Promise<string | null> {
    const {
      object: { key, size, etag },
      read,
    } = replica
    if (!(await this.#canHave(key)))
      return (
        `${this.#client.connection.endpoint} refuses keys like ${JSON.stringify(key)}, ` +
        `or takes them for other keys`
      )
    const isInParts = size > this.#options.largestPut
    return this.#sendChange(() =>
      this.#optional.send(optionalHeadersOf(replica, isInParts), async (optional) => {
        if (isInParts) return this.#putParts(replica, optional)
        const headers = { ...optional, ...headersOf(replica), ...this.#replicaHeader(replica.object) }
        const { verdict } = await this.#send({ method: 'PUT', key, headers }, { size, read: () => read(0, size) }, etag)
        if (verdict === 'doubtful') await this.#checkBytes(replica)
        else if (verdict === 'unknown') await this.#checkSize(replica.object)
      }),
    )
  }

  async setTags({ key, versionId, tags }: ObjectHead): Promise<string | null> {
    if (!(await this.#canHave(key))) return null
    const body = parent(
      'Tagging',
      parent(
        'TagSet',
        Object.entries(tags)
          .map(([name, value]) => parent('Tag', element('Key', name) + element('Value', value)))
          .join(''),
      ),
    )
    const query = { tagging: '', ...(versionId === null ? {} : { versionId }) }
    return this.#sendChange(() =>
      this.#ask({ method: 'PUT', key, query, headers: { 'content-md5': hash('md5', body, 'base64') }, body }).catch(
        (error: unknown) => {
          if (!(error instanceof S3Failure) || !UNKNOWN_VERSION.has(error.code)) throw error
        },
      ),
    )
  }

  async has({ key, etag, headers, userMetadata }: ObjectHead): Promise<boolean> {
    const answer = (await this.#canHave(key)) ? await this.#withStoreErrors(() => this.#head(key)) : null
    if (answer === null) return false
    const there = objectOf(answer)
    // If our object has no Content-Type, the other store has given the replica a default one. That must not count as a
    // difference. So the comparison uses the replica's Content-Type as the default for our object.
    const typed = { 'content-type': there.headers['content-type'] }
    return (
      there.etag === etag &&
      isDeepStrictEqual({ ...typed, ...there.headers }, { ...typed, ...headers }) &&
      isDeepStrictEqual(new Map(userMetadataHeaders(there.userMetadata)), new Map(userMetadataHeaders(userMetadata)))
    )
  }

  async markDeleted(key: string, marker: Pick<ObjectHead, 'versionId' | 'modifiedMs'>): Promise<string | null> {
    return (await this.#canHave(key))
      ? this.#sendChange(() => this.#ask({ method: 'DELETE', key, headers: this.#replicaHeader(marker) }))
      : null
  }

  owner(): Promise<string> {
    return this.#withStoreErrors(() => ownerOfBucket(this.#client, this.#bucket))
  }

  answers(): Promise<boolean> {
    return this.#headBucket().then(
      () => true,
      () => false,
    )
  }

  #ask(request: S3Request): ReturnType<S3Client['text']> {
    return this.#client.text({ ...request, bucket: this.#bucket })
  }

  /**
   * Sends HeadBucket and returns the response headers. An error such as 403 counts as a response too, because the
   * access key may be allowed only to write.
   */
  async #headBucket(): Promise<IncomingHttpHeaders> {
    const { headers } = await this.#ask({ method: 'HEAD' }).catch((error: unknown) => {
      if (error instanceof S3Failure && !isRetryable(error)) return error
      throw error
    })
    return headers
  }

  /** Sends HeadObject and returns the response headers, or null if there is no such object. */
  #head(key: string): Promise<IncomingHttpHeaders | null> {
    return this.#ask({ method: 'HEAD', key }).then(
      ({ headers }) => headers,
      (error: unknown) => {
        if (error instanceof S3Failure && error.status === 404) return null
        throw error
      },
    )
  }

  async #isExactStore(): Promise<boolean> {
    return (this.#isExact ??= EXACT_STORES.has(String((await this.#headBucket())['server'])))
  }

  /** Whether the other store can hold exactly this key, without normalizing it like a path. */
  async #canHave(key: string): Promise<boolean> {
    return (
      !mayFold(key) ||
      this.#withStoreErrors(
        async () => (await this.#isExactStore()) || this.#keeps(key),
        `, when Anvil tries whether it keeps keys like ${JSON.stringify(key)},`,
      )
    )
  }

  async #send(request: S3Request, body: Body, ownEtag = ''): Promise<SentBody> {
    const inBucket = { ...request, bucket: this.#bucket }
    if (await this.#isExactStore()) {
      const sent = await sendWithTrailer(this.#client, inBucket, body).catch((error: unknown) => {
        if (error instanceof S3Failure && UNKNOWN_TRAILER.has(error.code)) return null
        throw error
      })
      if (sent !== null) return sent
      // The `Server` header said Anvil or AWS, but the store does not support checksum trailers. Use plain bodies from
      // now on.
      this.#isExact = false
    }
    return sendPlain(this.#client, inBucket, body, ownEtag)
  }

  /**
   * Checks that the replica has the right size. This is the fallback when its ETag cannot be verified. Does nothing if
   * the access key may not read.
   */
  async #checkSize({ key, size }: ObjectHead): Promise<void> {
    const there = await this.#head(key).catch((error: unknown) => {
      if (error instanceof S3Failure && error.status === 403) return undefined
      throw error
    })
    if (there !== undefined && Number(there?.['content-length']) !== size)
      throw new WrongAnswer(`does not have the ${size} bytes of ${key} that it was sent`)
  }

  /**
   * Reads the replica back, and compares it with the object. If the access key may not read, the store's own check of
   * Content-MD5 is the only one.
   */
  async #checkBytes({ object: { key, size }, read }: OutgoingReplica): Promise<void> {
    const there = await this.#client.send({ method: 'GET', bucket: this.#bucket, key }).catch((error: unknown) => {
      if (error instanceof S3Failure && error.status === 403) return null
      throw error
    })
    if (there !== null && (await digestOf(there.body)) !== (await digestOf(read(0, size))))
      throw new WrongAnswer(`has stored other bytes of ${key} than it was sent`)
  }

  async #putParts(replica: OutgoingReplica, optional: Record<string, string>): Promise<void> {
    const {
      object: { key, size },
      read,
    } = replica
    const headers = {
      ...optional,
      ...headersOf(replica),
      ...((await this.#isExactStore()) ? { 'x-amz-checksum-algorithm': 'CRC32' } : {}),
    }
    const upload = await RemoteUpload.begin(this.#client, { bucket: this.#bucket, key }, headers)
    if (upload === null) throw new WrongAnswer(`has not begun an upload of ${key}`)
    const bytes = Math.max(this.#options.partBytes, Math.ceil(size / MAX_PARTS))
    const parts: SentPart[] = []
    let isDoubtful = false
    try {
      for (let first = 0; first < size; first += bytes) {
        const end = Math.min(size, first + bytes)
        const number = parts.length + 1
        const body = { size: end - first, read: () => read(first, end) }
        const { etag, checksum, verdict } = await this.#send(upload.partRequest(number), body)
        parts.push({ number, etag, crc32: checksum })
        isDoubtful ||= verdict === 'doubtful'
      }
      if (!(await upload.complete(parts, this.#replicaHeader(replica.object))))
        throw new WrongAnswer(`does not say that it has completed the upload of ${key}`)
    } catch (error) {
      await upload.abandon()
      throw error
    }
    await (isDoubtful ? this.#checkBytes(replica) : this.#checkSize(replica.object))
  }

  /** Tells another Anvil the version id and time of the replica. Other stores ignore the header. */
  #replicaHeader({
    versionId,
    modifiedMs,
    etag = '',
  }: Pick<ObjectHead, 'versionId' | 'modifiedMs'> & { etag?: string }): Record<string, string> {
    const current: Record<string, string> = this.#options.becomesCurrent ? { current: 'true' } : {}
    return {
      [REPLICA_HEADER]: new URLSearchParams({
        version: versionId ?? 'null',
        modified: String(modifiedMs),
        etag,
        ...current,
      }).toString(),
    }
  }

  /**
   * Runs `work`, and adds the address of the other store to the message of any error. Errors that are worth a retry
   * become SourceUnavailable.
   * @param when extra text for the message, inserted after the address. It says what we were doing.
   */
  #withStoreErrors<T>(work: () => Promise<T>, when = ''): Promise<T> {
    const store = this.#client.connection.endpoint + when
    return work().catch((error: unknown) => {
      // An AnvilError comes from reading our own object, not from the other store. Pass it on unchanged.
      if (AnvilError.is(error)) throw error
      if (error instanceof WrongAnswer) throw new Error(`${store} ${error.message}`, { cause: error })
      const text = storeFailureText(store, error)
      throw error instanceof S3Failure && !isRetryable(error)
        ? new Error(text, { cause: error })
        : new AnvilError('SourceUnavailable', text, { cause: error })
    })
  }

  /**
   * Runs `work`, which sends one change to the other store. Returns null on success, or the error message if the store
   * will never accept the change. Throws all other errors, so that the change is retried.
   */
  async #sendChange(work: () => Promise<unknown>): Promise<string | null> {
    try {
      await this.#withStoreErrors(work)
      return null
    } catch (error) {
      const { cause, message } = error as Error
      if (cause instanceof S3Failure && PERMANENT_ERRORS.has(cause.code)) return message
      throw error
    }
  }
}

/**
 * Finds out whether an access key may write to a bucket of another store. It begins a multipart upload and
 * aborts it, which changes nothing there.
 * @throws AnvilError SourceUnavailable if the key may not
 */
export async function checkWriteAccess(connection: Connection, bucket: string): Promise<void> {
  const client = new S3Client(connection, undefined, PATIENCE)
  const to = { bucket, key: 'anvil-checks-its-access-key' }
  try {
    const upload = await RemoteUpload.begin(client, to)
    // If the store returned no upload id, send the abort with an empty id. Its response still shows whether the access
    // key may write.
    await (upload ?? new RemoteUpload(client, to, '')).abort()
  } catch (error) {
    throw new AnvilError(
      'SourceUnavailable',
      `${connection.endpoint} does not let this access key write to the bucket ${bucket}: ${messageOf(error)}`,
      { cause: error },
    )
  } finally {
    client.close()
  }
}

async function digestOf(chunks: AsyncIterable<Uint8Array>): Promise<string> {
  const sum = createHash('sha256')
  for await (const chunk of chunks) sum.update(chunk)
  return sum.digest('hex')
}

function headersOf({
  object: { headers, userMetadata, tags, retention, legalHold },
  rule: { storageClass, kmsKey },
}: OutgoingReplica): Record<string, string> {
  const tagging = Object.entries(tags)
    .map((pair) => pair.map(encodeURIComponent).join('='))
    .join('&')
  return {
    ...headers,
    ...Object.fromEntries(userMetadataHeaders(userMetadata)),
    // Leave out a retention that has ended or ends soon, because S3 refuses a retention date in the past.
    ...Object.fromEntries(
      lockHeaders({
        retention: retention !== null && retention.untilMs > Date.now() + RETENTION_LEFT_MS ? retention : null,
        legalHold,
      }),
    ),
    ...(tagging === '' ? {} : { 'x-amz-tagging': tagging }),
    ...(storageClass === undefined ? {} : { 'x-amz-storage-class': storageClass }),
    ...(kmsKey === undefined
      ? {}
      : { 'x-amz-server-side-encryption': 'aws:kms', 'x-amz-server-side-encryption-aws-kms-key-id': kmsKey }),
  }
}

/**
 * An Object Lock retention is copied to the replica only if it has at least this much time left. A shorter one could
 * end before the replica arrives, and S3 refuses a retention date in the past.
 */
const RETENTION_LEFT_MS = 60_000
