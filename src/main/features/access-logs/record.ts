/** One line of an access log: https://docs.aws.amazon.com/AmazonS3/latest/userguide/LogFormat.html */
import { MAX_LOGGED_HEADER_CHARS, MAX_LOGGED_URI_CHARS } from '../../../shared/limits.ts'
import { withoutUrlSecrets } from '../../../shared/s3/url-secrets.ts'
import { canonicalIdOf, principalOf } from '../../access/index.ts'
import { MINIO_OPERATIONS, S3_OPERATIONS } from '../../gateway/catalogue.ts'
import type { EndedRequest, LoggedAccess } from '../../gateway/features.ts'
import type { RequestHead } from '../../gateway/http/exchange.ts'
import { uriEncodePath } from '../../s3/percent.ts'

/** The fields of one log line. */
export interface LoggedRequest extends Omit<LoggedAccess, 'error'> {
  operation: string
  head: RequestHead
  clientAddress: string
  requestId: string
  hostId: string
  startedMs: number
  endedMs: number
  /** The time from the last byte of the request to the first byte of the response. */
  turnAroundMs: number | null
  /** The HTTP status, or 0 if the client disconnected before the response. */
  status: number
  /** The S3 error code, or '' if there was no error. */
  error: string
  sentBytes: number
  objectBytes: number | null
}

const NONE = '-'
const REQUESTS: Readonly<Record<string, string | undefined>> = { ...S3_OPERATIONS, ...MINIO_OPERATIONS }
/** The operations whose bodies are objects or parts. */
const WRITES: ReadonlySet<string> = new Set(['PutObject', 'PutObjectExtract', 'PutReplica', 'UploadPart'])

/**
 * Collects the fields of one log line. A request can have several lines: DeleteObjects, for example, logs one for each
 * key.
 */
export function loggedRequest(request: EndedRequest, access: LoggedAccess): LoggedRequest {
  const { operation, head, status } = request
  const isItself = access.operation === undefined
  const { error = request.error } = access
  return {
    ...request,
    ...access,
    operation: access.operation ?? operationText(operation, head.method, access.key),
    status: access.error === undefined ? status : (error?.status ?? 204),
    error: error?.code ?? '',
    sentBytes: isItself ? request.sentBytes : 0,
    objectBytes: isItself ? objectBytesOf(request) : null,
  }
}

const objectBytesOf = ({ operation, head, receivedBytes, answeredObjectBytes }: EndedRequest): number | null =>
  WRITES.has(operation)
    ? Number(head.headers.get('x-amz-decoded-content-length') ?? receivedBytes)
    : answeredObjectBytes

export function recordLine(request: LoggedRequest): string {
  const { bucket, head, authentication, status, sentBytes, startedMs, endedMs } = request
  const caller = authentication?.caller ?? null
  const { uri, referer, userAgent, host } = fieldsOfHead(head)
  return `${[
    ownerId(bucket.tenantId),
    bucket.name,
    `[${timeText(Math.floor(startedMs / 1000))}]`,
    plain(request.clientAddress),
    caller === null ? NONE : plain(principalOf(caller).arn),
    request.requestId,
    request.operation,
    orNone(sent(uriEncodePath(request.key), MAX_LOGGED_URI_CHARS)),
    uri,
    orNone(status),
    orNone(request.error),
    orNone(sentBytes),
    request.objectBytes ?? NONE,
    Math.max(0, endedMs - startedMs),
    request.turnAroundMs ?? NONE,
    referer,
    userAgent,
    plain(sent(request.versionId)),
    request.hostId,
    caller === null ? NONE : authentication?.version2 === true ? 'SigV2' : 'SigV4',
    // The cipher suite is left empty, because the HTTP server does not report it.
    NONE,
    AUTH_TYPES[authentication?.authType ?? 'none'],
    host,
    // Anvil leaves the last four fields empty: TLS version, access point, whether an ACL was required, and source
    // region.
    NONE,
    NONE,
    NONE,
    NONE,
  ].join(' ')}\n`
}

let lastHead: { head: RequestHead; fields: Record<'uri' | 'referer' | 'userAgent' | 'host', string> } | null = null

/**
 * Formats the log fields that come from the request line and headers. The last result is cached, because one
 * DeleteObjects request can produce a thousand lines with the same headers.
 */
