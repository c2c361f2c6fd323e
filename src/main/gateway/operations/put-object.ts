import { isDeepStrictEqual } from 'node:util'
import { findKmsKey } from '../../../shared/s3/kms-names.ts'
import type { ObjectHead } from '../../metadata/contract.ts'
import type { BodySink, BodySpec, PutObjectRequest, PutObjectResult } from '../../objects/contract.ts'
import { invalidRequest } from '../../s3/errors.ts'
import { type Answer, emptyAnswer } from '../http/answer.ts'
import type { Details, Settings } from '../permissions/intent.ts'
import { parseBodySpec } from '../request/body-spec.ts'
import { checksumHeaders } from '../request/checksum.ts'
import { parseWriteCondition } from '../request/conditions.ts'
import { encryptionHeaders } from '../request/encryption.ts'
import { checkDigestOfLocked } from '../request/object-lock.ts'
import { isMinioClient } from '../request/minio-client.ts'
import { parseTaggingHeader } from '../request/tags.ts'
import { parseWriteOffset } from '../request/write-offset.ts'
import { changeOrigin, replicaOrigin } from './event-origin.ts'
import { parseNewObject } from './new-object.ts'
import { newExpirationHeader, newVersionHeader, quoted } from './object-answer.ts'
import type { Call, Operation } from './operation.ts'
import { replicaOf } from './replica.ts'

/** https://docs.aws.amazon.com/AmazonS3/latest/API/API_PutObject.html */
export const putObject: Operation = {
  name: 'PutObject',
  adds: 'object',
  carriesBytes: true,
  endsWithClient: true,
  access: 's3:PutObject',
  plan(call) {
    const { request, does } = parsePut(call, parseBodySpec(call.headers, call.authentication.payload))
    return {
      does,
      bytes: Math.max(0, request.body.contentLength),
      async run() {
        const result = await call.upload(counted(call, request.body, await call.store.putObject(request)))
        const headers = resultHeaders(result)
        headers.push(...newExpirationHeader(call, result))
        if (request.writeOffset !== undefined) headers.push(['x-amz-object-size', String(result.size)])
        return emptyAnswer(200, headers)
      },
    }
  },
}

/**
 * Parses the headers of a PUT into a request for the store, and details for the permission check.
 * @throws S3Error
 */
export function parsePut(call: Call, body: BodySpec): { request: PutObjectRequest; does: Details } {
  const { bucket, key, headers, tracedId } = call
  const replica = replicaOf(call)
  const { object, settings } = parseNewObject(call, parseTaggingHeader(headers))
  const isLocked = object.lock !== undefined || bucket.configuration.versioning?.defaultRetention === true
  // MinIO asks for no digest, so its clients may send none.
  if (isLocked && !call.optionalDigests && !isMinioClient(headers)) checkDigestOfLocked(body)
  const condition = parseWriteCondition(headers)
  const writeOffset = parseWriteOffset(headers, body)
  const { contentLength, awsChunked, expectSha256, expectMd5, checksum } = body
  // This code runs for every PUT. Listing the fields is several times faster than spreading `object` and `settings`.
  const request: PutObjectRequest & Record<keyof typeof object, unknown> = {
    bucket,
    key,
    headers: object.headers,
    userMetadata: object.userMetadata,
    storageClass: object.storageClass,
    tags: object.tags,
    acl: object.acl,
    lock: object.lock,
    encryption: object.encryption,
    condition,
    writeOffset,
    body: { contentLength, awsChunked, expectSha256, expectMd5, checksum, requestId: tracedId },
    replica,
    origin: replica === undefined ? changeOrigin(call) : replicaOrigin(call),
  }
  if (writeOffset !== undefined) request.admitAppend = (existing) => checkAppend(request, settings, existing)
  const does: Details & Record<keyof Settings, unknown> = {
    tags: settings.tags,
    acl: settings.acl,
    retention: settings.retention,
    legalHold: settings.legalHold,
    encryption: settings.encryption,
    storageClass: settings.storageClass,
    redirectLocation: settings.redirectLocation,
    condition,
    createsObject: true,
    isReplica: replica !== undefined,
  }
  return { request, does }
}

/**
 * Refuses an append that asks for other settings than the object has, because an append cannot change them.
 * @throws S3Error InvalidRequest
 */
function checkAppend({ acl, bucket }: PutObjectRequest, asked: Settings, existing: ObjectHead): void {
  const kmsKey = asked.encryption?.kind === 'kms' ? asked.encryption.key : undefined
  const differs = Object.entries({
    ACL: asked.acl !== undefined && !isDeepStrictEqual(acl, existing.acl),
    'storage class': asked.storageClass !== undefined && asked.storageClass !== existing.storageClass,
    'redirect location':
      asked.redirectLocation !== undefined &&
      asked.redirectLocation !== existing.headers['x-amz-website-redirect-location'],
    'KMS key':
      kmsKey !== undefined &&
      existing.encryption.kind === 'kms' &&
      findKmsKey(bucket.kmsKeys, kmsKey)?.arn !== existing.encryption.key,
  }).find(([, isOther]) => isOther)
  if (differs !== undefined) throw invalidRequest(`An append cannot change the ${differs[0]} of the object.`)
}

/**
 * Wraps the sink so that each chunk reserves room in the bucket's quotas as it arrives. If the length of the body is
 * known in advance, the room is already reserved, and the sink is returned unchanged.
 */
export function counted<Result>(call: Call, { contentLength }: BodySpec, sink: BodySink<Result>): BodySink<Result> {
  if (contentLength >= 0) return sink
  let bytes = 0
  return {
    write(chunk) {
      call.reserve((bytes += chunk.length))
      return sink.write(chunk)
    },
    drained: () => sink.drained(),
    finish: () => sink.finish(),
    abort: () => sink.abort(),
  }
}

export function resultHeaders({ versionId, etag, checksum, encryption }: PutObjectResult): Answer['headers'] {
  const headers: Answer['headers'] = []
  headers.push(['ETag', quoted(etag)])
  if (versionId !== null) headers.push(...newVersionHeader(versionId))
  headers.push(...checksumHeaders(checksum))
  if (encryption.kind !== 'none') headers.push(...encryptionHeaders(encryption))
  return headers
}
