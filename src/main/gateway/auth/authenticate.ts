/**
 * Finds out who sent a request. The SigV4 signature is in the Authorization header, or in the query of a presigned URL.
 * A request without a signature is anonymous.
 * https://docs.aws.amazon.com/AmazonS3/latest/API/sig-v4-authenticating-requests.html
 * A request must be signed for the region of the node or of the bucket. The default region `local` accepts any name.
 */
import { parseAmzDate } from '../../../shared/dates.ts'
import { MAX_CLOCK_SKEW_MS, MAX_PRESIGN_SECONDS } from '../../../shared/limits.ts'
import { loadNative } from '../../../shared/load-native.ts'
import type { MaybePromise } from '../../../shared/maybe-promise.ts'
import { isActive } from '../../access/index.ts'
import type { Caller, Directory } from '../../directory/contract.ts'
import { accessDenied, invalidArgument, invalidRequest, S3Error, type S3ErrorOptions } from '../../s3/errors.ts'
import type { RequestHead } from '../http/exchange.ts'
import { effectiveHeaders, isHeaderInQuery, isPresigned } from '../request/effective-headers.ts'
import type { Query } from '../request/query.ts'
import { isUnnamedRegion, regionForClients } from '../../../shared/s3/region.ts'
import { parseSignedHeaders, readAuthorization, type SignedHeaders } from './authorization-header.ts'
import { type CanonicalInput, canonicalRequest } from './canonical.ts'
import { parseCredential } from '../../s3/credential.ts'
import { parseHeaderV2, SCHEME_V2 } from './header-v2.ts'
import { signatureMismatch, signatureMismatchV2 } from './mismatch.ts'
import { otherSpellings } from './other-spellings.ts'
import { parsePayload, type Payload, UNSIGNED_PAYLOAD } from './payload.ts'
import { requestDate } from './request-date.ts'
import { isSignedV2, matchesV2, parseSignatureV2 } from './signature-v2.ts'
import { ALGORITHM, type SigningKeys } from '../../s3/signing-key.ts'
import { SigningScope } from './signing-scope.ts'

export interface Authentication {
  /** Who sent the request, or null if the request is anonymous. */
  caller: Caller | null
  payload: Payload
  /** Where the signature was, as a value of the condition key s3:authType. It is null for anonymous requests. */
  authType: 'REST-HEADER' | 'REST-QUERY-STRING' | 'POST' | null
  /**
   * When the request was signed, in milliseconds by the client's clock. Policies can limit the age of a signature
   * (s3:signatureAge). A URL or form with Signature Version 2 has no signing time, so it gets the value 0 and
   * counts as very old. The field is null for anonymous requests.
   */
  signedMs: number | null
  /** Set if the request was signed with Signature Version 2. */
  version2?: true
  /** The secret key that made the SigV4 signature. An access key has two secret keys during a rotation. */
  secret?: string
}

/** Signing keys are cached by their region, so the name that a client chooses needs a limit. */
const MAX_REGION_CHARS = 64

export const ANONYMOUS: Authentication = { caller: null, payload: { kind: 'unsigned' }, authType: null, signedMs: null }

export interface AuthenticateContext {
  directory: Pick<Directory, 'caller' | 'cachedCaller' | 'session'>
  keys: SigningKeys
  region: string
  nowMs: number
  /**
   * Looks up the region of the request's bucket, or null if there is no such bucket. It is called only if the request
   * was signed for a region other than this node's.
   */
  bucketRegion(): Promise<string | null>
  /** True for the requests with which a client finds out the region. They may be signed for any region. */
  asksForRegion?: boolean
  /**
   * Set for requests to IAM and STS. They are signed for that service instead of S3. They need not have the header
   * x-amz-content-sha256, so the hash of the body is passed here.
   * @default S3
   */
  service?: { name: 'iam' | 'sts'; bodySha256: string }
  /** Whether Signature Version 2 is accepted in the Authorization header, and in URLs that last over a week. */
  signatureV2?: boolean
  /** The bucket that the Host header names, if any. */
  hostedBucket?: string
  /**
   * Set if a cookie of the web console or a bearer token identifies the caller, and no signature is checked. It is null
   * if nobody is signed in, and undefined for ordinary S3 requests.
   */
  caller?: Caller | null
  /** When the bearer token was made, if there is one. For policies, that is the time of the signature. */
  tokenIssuedMs?: number | undefined
}

type AuthenticatedHead = Pick<RequestHead, 'method' | 'rawPath' | 'headers'>

