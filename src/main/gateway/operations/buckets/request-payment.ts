/**
 * PutBucketRequestPayment and GetBucketRequestPayment. If the requester pays, gateway/permissions refuses requests
 * without `x-amz-request-payer`.
 */
import { malformedXml } from '../../../s3/errors.ts'
import { emptyAnswer, xmlAnswer } from '../../http/answer.ts'
import { childText } from '../../../s3/xml/reader.ts'
import { element, s3Document } from '../../../s3/xml/writer.ts'
import type { Operation } from '../operation.ts'

export const putBucketRequestPayment: Operation = {
  name: 'PutBucketRequestPayment',
  access: 's3:PutBucketRequestPayment',
  async run(call) {
    const root = await call.readXml('RequestPaymentConfiguration')
    const payer = childText(root, 'Payer')
    if (payer !== 'Requester' && payer !== 'BucketOwner') throw malformedXml()
    await call.directory.configureBucket(call.bucket.id, 'requestPayment', payer === 'Requester' ? payer : null)
    return emptyAnswer(200)
  },
}

export const getBucketRequestPayment: Operation = {
  name: 'GetBucketRequestPayment',
  access: 's3:GetBucketRequestPayment',
  run: async ({
    bucket: {
      configuration: { requestPayment = 'BucketOwner' },
    },
  }) => xmlAnswer(s3Document('RequestPaymentConfiguration', element('Payer', requestPayment))),
}
