/**
 * Presigned URLs of Signature Version 2, which boto3 and the AWS CLI still make for us-east-1 unless they are told
 * otherwise.
 * https://docs.aws.amazon.com/AmazonS3/latest/API/RESTAuthentication.html
 *
 * Version 2 does not sign every parameter. On S3 anybody who has a URL can add others to it. Here a URL is only for one
 * object, and may have no parameter that the signature does not cover.
 */
import { createHmac, timingSafeEqual } from 'node:crypto'
import { MAX_PRESIGN_SECONDS } from '../../../shared/limits.ts'
import { accessDenied, invalidRequest, type S3Error } from '../../s3/errors.ts'
import type { RequestHead } from '../http/exchange.ts'
import { isHeaderValue } from '../http/headers.ts'
import { isHeaderName } from '../../s3/object-headers.ts'
import type { Query } from '../request/query.ts'

export interface SignatureV2 {
  accessKeyId: string
  /** base64 */
  signature: string
  text: string
}

const ownParameters = new Set(['AWSAccessKeyId', 'Signature', 'Expires'])
/** boto3 repeats these headers in the URL. The signature covers the headers. */
const repeatedHeaders = new Set(['content-type', 'content-md5'])
const signedParameters = new Set([
  'acl',
  'partNumber',
  'tagging',
  'torrent',
  'uploadId',
  'uploads',
  'versionId',
  'response-cache-control',
  'response-content-disposition',
  'response-content-encoding',
  'response-content-language',
  'response-content-type',
  'response-expires',
])
const isHeader = (name: string): boolean => name.toLowerCase().startsWith('x-amz-')

export const isSignedV2 = (query: Query): boolean => query.has('AWSAccessKeyId') && query.has('Signature')

/** @param resource the path as it was sent, behind the bucket if the host names one. @throws S3Error */
export function parseSignatureV2(
  head: Pick<RequestHead, 'method' | 'headers'>,
  query: Query,
  resource: string,
  nowMs: number,
): SignatureV2 {
  const expires = query.get('Expires') ?? ''
  const remainingMs = Number(expires) * 1000 - nowMs
  if (!/^-?\d{1,12}$/.test(expires)) throw accessDenied(`Invalid date (should be seconds since epoch): ${expires}`)
  if (remainingMs < 0)
    throw accessDenied('Request has expired', {
      elements: [
        ['Expires', expires],
        ['ServerTime', new Date(nowMs).toISOString()],
      ],
    })
  if (remainingMs > MAX_PRESIGN_SECONDS * 1000)
    throw accessDenied(`Expires must be less than ${MAX_PRESIGN_SECONDS} seconds from now`)
  if (!/^\/[^/]+\/./.test(resource))
    throw invalidRequest('A URL with Signature Version 2 must be for an object. Please use AWS4-HMAC-SHA256.')
  const unsigned = query.entries.find(
    ([name]) =>
      !ownParameters.has(name) && !repeatedHeaders.has(name) && !signedParameters.has(name) && !isHeader(name),
  )
  if (unsigned !== undefined)
    throw accessDenied('There were parameters present in the request which Signature Version 2 does not sign', {
      elements: [['ParametersNotSigned', unsigned[0]]],
    })
  const { method, headers } = head
  const own = [...headers.names()].find((name) => name.startsWith('x-anvil-'))
  if (own !== undefined)
    throw accessDenied('There were headers present in the request which were not signed', {
      elements: [['HeadersNotSigned', own]],
    })
  const parameters = signedQuery(query)
  const text = [
    method,
    headers.get('content-md5') ?? '',
    headers.get('content-type') ?? '',
    expires,
    `${signedHeaders(head, query)}${resource}${parameters}`,
  ].join('\n')
  return { accessKeyId: query.get('AWSAccessKeyId')!, signature: query.get('Signature')!, text }
}

/** Takes the same time however much of the signature is right. */
export function matchesV2(secret: string, { signature, text }: Pick<SignatureV2, 'signature' | 'text'>): boolean {
  const given = Buffer.from(signature, 'base64')
  const expected = createHmac('sha1', secret).update(text).digest()
  return given.length === expected.length && timingSafeEqual(given, expected)
}

/**
 * Of the request and of its URL, where boto3 puts them.
 * @throws S3Error for a value that could be read as two headers
 */
function signedHeaders({ headers }: Pick<RequestHead, 'headers'>, query: Query): string {
  const sent = [...headers.names()].filter(isHeader).map((name) => [name, headers.get(name)!] as const)
  const inUrl = query.entries
    .filter(([name]) => isHeader(name))
    .map(([name, value]) => [name.toLowerCase(), value] as const)
  if (inUrl.some(([name, value]) => !isHeaderName(name) || !isHeaderValue(value))) throw ambiguous()
  return [...sent, ...inUrl]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([name, value]) => `${name}:${value.trim()}\n`)
    .join('')
}

/** The values are not encoded. @throws S3Error for one that could be read as two parameters */
function signedQuery(query: Query): string {
  const signed = query.entries.filter(([name]) => signedParameters.has(name)).sort(([a], [b]) => (a < b ? -1 : 1))
  const text = signed.map(([name, value]) => (value === '' ? name : `${name}=${value}`)).join('&')
  if (text.split('&').filter((part) => signedParameters.has(part.replace(/=.*/s, ''))).length !== signed.length)
    throw ambiguous()
  return text === '' ? '' : `?${text}`
}

const ambiguous = (): S3Error =>
  accessDenied('Signature Version 2 cannot sign these parameters without doubt. Please use AWS4-HMAC-SHA256.')