/** The fields that a client sends with its signature, in a header, a query or a form. They are not verified yet. */
export interface SignatureClaim {
  scope: SigningScope
  signature: string
  amzDate: string
  presigned: boolean
  /** The session token of temporary credentials. */
  token: string | undefined
}

interface Claim extends SignatureClaim {
  signedHeaders: SignedHeaders
  dateMs: number
  contentSha256: string
}

/**
 * Verifies the signature of a request. Returns a promise only if a lookup is needed, as after a cache miss.
 * @throws S3Error
 */
export function authenticate(
  head: AuthenticatedHead,
  query: Query,
  context: AuthenticateContext,
): MaybePromise<Authentication> {
  if (context.caller !== undefined) return known(head, context.caller, context)
  const authorization = head.headers.get('authorization')
  const inQuery = isPresigned(query)
  if (authorization !== undefined && (inQuery || query.has('Signature'))) {
    throw invalidArgument(
      'Only one auth mechanism allowed; only the X-Amz-Algorithm query parameter, ' +
        'Signature query string parameter or the Authorization header should be specified',
      'Authorization',
      '',
    )
  }
  if (authorization === undefined && !inQuery) {
    if (isSignedV2(query)) return verifyUrlV2(head, query, context)
    return { ...ANONYMOUS, payload: anonymousPayload(head) }
  }
  if (context.signatureV2 === true && authorization?.startsWith(SCHEME_V2) === true)
    return verifyHeaderV2(head, query, context)
  const claim =
    authorization === undefined ? claimOfQuery(head, query, context) : claimOfHeader(head, authorization, context)
  // The signature must cover the session token. So a presigned URL must have the token in its query, and any other
  // request must have the token in a header.
  if (claim.presigned ? head.headers.has('x-amz-security-token') : query.has('X-Amz-Security-Token'))
    throw invalidToken()
  const caller = claimedCaller(claim, context)
  return caller instanceof Promise
    ? verifyLater(head, query, claim, caller, context)
    : verify(head, query, claim, caller, context)
}

function known(
  head: AuthenticatedHead,
  caller: Caller | null,
  { nowMs, service, tokenIssuedMs: signedMs = nowMs }: AuthenticateContext,
): Authentication {
  const payload: Payload =
    service === undefined ? anonymousPayload(head) : { kind: 'signed', sha256: service.bodySha256 }
  return caller === null ? { ...ANONYMOUS, payload } : { caller, payload, authType: 'REST-HEADER', signedMs }
}

/**
 * Describes the body of a request that has no SigV4 signature. The signatures of chunks are derived from the request's
 * signature, so they cannot be verified here. Such a body is refused.
 * @throws S3Error InvalidRequest
 */
function anonymousPayload(head: AuthenticatedHead): Payload {
  const contentSha256 = head.headers.get('x-amz-content-sha256')
  if (contentSha256 === undefined) return { kind: 'unsigned' }
  if (contentSha256.startsWith('STREAMING-AWS4')) {
    throw invalidRequest(
      'Signed chunks need a request with Signature Version 4. ' +
        'Set x-amz-content-sha256 to UNSIGNED-PAYLOAD or STREAMING-UNSIGNED-PAYLOAD-TRAILER.',
    )
  }
  return parsePayload(contentSha256, head.headers, {
    signature: '',
    signingKey: new Uint8Array(),
    amzDate: '',
    scope: '',
  })
}

async function verifyUrlV2(
  head: AuthenticatedHead,
  query: Query,
  context: AuthenticateContext,
): Promise<Authentication> {
  if (head.headers.has('x-amz-security-token')) throw invalidToken()
  const signed = parseSignatureV2(head, query, resourceV2(head, context), context.nowMs, context.signatureV2)
  const caller = await callerOf(signed.accessKeyId, query.get('x-amz-security-token'), context)
  if (!caller.secrets.some((secret) => matchesV2(secret, signed)))
    throw signatureMismatchV2(signed.accessKeyId, signed.signature, signed.text)
  return { caller, payload: anonymousPayload(head), authType: 'REST-QUERY-STRING', signedMs: 0, version2: true }
}

async function verifyHeaderV2(
  head: AuthenticatedHead,
  query: Query,
  context: AuthenticateContext,
): Promise<Authentication> {
  const { accessKeyId, signature, texts, signedMs } = parseHeaderV2(
    head,
    query,
    resourceV2(head, context),
    context.nowMs,
  )
  const caller = await callerOf(accessKeyId, head.headers.get('x-amz-security-token'), context)
  if (!caller.secrets.some((secret) => texts.some((text) => matchesV2(secret, { signature, text }))))
    throw signatureMismatchV2(accessKeyId, signature, texts[0]!)
  return { caller, payload: anonymousPayload(head), authType: 'REST-HEADER', signedMs, version2: true }
}

