/** The requests that generated policies are tried with. Each can be sent any number of times. */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { type RawAnswer, rawRequest, signedRequest } from '../support/raw-http.ts'
import type { Server } from './pair.ts'

export const BUCKET = 'judged'
export const USER = 'judy'

export interface Request {
  /** Such as `GET /judged/a.txt?tagging`. VERSION and UPLOAD stand for ids that each server has chosen. */
  line: string
  headers?: Record<string, string>
  body?: string
}

const TAGS = '<Tagging><TagSet><Tag><Key>team</Key><Value>red</Value></Tag></TagSet></Tagging>'
const RULE = '<Rule><ID>a</ID><Status>Enabled</Status><Filter/><Expiration><Days>900</Days></Expiration></Rule>'
const RETENTION =
  '<Retention><Mode>GOVERNANCE</Mode><RetainUntilDate>2099-01-01T00:00:00Z</RetainUntilDate></Retention>'
const KEYS = ['a.txt', 'dir/b.txt', `${USER}/c.txt`]
const on = (method: string, rest: string, more: Omit<Request, 'line'> = {}): Request => ({
  line: `${method} /${BUCKET}${rest}`,
  ...more,
})

export const REQUESTS: Request[] = [
  { line: 'GET /' },
  ...['HEAD', 'PUT', 'DELETE'].map((method) => on(method, '')),
  ...['list-type=2', 'prefix=', 'prefix=dir/&delimiter=/', `list-type=2&prefix=${USER}/&max-keys=5`].map((query) =>
    on('GET', `?${query}`),
  ),
  ...['versions', 'versions&prefix=dir/', 'uploads', 'location', 'policy', 'acl', 'versioning', 'lifecycle'].map(
    (query) => on('GET', `?${query}`),
  ),
  ...['tagging', 'encryption', 'object-lock', 'notification', 'replication'].map((query) => on('GET', `?${query}`)),
  on('PUT', '?tagging', { body: TAGS }),
  on('PUT', '?lifecycle', { body: `<LifecycleConfiguration>${RULE}</LifecycleConfiguration>` }),
  on('PUT', '?versioning', { body: '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>' }),
  on('DELETE', '?encryption'),
  ...KEYS.flatMap((key) => [
    on('GET', `/${key}`),
    on('PUT', `/${key}.new`, { body: 'new' }),
    on('DELETE', `/${key}.new`),
  ]),
  on('HEAD', '/a.txt'),
  on('GET', '/missing'),
  on('GET', '/a.txt', { headers: { referer: 'https://example.org/page' } }),
  ...['versionId=VERSION', 'tagging', 'tagging&versionId=VERSION', 'retention', 'legal-hold', 'acl'].map((query) =>
    on('GET', `/a.txt?${query}`),
  ),
  on('GET', '/a.txt?attributes', { headers: { 'x-amz-object-attributes': 'ETag' } }),
  on('PUT', '/a.txt?tagging', { body: TAGS }),
  on('PUT', '/a.txt?legal-hold', { body: '<LegalHold><Status>OFF</Status></LegalHold>' }),
  on('PUT', '/a.txt?retention', { body: RETENTION }),
  on('DELETE', '/dir/b.txt?tagging'),
  on('DELETE', '/dir/gone?versionId=null'),
  on('POST', '?delete', { body: '<Delete><Object><Key>dir/gone</Key></Object></Delete>' }),
  on('PUT', '/dir/new', { body: 'new', headers: { 'x-amz-tagging': 'team=red' } }),
  on('PUT', '/dir/new', { body: 'new', headers: { 'x-amz-server-side-encryption': 'AES256' } }),
  on('PUT', '/dir/new', { body: 'new', headers: { 'x-amz-object-lock-legal-hold': 'ON' } }),
  on('PUT', '/dir/new', { headers: { 'x-amz-copy-source': `/${BUCKET}/a.txt` } }),
  on('POST', '/dir/new?uploads'),
  on('PUT', '/dir/upload?partNumber=1&uploadId=UPLOAD', { body: 'part' }),
  on('GET', '/dir/upload?uploadId=UPLOAD'),
]

export const nameOf = ({ line, headers = {} }: Request): string => [line, ...Object.keys(headers)].join(' ')

/** @param credentials null for an anonymous request */
export function send(
  { port }: Server,
  credentials: Server['credentials'] | null,
  { line, headers: given, body: text }: Request,
): Promise<RawAnswer> {
  const [method, target] = line.split(' ') as [string, string]
  const body = Buffer.from(text ?? '')
  const md5: Record<string, string> =
    text === undefined ? {} : { 'content-md5': createHash('md5').update(body).digest('base64') }
  const headers = { 'user-agent': 'comparison', ...md5, ...given }
  if (credentials === null) return rawRequest(port, { method, path: target, headers, body })
  const [path, query] = target.split('?') as [string, string?]
  return signedRequest(port, credentials, {
    method,
    path,
    query: Object.fromEntries(new URLSearchParams(query)),
    headers,
    body,
  })
}

/** Makes the bucket and its objects. Returns a function that tells whether the server lets a request through. */
export async function prepare(
  server: Server,
): Promise<(credentials: Server['credentials'] | null, request: Request) => Promise<boolean>> {
  const done = async (request: Request): Promise<RawAnswer> => {
    const answer = await send(server, server.credentials, request)
    assert.equal(answer.status, 200, answer.text)
    return answer
  }
  await done(on('PUT', '', { headers: { 'x-amz-bucket-object-lock-enabled': 'true' } }))
  const written = await Promise.all(KEYS.map((key) => done(on('PUT', `/${key}`, { body: key }))))
  await done(on('PUT', '/a.txt?tagging', { body: TAGS }))
  const version = String(written[0]!.headers['x-amz-version-id'])
  const upload = /<UploadId>([^<]+)/.exec((await done(on('POST', '/dir/upload?uploads'))).text)![1]!
  return async (credentials, request) => {
    const line = request.line.replace('VERSION', version).replace('UPLOAD', upload)
    const { status, code, text } = await send(server, credentials, { ...request, line })
    assert.ok(status < 500 && code !== 'SignatureDoesNotMatch', `${server.name}: ${line}: ${text}`)
    // Both servers leave out the buckets that the caller may not see.
    if (line === 'GET /') return text.includes(`<Name>${BUCKET}</Name>`)
    return status !== 403 && code !== 'AccessDenied'
  }
}
