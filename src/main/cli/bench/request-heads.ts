/**
 * Builds the signed HTTP heads (request line and headers) for a benchmark. Only the key and the time differ between
 * requests, so the rest is prepared in advance. This saves CPU, which the benchmark often shares with the node that it
 * measures.
 */
import type { Connection } from '../../s3/client.ts'
import { formatAmzDate } from '../../s3/credential.ts'
import { canonicalQuery } from '../../s3/presigned-url.ts'
import { ALGORITHM, signatureOf, SigningKeys } from '../../s3/signing-key.ts'
import type { LoadOrder } from './load-generator.ts'

/**
 * A read picks its object by multiplying the request number by this prime. So objects are not read in the order in
 * which they were written.
 */
const SCATTER = 611_953

/** Describes the requests of a load. In `key` and `query`, `{n}` stands for the number of the request, from 1 on. */
export interface RequestPattern {
  key: string
  /** In the canonical form of SigV4. */
  query?: string
  copySource?: string
  /** Each GET reads another range of the load's size, within this many bytes. */
  rangesOfBytes?: number
}

const METHODS = { PUT: 'PUT', GET: 'GET', HEAD: 'HEAD', LIST: 'GET', DELETE: 'DELETE', COPY: 'PUT' }

const keys = new SigningKeys()

/** Returns a function that takes the number of a request, and builds its signed request line and headers. */
export function requestHeads(
  { load, bucket, prefix, objects, pattern }: LoadOrder,
  { endpoint, region, accessKey, secretKey, sessionToken }: Connection,
  bodySha256: string,
): (number: number) => string {
  const { operation, sizeBytes, signedPayload } = load
  const method = METHODS[operation]
  const listing = operation === 'LIST' ? canonicalQuery({ 'list-type': '2', prefix: `${prefix}/` }) : ''
  const payload = operation === 'PUT' && !signedPayload ? 'UNSIGNED-PAYLOAD' : bodySha256
  const pathOf = (number: number): string => {
    if (pattern !== undefined) return `/${bucket}/${pattern.key.replace('{n}', String(number + 1))}`
    if (operation === 'LIST') return `/${bucket}`
    return `/${bucket}/${prefix}/${operation === 'PUT' ? number : (number * SCATTER) % objects}`
  }
  const queryOf = (number: number): string => pattern?.query?.replace('{n}', String(number + 1)) ?? listing
  const rangeOf = (number: number): string => {
    if (pattern?.rangesOfBytes === undefined) return ''
    const first = ((number * SCATTER) % Math.floor(pattern.rangesOfBytes / sizeBytes)) * sizeBytes
    return `range: bytes=${first}-${first + sizeBytes - 1}\r\n`
  }

  const signerAt = (nowMs: number): ((path: string, query: string) => string) => {
    const amzDate = formatAmzDate(nowMs)
    const date = amzDate.slice(0, 8)
    const scope = `${date}/${region}/s3/aws4_request`
    const key = keys.key(secretKey, date, region)
    const headers = [
      ...(method === 'PUT' ? [`content-length:${operation === 'PUT' ? sizeBytes : 0}`] : []),
      `host:${new URL(endpoint).host}`,
      `x-amz-content-sha256:${payload}`,
      ...(pattern?.copySource === undefined ? [] : [`x-amz-copy-source:${pattern.copySource}`]),
      `x-amz-date:${amzDate}`,
      ...(sessionToken === undefined ? [] : [`x-amz-security-token:${sessionToken}`]),
    ]
    const names = headers.map((line) => line.slice(0, line.indexOf(':'))).join(';')
    const canonicalEnd = `\n${headers.join('\n')}\n\n${names}\n${payload}`
    const afterPath =
      ` HTTP/1.1\r\n${headers.map((line) => line.replace(':', ': ')).join('\r\n')}` +
      `\r\nauthorization: ${ALGORITHM} Credential=${accessKey}/${scope}, SignedHeaders=${names}, Signature=`
    return (path, query) => {
      const signature = signatureOf(key, amzDate, scope, `${method}\n${path}\n${query}${canonicalEnd}`)
      return `${method} ${path}${query === '' ? '' : `?${query}`}${afterPath}${signature}\r\n`
    }
  }

  let signedAtMs = Date.now()
  let sign = signerAt(signedAtMs)
  return (number) => {
    if (Date.now() - signedAtMs >= 1000) sign = signerAt((signedAtMs = Date.now()))
    return `${sign(pathOf(number), queryOf(number))}${rangeOf(number)}\r\n`
  }
}