const resourceV2 = ({ rawPath }: AuthenticatedHead, { hostedBucket }: AuthenticateContext): string =>
  hostedBucket === undefined ? rawPath : `/${hostedBucket}${rawPath}`

const verifyLater = async (
  head: AuthenticatedHead,
  query: Query,
  claim: Claim,
  caller: Promise<Caller>,
  context: AuthenticateContext,
): Promise<Authentication> => verify(head, query, claim, await caller, context)

function verify(
  head: AuthenticatedHead,
  query: Query,
  claim: Claim,
  caller: Caller,
  { keys }: AuthenticateContext,
): Authentication {
  const { method, rawPath } = head
  const { scope, signature, amzDate, signedHeaders, contentSha256 } = claim
  // A signed header may be missing if the URL has its value as a parameter.
  const headers = claim.presigned ? effectiveHeaders(head.headers, query) : head.headers
  const request = { method, rawPath, query, headers, signedHeaders, payloadHash: contentSha256 }
  const secret = secretThatSigned(request, claim, caller, keys) ?? secretOfOtherSpelling(request, claim, caller, keys)
  if (secret === undefined)
    throw signatureMismatch(scope.credential.accessKeyId, signature, scope.prefixToSign(amzDate), request)
  checkSignedHeaders(head, query, claim)
  const signingKey = scope.key(secret, keys)
  const payload = parsePayload(contentSha256, head.headers, { signature, signingKey, amzDate, scope: scope.text })
  const authType = claim.presigned ? 'REST-QUERY-STRING' : 'REST-HEADER'
  return { caller, payload, authType, signedMs: claim.dateMs, secret }
}

function secretThatSigned(
  request: CanonicalInput,
  { scope, signature, amzDate }: Claim,
  { secrets }: Caller,
  keys: SigningKeys,
): string | undefined {
  const canonical = canonicalRequest(request)
  const prefixToSign = scope.prefixToSign(amzDate)
  for (const secret of secrets)
    if (loadNative().matchesRequest(scope.key(secret, keys), prefixToSign, canonical, signature)) return secret
  return undefined
}

const secretOfOtherSpelling: typeof secretThatSigned = (request, claim, caller, keys) =>
  otherSpellings(request)
    .values()
    .map((other) => secretThatSigned(other, claim, caller, keys))
    .find((secret) => secret !== undefined)

/**
 * Checks the scope of a signature, and looks up the caller that has its access key.
 * @throws S3Error for a wrong region, date or service, and when there is no such access key
 */
export function claimedCaller(claim: SignatureClaim, context: AuthenticateContext): MaybePromise<Caller> {
  const { service } = context
  checkScope(claim, service?.name ?? 's3')
  const { region, accessKeyId } = claim.scope.credential
  // Clients always sign IAM requests for us-east-1, so IAM and STS accept that region everywhere. MinIO's admin
  // clients always sign for the empty region.
  const isOwnRegion =
    region === context.region ||
    region === regionForClients(context.region) ||
    region === '' ||
    (service !== undefined && region === 'us-east-1')
  return isOwnRegion ? callerOf(accessKeyId, claim.token, context) : callerForOtherRegion(claim, context)
}

/**
 * Looks up the caller that has this access key id. @param token the session token of temporary credentials, if any.
 * @throws S3Error InvalidAccessKeyId, InvalidToken, ExpiredToken
 */
export function callerOf(
  accessKeyId: string,
  token: string | undefined,
  context: AuthenticateContext,
): MaybePromise<Caller> {
  if (token !== undefined) return callerOfSession(accessKeyId, token, context)
  const caller = context.directory.cachedCaller(accessKeyId)
  return caller === undefined ? loadCaller(accessKeyId, context) : usable(caller, accessKeyId, context)
}

async function callerOfSession(accessKeyId: string, token: string, context: AuthenticateContext): Promise<Caller> {
  const session = await context.directory.session(accessKeyId, token)
  if (session === null) throw invalidToken()
  if (session.endsMs <= context.nowMs) throw new S3Error('ExpiredToken', 400, 'The provided token has expired.')
  return session.caller
}

