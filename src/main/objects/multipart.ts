/** The S3 operations of multipart uploads. body-writer.ts stores the bytes of the parts, and `metadata/` their rows. */
import { CHECKSUMS } from '../../shared/s3/checksums.ts'
import { AnvilError } from '../../shared/errors.ts'
import { newUploadId } from '../../shared/ids.ts'
import type { Bucket } from '../directory/contract.ts'
import type { ObjectMetadata, PartRecord, UploadRecord } from '../metadata/contract.ts'
import { assembleParts, DEFAULT_CHECKSUM } from './assemble.ts'
import { fullObject, openBody, type BodyWriter, type BodyWriterOptions, type WrittenBody } from './body-writer.ts'
import type {
  BodySink,
  BodySpec,
  CompleteUploadRequest,
  CreateUploadRequest,
  PutObjectResult,
  ReadKey,
  UploadPartRequest,
  UploadPartResult,
} from './contract.ts'
import { newDataKey, openDataKey } from './encryption.ts'
import { lockOf, withDefaultRetention } from './object-lock.ts'
import { repeatReplica } from './replica-place.ts'
import type { Keyring } from '../secrets/keyring.ts'

export interface MultipartOptions extends BodyWriterOptions {
  metadata: ObjectMetadata
  keys: Keyring
}

export class MultipartUploads {
  readonly #options: MultipartOptions

  constructor(options: MultipartOptions) {
    this.#options = options
  }

  async create(request: CreateUploadRequest): Promise<UploadRecord> {
    const { bucket, key, initiator, headers, userMetadata, tags = {}, acl, storageClass, checksumAlgorithm } = request
    const { metadata } = this.#options
    const { replica } = request
    const asked = await lockOf(metadata, bucket.id, request)
    const lock = replica === undefined ? asked : await withDefaultRetention(metadata, bucket.id, asked)
    const { encryption } = newDataKey(request.encryption, bucket, this.#options.keys)
    const upload: UploadRecord = {
      bucketId: bucket.id,
      uploadId: newUploadId(),
      key,
      initiator,
      startedMs: Date.now(),
      storageClass,
      headers,
      userMetadata,
      tags,
      ...(acl === undefined ? {} : { acl }),
      ...(replica === undefined ? {} : { replica }),
      ...lock,
      checksumAlgorithm,
      checksumType:
        checksumAlgorithm === null ? null : (request.checksumType ?? CHECKSUMS[checksumAlgorithm].multipart[0]),
      encryption,
    }
    await this.#options.metadata.uploads.create(upload, request.maxOpenUploads)
    return upload
  }

  async uploadPart(request: UploadPartRequest): Promise<BodySink<UploadPartResult>> {
    const { upload, writer } = await this.openPart(request, request.body)
    return {
      write: (chunk) => writer.write(chunk),
      drained: () => writer.drained(),
      finish: async () => (await this.commitPart(upload, request.partNumber, writer)).result,
      abort: () => writer.abort(),
    }
  }

  /** Opens a writer for the body of a part. The part is encrypted with the data key of its upload. */
  async openPart(
    request: {
      bucket: UploadPartRequest['bucket']
      key: string
      uploadId: UploadPartRequest['uploadId']
      readKey: ReadKey
    },
    spec: BodySpec,
  ): Promise<{ upload: UploadRecord; writer: BodyWriter }> {
    const upload = await this.#options.metadata.uploads.get(request.bucket.id, request.key, request.uploadId)
    const dataKey = this.#dataKeyOf(request.bucket, upload, request.readKey)
    const target = {
      bucketId: request.bucket.id,
      dataKey,
      encryption: upload.encryption.kind,
      storageClass: upload.storageClass,
    }
    const writer = await openBody(this.#options, target, withChecksumOf(upload, spec))
    return { upload, writer }
  }

  /**
   * Unwraps the upload's data key. For a wrong SSE-C key, S3 answers InvalidRequest here, although a GET gets
   * AccessDenied.
   */
  #dataKeyOf(bucket: Bucket, upload: UploadRecord, readKey: ReadKey): Buffer {
    try {
      return openDataKey(bucket, upload.encryption, readKey, this.#options.keys)
    } catch (cause) {
      if (!AnvilError.is(cause, 'WrongEncryptionKey')) throw cause
      throw new AnvilError(
        'InvalidRequest',
        'The provided encryption parameters did not match the ones used originally.',
        { cause },
      )
    }
  }

  commitPart(
    upload: UploadRecord,
    partNumber: number,
    writer: BodyWriter,
  ): Promise<{ part: PartRecord; result: UploadPartResult }> {
    return writer.commit(async (written) => {
      const part = partRecord(partNumber, written)
      await this.#options.metadata.uploads.putPart(
        upload.bucketId,
        upload.uploadId,
        part,
        written.missing,
        upload.encryption.kind !== 'none',
      )
      return {
        part,
        result: { etag: written.etag, checksum: fullObject(written.checksum), encryption: upload.encryption },
      }
    })
  }

  async complete(request: CompleteUploadRequest): Promise<PutObjectResult> {
    if (request.parts.length === 0) throw new AnvilError('InvalidRequest', 'You must specify at least one part')
    for (let i = 1; i < request.parts.length; i++) {
      if (request.parts[i]!.partNumber <= request.parts[i - 1]!.partNumber) {
        throw new AnvilError(
          'InvalidPartOrder',
          'The list of parts was not in ascending order. The parts list must be specified in order by part number.',
        )
      }
    }
    const outcome = await this.#options.metadata.uploads.complete({
      bucketId: request.bucket.id,
      uploadId: request.uploadId,
      key: request.key,
      parts: request.parts.map(({ partNumber, etag, checksum }) => ({
        partNumber,
        etag,
        ...(checksum && { checksum: checksum.value }),
      })),
      condition: request.condition,
      origin: request.origin,
      replica: request.replica,
      assemble: (upload, parts) => assembleParts(this.#options.native, request, upload, parts),
    })
    const { repeated: _, present, ...result } = outcome
    if (present !== undefined) {
      await repeatReplica(this.#options.metadata, present)
      await this.#options.metadata.uploads.abort(request.bucket.id, request.key, request.uploadId)
    }
    return result
  }
}

/** Makes sure that a part gets a checksum with its upload's algorithm, even if the client sends no checksum. */
function withChecksumOf(upload: UploadRecord, spec: BodySpec): BodySpec {
  const algorithm = upload.checksumAlgorithm
  if (algorithm === null) return { ...spec, checksum: spec.checksum ?? DEFAULT_CHECKSUM }
  if (spec.checksum === null) return { ...spec, checksum: { algorithm, expected: '', trailer: false } }
  if (spec.checksum.algorithm !== algorithm) {
    throw new AnvilError(
      'InvalidRequest',
      `Checksum Type mismatch occurred, expected checksum Type: ${algorithm}, actual checksum Type: ` +
        spec.checksum.algorithm,
    )
  }
  return spec
}

const partRecord = (partNumber: number, written: WrittenBody): PartRecord => ({
  partNumber,
  size: written.size,
  etag: written.etag,
  checksum: written.checksum,
  modifiedMs: Date.now(),
  body: written.body,
})