function fieldsOfHead(head: RequestHead): NonNullable<typeof lastHead>['fields'] {
  if (lastHead?.head === head) return lastHead.fields
  const { method, rawPath, rawQuery, headers } = head
  const host = headers.get('host') ?? ''
  const fields = {
    uri: quoted(
      `${method} ${sent(rawQuery === '' ? rawPath : `${rawPath}?${rawQuery}`, MAX_LOGGED_URI_CHARS)} HTTP/1.1`,
    ),
    referer: quoted(orNone(sent((headers.get('referer') ?? '').replace(USER_AND_PASSWORD, '$1')))),
    userAgent: quoted(orNone(sent(headers.get('user-agent') ?? ''))),
    host: IPV6_HOST.test(host) ? host : plain(sent(host)),
  }
  lastHead = { head, fields }
  return fields
}

const USER_AND_PASSWORD = /^(\w+:\/\/)[^/?#]*@/
const IPV6_HOST = /^\[[\da-f:.]{2,45}\](:\d{1,5})?$/i

const AUTH_TYPES = { 'REST-HEADER': 'AuthHeader', 'REST-QUERY-STRING': 'QueryString', POST: NONE, none: NONE }

const orNone = (value: string | number | undefined): string =>
  value === undefined || value === '' || value === 0 ? NONE : String(value)
const sent = (text: string, mostChars = MAX_LOGGED_HEADER_CHARS): string => withoutUrlSecrets(text.slice(0, mostChars))

/**
 * `quoted` and `plain` escape text that comes from clients, so that it cannot break the format of a log line.
 * Backslashes are escaped too, because some log parsers treat `\"` as an escaped quote. `plain` also escapes brackets,
 * which enclose the time field.
 */
const quoted = (text: string): string => `"${text.replace(/[^ -~]+|["\\]+/g, percentEncoded)}"`
const plain = (text: string): string => orNone(text.replace(/[^!-~]+|["\\[\]]+/g, percentEncoded))
const percentEncoded = (text: string): string => Buffer.from(text).toString('hex').toUpperCase().replace(/../g, '%$&')

const MONTHS = ['Jan', 'Feb', 'Mar', 'Apr', 'May', 'Jun', 'Jul', 'Aug', 'Sep', 'Oct', 'Nov', 'Dec']

/**
 * Wraps `textOf` with a cache of its last result. Formatting an owner id or a time is slow, and consecutive log lines
 * often have the same value.
 */
function rememberingLast(textOf: (number: number) => string): (number: number) => string {
  let last: { number: number; text: string } | null = null
  return (number) => (last?.number === number ? last : (last = { number, text: textOf(number) })).text
}

const ownerId = rememberingLast(canonicalIdOf)
/** Formats seconds since 1970 as a log timestamp, such as `06/Feb/2019:00:00:38 +0000`. */
const timeText = rememberingLast((seconds) => {
  const text = new Date(seconds * 1000).toISOString()
  return `${text.slice(8, 10)}/${MONTHS[Number(text.slice(5, 7)) - 1]}/${text.slice(0, 4)}:${text.slice(11, 19)} +0000`
})

/**
 * The names that AWS access logs use for S3 sub-resources. A sub-resource that is not listed here is logged in upper
 * case.
 */
const RESOURCES: Readonly<Record<string, string>> = {
  delete: 'MULTI_OBJECT_DELETE',
  'legal-hold': 'OBJECT_LOCK_LEGALHOLD',
  logging: 'LOGGING_STATUS',
  'object-lock': 'OBJECT_LOCK_CONFIGURATION',
  ownershipControls: 'OWNERSHIP_CONTROLS',
  partNumber: 'PART',
  policy: 'BUCKETPOLICY',
  policyStatus: 'POLICY_STATUS',
  publicAccessBlock: 'PUBLIC_ACCESS_BLOCK',
  requestPayment: 'REQUEST_PAYMENT',
  retention: 'OBJECT_LOCK_RETENTION',
  uploadId: 'UPLOAD',
  versions: 'BUCKETVERSIONS',
}

/**
 * Returns the name of an operation as access logs show it, such as `REST.GET.OBJECT`.
 * @param name a key of S3_OPERATIONS, `WebsiteVisit`, or any other text for an unknown operation
 */
function operationText(name: string, method: string, key: string): string {
  if (name === 'WebsiteVisit') return `WEBSITE.${method}.OBJECT`
  const request = REQUESTS[name]
  const ofKey = key !== '' || name === 'PostObject'
  const subResource = /\?([\w-]+)(?!=|[\w-])/.exec(request ?? '')?.[1]
  const resource =
    subResource === undefined
      ? ofKey
        ? 'OBJECT'
        : 'BUCKET'
      : (RESOURCES[subResource] ?? subResource.toUpperCase().replaceAll('-', '_'))
  const isCopy = request?.endsWith(' x-amz-copy-source') === true
  return `REST.${isCopy ? 'COPY' : plain(method)}.${ofKey && resource === 'TAGGING' ? 'OBJECT_TAGGING' : resource}`
}
