import { corsHeaders } from '../cors.ts'
import { S3Error } from '../../s3/errors.ts'
import { emptyAnswer } from '../http/answer.ts'
import { CORS_METHODS } from './buckets/bucket-cors.ts'
import type { Operation } from './operation.ts'

/**
 * Answers the CORS preflight of a browser. It needs no permission, because browsers send no credentials with it.
 * https://docs.aws.amazon.com/AmazonS3/latest/API/RESTOPTIONSobject.html
 */
export const preflightRequest: Operation = {
  name: 'PreflightRequest',
  access: null,
  authenticates: true,
  async run({ bucketName, directory, headers, defaultCors }) {
    const method = headers.get('access-control-request-method')
    if ((headers.get('origin') ?? '') === '')
      throw new S3Error('BadRequest', 400, 'Insufficient information. Origin request header needed.')
    if (method === undefined || !CORS_METHODS.includes(method))
      throw new S3Error('BadRequest', 400, `Invalid Access-Control-Request-Method: ${method ?? 'null'}`)
    const rules = (await directory.bucket(bucketName))?.configuration.cors ?? defaultCors
    const allowed = corsHeaders(rules, method, headers)
    if (allowed !== null) return emptyAnswer(200, allowed)
    // Keep the typo "evalution". S3's message has it, and a test of minio-go compares the text.
    throw new S3Error(
      'AccessForbidden',
      403,
      rules === undefined
        ? 'CORSResponse: CORS is not enabled for this bucket.'
        : 'CORSResponse: This CORS request is not allowed. This is usually because the evalution of Origin, ' +
            'request method / Access-Control-Request-Method or Access-Control-Request-Headers are not whitelisted ' +
            "by the resource's CORS spec.",
      {
        elements: [
          ['Method', method],
          ['ResourceType', 'BUCKET'],
        ],
      },
    )
  },
}
