/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_CompleteMultipartUpload.html */
import { CHECKSUM_ALGORITHMS, CHECKSUMS, type ChecksumType } from '../../../../shared/s3/checksums.ts'
import { MAX_PARTS } from '../../../../shared/limits.ts'
import { mapInSlices } from '../../../../shared/time-slices.ts'
import type { CompleteUploadRequest, PutObjectResult } from '../../../objects/contract.ts'
import { invalidArgument, invalidRequest, malformedXml } from '../../../s3/errors.ts'
import {
  checkDigestForm,
  checksumElement,
  headerChecksum,
  isBase64Of,
  parseChecksumType,
} from '../../request/checksum.ts'
import { parseWriteCondition, unquote } from '../../request/conditions.ts'
import { encryptionHeaders } from '../../request/encryption.ts'
import { childText, type XmlElement } from '../../../s3/xml/reader.ts'
import { element, s3Document } from '../../../s3/xml/writer.ts'
import { settingsOfUpload, uploadIdOf } from './create-upload.ts'
import { changeOrigin, replicaOrigin } from '../event-origin.ts'
import { answerWhenDone, type LateResult } from '../late-answer.ts'
import { newExpirationHeader, newVersionHeader, quoted, urlOf } from '../object-answer.ts'
import { isMinioClient } from '../../request/minio-client.ts'
import type { Call, Operation, Plan } from '../operation.ts'
import { replicaOf } from '../replica.ts'

export const completeUpload: Operation = {
  name: 'CompleteMultipartUpload',
  adds: 'object',
  access: 's3:PutObject',
  plan: (call) => planCompletion(call),
}

/** @param replica set if MinIO's replication completes the upload */
export function planCompletion(call: Call, replica?: CompleteUploadRequest['replica']): Plan {
  const { bucket, key } = call
  const condition = parseWriteCondition(call.headers)
  const isReplica = (replica ?? replicaOf(call)) !== undefined
  return {
    does: { condition, createsObject: true, isReplica, inherited: settingsOfUpload(call) },
    async run() {
      const uploadId = uploadIdOf(call)
      // MinIO calls some checksums composite that are not.
      const checksumType = replica === undefined ? parseChecksumType(call.headers) : null
      const checksum = wholeChecksum(call, checksumType)
      const objectSize = announcedSize(call)
      const parts = await parseParts(await documentOf(call))
      const origin = isReplica ? replicaOrigin(call) : changeOrigin(call)
      const work = call.store.completeUpload({
        bucket,
        key,
        uploadId,
        parts,
        checksum,
        checksumType,
        objectSize,
        condition,
        origin,
        replica,
      })
      // minio-java fails on a checksum that it has not asked for.
      const hidesChecksum = isMinioClient(call.headers) && checksum === null && parts[0]!.checksum === undefined
      return answerWhenDone(
        call,
        work.then((result) => completeDocument(call, hidesChecksum ? { ...result, checksum: null } : result)),
      )
    },
  }
}

/** Reads the list of parts. In this request, x-amz-checksum-* is the checksum of the object, not of the XML body. */
const documentOf = (call: Call): Promise<XmlElement> =>
  call.readXml('CompleteMultipartUpload', { checksumOfDocument: false })

/** Parses the list of parts in the body of CompleteMultipartUpload. @throws S3Error MalformedXML */
function parseParts(root: XmlElement): Promise<CompleteUploadRequest['parts']> {
  const parts = root.children.filter((item) => item.name === 'Part')
  if (parts.length === 0 || parts.length > MAX_PARTS) throw malformedXml()
  return mapInSlices(parts, parsePart)
}

const algorithms = new Map(CHECKSUM_ALGORITHMS.map((algorithm) => [checksumElement(algorithm), algorithm]))

function parsePart(part: XmlElement): CompleteUploadRequest['parts'][number] {
  const number = childText(part, 'PartNumber') ?? ''
  const etag = childText(part, 'ETag')
  if (!/^\d{1,9}$/.test(number) || etag === undefined) throw malformedXml()
  const partNumber = Number(number)
  if (partNumber < 1 || partNumber > MAX_PARTS)
    throw invalidArgument(`PartNumber must be >= 1 and <= ${MAX_PARTS}`, 'PartNumber', number)
  const given = part.children.flatMap(({ name }) => {
    const algorithm = algorithms.get(name)
    const value = algorithm && childText(part, name)
    return algorithm && value ? [{ algorithm, value }] : []
  })
  if (given.length > 1 || given.some(({ algorithm, value }) => !isBase64Of(value, CHECKSUMS[algorithm].bytes))) {
    throw invalidArgument('Invalid Base64 or multiple checksums present in request', 'PartNumber', number)
  }
  return { partNumber, etag: unquote(etag), ...(given[0] === undefined ? {} : { checksum: given[0] }) }
}

function wholeChecksum({ headers }: Call, type: ChecksumType | null): CompleteUploadRequest['checksum'] {
  const given = headerChecksum(headers)
  if (given === null) return null
  checkDigestForm(given.algorithm, given.value, type !== 'FULL_OBJECT')
  return given
}

/** Returns the size that the client expects the object to have, or null if not given. @throws S3Error InvalidRequest */
function announcedSize({ headers }: Call): number | null {
  const text = headers.get('x-amz-mp-object-size')
  if (text === undefined) return null
  if (!/^\d{1,15}$/.test(text)) throw invalidRequest('Value for x-amz-mp-object-size header is invalid.')
  return Number(text)
}

function completeDocument(call: Call, result: PutObjectResult): LateResult {
  const { versionId, etag, checksum, encryption } = result
  return {
    document: s3Document(
      'CompleteMultipartUploadResult',
      element('Location', urlOf(call.head, call.head.rawPath)) +
        element('Bucket', call.bucketName) +
        element('Key', call.key) +
        element('ETag', quoted(etag)) +
        (checksum === null
          ? ''
          : element(checksumElement(checksum.algorithm), checksum.value) + element('ChecksumType', checksum.type)),
    ),
    headers: [...newVersionHeader(versionId), ...newExpirationHeader(call, result), ...encryptionHeaders(encryption)],
  }
}
