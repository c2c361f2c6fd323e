/**
 * IAM and STS on the S3 port: AWS's query protocol. A request is a form with `Action`, and the answer is XML.
 * https://docs.aws.amazon.com/IAM/latest/APIReference/
 *
 * This folder reads the form, checks the signature and writes the answer. The operations are in directory/iam.
 */
import { createHash } from 'node:crypto'
import {
  accountOf,
  identityOf,
  isAllowed,
  mayAssumeRole,
  parsePolicy,
  userIdOf,
  type AccessRequest,
  type Principal,
} from '../../access/index.ts'
import { withoutBom } from '../../../shared/text-file.ts'
import { iamAccessDenied, IamError, validationError } from '../../../shared/s3/iam-error.ts'
import { MAX_IAM_BODY_BYTES, MAX_IAM_PARAMETERS } from '../../../shared/limits.ts'
import type { TenantId } from '../../../shared/ids.ts'
import { markOfSecret } from '../../../shared/secret-mark.ts'
import type { Caller, CallValues, Directory, IamCaller, IamResult } from '../../directory/contract.ts'
import { ANONYMOUS, authenticate, type AuthenticateContext, type Authentication } from '../auth/authenticate.ts'
import { conditionValue } from '../permissions/condition-values.ts'
import { S3Error, toS3Error } from '../../s3/errors.ts'
import { type Answer, xmlAnswer } from '../http/answer.ts'
import { ClientGone, type RequestHead } from '../http/exchange.ts'
import type { KeptBytes, RequestBody } from '../http/request-body.ts'
import type { Address } from '../request/address.ts'
import { Query } from '../request/query.ts'
import { errorXml, resultXml } from './xml.ts'

/** Whether the request is for IAM or STS: a POST to `/` without a query. No S3 operation has this form. */
export const isIamRequest = ({ method, rawPath, rawQuery }: RequestHead, { virtualHost }: Address): boolean =>
  method === 'POST' && rawPath === '/' && rawQuery === '' && !virtualHost

export interface IamRequest {
  head: RequestHead
  body: RequestBody
  documentMemory: KeptBytes
  directory: Directory
  signatures: AuthenticateContext
  region: string
  /** Whether this port answers only STS, because IAM has a port of its own. */
  onlySts: boolean
  requestId: string
  clientAddress: () => string
  /** Counts the request for its access key. @throws AnvilError SlowDown when the key exceeds its rate limit */
  countForKey: (caller: Caller, service: 'iam' | 'sts') => void
  /** ANVIL_DUMMY_ROLES */
  dummyRoles: boolean
  /** Called with each error that is sent to the client. */
  refused: (error: S3Error) => void
}

/** This action needs no signature. Its caller sends a token from an OpenID Connect provider instead. */
const WITH_TOKEN = 'AssumeRoleWithWebIdentity'
const STS = new Set(['GetCallerIdentity', 'GetSessionToken', 'AssumeRole', WITH_TOKEN])

export async function answerIam(request: IamRequest): Promise<Answer> {
  let service: 'iam' | 'sts' = 'iam'
  try {
    const body = await request.body.collect(MAX_IAM_BODY_BYTES, request.documentMemory)
    const parameters = parametersOf(body)
    const action = parameters.get('Action') ?? ''
    if (parameters.get('Version') === '2011-06-15') service = 'sts'
    if (request.onlySts && service === 'iam')
      throw iamAccessDenied(
        'This port does not answer IAM. The operator has given IAM an address of its own (PUBLIC_IAM_ADDR).',
      )
    const bodySha256 = createHash('sha256').update(body).digest('hex')
    const authentication =
      action === WITH_TOKEN
        ? ANONYMOUS
        : await authenticate(request.head, new Query(''), {
            ...request.signatures,
            service: { name: service, bodySha256 },
          })
    const { caller, payload } = authentication
    if (action !== WITH_TOKEN) {
      if (caller === null)
        throw new IamError('MissingAuthenticationToken', 403, 'Request is missing Authentication Token')
      if (payload.kind !== 'signed' || payload.sha256 !== bodySha256)
        throw new IamError('SignatureDoesNotMatch', 403, 'The body is not the one that was signed.')
      request.countForKey(caller, service)
    }
    const iamCaller = iamCallerOf(caller, authentication, request)
    if (STS.has(action) !== (service === 'sts'))
      throw new IamError(
        'InvalidAction',
        400,
        `Could not find operation ${action} for version ${parameters.get('Version') ?? ''}`,
      )
    const result =
      action === 'GetCallerIdentity'
        ? callerIdentity(iamCaller)
        : await request.directory.iam(action, parameters, { ...iamCaller, dummyRoles: request.dummyRoles })
    return xmlAnswer(await resultXml(service, action, result, request.requestId))
  } catch (error) {
    if (error instanceof ClientGone) throw error
    const refusal = toIamError(error)
    request.refused(new S3Error(refusal.code, refusal.status, refusal.message, { cause: refusal.cause }))
    return xmlAnswer(errorXml(service, refusal, request.requestId), [], refusal.status)
  }
}

