/** The answer for a bucket of another region. */
import { regionForClients } from '../../shared/s3/region.ts'
import type { Bucket } from '../directory/contract.ts'
import { S3Error } from '../s3/errors.ts'

/**
 * Makes S3's PermanentRedirect error. `host` includes the port. The error also names the region, because a client
 * behind a proxy may have to reach that region at another address.
 */
export function permanentRedirect(bucket: Bucket, host: string | null): S3Error {
  const region = regionForClients(bucket.region)
  const endpoint = host === null ? [] : [['Endpoint', host] as const]
  return new S3Error(
    'PermanentRedirect',
    301,
    'The bucket you are attempting to access must be addressed using the specified endpoint. ' +
      'Please send all future requests to this endpoint.',
    {
      elements: [...endpoint, ['Bucket', bucket.name], ['Region', region]],
      headers: [['x-amz-bucket-region', region]],
    },
  )
}
