/**
 * Writes one request body to the drives through the addon. It opens an upload in a placement group, passes the chunks
 * on, and waits until the shards are durable. The caller then gets the values for the row in the database. PutObject,
 * UploadPart and copies use this file.
 */
import type { ChecksumAlgorithm } from '../../shared/s3/checksums.ts'
import { AnvilError } from '../../shared/errors.ts'
import { newBlobId, type BlobId, type BucketId } from '../../shared/ids.ts'
import { INLINE_BYTES, MAX_BLOB_BYTES } from '../../shared/limits.ts'
import {
  nativeError,
  UPLOAD_CONTINUE,
  type Native,
  type ReadHandle,
  type UploadHandle,
  type UploadResult,
} from '../../shared/native.ts'
import type { Body, Checksum, Encryption, MissingShard } from '../metadata/contract.ts'
import type { GroupLease, PlacementGroups } from '../placement/groups.ts'
import { commitSealed, type SealedPlace } from './commit-sealed.ts'
import type { BodySpec } from './contract.ts'
import { whenMemoryIsFree } from './memory-wait.ts'

export interface BodyWriterOptions {
  native: Native
  groups: PlacementGroups
  /**
   * Returns the placement groups of another database of the region. It is needed when a bucket has moved to that
   * database. @default the region has only one database
   */
  groupsIn?: (database: number) => PlacementGroups
  /** How ETags are computed: the value of the setting ANVIL_ETAG. */
  etag: 'md5' | 'fast'
  /** Throws InsufficientStorage if the database has no room for more objects. @default no check */
  requireDatabaseRoom?: () => void
}

/** The result of writing a body. Its shards are durable, but its row is not in the database yet. */
export interface WrittenBody {
  body: Exclude<Body, { kind: 'parts' }>
  size: number
  /** The ETag, without quotes. It ends in `-1` if it is not an MD5. */
  etag: string
  checksum: { algorithm: ChecksumAlgorithm; value: string } | null
  missing: MissingShard[]
  /**
   * True if too few drives stored their shard. The blob must then be rewritten to another placement group before its
   * commit.
   */
  belowQuorum: boolean
}

/** Describes a body that Anvil itself produces, as in a copy. No client has sent a digest to verify it against. */
export const unspecifiedBody = (size: number, algorithm: ChecksumAlgorithm | null, requestId?: string): BodySpec => ({
  contentLength: size,
  awsChunked: null,
  expectSha256: '',
  expectMd5: '',
  checksum: algorithm === null ? null : { algorithm, expected: '', trailer: false },
  requestId,
})

export const fullObject = (checksum: WrittenBody['checksum']): Checksum | null =>
  checksum === null ? null : { algorithm: checksum.algorithm, value: checksum.value, type: 'FULL_OBJECT' }

/**
 * Opens an upload.
 * @throws AnvilError SlowDown, InsufficientRedundancy, InsufficientStorage, EntityTooLarge, MetadataUnavailable
 */
export async function openBody(
  options: BodyWriterOptions,
  target: { bucketId: BucketId; dataKey: Buffer; encryption: Encryption['kind']; storageClass: string },
  spec: BodySpec,
): Promise<BodyWriter> {
  if (spec.contentLength > MAX_BLOB_BYTES) {
    throw new AnvilError('EntityTooLarge', 'Your proposed upload exceeds the maximum allowed size', {
      details: { max: MAX_BLOB_BYTES },
    })
  }
  options.requireDatabaseRoom?.()
  const blobId = newBlobId()
  const inline = spec.contentLength >= 0 && spec.contentLength <= INLINE_BYTES
  const lease = inline ? null : await options.groups.takeForUpload(blobId, spec.contentLength, target.storageClass)
  // S3 does not promise that the ETag of an SSE-C object is an MD5. So such objects always get the faster digest.
  const md5 = options.etag === 'md5' && target.encryption !== 'c'
  try {
    const handle = await whenMemoryIsFree(() =>
      options.native.openUpload({
        bucketId: target.bucketId,
        blobId,
        pgId: lease?.group.id ?? 0,
        contentLength: spec.contentLength,
        maxBytes: MAX_BLOB_BYTES,
        awsChunked: spec.awsChunked,
        inlineBytes: INLINE_BYTES,
        md5: md5 || spec.expectMd5 !== '',
        fastDigest: !md5,
        sha256: spec.expectSha256 !== '' || spec.checksum?.algorithm === 'sha256',
        checksums: spec.checksum === null ? [] : [spec.checksum.algorithm],
        expectMd5: spec.expectMd5,
        expectSha256: spec.expectSha256,
        expectChecksum: spec.checksum?.expected ?? '',
        expectChecksumAlgorithm: spec.checksum === null || spec.checksum.expected === '' ? '' : spec.checksum.algorithm,
        checksumTrailer: spec.checksum?.trailer === true ? `x-amz-checksum-${spec.checksum.algorithm}` : '',
        dataKey: target.dataKey,
        requestId: spec.requestId,
      }),
    )
    const place = { bucketId: target.bucketId, encrypted: target.dataKey.length > 0 }
    return new BodyWriter(options, place, handle, blobId, lease, spec.checksum?.algorithm ?? null, md5)
  } catch (error) {
    lease?.release()
    throw nativeError(error)
  }
}