/** The parameters that hold a policy, which clients often read from a file. */
const POLICY_PARAMETER = /Policy(Document|InputList\.member\.\d+)?$/

/**
 * Parses the form-encoded parameters in the body of an IAM or STS request.
 *
 * @throws IamError MalformedQueryString if a parameter is given twice, ValidationError
 */
function parametersOf(body: Buffer): Map<string, string> {
  const text = body.toString()
  if (text.split('&', MAX_IAM_PARAMETERS + 1).length > MAX_IAM_PARAMETERS) {
    throw validationError(`A call can have at most ${MAX_IAM_PARAMETERS} parameters.`)
  }
  const entries = [...new URLSearchParams(text)]
  const parameters = new Map(
    entries.map(([name, value]) => [name, POLICY_PARAMETER.test(name) ? withoutBom(value) : value]),
  )
  if (parameters.size < entries.length) throw new IamError('MalformedQueryString', 400, 'A parameter is given twice.')
  return parameters
}

/** Describes the caller to the code that checks permissions. */
export function iamCallerOf(
  caller: Caller | null,
  authentication: Authentication,
  {
    head,
    region,
    signatures,
    clientAddress,
  }: Pick<IamRequest, 'head' | 'region' | 'clientAddress'> & { signatures: { nowMs: number } },
): IamCaller {
  const identity = caller === null ? null : identityOf(caller)
  const policies = {
    identity: identity?.policy ?? null,
    session: identity?.session ?? null,
    boundary: identity?.boundary ?? null,
  }
  const asking = { head, headers: head.headers, authentication, region, now: () => signatures.nowMs, clientAddress }
  /** A resource that names no account, such as `*`, belongs to the caller's account. */
  const ownerOf = (resource: string): number =>
    Number(/^arn:aws:iam::(\d{12}):/.exec(resource)?.[1] ?? caller?.tenantId ?? NO_TENANT)
  const asked = (
    principal: Principal | null,
    action: string,
    resource: string,
    own: CallValues = {},
  ): AccessRequest => ({
    principal,
    action,
    resource,
    values: (key) => own[key] ?? conditionValue(key, { principal, owner: ownerOf(resource), request: asking }),
  })
  const principal = identity?.principal ?? null
  const roleSession = caller?.roleSession
  return {
    tenantId: caller?.tenantId ?? NO_TENANT,
    arn: principal?.arn ?? 'anonymous',
    userId: userIdOf(caller),
    userName: roleSession === undefined ? caller?.name : undefined,
    address: clientAddress(),
    source: sourceOf(caller, authentication),
    isSession: caller?.sourceKey !== undefined,
    allows: (action, resource, own) =>
      principal !== null &&
      isAllowed(asked(principal, action, resource, own), principal.account, { ...policies, resource: [] }),
    isDenied: (action, resource) =>
      Object.values(policies).some((policy) => policy?.evaluate(asked(principal, action, resource)) === 'deny'),
    mayAssume({ arn, account, trust }, own, provider) {
      const request =
        provider === undefined
          ? asked(principal, 'sts:AssumeRole', arn, own)
          : asked({ account: '', arn: provider }, 'sts:AssumeRoleWithWebIdentity', arn, own)
      return mayAssumeRole(request, account, policies, parsePolicy(trust, 'trust'))
    },
  }
}

function sourceOf(caller: Caller | null, { secret }: Authentication): IamCaller['source'] {
  if (caller === null) return { sourceKey: '' }
  const { clientId, sourceKey, sourceMark, mfaMs } = caller
  return sourceKey === undefined
    ? { sourceKey: clientId, sourceMark: markOfSecret(secret ?? '') }
    : { sourceKey, sourceMark, mfaMs }
}

/** The tenant id for anonymous callers. Real tenant ids start at 1, so it matches no tenant. */
const NO_TENANT = 0 as TenantId

/** Answers GetCallerIdentity. As on AWS, this operation needs no permission. */
const callerIdentity = ({ tenantId, arn, userId }: IamCaller): IamResult => ({
  Arn: arn,
  UserId: userId,
  Account: accountOf(tenantId),
})

/** Maps S3's error codes to the codes that IAM and STS use for the same errors. */
const CODES: Readonly<Record<string, string>> = {
  InvalidAccessKeyId: 'InvalidClientTokenId',
  AuthorizationHeaderMalformed: 'IncompleteSignature',
  InvalidToken: 'InvalidClientTokenId',
  RequestTimeTooSkewed: 'SignatureDoesNotMatch',
  SlowDown: 'Throttling',
  ServiceUnavailable: 'ServiceUnavailable',
  InternalError: 'ServiceFailure',
}

function toIamError(error: unknown): IamError {
  if (error instanceof IamError) return error
  const { code, status, message, cause } = toS3Error(error)
  if (code === 'AccessDenied') return iamAccessDenied(message)
  return new IamError(CODES[code] ?? code, code === 'InvalidToken' ? 403 : status, message, { cause })
}
