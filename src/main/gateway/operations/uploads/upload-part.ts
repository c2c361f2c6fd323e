/** UploadPart and UploadPartCopy. */
import { MAX_PARTS } from '../../../../shared/limits.ts'
import type { ObjectHead } from '../../../metadata/contract.ts'
import type { ReadKey } from '../../../objects/contract.ts'
import { emptyAnswer } from '../../http/answer.ts'
import type { Details } from '../../permissions/intent.ts'
import { parseBodySpec } from '../../request/body-spec.ts'
import { checksumHeader } from '../../request/checksum.ts'
import { encryptionHeaders, parseCustomerKey } from '../../request/encryption.ts'
import { parseCopyRange, parsePartNumber } from '../../request/range.ts'
import { refuseUnsupported } from '../../request/unsupported.ts'
import { checkSource, copyDocument, copySource } from '../copy-object.ts'
import { settingsOfUpload, uploadIdOf } from './create-upload.ts'
import { answerWhenDone } from '../late-answer.ts'
import { hidingMissing, quoted } from '../object-answer.ts'
import type { Call, Operation } from '../operation.ts'
import { counted } from '../put-object.ts'

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_UploadPart.html */
export const uploadPart: Operation = {
  name: 'UploadPart',
  adds: 'bytes',
  carriesBytes: true,
  access: 's3:PutObject',
  plan(call) {
    const { headers, bucket, key } = call
    const partNumber = parsePartNumber(call.query.get('partNumber') ?? '', MAX_PARTS)
    refuseUnsupported(headers)
    const body = { ...parseBodySpec(headers, call.authentication.payload), requestId: call.tracedId }
    const readKey = parseCustomerKey(call.head)
    return {
      does: ofPart(call, readKey),
      bytes: Math.max(0, body.contentLength),
      async run() {
        const sink = await call.store.uploadPart({ bucket, key, partNumber, uploadId: uploadIdOf(call), body, readKey })
        const { etag, checksum, encryption } = await call.upload(counted(call, body, sink))
        return emptyAnswer(200, [
          ['ETag', quoted(etag)],
          ...(checksum === null ? [] : [[checksumHeader(checksum.algorithm), checksum.value] as [string, string]]),
          ...encryptionHeaders(encryption),
        ])
      },
    }
  },
}

const ofPart = (call: Call, readKey: ReadKey): Details => ({
  createsObject: false,
  encryption: readKey === null ? undefined : { kind: 'c' },
  inherited: settingsOfUpload(call),
})

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_UploadPartCopy.html */
export const uploadPartCopy: Operation = {
  name: 'UploadPartCopy',
  adds: 'bytes',
  carriesBytes: true,
  access: 's3:PutObject',
  async plan(call) {
    const { bucket, key } = call
    const partNumber = parsePartNumber(call.query.get('partNumber') ?? '', MAX_PARTS)
    const { source, read, name } = await copySource(call)
    const range = parseCopyRange(call.headers.get('x-amz-copy-source-range'))
    const readKey = parseCustomerKey(call.head)
    const admit = (object: ObjectHead): void => {
      call.permissions.confirm(read, object)
      call.reserve(range.kind === 'bytes' ? Math.min(object.size, range.last! + 1) - range.first : object.size)
    }
    return {
      does: { ...ofPart(call, readKey), copy: { source: name } },
      also: [read],
      run() {
        checkSource(call, source)
        const request = {
          source: { ...source, admit },
          bucket,
          key,
          partNumber,
          range,
          uploadId: uploadIdOf(call),
          readKey,
        }
        const work = call.store.uploadPartCopy(request).catch(hidingMissing(call, source.bucket, source.key))
        return answerWhenDone(
          call,
          work.then((result) => copyDocument(call, 'CopyPartResult', source, result)),
        )
      },
    }
  },
}
