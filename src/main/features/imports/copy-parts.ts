/**
 * Copies an object as a multipart upload. That is needed if the object is too large for one PUT, or if its ETag was
 * computed from parts and can only be verified with the same parts.
 */
import { crc32 } from 'node:zlib'
import { AnvilError } from '../../../shared/errors.ts'
import type { VersionId } from '../../../shared/ids.ts'
import { GIB, MAX_PARTS } from '../../../shared/limits.ts'
import type { Bucket } from '../../directory/contract.ts'
import type { Checksum, PartRecord, UploadRecord } from '../../metadata/contract.ts'
import { composite, DEFAULT_CHECKSUM, isCrc, multipartEtag, wholeChecksum } from '../../objects/assemble.ts'
import type { BodyWriter } from '../../objects/body-writer.ts'
import type { RequestedEncryption, Tags } from '../../objects/contract.ts'
import { MultipartUploads, type MultipartOptions } from '../../objects/multipart.ts'
import type { ImportSource, SourceObject } from './contract.ts'

/** A version of an object that is copied from the old store. */
export interface CopiedObject {
  options: MultipartOptions
  source: ImportSource
  bucket: Bucket
  key: string
  /** The version id in the old store, or undefined to copy the current version. */
  version: string | undefined
  versionId: VersionId | null
}

/** The part size for the copy of a large object, if the copy cannot use the same parts as the old store. */
const PART_BYTES = GIB

/**
 * Thrown if an object cannot be copied with the same parts as in the old store. Either that store cannot send single
 * parts, or the part numbers have gaps. `copyParts` then starts again with its own part size.
 */
class OtherParts extends Error {}

/**
 * Copies one object from the old store into Anvil, as a multipart upload.
 * @param partCount the number of parts in the old store, to give the copy the same parts. With null, the object is cut
 * into parts of PART_BYTES or more.
 * @returns true if the copy was stored, or false if a client has written or deleted the key in Anvil meanwhile
 */
export async function copyParts(
  copied: CopiedObject,
  object: SourceObject,
  tags: Tags,
  partCount: number | null,
): Promise<boolean> {
  const { options, bucket, key } = copied
  const { metadata } = options
  const { size, etag, modifiedMs, headers, userMetadata, storageClass, retention, legalHold, checksum: given } = object
  // If possible, compute the same kind of checksum for the copy as the old store has for the object (`isKept`). The two
  // values can then be compared, to verify the copy.
  const isKept =
    given !== null && (given.type === 'FULL_OBJECT' ? isCrc(given.algorithm) : given.value.endsWith(`-${partCount}`))
  const upload = await new MultipartUploads(options).create({
    bucket,
    key,
    headers,
    userMetadata,
    storageClass,
    tags,
    lock: { retention, legalHold },
    initiator: 'import',
    encryption: encryptionOfCopy(bucket, object.encryptedBy),
    checksumAlgorithm: isKept ? given.algorithm : DEFAULT_CHECKSUM.algorithm,
    checksumType: isKept ? given.type : 'FULL_OBJECT',
  })
  try {
    const { parts, crc } = await writeParts(copied, object, upload, partCount)
    const checksum = checksumOf(options, upload, parts)
    if (isKept && checksum.value !== given.value)
      throw new AnvilError('BadDigest', `${key} does not have the checksum of the old store`)
    const mustMatch =
      !isKept && partCount !== null && !object.hidesMd5 && parts.every((part) => part.etag.length === 32)
    if (mustMatch && multipartEtag(options.native, parts) !== etag) await confirmByReading(copied, object, crc)
    await metadata.uploads.complete({
      bucketId: bucket.id,
      uploadId: upload.uploadId,
      key,
      parts: parts.map(({ partNumber, etag: partEtag }) => ({ partNumber, etag: partEtag })),
      condition: { ifNoneMatch: '*' },
      adoptedMs: modifiedMs,
      assemble: () => ({ size, etag, checksum }),
    })
    return true
  } catch (error) {
    // Abort the upload, and ignore a failure of the abort. The parts are then removed later, like those of any
    // abandoned upload.
    await metadata.uploads.abort(bucket.id, key, upload.uploadId).catch(() => null)
    if (error instanceof OtherParts) return copyParts(copied, object, tags, null)
    if (AnvilError.is(error, 'PreconditionFailed')) return false
    throw error
  }
}