const loadCaller = async (accessKeyId: string, context: AuthenticateContext): Promise<Caller> =>
  usable(await context.directory.caller(accessKeyId), accessKeyId, context)

function usable(caller: Caller | null, accessKeyId: string, { nowMs }: AuthenticateContext): Caller {
  // The lookup of an access key id also finds a role with that id. A role has no secret keys and cannot sign requests,
  // so refuse its id like an unknown access key.
  if (caller !== null && isActive(caller, nowMs) && caller.secrets.length > 0) return caller
  throw new S3Error('InvalidAccessKeyId', 403, 'The AWS Access Key Id you provided does not exist in our records.', {
    elements: [['AWSAccessKeyId', accessKeyId]],
  })
}

export const invalidToken = (): S3Error =>
  new S3Error('InvalidToken', 400, 'The provided token is malformed or otherwise not valid.')

const SCHEME = `${ALGORITHM} `

function claimOfHeader(head: AuthenticatedHead, authorization: string, context: AuthenticateContext): Claim {
  if (!authorization.startsWith(SCHEME)) {
    if (authorization.startsWith(SCHEME_V2)) throw signatureV2()
    // A browser or a proxy may have added this header with a secret of its own. So the error shows only the scheme
    // (such as `Basic`), and nothing if the header has no scheme.
    throw invalidArgument(
      'Unsupported Authorization Type',
      'Authorization',
      /^[\w-]+(?= )/.exec(authorization)?.[0] ?? '',
    )
  }
  const header = readAuthorization(authorization.slice(SCHEME.length))
  if (typeof header === 'string') throw headerMalformed(header)
  const { scope, signedHeaders, signature } = header
  const { amzDate, dateMs } = requestDate(head.headers, context.nowMs)
  const contentSha256 = head.headers.get('x-amz-content-sha256') ?? context.service?.bodySha256
  if (contentSha256 === undefined)
    throw invalidRequest('Missing required header for this request: x-amz-content-sha256')
  return {
    scope,
    signedHeaders,
    signature,
    amzDate,
    dateMs,
    contentSha256,
    presigned: false,
    token: head.headers.get('x-amz-security-token'),
  }
}

function claimOfQuery(head: AuthenticatedHead, query: Query, context: AuthenticateContext): Claim {
  const names = [
    'X-Amz-Algorithm',
    'X-Amz-Credential',
    'X-Amz-Signature',
    'X-Amz-Date',
    'X-Amz-SignedHeaders',
    'X-Amz-Expires',
  ] as const
  const [algorithm, credentialText, signature, amzDate, signedHeaders, expires] = names.map((name) => query.get(name))
  if (
    algorithm === undefined ||
    credentialText === undefined ||
    signature === undefined ||
    amzDate === undefined ||
    signedHeaders === undefined ||
    expires === undefined
  ) {
    throw queryParameters(
      'Query-string authentication version 4 requires the X-Amz-Algorithm, X-Amz-Credential, X-Amz-Signature, ' +
        'X-Amz-Date, X-Amz-SignedHeaders, and X-Amz-Expires parameters.',
    )
  }
  if (algorithm !== ALGORITHM) throw queryParameters(`X-Amz-Algorithm only supports "${ALGORITHM}"`)
  const credential = parseCredential(credentialText)
  if (credential === null) {
    throw queryParameters(
      'Error parsing the X-Amz-Credential parameter; the Credential is mal-formed; ' +
        'expecting "<YOUR-AKID>/YYYYMMDD/REGION/SERVICE/aws4_request".',
    )
  }
  const dateMs = parseAmzDate(amzDate)
  if (dateMs === null) throw queryParameters("X-Amz-Date must be in the ISO8601 Long Format \"yyyyMMdd'T'HHmmss'Z'\"")
  checkExpiry(expires, dateMs, context.nowMs)
  const signed = parseSignedHeaders(signedHeaders)
  if (signed === null) throw queryParameters('X-Amz-SignedHeaders may name each header only once')
  const contentSha256 =
    query.get('X-Amz-Content-Sha256') ?? head.headers.get('x-amz-content-sha256') ?? UNSIGNED_PAYLOAD
  return {
    scope: new SigningScope(credential),
    signedHeaders: signed,
    signature,
    amzDate,
    dateMs,
    contentSha256,
    presigned: true,
    token: query.get('X-Amz-Security-Token'),
  }
}

