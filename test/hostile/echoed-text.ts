/** Line ends and control characters in all texts of a request that come back in a header or a document. */
import assert from 'node:assert/strict'
import { before, it } from 'node:test'
import { presign } from '../support/sigv4.ts'
import type { RawAnswer } from '../support/raw-http.ts'
import type { Target } from './target.ts'

const BUCKET = 'echoed'
const INJECTED = '\r\nset-cookie: stolen=1\r\nx-injected: '

/** Checks that the answer has no injected headers, and that an XML parser accepts its document. */
function isClean({ status, headers, text }: RawAnswer, what: string): void {
  assert.ok(status < 500 || status === 501, `${what}: ${status}`)
  assert.deepEqual([headers['set-cookie'], headers['x-injected']], [undefined, undefined], what)
  // oxlint-disable-next-line no-control-regex
  if (headers['content-type'] === 'application/xml') assert.doesNotMatch(text, /[\x00-\x08\x0b-\x1f]/, what)
}

export function echoedTextTests(target: () => Target): void {
  const presigned = (method: string, path: string, query: Record<string, string>): string =>
    presign(
      {
        method,
        path,
        headers: { host: `127.0.0.1:${target().node.port}` },
        credentials: target().node.credentials,
        query,
      },
      60,
    )

  before(async () => {
    await target().signed({ method: 'PUT', path: `/${BUCKET}` })
    await target().signed({ method: 'PUT', path: `/${BUCKET}/%01%0D%0Ax`, body: Buffer.from('x') })
  })

  it('stores no name or value from a URL that no header can have', async () => {
    const parameters: Record<string, string>[] = [
      { [`X-Amz-Meta-A: b${INJECTED}`]: '1' },
      { 'X-Amz-Meta-A b': '1' },
      { 'X-Amz-Meta-A:': '1' },
      { 'X-Amz-Meta-ü': '1' },
      { 'x-amz-meta-\u0001': '1' },
      { 'X-Amz-Meta-A': `b${INJECTED}` },
      { 'X-Amz-Meta-A': 'b\nc' },
      { 'X-Amz-Website-Redirect-Location': `/${INJECTED}` },
      { 'X-Amz-Storage-Class': INJECTED },
    ]
    for (const query of parameters) {
      const what = JSON.stringify(query)
      const answer = await target().raw({
        method: 'PUT',
        path: presigned('PUT', `/${BUCKET}/refused`, query),
        body: Buffer.from('x'),
      })
      assert.equal(answer.status, 400, what)
      isClean(answer, what)
    }
    assert.equal((await target().signed({ method: 'HEAD', path: `/${BUCKET}/refused` })).status, 404)
    const good = presigned('PUT', `/${BUCKET}/good`, { 'X-Amz-Meta-A': 'ü', 'X-Amz-Meta-__proto__': 'kept' })
    assert.equal((await target().raw({ method: 'PUT', path: good, body: Buffer.from('x') })).status, 200)
    const { headers } = await target().signed({ method: 'GET', path: `/${BUCKET}/good` })
    assert.deepEqual([headers['x-amz-meta-a'], headers['x-amz-meta-__proto__']], ['=?UTF-8?B?w7w=?=', 'kept'])
  })

  it('leaves out bad names that an older version stored', async () => {
    await target().signed({ method: 'PUT', path: `/${BUCKET}/old`, body: Buffer.from('x') })
    const attributes = {
      u: { [`a: b${INJECTED}`]: '1', 'c d': '2', good: `value\u007f${INJECTED}` },
      h: { 'content-type': `text/plain${INJECTED}`, 'x-amz-website-redirect-location': `/${INJECTED}` },
    }
    await target().rows('UPDATE objects SET attributes = $1 WHERE key = $2', [JSON.stringify(attributes), 'old'])
    for (const method of ['GET', 'HEAD']) {
      const answer = await target().signed({ method, path: `/${BUCKET}/old` })
      assert.equal(answer.status, 200)
      isClean(answer, method)
      assert.equal(answer.headers['x-amz-missing-meta'], '2')
      assert.ok(answer.headers['x-amz-meta-good'] !== undefined)
    }
  })

  it('lets no text of a request add headers or control characters to an answer', async () => {
    const overrides = ['type', 'language', 'disposition', 'encoding'].map((name) => `response-content-${name}`)
    for (const name of [...overrides, 'response-expires', 'response-cache-control']) {
      const answer = await target().signed({
        method: 'GET',
        path: `/${BUCKET}/%01%0D%0Ax`,
        query: { [name]: `a${INJECTED}` },
      })
      assert.equal(answer.status, 200, name)
      isClean(answer, name)
    }
    const parameters = [
      'prefix',
      'delimiter',
      'marker',
      'start-after',
      'key-marker',
      'upload-id-marker',
      'version-id-marker',
      'continuation-token',
      'encoding-type',
      'max-keys',
      'x-id',
    ]
    const kinds: Record<string, string>[] = [{}, { 'list-type': '2' }, { versions: '' }, { uploads: '' }]
    for (const kind of kinds) {
      for (const name of parameters) {
        const query = { ...kind, [name]: `\u0001${INJECTED}\u0007` }
        isClean(await target().signed({ method: 'GET', path: `/${BUCKET}`, query }), JSON.stringify(query))
      }
      isClean(await target().signed({ method: 'GET', path: `/${BUCKET}`, query: kind }), JSON.stringify(kind))
    }
    for (const path of [
      `/${BUCKET}%0D%0Aset-cookie:%20a`,
      `/${BUCKET}/%0D%0Aset-cookie:%20a`,
      '/-/%0D%0Aset-cookie:%20a',
    ]) {
      for (const method of ['GET', 'HEAD', 'PUT', 'POST', 'DELETE', 'OPTIONS'])
        isClean(await target().signed({ method, path }), `${method} ${path}`)
    }
  })
}