export class BodyWriter {
  readonly #options: BodyWriterOptions
  readonly #native: Native
  readonly #handle: UploadHandle
  readonly #blobId: BlobId
  readonly #lease: GroupLease | null
  readonly #algorithm: ChecksumAlgorithm | null
  readonly #md5: boolean
  readonly #place: SealedPlace

  constructor(
    options: BodyWriterOptions,
    place: SealedPlace,
    handle: UploadHandle,
    blobId: BlobId,
    lease: GroupLease | null,
    algorithm: ChecksumAlgorithm | null,
    md5: boolean,
  ) {
    this.#options = options
    this.#native = options.native
    this.#place = place
    this.#handle = handle
    this.#blobId = blobId
    this.#lease = lease
    this.#algorithm = algorithm
    this.#md5 = md5
  }

  /** Copies the chunk into the upload. If this returns false, wait for `drained()` before writing more. */
  write(chunk: Uint8Array): boolean {
    try {
      return this.#native.uploadWrite(this.#handle, chunk) === UPLOAD_CONTINUE
    } catch (error) {
      throw this.#failure(error)
    }
  }

  async drained(): Promise<void> {
    try {
      await this.#native.uploadDrained(this.#handle)
    } catch (error) {
      throw this.#failure(error)
    }
  }

  /** Writes all bytes of `read` into this body. The addon copies them, so they do not pass through JavaScript. */
  async takeFrom(read: ReadHandle): Promise<void> {
    try {
      await this.#native.uploadFrom(this.#handle, read)
    } catch (error) {
      throw this.#failure(error)
    }
  }

  /**
   * Makes the shards durable, then calls `write` to commit the row. If the placement group was closed meanwhile, the
   * bytes are moved to another group, and `write` is called again with the new location.
   */
  async commit<Result>(write: (written: WrittenBody) => Promise<Result>): Promise<Result> {
    const written = await this.#seal()
    try {
      return await commitSealed(this.#options, this.#place, written, write)
    } finally {
      this.#release()
    }
  }

  /**
   * Finishes the upload. When this resolves, each drive that answered has its shard on stable storage. The lease on the
   * placement group is not released yet.
   */
  async #seal(): Promise<WrittenBody> {
    let result: UploadResult
    try {
      result = this.#native.uploadFinishInline(this.#handle) ?? (await this.#native.uploadFinish(this.#handle))
    } catch (error) {
      this.#release()
      throw this.#failure(error)
    }
    const checksum = this.#algorithm === null ? null : { algorithm: this.#algorithm, value: result.checksums[0]! }
    const etag = this.#md5 ? result.md5 : `${result.fastDigest}-1`
    const { size } = result
    if (result.inline !== null) {
      return {
        size,
        etag,
        checksum,
        body: { kind: 'inline', blobId: this.#blobId, data: result.inline },
        missing: [],
        belowQuorum: false,
      }
    }
    const pgId = this.#lease!.group.id
    return {
      size,
      etag,
      checksum,
      body: { kind: 'blob', blob: { blobId: this.#blobId, pgId, size: result.size, stripeBytes: result.stripeBytes } },
      missing: result.missing.map((index) => ({ blobId: this.#blobId, pgId, index })),
      belowQuorum: result.belowQuorum,
    }
  }

  #failure(error: unknown): AnvilError {
    this.#options.groups.noteWriteError(error)
    return nativeError(error)
  }

  /** Releases the lease on the placement group. This upload then no longer prevents the group from being closed. */
  #release(): void {
    this.#lease?.release()
  }

  /** Cancels the upload and discards its shards. It is safe to call this more than once. */
  abort(): void {
    this.#native.uploadAbort(this.#handle)
    this.#release()
  }
}
