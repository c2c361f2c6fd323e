/**
 * Wrong texts in places for a number, a date, an id or a token. None may reach Postgres and fail there, which would be
 * a 500.
 */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { before, it } from 'node:test'
import { encodeUri, queryString } from '../support/sigv4.ts'
import type { SignedRequest } from '../support/raw-http.ts'
import type { Target } from './target.ts'

const BUCKET = 'typed'
const UPLOAD = '0'.repeat(32)

const VALUES = [
  '',
  ' ',
  '-1',
  '1.5',
  '1e9',
  '0x10',
  '2147483648',
  '9223372036854775808',
  '9'.repeat(400),
  'NaN',
  'null',
  'x',
  "'",
  '\\',
  '{1,2}',
  '\u0001',
  '\ufffe',
  '\u{10ffff}',
  'x'.repeat(3000),
  UPLOAD,
  'F'.repeat(32),
  '00000000-0000-0000-0000-000000000000',
  'infinity',
  'Thu, 01 Jan 99999 00:00:00 GMT',
]

export function typedValueTests(target: () => Target): void {
  const path = `/${BUCKET}/typed-a`
  const body = Buffer.from('x')

  before(async () => {
    await target().signed({ method: 'PUT', path: `/${BUCKET}` })
    await target().signed({ method: 'PUT', path, body: Buffer.from('a') })
  })

  /**
   * Sends the request with each of the values in each place. No answer may have a status of 500 or more, except 501
   * NotImplemented.
   */
  async function none500(request: SignedRequest, places: { query?: string[]; headers?: string[] }): Promise<void> {
    const failed: string[] = []
    const ask = async (more: Partial<SignedRequest>, what: string): Promise<void> => {
      const { status, code } = await target().signed({ ...request, ...more })
      if (status >= 500 && status !== 501)
        failed.push(
          `${request.method} ${request.path}?${queryString(request.query ?? {})} with ${what}: ${status} ${code}`,
        )
    }
    for (const value of VALUES) {
      const shown = JSON.stringify(value.slice(0, 50))
      const sendable = /^[\x20-\x7e]*$/.test(value)
      await Promise.all([
        ...(places.query ?? []).map((name) => ask({ query: { ...request.query, [name]: value } }, `${name}=${shown}`)),
        ...(sendable ? (places.headers ?? []) : []).map((name) =>
          ask({ headers: { ...request.headers, [name]: value } }, `${name}: ${shown}`),
        ),
      ])
    }
    assert.deepEqual(failed, [])
  }

  const conditions = ['if-match', 'if-none-match', 'if-modified-since', 'if-unmodified-since']

  it('in listings', async () => {
    const common = ['prefix', 'delimiter', 'max-keys', 'encoding-type']
    await none500(
      { method: 'GET', path: '/' },
      { query: ['prefix', 'max-buckets', 'continuation-token', 'bucket-region'] },
    )
    await none500(
      { method: 'GET', path: `/${BUCKET}` },
      { query: [...common, 'marker'], headers: ['x-amz-expected-bucket-owner'] },
    )
    await none500(
      { method: 'GET', path: `/${BUCKET}`, query: { 'list-type': '2' } },
      { query: [...common, 'continuation-token', 'start-after', 'fetch-owner', 'list-type'] },
    )
    await none500(
      { method: 'GET', path: `/${BUCKET}`, query: { versions: '' } },
      { query: [...common, 'key-marker', 'version-id-marker'] },
    )
    await none500(
      { method: 'GET', path: `/${BUCKET}`, query: { uploads: '', 'key-marker': 'a' } },
      { query: ['prefix', 'delimiter', 'max-uploads', 'key-marker', 'upload-id-marker'] },
    )
  })

  it('in reads', async () => {
    await none500(
      { method: 'GET', path },
      {
        query: ['versionId', 'partNumber', 'response-expires'],
        headers: [...conditions, 'range', 'x-amz-checksum-mode'],
      },
    )
    await none500({ method: 'HEAD', path }, { query: ['versionId', 'partNumber'], headers: ['range'] })
    await none500(
      { method: 'GET', path, query: { attributes: '' }, headers: { 'x-amz-object-attributes': 'ObjectParts' } },
      {
        query: ['versionId'],
        headers: ['x-amz-object-attributes', 'x-amz-max-parts', 'x-amz-part-number-marker'],
      },
    )
  })

  it('in writes', async () => {
    const stored = [
      'expires',
      'content-type',
      'content-language',
      'x-amz-storage-class',
      'x-amz-meta-a',
      'content-md5',
      'x-amz-checksum-crc32',
      'x-amz-checksum-algorithm',
    ]
    await none500(
      { method: 'PUT', path, body },
      { query: ['versionId'], headers: [...stored, 'if-match', 'if-none-match'] },
    )
    await none500({ method: 'DELETE', path: `${path}-gone` }, { query: ['versionId'], headers: ['if-match'] })
    await none500(
      { method: 'PUT', path: `${path}-copy`, headers: { 'x-amz-copy-source': path } },
      {
        headers: [
          'x-amz-copy-source',
          'x-amz-copy-source-if-modified-since',
          'x-amz-copy-source-if-match',
          'x-amz-source-expected-bucket-owner',
          'x-amz-metadata-directive',
        ],
      },
    )
  })

  it('in multipart uploads', async () => {
    const { text } = await target().signed({ method: 'POST', path, query: { uploads: '' } })
    const uploadId = /<UploadId>(\w+)</.exec(text)![1]!
    const part = { partNumber: '1', uploadId }
    await none500({ method: 'PUT', path, query: part, body }, { query: ['partNumber', 'uploadId'] })
    await none500(
      { method: 'PUT', path, query: part, headers: { 'x-amz-copy-source': path } },
      { headers: ['x-amz-copy-source-range'] },
    )
    await none500(
      { method: 'GET', path, query: { uploadId } },
      { query: ['max-parts', 'part-number-marker', 'uploadId'] },
    )
    await none500({ method: 'DELETE', path }, { query: ['uploadId'] })
    const complete = Buffer.from(
      '<CompleteMultipartUpload><Part><PartNumber>2</PartNumber><ETag>x</ETag></Part></CompleteMultipartUpload>',
    )
    await none500(
      { method: 'POST', path, query: { uploadId }, body: complete },
      { query: ['uploadId'], headers: ['x-amz-mp-object-size', 'if-match', 'x-amz-checksum-type'] },
    )
  })

  it('in documents', async () => {
    const failed: string[] = []
    const send = async (query: Record<string, string>, at: string, document: string): Promise<void> => {
      const body = Buffer.from(document)
      const headers = { 'content-md5': createHash('md5').update(body).digest('base64') }
      const { status, code, text } = await target().signed({ method: 'POST', path: at, query, headers, body })
      if (status >= 500 || text.includes('InternalError')) failed.push(`${document.slice(0, 200)}: ${status} ${code}`)
    }
    for (const value of VALUES) {
      const escaped = value.replaceAll('\u0001', '&#1;')
      for (const name of ['Key', 'ETag', 'VersionId', 'LastModifiedTime', 'Size']) {
        const key = name === 'Key' ? '' : '<Key>none</Key>'
        await send(
          { delete: '' },
          `/${BUCKET}`,
          `<Delete><Object>${key}<${name}>${escaped}</${name}></Object></Delete>`,
        )
      }
      for (const [number, etag] of [
        [escaped, 'x'],
        ['1', escaped],
      ]) {
        await send(
          { uploadId: UPLOAD },
          path,
          `<CompleteMultipartUpload><Part><PartNumber>${number}</PartNumber><ETag>${etag}</ETag></Part></CompleteMultipartUpload>`,
        )
      }
    }
    assert.deepEqual(failed, [])
  })

  it('in paths and queries that are not valid UTF-8', async () => {
    for (const bytes of ['%00', '%FF', '%C0%AF', '%ED%A0%80', '%F4%90%80%80', '%', '%0', '%zz', '%E0%80']) {
      for (const place of [
        `/${bytes}`,
        `/${BUCKET}/${bytes}`,
        `/${BUCKET}?prefix=${bytes}`,
        `/${BUCKET}?${bytes}`,
        `/${BUCKET}/a?versionId=${bytes}`,
      ]) {
        const answer = await target().raw({ method: 'GET', path: place })
        assert.deepEqual([answer.status, answer.code], [400, 'InvalidURI'], place)
      }
    }
  })

  it('in continuation tokens that a client has made itself', async () => {
    const owner = /<DisplayName>tenant-(\d+)</.exec((await target().signed({ method: 'GET', path: '/' })).text)![1]!
    const [bucket] = await target().rows<{ bucket_id: number }>('SELECT bucket_id FROM objects WHERE key = $1', [
      'typed-a',
    ])
    const token = (scope: string, after: Buffer): string =>
      Buffer.concat([
        Buffer.of(1),
        createHash('sha256').update(`anvil token ${scope}\n`).update(after).digest().subarray(0, 6),
        after,
      ]).toString('base64url')
    for (const after of [
      Buffer.alloc(0),
      Buffer.from('a'),
      Buffer.from('a\0b'),
      Buffer.from([0xff, 0xfe]),
      Buffer.from([0xed, 0xa0, 0x80]),
      Buffer.alloc(9000, 'z'),
    ]) {
      for (const [at, scope] of [
        ['/', `buckets ${owner} `],
        [`/${BUCKET}`, String(bucket!.bucket_id)],
      ] as const) {
        const { status } = await target().signed({
          method: 'GET',
          path: at,
          query: { 'list-type': '2', 'continuation-token': token(scope, after) },
        })
        assert.equal(
          status,
          after.includes(0) ? 400 : 200,
          `${at} after ${encodeUri(after.toString('latin1').slice(0, 20))}`,
        )
      }
    }
  })
}
