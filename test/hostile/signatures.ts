/** Signatures that are very long, reused for other requests, or ambiguous. */
import assert from 'node:assert/strict'
import { before, it } from 'node:test'
import { presign, sign, UNSIGNED, type SignInput } from '../support/sigv4.ts'
import type { Target } from './target.ts'

const BUCKET = 'signatures'
const KIB = 1024

export function signatureTests(target: () => Target): void {
  const host = (): string => `127.0.0.1:${target().node.port}`
  const signedHead = (more: Partial<SignInput> = {}) =>
    sign({
      method: 'GET',
      path: `/${BUCKET}/a`,
      headers: { host: host() },
      payloadHash: UNSIGNED,
      credentials: target().node.credentials,
      ...more,
    }).headers

  before(async () => {
    await target().signed({ method: 'PUT', path: `/${BUCKET}` })
    for (const key of ['a', 'b'])
      await target().signed({ method: 'PUT', path: `/${BUCKET}/${key}`, body: Buffer.from(key) })
  })

  it('refuses SignedHeaders that name a header thousands of times, without building the huge text to sign', async () => {
    const repeated = `${'a;'.repeat(7400)}a`
    const { authorization, ...headers } = signedHead()
    const inHeader = {
      ...headers,
      a: 'x'.repeat(16 * KIB),
      authorization: authorization!.replace(/SignedHeaders=[^,]*/, `SignedHeaders=${repeated}`),
    }
    const head = await target().raw({ method: 'GET', path: `/${BUCKET}/a`, headers: inHeader })
    assert.deepEqual([head.status, head.code], [400, 'AuthorizationHeaderMalformed'])
    const url = presign(
      { method: 'GET', path: `/${BUCKET}/a`, headers: { host: host() }, credentials: target().node.credentials },
      60,
    ).replace('SignedHeaders=host', `SignedHeaders=${repeated}`)
    const inQuery = await target().raw({ method: 'GET', path: url, headers: { a: 'x'.repeat(16 * KIB) } })
    assert.deepEqual([inQuery.status, inQuery.code], [400, 'AuthorizationQueryParametersError'])
  })

  it('sends no error that is much larger than its request', async () => {
    const bytes = 28 * KIB
    const fill = (part: string): string => part.repeat(bytes / part.length)
    const wrong = (more: Partial<SignInput> = {}) =>
      signedHead({ ...more, credentials: { ...target().node.credentials, secretAccessKey: 'wrong' } })
    const names = Array.from({ length: bytes / 5 }, (_, i) => `h${i.toString(36).padStart(3, '0')}`)
    const requests: Record<string, { path?: string; headers?: Record<string, string> }> = {
      'a long path': { path: `/${BUCKET}/${fill('"')}` },
      'a long bucket': { path: `/${fill('"')}` },
      'a long value in the query': { path: `/${BUCKET}?prefix=${fill('"')}` },
      'many parameters': { path: `/${BUCKET}?${fill('&+')}` },
      'many parameters of many names': { path: `/${BUCKET}?${names.join('&')}` },
      'a long header': { headers: wrong({ headers: { host: host(), a: fill('"') } }) },
      'many signed headers that are not there': {
        headers: {
          ...wrong(),
          authorization: wrong()['authorization']!.replace(/SignedHeaders=[^,]*/, `SignedHeaders=${names.join(';')}`),
        },
      },
      'a long signature': {
        headers: {
          ...wrong(),
          authorization: wrong()['authorization']!.replace(/Signature=.*/, `Signature=${fill('"')}`),
        },
      },
      'a long access key': { headers: wrong({ credentials: { accessKeyId: fill('"'), secretAccessKey: '' } }) },
      'a long region': { headers: wrong({ region: fill('"') }) },
      'many fields': { headers: { authorization: `AWS4-HMAC-SHA256 ${fill(',')}` } },
    }
    for (const [what, { path = `/${BUCKET}/a`, headers = wrong() }] of Object.entries(requests)) {
      const answer = await target().raw({ method: 'GET', path, headers })
      assert.ok(answer.status >= 400 && answer.status < 500, `${what}: ${answer.status}`)
      assert.ok(answer.body.length < 2 * bytes, `${what}: ${answer.code} with ${answer.body.length} bytes`)
    }
  })

  it('accepts a signature only for the request that was signed', async () => {
    const headers = signedHead({ headers: { host: host(), 'x-amz-meta-a': '1', range: 'bytes=0-0' } })
    const send = (change: { method?: string; path?: string; headers?: Record<string, string> }) =>
      target().raw({ method: 'GET', path: `/${BUCKET}/a`, ...change, headers: { ...headers, ...change.headers } })
    assert.equal((await send({})).status, 206)
    const { 'x-amz-meta-a': _one, ...without } = headers
    const replays: [string, Parameters<typeof send>[0] | (() => ReturnType<typeof send>)][] = [
      ['HEAD', { method: 'HEAD' }],
      ['PUT', { method: 'PUT' }],
      ['DELETE', { method: 'DELETE' }],
      ['another key', { path: `/${BUCKET}/b` }],
      ['another case', { path: `/${BUCKET}/A` }],
      ['a slash more', { path: `/${BUCKET}//a` }],
      ['a folder that leads back', { path: `/${BUCKET}/b/../a` }],
      ['the bucket', { path: `/${BUCKET}` }],
      ['a query', { path: `/${BUCKET}/a?acl` }],
      ['an empty parameter', { path: `/${BUCKET}/a?x=` }],
      ['another host', { headers: { host: `${BUCKET}.localhost` } }],
      [
        'another date',
        {
          headers: {
            'x-amz-date': new Date()
              .toISOString()
              .replace(/[-:]|\.\d+/g, '')
              .replace(/\dZ/, 'XZ'),
          },
        },
      ],
      ['another signed header', { headers: { range: 'bytes=0-' } }],
      ['a header that is not signed', { headers: { 'x-amz-meta-b': '2' } }],
      ['another body', { headers: { 'x-amz-content-sha256': 'a'.repeat(64) } }],
      ['a signed header left away', () => target().raw({ method: 'GET', path: `/${BUCKET}/a`, headers: without })],
    ]
    for (const [what, change] of replays) {
      const { status } = await (typeof change === 'function' ? change() : send(change))
      assert.ok(status === 403 || status === 400, `${what}: ${status}`)
    }
    assert.equal((await target().signed({ method: 'GET', path: `/${BUCKET}/a` })).text, 'a')
  })

  it('refuses a header or parameter with two values', async () => {
    const lines = Object.entries(signedHead({ headers: { host: host(), 'x-amz-meta-a': '1' } })).map(
      ([name, value]) => `${name}: ${value}\r\n`,
    )
    const get = async (method: string, ...more: string[]): Promise<number> =>
      (await target().wire(`${method} /${BUCKET}/a HTTP/1.1\r\n`, ...lines, ...more, '\r\n')).status
    assert.equal(await get('GET'), 200)
    assert.equal(await get('get'), 403)
    for (const line of [...lines, 'X-Amz-Meta-A: 2\r\n', 'x-amz-meta-a:\r\n', 'Host: other\r\n']) {
      const status = await get('GET', line)
      assert.ok(status === 400 || status === 403, `${line.trim()} once more: ${status}`)
    }
    // a query parameter that is added to a signed URL
    const url = presign(
      {
        method: 'GET',
        path: `/${BUCKET}`,
        headers: { host: host() },
        credentials: target().node.credentials,
        query: { prefix: 'a' },
      },
      60,
    )
    assert.equal((await target().raw({ method: 'GET', path: url })).status, 200)
    assert.equal((await target().raw({ method: 'GET', path: `${url}&prefix=` })).status, 403)
    assert.equal((await target().raw({ method: 'GET', path: `${url}&X-Amz-Signature=${'0'.repeat(64)}` })).status, 400)
    assert.equal((await target().raw({ method: 'GET', path: url, headers: signedHead() })).status, 400)
  })

  it('refuses empty signatures and empty parts of them', async () => {
    const { authorization = '', ...headers } = signedHead()
    for (const field of ['Credential', 'SignedHeaders', 'Signature']) {
      for (const value of ['', `${field}=`, `${field}=;`, `${field}=////`]) {
        const { status } = await target().raw({
          method: 'GET',
          path: `/${BUCKET}/a`,
          headers: { ...headers, authorization: authorization.replace(new RegExp(`${field}=[^,]*`), value) },
        })
        assert.ok(status === 400 || status === 403, `${value}: ${status}`)
      }
    }
    for (const value of ['', ' ', 'AWS4-HMAC-SHA256', 'AWS4-HMAC-SHA256 ', 'AWS :', 'Basic Og==', 'Bearer']) {
      const { status } = await target().raw({
        method: 'GET',
        path: `/${BUCKET}/a`,
        headers: { ...headers, authorization: value },
      })
      assert.ok(status === 400 || status === 403, `${value}: ${status}`)
    }
    const url = presign(
      { method: 'GET', path: `/${BUCKET}/a`, headers: { host: host() }, credentials: target().node.credentials },
      60,
    )
    for (const name of ['Algorithm', 'Credential', 'Date', 'Expires', 'SignedHeaders', 'Signature']) {
      for (const path of [
        url.replace(new RegExp(`X-Amz-${name}=[^&]*`), `X-Amz-${name}=`),
        url.replace(new RegExp(`&?X-Amz-${name}=[^&]*`), ''),
      ]) {
        const { status } = await target().raw({ method: 'GET', path })
        assert.ok(status === 400 || status === 403, `${path}: ${status}`)
      }
    }
  })
}
