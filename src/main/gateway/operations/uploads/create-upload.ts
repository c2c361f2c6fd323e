/** CreateMultipartUpload and AbortMultipartUpload. */
import { type ChecksumAlgorithm, CHECKSUMS, type ChecksumType } from '../../../../shared/s3/checksums.ts'
import type { UploadId } from '../../../../shared/ids.ts'
import { isId128 } from '../../../../shared/ids.ts'
import { AnvilError } from '../../../../shared/errors.ts'
import { principalOf } from '../../../access/index.ts'
import type { UploadRecord } from '../../../metadata/contract.ts'
import { isoSeconds } from '../../../s3/dates.ts'
import { invalidRequest } from '../../../s3/errors.ts'
import { type Answer, emptyAnswer, xmlAnswer } from '../../http/answer.ts'
import type { Settings } from '../../permissions/intent.ts'
import { storedSettings } from '../../permissions/stored-settings.ts'
import { algorithmName, parseAlgorithm, parseChecksumType } from '../../request/checksum.ts'
import { parseTime } from '../../request/conditions.ts'
import { encryptionHeaders } from '../../request/encryption.ts'
import { parseTaggingHeader } from '../../request/tags.ts'
import { refuseUnsupported } from '../../request/unsupported.ts'
import { element, s3Document } from '../../../s3/xml/writer.ts'
import { parseNewObject } from '../new-object.ts'
import { nullIfMissing } from '../object-answer.ts'
import type { Call, Operation } from '../operation.ts'

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_CreateMultipartUpload.html */
export const createUpload: Operation = {
  name: 'CreateMultipartUpload',
  access: 's3:PutObject',
  signed: true,
  plan(call) {
    const { headers, bucket, key } = call
    refuseUnsupported(headers)
    const { object, settings } = parseNewObject(call, parseTaggingHeader(headers))
    const request = { bucket, key, initiator: principalOf(call.caller()).arn, ...object, ...checksumWanted(call) }
    const { maxOpenUploads } = call.countLimits
    return {
      does: { ...settings, createsObject: false },
      run: async () => uploadAnswer(call, await call.store.createUpload({ ...request, maxOpenUploads })),
    }
  },
}

export const uploadAnswer = ({ bucketName, key }: Call, upload: UploadRecord): Answer =>
  xmlAnswer(
    s3Document(
      'InitiateMultipartUploadResult',
      element('Bucket', bucketName) + element('Key', key) + element('UploadId', upload.uploadId),
    ),
    [
      ...(upload.checksumAlgorithm === null
        ? []
        : [['x-amz-checksum-algorithm', algorithmName(upload.checksumAlgorithm)] as [string, string]]),
      ...(upload.checksumType === null ? [] : [['x-amz-checksum-type', upload.checksumType] as [string, string]]),
      ...encryptionHeaders(upload.encryption),
    ],
  )

/** Parses which checksum the client wants for the multipart upload. @throws S3Error InvalidRequest */
function checksumWanted({ headers }: Call): {
  checksumAlgorithm: ChecksumAlgorithm | null
  checksumType: ChecksumType | null
} {
  const text = headers.get('x-amz-checksum-algorithm')
  const type = parseChecksumType(headers)
  if (text === undefined) {
    if (type !== null)
      throw invalidRequest('The x-amz-checksum-type header can only be used with the x-amz-checksum-algorithm header.')
    return { checksumAlgorithm: null, checksumType: null }
  }
  const algorithm = parseAlgorithm(text, 'x-amz-checksum-algorithm')
  const { multipart } = CHECKSUMS[algorithm]
  if (type !== null && !multipart.includes(type)) {
    throw invalidRequest(`The ${type} checksum type cannot be used with the ${algorithm} checksum algorithm.`)
  }
  return { checksumAlgorithm: algorithm, checksumType: type ?? multipart[0] }
}

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_AbortMultipartUpload.html */
export const abortUpload: Operation = {
  name: 'AbortMultipartUpload',
  access: 's3:AbortMultipartUpload',
  async run(call) {
    const { bucket, key, headers, store } = call
    const name = 'x-amz-if-match-initiated-time'
    const initiatedMs = parseTime(name, headers.get(name))
    if (initiatedMs !== undefined) {
      const { upload } = await store.listParts(bucket.id, key, uploadIdOf(call), 0, 1)
      if (isoSeconds(upload.startedMs) !== isoSeconds(initiatedMs))
        throw new AnvilError('PreconditionFailed', 'the upload was initiated at another time', {
          details: { condition: name },
        })
    }
    await store.abortUpload(bucket.id, key, uploadIdOf(call))
    return emptyAnswer(204)
  },
}

/** Returns the upload id in the query. @throws AnvilError NoSuchUpload if the id is malformed */
export function uploadIdOf(call: Call): UploadId {
  const text = call.query.get('uploadId') ?? ''
  if (!isId128(text)) throw new AnvilError('NoSuchUpload', 'no such upload', { details: { uploadId: text } })
  return text as UploadId
}

/**
 * Returns a function that looks up the settings (tags, ACL, encryption and so on) that the multipart upload was created
 * with. Later requests of the upload do not repeat these settings, but the conditions of policies may need them.
 */
export const settingsOfUpload = (call: Call) => async (): Promise<Settings[]> => {
  const uploadId = call.query.get('uploadId') ?? ''
  if (!isId128(uploadId)) return []
  const page = await call.store.listParts(call.bucket.id, call.key, uploadId as UploadId, 0, 1).catch(nullIfMissing)
  return page === null ? [] : storedSettings(call.bucket, page.upload)
}
