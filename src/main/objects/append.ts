/**
 * Appends to an object. The new bytes become one more part of the object, and are encrypted with the object's data key.
 */
import { AnvilError, invalidWriteOffset } from '../../shared/errors.ts'
import type { ChecksumAlgorithm } from '../../shared/s3/checksums.ts'
import { checkWriteCondition } from '../../shared/s3/write-condition.ts'
import type { Native } from '../../shared/native.ts'
import type { Checksum, Encryption, ObjectHead } from '../metadata/contract.ts'
import { DEFAULT_CHECKSUM, isCrc } from './assemble.ts'
import { openBody, type WrittenBody } from './body-writer.ts'
import { classChanged } from './commit-sealed.ts'
import type { BodySink, BodySpec, PutObjectRequest, PutObjectResult } from './contract.ts'
import { openDataKey } from './encryption.ts'
import type { MultipartOptions } from './multipart.ts'

/** Opens the body of an append. @param object the current state of the object. The commit checks that state again */
export async function appendTo(
  options: MultipartOptions,
  object: ObjectHead,
  request: PutObjectRequest,
  offset: number,
): Promise<BodySink<PutObjectResult>> {
  const { metadata, native, keys, groups } = options
  const { bucket, key, condition, encryption: wanted, userMetadata, tags = {} } = request
  // The caller has checked the condition, but another request may have written the object since then.
  checkWriteCondition(condition, object.etag)
  if (offset !== object.size) throw invalidWriteOffset()
  request.admitAppend?.(object)
  if (Object.keys(userMetadata).length + Object.keys(tags).length > 0) {
    throw new AnvilError(
      'InvalidRequest',
      'Cannot specify both a write offset value and user-defined object metadata for existing objects.',
    )
  }
  const { encryption } = object
  if (wanted.kind !== 'bucket-default' && wanted.kind !== encryption.kind) {
    throw new AnvilError('EncryptionTypeMismatch', 'The existing object was created with a different encryption type.')
  }
  const dataKey = openDataKey(bucket, encryption, wanted.kind === 'c' ? wanted : null, keys)
  const target = { bucketId: bucket.id, dataKey, encryption: encryption.kind, storageClass: object.storageClass }
  let classOfPart = groups.slots.of(object.storageClass).name
  const writer = await openBody(options, target, {
    ...request.body,
    checksum: checksumFor(object.checksum, request.body.checksum),
  })
  return {
    write: (chunk) => writer.write(chunk),
    drained: () => writer.drained(),
    abort: () => writer.abort(),
    finish: () =>
      writer.commit(async (part) => {
        const whole = await metadata.objects.append({
          bucketId: bucket.id,
          key,
          offset,
          condition,
          encryption,
          hasSameDataKey: (stored) =>
            haveSameWrapper(stored, encryption) && openDataKey(bucket, stored, null, keys).equals(dataKey),
          admitClass(stored) {
            const { name } = groups.slots.of(stored)
            if (name === classOfPart || part.body.kind === 'inline') return
            classOfPart = name
            throw classChanged(name)
          },
          part,
          missing: part.missing,
          origin: request.origin,
          join: ({ etag, checksum, partCount }) => ({
            etag: joinedEtag(native, etag, part.etag, partCount),
            checksum: joinedChecksum(native, checksum, part),
          }),
        })
        return { ...whole, versionId: null, tags: object.tags, encryption }
      }),
  }
}

/** Whether both are SSE-S3, or SSE-KMS with the same key. Only such data keys are ever wrapped anew. */
const haveSameWrapper = (a: Encryption, b: Encryption): boolean =>
  (a.kind === 's3' && b.kind === 's3') || (a.kind === 'kms' && b.kind === 'kms' && a.key === b.key)

/**
 * Chooses the checksum algorithm for an appended part. It must be the object's algorithm, so that the two checksums can
 * be combined. @throws AnvilError InvalidRequest if the client asks for another algorithm
 */
function checksumFor(present: Checksum | null, given: BodySpec['checksum']): BodySpec['checksum'] {
  if (present === null) return given ?? DEFAULT_CHECKSUM
  if (given !== null && given.algorithm !== present.algorithm) {
    throw new AnvilError(
      'InvalidRequest',
      `Checksum Type mismatch occurred, expected checksum Type: ${present.algorithm}, actual checksum Type: ` +
        given.algorithm,
    )
  }
  return given ?? { algorithm: present.algorithm, expected: '', trailer: false }
}

/**
 * Returns the object's ETag after an append: the MD5 of its old ETag and the new part's ETag, plus the number of parts.
 * Hashing the ETags of all parts would make each append slower than the one before.
 */
function joinedEtag(native: Native, object: string, part: string, partCount: number): string {
  const digests = Buffer.from(object.slice(0, 32) + part.slice(0, 32), 'hex')
  return `${native.digest('md5', digests).toString('hex')}-${partCount}`
}

/**
 * Combines the full-object CRC of the object with the CRC of the new part. Returns null for other kinds of checksum,
 * because computing them would mean reading the whole object again.
 */
function joinedChecksum(
  native: Native,
  object: Checksum | null,
  { checksum, size }: Pick<WrittenBody, 'checksum' | 'size'>,
): Checksum | null {
  const algorithm: ChecksumAlgorithm | undefined = object?.algorithm
  if (
    object?.type !== 'FULL_OBJECT' ||
    algorithm === undefined ||
    !isCrc(algorithm) ||
    checksum?.algorithm !== algorithm
  )
    return null
  const joined = native.crcCombine(
    algorithm,
    Buffer.from(object.value, 'base64'),
    Buffer.from(checksum.value, 'base64'),
    size,
  )
  return { algorithm, type: 'FULL_OBJECT', value: joined.toString('base64') }
}