/**
 * Reads the object from the old store part by part, and stores each part in `upload`.
 * @returns the stored parts, and the CRC32 of the whole object
 */
async function writeParts(
  { options, source, bucket, key, version }: CopiedObject,
  { size, etag }: SourceObject,
  upload: UploadRecord,
  partCount: number | null,
): Promise<{ parts: PartRecord[]; crc: number }> {
  const uploads = new MultipartUploads(options)
  const partBytes = Math.max(PART_BYTES, Math.ceil(size / MAX_PARTS))
  const parts: PartRecord[] = []
  let first = 0
  let crc = 0
  for (let partNumber = 1; partNumber <= (partCount ?? Math.max(1, Math.ceil(size / partBytes))); partNumber++) {
    const range = partCount === null ? { first, end: Math.min(size, first + partBytes) } : { partNumber }
    // If all bytes are already copied, the remaining part is empty. Stores refuse to send an empty part, so do not ask
    // for it. The copy still needs that part, because the ETag is computed from all parts.
    const found = first === size ? NO_BYTES : await source.read(key, { version, etag, range })
    try {
      if (partCount !== null && (found === null || (found.first ?? first) !== first || first + found.length > size))
        throw new OtherParts()
      if (found === null) throw changedMeanwhile(key)
      const { writer } = await uploads.openPart(
        { bucket, key, uploadId: upload.uploadId, readKey: null },
        {
          contentLength: found.length,
          awsChunked: null,
          expectSha256: '',
          expectMd5: '',
          checksum: { algorithm: upload.checksumAlgorithm!, expected: '', trailer: false },
        },
      )
      await fill(writer, found.chunks, (chunk) => (crc = crc32(chunk, crc)))
      parts.push((await uploads.commitPart(upload, partNumber, writer)).part)
      first += found.length
    } finally {
      found?.close()
    }
  }
  if (first !== size) throw new OtherParts()
  return { parts, crc }
}

/** An encrypted object stays encrypted, but with a key of Anvil. A bucket with default encryption uses that. */
export const encryptionOfCopy = ({ configuration }: Bucket, kind: SourceObject['encryptedBy']): RequestedEncryption =>
  kind === null || configuration.encryption !== undefined ? { kind: 'bucket-default' } : { kind }

const NO_BYTES = { first: null, length: 0, chunks: [], close(): void {} }

const changedMeanwhile = (key: string): AnvilError =>
  new AnvilError('SourceUnavailable', `${key} has changed in the old store while it was copied`)

function checksumOf(
  { native }: MultipartOptions,
  { checksumAlgorithm, checksumType }: UploadRecord,
  parts: PartRecord[],
): Checksum {
  const [algorithm, type] = [checksumAlgorithm!, checksumType!]
  return { algorithm, type, value: (type === 'COMPOSITE' ? composite : wholeChecksum)(native, algorithm, parts) }
}

/**
 * Verifies a multipart copy whose computed ETag differs from the ETag in the old store. It reads the object a second
 * time, and compares the CRC32 with `crc`. A different ETag alone does not prove damage, because stores do not always
 * compute the ETag from the parts, for example after an append.
 * @throws AnvilError BadDigest
 */
async function confirmByReading(
  { options, source, bucket, key, version }: CopiedObject,
  { etag }: SourceObject,
  crc: number,
): Promise<void> {
  const found = await source.read(key, { version, etag })
  if (found === null) throw changedMeanwhile(key)
  let again = 0
  for await (const chunk of found.chunks) again = crc32(chunk, again)
  if (again !== crc) throw new AnvilError('BadDigest', `the parts of ${key} do not have the ETag of the old store`)
  await options.metadata.imports.noteDifferences(bucket.id, [
    {
      key,
      kind: 'unconfirmed',
      reason: 'it was copied, and read twice with the same bytes, but its ETag is not made of its parts',
    },
  ])
}

/**
 * Writes the chunks from the old store to `writer`. If reading them fails, aborts the writer.
 * @param look is called with each chunk, for example to compute a checksum
 */
export async function fill(
  writer: BodyWriter,
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  look?: (chunk: Uint8Array) => void,
): Promise<void> {
  try {
    for await (const chunk of chunks) {
      look?.(chunk)
      if (!writer.write(chunk)) await writer.drained()
    }
  } catch (error) {
    writer.abort()
    throw error
  }
}
