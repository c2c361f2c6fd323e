/** Translates a gRPC request into the head of an S3 request. */
import { status } from '@grpc/grpc-js'
import { MAX_HEADERS_BYTES } from '../../../shared/limits.ts'
import { CHECKSUM_ALGORITHMS, CHECKSUMS } from '../../../shared/s3/checksums.ts'
import type { RequestHead } from '../../gateway/http/exchange.ts'
import { isHeaderValue, type RequestHeaders } from '../../gateway/http/headers.ts'
import { isHeaderName, META_PREFIX } from '../../s3/object-headers.ts'
import { uriEncode, uriEncodePath } from '../../s3/percent.ts'
import { type Peer, peerOf } from '../caller.ts'
import { RpcError } from '../errors.ts'
import type { Attributes__Output } from '../generated/anvil/v1/Attributes.ts'
import type { Checksum__Output } from '../generated/anvil/v1/Checksum.ts'
import type { ReadConditions__Output } from '../generated/anvil/v1/ReadConditions.ts'
import type { WriteConditions__Output } from '../generated/anvil/v1/WriteConditions.ts'

export type Header = readonly [name: string, value: string | undefined]

export interface S3Request {
  method: 'GET' | 'HEAD' | 'PUT' | 'POST' | 'DELETE'
  /** The fields that gRPC's messages have in common. */
  fields: {
    bucket?: string
    key?: string
    versionId?: string
    uploadId?: string
    attributes?: Attributes__Output | null
    checksum?: Checksum__Output | null
    conditions?: ReadConditions__Output | WriteConditions__Output | null
    headers?: Record<string, string>
  }
  /** Further parameters. Those with '' or 0 are left out, as these are protobuf's values for "not set". */
  query?: Record<string, string | number>
  /** Further headers. Those without a value are left out. */
  headers?: readonly Header[]
  document?: string
}

/** The headers that a client may put into the field `headers`. */
const FREE = /^(x-amz-|content-(disposition|encoding|language|md5)$|cache-control$|expires$)/
/** Headers that would choose another operation, another caller, or another framing of the body. */
const RESERVED = /^x-amz-(copy-source|content-sha256|decoded-content-length|trailer|security-token)$/

export const invalid = (message: string): RpcError => new RpcError(status.INVALID_ARGUMENT, message)

/** @throws RpcError INVALID_ARGUMENT for what no HTTP request could carry */
export function headOf(call: Peer, secure: boolean, { method, fields, query, headers = [] }: S3Request): RequestHead {
  // Without a key, the request would go to the bucket itself. So DeleteObject would delete the bucket.
  for (const name of ['bucket', 'key', 'uploadId'] as const) if (fields[name] === '') throw invalid(`${name} is empty`)
  const { bucket = '', key, versionId = '', uploadId = '', attributes, checksum, conditions } = fields
  const rawPath = `/${uriEncode(bucket)}${key === undefined ? '' : `/${uriEncodePath(key)}`}`
  const rawQuery = Object.entries<string | number>({ versionId, uploadId, ...query })
    .filter(([, value]) => value !== '' && value !== 0)
    .map(([name, value]) => `${name}=${uriEncode(String(value))}`)
    .join('&')
  const peer = peerOf(call, secure)
  const all = [
    ...headers,
    ...attributeHeaders(attributes),
    ...checksumHeaders(checksum),
    ...conditionHeaders(conditions),
    ...Object.entries(fields.headers ?? {}).map(freeHeader),
  ]
  addHeaders(peer.headers, all, MAX_HEADERS_BYTES - rawPath.length - rawQuery.length)
  return { ...peer, method, rawPath, rawQuery }
}

function addHeaders(headers: RequestHeaders, all: readonly Header[], mostBytes: number): void {
  let left = mostBytes
  for (const [name, value] of all) {
    if (value === undefined) continue
    left -= Buffer.byteLength(`${name}: ${value}\r\n`)
    if (left < 0) break
    if (!isHeaderName(name) || !isHeaderValue(value))
      throw invalid(`${JSON.stringify(name.slice(0, 100))} has a character that no header of HTTP may have`)
    if (headers.has(name.toLowerCase())) throw invalid(`${name} is given twice`)
    headers.add(name, value.replace(/^[ \t]+|(?<![ \t])[ \t]+$/g, ''))
  }
  if (left < 0) throw invalid(`the names, metadata and headers are longer than ${MAX_HEADERS_BYTES} bytes`)
}

function freeHeader([name, value]: [string, string]): Header {
  if (FREE.test(name.toLowerCase()) && !RESERVED.test(name.toLowerCase())) return [name, value]
  throw invalid(`headers cannot have ${JSON.stringify(name.slice(0, 100))}`)
}

const attributeHeaders = (attributes: S3Request['fields']['attributes']): Header[] => [
  ['content-type', attributes?.contentType || undefined],
  ...Object.entries(attributes?.metadata ?? {}).map(([name, value]): Header => [META_PREFIX + name, value]),
]

function checksumHeaders(checksum: S3Request['fields']['checksum']): Header[] {
  if (!isGiven(checksum)) return []
  const { algorithm, value } = checksum
  return [value === '' ? ['x-amz-checksum-algorithm', algorithm] : [`x-amz-checksum-${algorithm}`, value]]
}

/** @throws RpcError INVALID_ARGUMENT if S3 would not see the value as a checksum, and so would not compare it */
export function isGiven(checksum: Checksum__Output | null | undefined): checksum is Checksum__Output {
  if (checksum == null || checksum.algorithm + checksum.value === '') return false
  if (Object.hasOwn(CHECKSUMS, checksum.algorithm.toLowerCase())) return true
  throw invalid(`the algorithm of a checksum must be one of ${CHECKSUM_ALGORITHMS.join(', ').toUpperCase()}`)
}

export function conditionHeaders(conditions: S3Request['fields']['conditions'], prefix = ''): Header[] {
  if (conditions == null) return []
  const { ifMatch, ifNoneMatch, ifModifiedSinceMs, ifUnmodifiedSinceMs } = conditions as ReadConditions__Output
  return [
    [`${prefix}if-match`, ifMatch],
    [`${prefix}if-none-match`, ifNoneMatch || undefined],
    [`${prefix}if-modified-since`, dateOf(ifModifiedSinceMs)],
    [`${prefix}if-unmodified-since`, dateOf(ifUnmodifiedSinceMs)],
  ]
}

/** S3 ignores a condition with an invalid date, so such a date is refused here. */
function dateOf(ms: number | undefined): string | undefined {
  if (ms === undefined) return undefined
  if (!(ms >= 0 && new Date(ms).getUTCFullYear() <= 9999)) throw invalid(`${ms} is not a time in milliseconds`)
  return new Date(ms).toUTCString()
}
