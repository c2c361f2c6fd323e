/**
 * Recognises the requests of MinIO's admin API, checks their signatures and limits, and sends their errors. The
 * operations are in features/minio-admin.
 */
import { hash } from 'node:crypto'
import { MAX_IAM_BODY_BYTES } from '../../shared/limits.ts'
import { IamError } from '../../shared/s3/iam-error.ts'
import { S3Error, toS3Error } from '../s3/errors.ts'
import { signaturesNow } from './auth/again.ts'
import { authenticate } from './auth/authenticate.ts'
import { RequestSignatures } from './auth/request-signatures.ts'
import type { ClientRequest } from './client-request.ts'
import type { HandlerComponents } from './handler.ts'
import { type Answer, jsonAnswer } from './http/answer.ts'
import { ClientGone } from './http/exchange.ts'
import { iamCallerOf } from './iam/index.ts'
import type { Address } from './request/address.ts'
import { Query } from './request/query.ts'

const BUCKET = 'minio'
const PREFIX = 'admin/'
/** Matches an Authorization header whose credential has no region. */
const WITHOUT_REGION = /\/\d{8}\/\/s3\/aws4_request/

export const hasMinioAdminPath = ({ bucket, key, virtualHost }: Address): boolean =>
  bucket === BUCKET && !virtualHost && key.startsWith(PREFIX)

/**
 * Whether a request with such a path is for the admin API, and not for an object in a bucket named `minio`. Admin
 * clients sign without a region unless their user sets one. S3 clients always sign with a region.
 */
export async function isMinioAdminRequest({ directory }: HandlerComponents, request: ClientRequest): Promise<boolean> {
  // The console's port serves S3 for a cookie, and has no admin API.
  if (request.caller !== undefined) return false
  const authorization = request.served.head.headers.get('authorization') ?? ''
  return WITHOUT_REGION.test(authorization) || (await directory.bucket(BUCKET)) === null
}

export async function answerMinioAdmin(
  components: HandlerComponents,
  request: ClientRequest,
  { key }: Address,
): Promise<Answer> {
  request.operation = 'MinioAdmin'
  try {
    return await admit(components, request, key.slice(PREFIX.length))
  } catch (cause) {
    if (cause instanceof ClientGone) throw cause
    const error = cause instanceof IamError ? new S3Error(cause.code, cause.status, cause.message) : toS3Error(cause)
    components.errorLog.report(request, (request.error = error))
    const document = { Code: error.code, Message: error.message, RequestId: request.requestId }
    return { ...jsonAnswer(document, error.status), close: error.close }
  }
}

async function admit(components: HandlerComponents, request: ClientRequest, path: string): Promise<Answer> {
  const { admission, answers, directory, logger, region, minioAdmin, now } = components
  const { head, body } = request.served
  if (answers === 'S3 and STS')
    throw denied("This port does not answer MinIO's admin API. Use the address of IAM (PUBLIC_IAM_ADDR).")
  const query = Query.of(head.rawQuery)
  const signatures = new RequestSignatures(components, request)
  const authentication = await authenticate(head, query, signatures)
  const { caller, payload, secret, authType } = authentication
  if (caller === null || secret === undefined || authType !== 'REST-HEADER')
    throw denied("MinIO's admin API needs a signature of version 4 in the Authorization header.")
  admission.countForKey(request, caller, 'iam')
  admission.take(request, caller)
  admission.checkShare(request)
  const clientAddress = (): string => admission.clientAddress(head)
  return minioAdmin({
    method: head.method,
    path,
    query,
    caller,
    permissions: iamCallerOf(caller, authentication, { head, region, signatures, clientAddress }),
    secret,
    directory,
    logger,
    async body() {
      const bytes = await body.collect(MAX_IAM_BODY_BYTES, admission.documentMemory(request))
      if (payload.kind !== 'signed' || payload.sha256 !== hash('sha256', bytes))
        throw new S3Error('XAmzContentSHA256Mismatch', 400, 'x-amz-content-sha256 must be the SHA-256 of the body.')
      return bytes
    },
    async callerNow() {
      const again = await authenticate(head, query, signaturesNow({ signatures, query, directory, now }))
      // Conditions on the time count from now. The expiry of a service account of the root is one.
      const permissions = iamCallerOf(again.caller, again, {
        head,
        region,
        signatures: { nowMs: now() },
        clientAddress,
      })
      return { caller: again.caller!, permissions }
    },
    requireClient() {
      if (request.aborted) throw new ClientGone()
    },
  })
}

const denied = (message: string): S3Error => new S3Error('AccessDenied', 403, message)
