/**
 * Sends replicas to another S3 store (docs/design/replication.md). Each body carries a CRC32 at its end, which the store compares, as the AWS
 * SDKs do: https://docs.aws.amazon.com/AmazonS3/latest/API/sigv4-streaming-trailers.html. Some stores do not know this form, for example Ceph 16.
 * They get the plain body, and its MD5 is compared with their answer.
 */
import { createHash, hash } from 'node:crypto'
import { crc32 } from 'node:zlib'
import { AnvilError } from '../../shared/errors.ts'
import { GIB, MAX_BLOB_BYTES, MAX_PARTS, REPLICA_CHUNK_BYTES } from '../../shared/limits.ts'
import { REPLICA_HEADER } from '../../shared/names.ts'
import { destinationPurpose } from '../directory/bucket-configuration/destinations.ts'
import { userMetadataHeaders } from '../gateway/request/attributes.ts'
import { lockHeaders } from '../gateway/request/object-lock.ts'
import { element, parent } from '../gateway/xml/writer.ts'
import type { ObjectHead } from '../metadata/contract.ts'
import type { OutgoingReplica, ReplicaTarget, ReplicaTargets } from '../objects/replication/contract.ts'
import type { Keyring } from '../secrets/keyring.ts'
import { expectingOwner, ownerOfBucket } from './bucket-owner.ts'
import { elementText, mayPass, md5Of, S3Client, S3Failure, type Connection, type S3Request } from './s3-client.ts'

/** Two attempts are enough, because the queue sends a failed change again later. */
const PATIENCE = { attempts: 2, silentMs: 30_000 }

/** Errors that come again for the same object. Other errors may go away, such as those for a wrong access key, a missing bucket or a full store. */
const FINAL = new Set([
  'EntityTooLarge', 'InvalidArgument', 'InvalidStorageClass', 'InvalidTag', 'InvalidURI', 'KeyTooLongError', 'MetadataTooLarge', 'NotImplemented', 'XMinioInvalidObjectName',
])

/** Errors for an unknown version id: the replica was deleted in the other store, or that store makes its own ids. */
const UNKNOWN_VERSION = new Set(['InvalidArgument', 'InvalidVersionId', 'MethodNotAllowed', 'NoSuchKey', 'NoSuchVersion', 'NotImplemented'])

/** One client for each destination, so that its connections are used again. */
export function replicaTargets(keyring: Keyring): ReplicaTargets {
  const targets = new Map<string, { document: string; target: ReplicaTarget }>()
  return (destination) => {
    const { id, endpoint, region, bucket, accessKey, secretKey: { keyId, wrapped } } = destination
    const document = JSON.stringify(destination)
    const known = targets.get(id)
    if (known?.document === document) return known.target
    const secretKey = keyring.unwrap(keyId, wrapped, destinationPurpose(id)).toString()
    const target = replicaTarget({ endpoint, region, accessKey, secretKey, headers: expectingOwner(destination.owner) }, bucket)
    targets.set(id, { document, target })
    return target
  }
}

export interface PartSizes {
  /** A larger object is sent as an upload of several parts. @default what a PUT may have */
  largestPut?: number
  /** @default 1 GiB */
  partBytes?: number
}

