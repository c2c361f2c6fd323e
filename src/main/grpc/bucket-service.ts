/** BucketService: translates its calls into S3's operations on buckets. */
import type { Logger } from '../../shared/logger.ts'
import { findElements } from '../s3/answer-document.ts'
import type { BucketServiceHandlers } from './generated/anvil/v1/BucketService.ts'
import { documentOf, textOf, timeOf } from './s3/answers.ts'
import type { CallS3 } from './s3/s3-calls.ts'
import { unary } from './unary.ts'

export const bucketService = (s3: CallS3, logger: Logger): BucketServiceHandlers => ({
  CreateBucket: unary(logger, (call) => s3(call, { method: 'PUT', fields: call.request }).then(() => ({}))),
  DeleteBucket: unary(logger, (call) => s3(call, { method: 'DELETE', fields: call.request }).then(() => ({}))),
  ListBuckets: unary(logger, async (call) => {
    const { prefix, pageSize, pageToken } = call.request
    const query = { prefix, 'max-buckets': pageSize, 'continuation-token': pageToken }
    const page = await documentOf(await s3(call, { method: 'GET', fields: {}, query }))
    return {
      buckets: findElements(page, 'Bucket').map((bucket) => ({
        name: textOf(bucket, 'Name'),
        region: textOf(bucket, 'BucketRegion'),
        createdMs: timeOf(bucket, 'CreationDate'),
      })),
      nextPageToken: textOf(page, 'ContinuationToken'),
    }
  }),
})
