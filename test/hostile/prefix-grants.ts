/** An app that may do everything under `photos/a/` tries to see, change or copy what is outside. */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { before, it } from 'node:test'
import type { RawAnswer, SignedRequest } from '../support/raw-http.ts'
import { presign, type Credentials } from '../support/sigv4.ts'
import type { Target } from './target.ts'

type Parameters = Record<string, string>

const BUCKET = 'photos'
/** This word is in every key and body that the app must not see. */
const HIDDEN = 'hidden'
const OWN = ['a/', 'a/1', 'a/2/x', 'a/z']
const OTHERS = [`a${HIDDEN}`, `a-${HIDDEN}`, `a.${HIDDEN}`, `b/${HIDDEN}`, `${HIDDEN}/a/1`, `A/${HIDDEN}`]
const OTHER = OTHERS[3]!

export function prefixGrantTests(target: () => Target): void {
  let app: Credentials
  let uploadId: string

  const asOwner = (method: string, key: string, more: Partial<SignedRequest> = {}): Promise<RawAnswer> =>
    target().signed({ method, path: `/${BUCKET}/${key}`, ...more })
  const asApp = (method: string, key: string, more: Partial<SignedRequest> = {}): Promise<RawAnswer> =>
    target().signed({ method, path: `/${BUCKET}/${key}`, ...more }, app)
  const list = (query: Parameters): Promise<RawAnswer> =>
    target().signed({ method: 'GET', path: `/${BUCKET}`, query }, app)
  const denied = ({ status, code, text }: RawAnswer, what: string): void =>
    assert.deepEqual([status, code], [403, 'AccessDenied'], `${what}: ${text}`)

  before(async () => {
    await target().signed({ method: 'PUT', path: `/${BUCKET}` })
    for (const key of [...OWN, ...OTHERS])
      await asOwner('PUT', key, { body: Buffer.from(OWN.includes(key) ? 'own' : HIDDEN) })
    for (const key of ['a/up', 'b/up'])
      uploadId = /<UploadId>(\w+)</.exec((await asOwner('POST', key, { query: { uploads: '' } })).text)![1]!
    await asOwner('PUT', 'b/up', { query: { uploadId, partNumber: '1' }, body: Buffer.from(HIDDEN) })
    app = await target().app('prefix', [['*', `${BUCKET}/a/*`]])
  })

  it('lists only keys under its prefix, wherever a marker, a token or a delimiter points', async () => {
    const keysIn = ({ text }: RawAnswer): string[] =>
      [...text.matchAll(/<(?:Key|Prefix)>([^<]*)</g)].map(([, key]) => key!)
    const everything = await list({ 'list-type': '2', prefix: 'a/' })
    assert.deepEqual(
      keysIn(everything)
        .filter((key) => OWN.includes(key))
        .sort(),
      ['a/', ...OWN].sort(),
    )
    const token = /<NextContinuationToken>([^<]+)</.exec(
      (await target().signed({ method: 'GET', path: `/${BUCKET}`, query: { 'list-type': '2', 'max-keys': '1' } })).text,
    )![1]!
    const markers = ['', 'A', 'a', 'a/', 'a/1', 'a/\u{10ffff}', 'a0', 'b/', OTHER, '\u0001', '\u{10ffff}']
    const questions: Parameters[] = [
      ...markers.flatMap((marker): Parameters[] => [
        { marker },
        { 'list-type': '2', 'start-after': marker },
        { versions: '', 'key-marker': marker },
        { uploads: '', 'key-marker': marker },
        { uploads: '', 'key-marker': marker, 'upload-id-marker': '0'.repeat(32) },
        { uploads: '', 'key-marker': marker, 'upload-id-marker': uploadId },
      ]),
      { 'list-type': '2', 'continuation-token': token },
    ]
    const variants: Parameters[] = [
      {},
      { delimiter: '/' },
      { delimiter: 'a' },
      { delimiter: 'a/' },
      { 'max-keys': '1', 'max-uploads': '1' },
    ]
    for (const question of questions) {
      await Promise.all(
        variants.map(async (more) => {
          const query = { ...question, ...more, prefix: 'a/' }
          const answer = await list(query)
          assert.equal(answer.status, 200, JSON.stringify(query))
          const entries = answer.text.replaceAll(/<(KeyMarker|Marker|StartAfter|Delimiter)>[^<]*</g, '<')
          assert.doesNotMatch(entries, new RegExp(`${HIDDEN}|b/`), JSON.stringify(query))
        }),
      )
    }
  })

  it('lists nothing without its prefix, or with another, a shorter or a repeated one', async () => {
    for (const kind of [{}, { 'list-type': '2' }, { versions: '' }, { uploads: '' }] as Parameters[]) {
      denied(await list(kind), JSON.stringify(kind))
      for (const prefix of [
        '',
        'a',
        'A/',
        'a.',
        '/a/',
        './a/',
        'b/',
        'b/../a/',
        'a%2F',
        `${BUCKET}/a/`,
        '*',
        'a*',
        '\u0001',
      ])
        denied(await list({ ...kind, prefix }), `${JSON.stringify(kind)} ${prefix}`)
      denied(await list({ ...kind, Prefix: 'a/' }), 'another letter case')
      const headers = { host: `127.0.0.1:${target().node.port}` }
      const url = presign(
        { method: 'GET', path: `/${BUCKET}`, headers, credentials: app, query: { ...kind, prefix: 'a/' } },
        60,
      )
      assert.equal((await target().raw({ method: 'GET', path: url })).status, 200)
      assert.ok(
        (await target().raw({ method: 'GET', path: url.replace('prefix=a%2F', 'prefix=&prefix=a%2F') })).status >= 400,
      )
    }
    for (const query of ['acl', 'location', 'versioning', 'policy', 'encryption', 'tagging'])
      denied(await list({ [query]: '', prefix: 'b/' }), query)
    assert.doesNotMatch((await target().signed({ method: 'GET', path: '/' }, app)).text, /<Bucket>/)
    for (const method of ['HEAD', 'DELETE'])
      assert.equal((await target().signed({ method, path: `/${BUCKET}` }, app)).status, 403, method)
  })

  it('cannot read, write or delete outside its prefix, or learn what is there', async () => {
    assert.equal((await asApp('GET', 'a/1')).text, 'own')
    for (const key of [...OTHERS, 'b/absent', 'a', 'b/../a/1']) {
      denied(await asApp('GET', key), key)
      denied(
        await asApp('GET', key, { query: { attributes: '' }, headers: { 'x-amz-object-attributes': 'ObjectSize' } }),
        key,
      )
      denied(await asApp('PUT', key, { body: Buffer.from('x') }), key)
      denied(await asApp('PUT', key, { body: Buffer.from('x'), headers: { 'if-none-match': '*' } }), key)
      denied(await asApp('DELETE', key), key)
      denied(await asApp('POST', key, { query: { uploads: '' } }), key)
      assert.equal((await asApp('HEAD', key)).status, 403, key)
    }
    // `..` is an ordinary part of a key, so this key is under the prefix
    assert.equal((await asApp('GET', `a/../${OTHER}`)).status, 404)
    const body = Buffer.from(
      `<Delete>${[...OTHERS, `a/../${OTHER}`].map((key) => `<Object><Key>${key}</Key></Object>`).join('')}</Delete>`,
    )
    const headers = { 'content-md5': createHash('md5').update(body).digest('base64') }
    const { text } = await target().signed(
      { method: 'POST', path: `/${BUCKET}`, query: { delete: '', prefix: 'a/' }, headers, body },
      app,
    )
    assert.equal(text.match(/<Code>AccessDenied</g)?.length, OTHERS.length)
    for (const key of OTHERS) assert.equal((await asOwner('GET', key)).text, HIDDEN)
  })

  it('cannot reach an upload outside its prefix, neither with the key of the upload nor with a key of its own', async () => {
    const complete = Buffer.from(
      '<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>x</ETag></Part></CompleteMultipartUpload>',
    )
    const calls: [string, Partial<SignedRequest>][] = [
      ['GET', { query: { uploadId } }],
      ['PUT', { query: { uploadId, partNumber: '2' }, body: Buffer.from('x') }],
      ['PUT', { query: { uploadId, partNumber: '2' }, headers: { 'x-amz-copy-source': `/${BUCKET}/a/1` } }],
      ['POST', { query: { uploadId }, body: complete }],
      ['DELETE', { query: { uploadId } }],
    ]
    for (const [method, call] of calls) {
      denied(await asApp(method, 'b/up', call), method)
      for (const key of ['a/1', 'a/up', 'a/../b/up']) {
        const { status, code } = await asApp(method, key, call)
        assert.deepEqual([status, code], [404, 'NoSuchUpload'], `${method} ${key}`)
      }
    }
    const parts = (await asOwner('GET', 'b/up', { query: { uploadId } })).text
    assert.equal(parts.match(/<PartNumber>/g)?.length, 1)
  })

  it('copies nothing that it may not read', async () => {
    const own = /<UploadId>(\w+)</.exec((await asApp('POST', 'a/copies', { query: { uploads: '' } })).text)![1]!
    const copy = async (source: string): Promise<void> => {
      for (const query of [{}, { uploadId: own, partNumber: '1' }] as Parameters[]) {
        const answer = await asApp('PUT', 'a/copies', { query, headers: { 'x-amz-copy-source': source } })
        assert.ok(answer.status >= 400 && answer.status < 500, `${source}: ${answer.status} ${answer.text}`)
      }
    }
    await target().signed({ method: 'PUT', path: '/beside' })
    await target().signed({ method: 'PUT', path: '/beside/a/1', body: Buffer.from(HIDDEN) })
    const sources = [
      `/${BUCKET}/${OTHER}`,
      `${BUCKET}/${OTHER}`,
      `/${BUCKET}/${OTHER}?versionId=null`,
      `/${BUCKET}%2F${OTHER.replace('/', '%2F')}`,
      `/${BUCKET}/a/../${OTHER}`,
      `/${BUCKET}/a/..%2F..%2F${OTHER}`,
      `//${BUCKET}/${OTHER}`,
      `/${BUCKET}//${OTHER}`,
      `/${BUCKET}/${OTHER}#/a/1`,
      `/${BUCKET}/${OTHER}?/a/1`,
      `/${BUCKET}/a/1,/${BUCKET}/${OTHER}`,
      '/beside/a/1',
      `/beside/../${BUCKET}/a/1`,
    ]
    for (const source of sources) await copy(source)
    assert.equal((await asApp('HEAD', 'a/copies')).status, 404)
    // a presigned URL can name the source, too
    const path = presign(
      {
        method: 'PUT',
        path: `/${BUCKET}/a/copies`,
        headers: { host: `127.0.0.1:${target().node.port}` },
        credentials: app,
        query: { 'X-Amz-Copy-Source': `/${BUCKET}/${OTHER}` },
      },
      60,
    )
    denied(await target().raw({ method: 'PUT', path }), 'a source in the URL')
    const writer = await target().app('writer', [['object:write', BUCKET]])
    denied(
      await target().signed(
        { method: 'PUT', path: `/${BUCKET}/a/copies`, headers: { 'x-amz-copy-source': `/${BUCKET}/a/1` } },
        writer,
      ),
      'an app that only writes',
    )
  })
}