function checkExpiry(expires: string, dateMs: number, nowMs: number): void {
  if (!/^-?\d+$/.test(expires)) throw queryParameters('X-Amz-Expires should be a number')
  const seconds = Number(expires)
  if (seconds < 0) throw queryParameters('X-Amz-Expires must be non-negative')
  if (seconds > MAX_PRESIGN_SECONDS) {
    throw queryParameters(
      `X-Amz-Expires must be less than a week (in seconds); that is, ` +
        `the given X-Amz-Expires must be less than ${MAX_PRESIGN_SECONDS} seconds`,
    )
  }
  const endMs = dateMs + seconds * 1000
  if (nowMs > endMs) {
    throw accessDenied('Request has expired', {
      elements: [
        ['X-Amz-Expires', expires],
        ['Expires', new Date(endMs).toISOString()],
        ['ServerTime', new Date(nowMs).toISOString()],
      ],
    })
  }
  if (dateMs > nowMs + MAX_CLOCK_SKEW_MS) throw accessDenied('Request is not yet valid')
}

/** Makes the error for a malformed credential. S3 uses one error code for a query, and another for a header. */
const credentialMalformed = ({ presigned }: SignatureClaim, text: string, options?: S3ErrorOptions): S3Error =>
  presigned
    ? queryParameters(`Error parsing the X-Amz-Credential parameter; ${text}`, options)
    : headerMalformed(text, options)

/**
 * Handles a signature whose region is not this node's. The bucket's region is accepted, so that the client can then be
 * redirected to the bucket. If that region has a name, any other region gives an error that names the right one.
 */
async function callerForOtherRegion(claim: SignatureClaim, context: AuthenticateContext): Promise<Caller> {
  const { region: signed, accessKeyId } = claim.scope.credential
  const bucket = (await context.bucketRegion()) ?? context.region
  const acceptsAny = isUnnamedRegion(bucket) || context.asksForRegion === true
  if (signed === bucket || (acceptsAny && signed.length <= MAX_REGION_CHARS))
    return callerOf(accessKeyId, claim.token, context)
  const expected = regionForClients(bucket)
  throw credentialMalformed(claim, `the region '${signed}' is wrong; expecting '${expected}'`, {
    elements: [['Region', expected]],
    headers: [['x-amz-bucket-region', expected]],
  })
}

function checkScope(claim: SignatureClaim, service: string): void {
  const { credential, hasValidDate } = claim.scope
  if (!hasValidDate || !claim.amzDate.startsWith(credential.date))
    throw credentialMalformed(claim, `the date in the credential '${credential.date}' is not that of the request.`)
  if (credential.service !== service)
    throw credentialMalformed(
      claim,
      `incorrect service "${credential.service}". This endpoint belongs to "${service}".`,
    )
  if (credential.terminator !== 'aws4_request')
    throw credentialMalformed(
      claim,
      `incorrect terminal "${credential.terminator}". This endpoint uses "aws4_request".`,
    )
}

/**
 * The signature must cover the host and every x-amz-* and x-anvil-* header. Otherwise a stolen signature could be used
 * with other headers. Two kinds are covered without being in SignedHeaders: x-amz-content-sha256 if it is the last line
 * of the canonical request, and a header that repeats a parameter of a presigned URL.
 */
function checkSignedHeaders({ headers }: AuthenticatedHead, query: Query, claim: Claim): void {
  let missing: string[] | undefined
  for (const name of headers.names()) {
    const mustBe = name === 'host' || name.startsWith('x-amz-') || name.startsWith('x-anvil-')
    if (!mustBe || claim.signedHeaders.names.has(name)) continue
    const isCovered =
      name === 'x-amz-content-sha256'
        ? headers.get(name) === claim.contentSha256
        : claim.presigned && isHeaderInQuery(query, name)
    if (!isCovered) (missing ??= []).push(name)
  }
  if (missing !== undefined) {
    throw accessDenied('There were headers present in the request which were not signed', {
      elements: [['HeadersNotSigned', missing.join(', ')]],
    })
  }
}

const signatureV2 = (): S3Error =>
  invalidRequest(
    `The authorization mechanism you have provided (Signature Version 2) is not supported. Please use ${ALGORITHM}. ` +
      'For S3 requests, the operator can allow Version 2 with ANVIL_SIGNATURE_V2=true.',
  )

const headerMalformed = (text: string, options: S3ErrorOptions = {}): S3Error =>
  new S3Error('AuthorizationHeaderMalformed', 400, `The authorization header is malformed; ${text}`, options)

const queryParameters = (text: string, options: S3ErrorOptions = {}): S3Error =>
  new S3Error('AuthorizationQueryParametersError', 400, text, options)