export function replicaTarget(connection: Connection, bucket: string, { largestPut = MAX_BLOB_BYTES, partBytes = GIB }: PartSizes = {}): ReplicaTarget {
  const client = new S3Client(connection, undefined, PATIENCE)
  const asking = <T>(work: () => Promise<T>): Promise<T> => work().catch((error: unknown) => {
    // The object could not be read from Anvil.
    if (AnvilError.is(error)) throw error
    if (!(error instanceof S3Failure)) throw new AnvilError('SourceUnavailable', `${connection.endpoint} answers ${error instanceof Error ? error.message : String(error)}`, { cause: error })
    const text = `${connection.endpoint} answers ${error.code}: ${error.message}`
    throw error.status < 500 && error.status !== 429 ? new Error(text, { cause: error }) : new AnvilError('SourceUnavailable', text, { cause: error })
  })

  /** @returns why the store will never accept the change, or null if it has accepted it */
  const changing = async (work: () => Promise<unknown>): Promise<string | null> => {
    try {
      await asking(work)
      return null
    } catch (error) {
      const { cause, message } = error as Error
      if (cause instanceof S3Failure && FINAL.has(cause.code)) return message
      throw error
    }
  }

  /** Whether the store takes bodies with a checksum at their end. null: it has not taken any body yet */
  let takesChecksums: boolean | null = null
  /** @param request without a body */
  const send = async (request: S3Request, size: number, read: () => AsyncIterable<Uint8Array>): Promise<SentBody> => {
    if (takesChecksums !== false) {
      const body = new CheckedBody(size, read)
      try {
        const { headers } = await client.text(body.in(request))
        takesChecksums = true
        return { etag: headers.etag ?? '', checksum: body.checksum }
      } catch (error) {
        if (takesChecksums === true || !(error instanceof S3Failure) || mayPass(error)) throw error
      }
    }
    let md5 = ''
    const { headers } = await client.text({ ...request, stream: { bytes: size, async* chunks() {
      const sum = createHash('md5')
      for await (const chunk of read()) {
        sum.update(chunk)
        yield chunk
      }
      md5 = sum.digest('hex')
    } } })
    takesChecksums ??= false
    if ((md5Of(headers) ?? md5) !== md5) throw new Error(`${connection.endpoint} has stored other bytes of ${request.key} than it was sent`)
    return { etag: headers.etag ?? '', checksum: null }
  }

  const putParts = async ({ object, read }: OutgoingReplica, headers: Record<string, string>): Promise<void> => {
    const { key, size } = object
    const begun = await client.text({ method: 'POST', bucket, key, query: { uploads: '' }, headers: { ...headers, 'x-amz-checksum-algorithm': 'CRC32' } })
    const uploadId = elementText(begun.text, 'UploadId') ?? ''
    const bytes = Math.max(partBytes, Math.ceil(size / MAX_PARTS))
    const parts: string[] = []
    try {
      for (let first = 0; first < size; first += bytes) {
        const end = Math.min(size, first + bytes)
        const partNumber = String(parts.length + 1)
        const { etag, checksum } = await send({ method: 'PUT', bucket, key, query: { partNumber, uploadId } }, end - first, () => read(first, end))
        parts.push(`<Part><PartNumber>${partNumber}</PartNumber><ETag>${etag}</ETag>${checksum === null ? '' : `<ChecksumCRC32>${checksum}</ChecksumCRC32>`}</Part>`)
      }
      await client.text({
        method: 'POST', bucket, key, query: { uploadId }, headers: { [REPLICA_HEADER]: nameOf(object) }, body: `<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`,
      })
    } catch (error) {
      await client.text({ method: 'DELETE', bucket, key, query: { uploadId } }).catch(() => null) // If this fails, the store keeps the parts until it gives up the upload.
      throw error
    }
  }

  return {
    put(replica) {
      const { object, read } = replica
      const headers = headersOf(replica)
      return changing(async () => {
        if (object.size > largestPut) return putParts(replica, headers)
        await send({ method: 'PUT', bucket, key: object.key, headers: { ...headers, [REPLICA_HEADER]: nameOf(object) } }, object.size, () => read(0, object.size))
      })
    },
    setTags({ key, versionId, tags }) {
      const body = parent('Tagging', parent('TagSet', Object.entries(tags).map(([name, value]) => parent('Tag', element('Key', name) + element('Value', value))).join('')))
      const query = { tagging: '', ...(versionId === null ? {} : { versionId }) }
      return changing(() => client.text({ method: 'PUT', bucket, key, query, headers: { 'content-md5': hash('md5', body, 'base64') }, body }).catch((error: unknown) => {
        if (!(error instanceof S3Failure) || !UNKNOWN_VERSION.has(error.code)) throw error
      }))
    },
    has: ({ key, etag }) => asking(() => client.text({ method: 'HEAD', bucket, key }).then(({ headers }) => headers.etag === `"${etag}"`, (error: unknown) => {
      if (error instanceof S3Failure && error.status === 404) return false
      throw error
    })),
    owner: () => asking(() => ownerOfBucket(client, bucket)),
    markDeleted: (key, marker) => changing(() => client.text({ method: 'DELETE', bucket, key, headers: { [REPLICA_HEADER]: nameOf(marker) } })),
  }
}

/**
 * Finds out whether an access key may write to a bucket of another store. It begins an upload of several parts and gives it up, which changes nothing there.
 * @throws AnvilError SourceUnavailable if the key may not
 */
