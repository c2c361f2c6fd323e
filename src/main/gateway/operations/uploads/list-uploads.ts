/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_ListMultipartUploads.html */
import { isId128 } from '../../../../shared/ids.ts'
import { MAX_LIST_KEYS } from '../../../../shared/limits.ts'
import type { UploadRecord } from '../../../metadata/contract.ts'
import { mapInSlices } from '../../../../shared/time-slices.ts'
import { invalidArgument } from '../../../s3/errors.ts'
import { xmlAnswer } from '../../http/answer.ts'
import { algorithmName } from '../../request/checksum.ts'
import { element, parent, s3Document } from '../../../s3/xml/writer.ts'
import { initiatorXml } from './initiator.ts'
import { listEncoding } from '../list-encoding.ts'
import { ownerXml, planListing } from '../list-objects.ts'
import type { Call, Operation } from '../operation.ts'

export const listUploads: Operation = {
  name: 'ListMultipartUploads',
  access: 's3:ListBucketMultipartUploads',
  plan: planListing(null, async (call) => {
    const { query, bucket } = call
    const prefix = query.get('prefix') ?? ''
    const delimiter = query.get('delimiter') ?? ''
    const keyAfter = query.get('key-marker') ?? ''
    // As on S3, `upload-id-marker` is ignored if the request has no `key-marker`.
    const uploadIdAfter = keyAfter === '' ? '' : (query.get('upload-id-marker') ?? '')
    if (uploadIdAfter !== '' && !isId128(uploadIdAfter))
      throw invalidArgument('Invalid uploadId marker', 'upload-id-marker', uploadIdAfter)
    const limit = query.count('max-uploads', MAX_LIST_KEYS)
    const { encode, encodingType } = listEncoding(query)
    const page =
      limit === 0
        ? { uploads: [], prefixes: [], truncated: false }
        : await call.store.listUploads({ bucketId: bucket.id, prefix, delimiter, keyAfter, uploadIdAfter, limit })
    return xmlAnswer(
      s3Document(
        'ListMultipartUploadsResult',
        element('Bucket', call.bucketName) +
          element('KeyMarker', encode(keyAfter)) +
          element('UploadIdMarker', uploadIdAfter) +
          (page.truncated ? nextMarkers(page.uploads.at(-1), page.prefixes.at(-1), encode) : '') +
          (delimiter === '' ? '' : element('Delimiter', encode(delimiter))) +
          element('Prefix', encode(prefix)) +
          element('EncodingType', encodingType) +
          element('MaxUploads', limit) +
          element('IsTruncated', page.truncated) +
          (await mapInSlices(page.uploads, (upload) => uploadXml(call, upload, encode))).join('') +
          (await mapInSlices(page.prefixes, (text) => parent('CommonPrefixes', element('Prefix', encode(text))))).join(
            '',
          ),
      ),
    )
  }),
}

/** Returns the markers for the next page. They name the last upload or the last prefix, whichever sorts later. */
function nextMarkers(
  upload: UploadRecord | undefined,
  prefix: string | undefined,
  encode: (text: string) => string,
): string {
  if (
    prefix !== undefined &&
    (upload === undefined || Buffer.compare(Buffer.from(upload.key), Buffer.from(prefix)) < 0)
  ) {
    return element('NextKeyMarker', encode(prefix))
  }
  return upload === undefined
    ? ''
    : element('NextKeyMarker', encode(upload.key)) + element('NextUploadIdMarker', upload.uploadId)
}

const uploadXml = (call: Call, upload: UploadRecord, encode: (text: string) => string): string =>
  parent(
    'Upload',
    element('Key', encode(upload.key)) +
      element('UploadId', upload.uploadId) +
      initiatorXml(call, upload) +
      ownerXml(call) +
      element('StorageClass', upload.storageClass) +
      element('Initiated', call.listedTime(upload.startedMs)) +
      (upload.checksumAlgorithm === null
        ? ''
        : element('ChecksumAlgorithm', algorithmName(upload.checksumAlgorithm)) +
          element('ChecksumType', upload.checksumType)),
  )