export async function checkWriteAccess(connection: Connection, bucket: string): Promise<void> {
  const client = new S3Client(connection, undefined, PATIENCE)
  const key = 'anvil-checks-its-access-key'
  try {
    const begun = await client.text({ method: 'POST', bucket, key, query: { uploads: '' } })
    await client.text({ method: 'DELETE', bucket, key, query: { uploadId: elementText(begun.text, 'UploadId') ?? '' } })
  } catch (error) {
    throw new AnvilError('SourceUnavailable', `${connection.endpoint} does not let this access key write to the bucket ${bucket}: ${error instanceof Error ? error.message : String(error)}`, { cause: error })
  } finally {
    client.close()
  }
}

/** The value of REPLICA_HEADER. Only Anvil reads this header. */
const nameOf = ({ versionId, modifiedMs, etag = '' }: Pick<ObjectHead, 'versionId' | 'modifiedMs'> & { etag?: string }): string =>
  new URLSearchParams({ version: versionId ?? 'null', modified: String(modifiedMs), etag }).toString()

function headersOf({ object: { headers, userMetadata, tags, retention, legalHold }, rule: { storageClass, kmsKey } }: OutgoingReplica): Record<string, string> {
  const tagging = Object.entries(tags).map((pair) => pair.map(encodeURIComponent).join('=')).join('&')
  return {
    ...headers, ...Object.fromEntries(userMetadataHeaders(userMetadata)),
    // S3 refuses a retention that is over.
    ...Object.fromEntries(lockHeaders({ retention: retention !== null && retention.untilMs > Date.now() + RETENTION_LEFT_MS ? retention : null, legalHold })),
    ...(tagging === '' ? {} : { 'x-amz-tagging': tagging }),
    ...(storageClass === undefined ? {} : { 'x-amz-storage-class': storageClass }),
    ...(kmsKey === undefined ? {} : { 'x-amz-server-side-encryption': 'aws:kms', 'x-amz-server-side-encryption-aws-kms-key-id': kmsKey }),
  }
}

/** A lock that ends sooner may be over when the replica arrives. */
const RETENTION_LEFT_MS = 60_000
const TRAILER = 'x-amz-checksum-crc32'

interface SentBody {
  /** As the store writes it, in quotes. */
  etag: string
  /** The CRC32 in base64. null: it was not sent */
  checksum: string | null
}

/** A body in the form `aws-chunked`, with its checksum at the end. */
class CheckedBody {
  readonly #size: number
  readonly #read: () => AsyncIterable<Uint8Array>
  /** The CRC32 in base64. It is known when the whole body was sent. */
  checksum = ''

  constructor(size: number, read: () => AsyncIterable<Uint8Array>) {
    this.#size = size
    this.#read = read
  }

  /** Returns the request with this body. */
  in(request: S3Request): S3Request {
    const encoding = request.headers?.['content-encoding']
    return {
      ...request,
      headers: {
        ...request.headers,
        'content-encoding': encoding === undefined ? 'aws-chunked' : `aws-chunked,${encoding}`,
        'x-amz-decoded-content-length': String(this.#size), 'x-amz-trailer': TRAILER,
      },
      stream: { bytes: this.#sentBytes(), chunks: () => this.#chunks() },
    }
  }

  #sentBytes(): number {
    const withFrame = (bytes: number): number => (bytes === 0 ? 0 : bytes.toString(16).length + 4 + bytes)
    return Math.floor(this.#size / REPLICA_CHUNK_BYTES) * withFrame(REPLICA_CHUNK_BYTES) + withFrame(this.#size % REPLICA_CHUNK_BYTES) + `0\r\n${TRAILER}:AAAAAA==\r\n\r\n`.length
  }

  async *#chunks(): AsyncGenerator<Uint8Array> {
    let sum = 0
    for await (const chunk of this.#read()) {
      sum = crc32(chunk, sum)
      yield Buffer.from(`${chunk.length.toString(16)}\r\n`)
      yield chunk
      yield Buffer.from('\r\n')
    }
    const bytes = Buffer.alloc(4)
    bytes.writeUInt32BE(sum)
    this.checksum = bytes.toString('base64')
    yield Buffer.from(`0\r\n${TRAILER}:${this.checksum}\r\n\r\n`)
  }
}
