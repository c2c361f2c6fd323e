/** Bodies that are shorter or longer than announced, and request heads without end. Nothing of them may be stored. */
import assert from 'node:assert/strict'
import { before, it } from 'node:test'
import { digestBase64 } from '../../src/main/gateway/request/checksum.ts'
import { awsChunked, sign, STREAMING_UNSIGNED_TRAILER, UNSIGNED } from '../support/sigv4.ts'
import { RawSocket } from '../support/raw-socket.ts'
import type { Target } from './target.ts'

const BUCKET = 'lengths'

export function lengthTests(target: () => Target): void {
  /** The head of a signed request, with the `unsigned` lines added as they are. */
  function head(
    method: string,
    path: string,
    signed: Record<string, string>,
    unsigned: readonly string[],
    payloadHash = UNSIGNED,
  ): string {
    const { headers } = sign({
      method,
      path,
      headers: { host: `127.0.0.1:${target().node.port}`, ...signed },
      payloadHash,
      credentials: target().node.credentials,
    })
    return `${method} ${path} HTTP/1.1\r\n${[...Object.entries(headers).map(([name, value]) => `${name}: ${value}`), ...unsigned].join('\r\n')}\r\n\r\n`
  }
  const exists = async (key: string): Promise<boolean> =>
    (await target().signed({ method: 'HEAD', path: `/${BUCKET}/${key}` })).status === 200

  before(() => target().signed({ method: 'PUT', path: `/${BUCKET}` }))

  it('refuses lengths that proxies read in different ways', async () => {
    const chunked = '5\r\nhello\r\n0\r\n\r\n'
    const lies: [string[], string][] = [
      [['content-length: 5', 'transfer-encoding: chunked'], chunked],
      [['transfer-encoding: chunked', 'content-length: 5'], chunked],
      [['content-length: 5', 'transfer-encoding: identity'], 'hello'],
      [['content-length: 5', 'transfer-encoding : chunked'], chunked],
      [['content-length: 5', 'transfer-encoding:\tchunked'], chunked],
      [['content-length: 5', 'Transfer-Encoding: xchunked'], 'hello'],
      [['content-length: 5', 'content-length: 5'], 'hello'],
      [['content-length: 5', 'content-length: 6'], 'hello!'],
      [['content-length: 5, 5'], 'hello'],
      [['content-length: +5'], 'hello'],
      [['content-length: 0x5'], 'hello'],
      [['content-length: 5 5'], 'hello'],
      [['content-length: 5.0'], 'hello'],
      [['content-length: -5'], 'hello'],
      [['content-length:'], ''],
      [['content-length: 18446744073709551621'], 'hello'],
    ]
    for (const [i, [lines, body]] of lies.entries()) {
      const { status } = await target().wire(head('PUT', `/${BUCKET}/lie${i}`, {}, lines), body)
      assert.ok(status === 0 || (status >= 400 && status < 600 && status !== 500), `${lines.join(', ')}: ${status}`)
      assert.equal(await exists(`lie${i}`), false, lines.join(', '))
    }
    assert.equal((await target().wire(head('PUT', `/${BUCKET}/true`, {}, ['content-length: 5']), 'hello')).status, 200)
  })

  it('stores nothing of a body that ends early, however its length was announced', async () => {
    const aws = { 'x-amz-decoded-content-length': '10', 'content-encoding': 'aws-chunked' }
    const cut: [string, string][] = [
      [head('PUT', `/${BUCKET}/cut0`, {}, ['content-length: 10']), 'hello'],
      [head('PUT', `/${BUCKET}/cut1`, aws, ['content-length: 30'], STREAMING_UNSIGNED_TRAILER), 'a\r\nhello'],
      [
        head('PUT', `/${BUCKET}/cut2`, aws, ['transfer-encoding: chunked'], STREAMING_UNSIGNED_TRAILER),
        '8\r\na\r\nhello\r\n',
      ],
      [head('POST', `/${BUCKET}/cut3?uploads`, {}, ['content-length: 10']), ''],
    ]
    for (const [i, [lines, body]] of cut.entries()) {
      const socket = await RawSocket.open(target().node.port)
      socket.send(lines, body).socket.end()
      await socket.ended()
      assert.equal(await exists(`cut${i}`), false, lines)
    }
  })

  it('refuses aws-chunked bodies whose decoded length is wrong', async () => {
    const body = Buffer.from('hello, world')
    const framed = awsChunked(body, 5, null, { name: 'x-amz-checksum-crc32', value: digestBase64('crc32', body) })
    const put = async (key: string, decoded: string, lines: string[], sent: string | Uint8Array): Promise<number> => {
      const headers = {
        'x-amz-decoded-content-length': decoded,
        'content-encoding': 'aws-chunked',
        'x-amz-trailer': 'x-amz-checksum-crc32',
      }
      return (await target().wire(head('PUT', `/${BUCKET}/${key}`, headers, lines, STREAMING_UNSIGNED_TRAILER), sent))
        .status
    }
    const length = [`content-length: ${framed.length}`]
    // as the JavaScript SDK sends them
    const chunked = Buffer.concat([
      Buffer.from(`${framed.length.toString(16)}\r\n`),
      framed,
      Buffer.from('\r\n0\r\n\r\n'),
    ])
    assert.equal(await put('decoded', '12', length, framed), 200)
    assert.equal(await put('decoded', '12', ['transfer-encoding: chunked'], chunked), 200)
    for (const decoded of ['11', '13', '0', '-12', '1e1', '12, 12', '5368709121', '9'.repeat(30), '']) {
      assert.equal(await put('lied', decoded, length, framed), 400, decoded)
      assert.equal(await put('lied', decoded, ['transfer-encoding: chunked'], chunked), 400, decoded)
    }
    assert.equal(await exists('lied'), false)
  })

  it('refuses a flood of headers, and one that has no end', async () => {
    const lines = (count: number, line: (i: number) => string): string =>
      Array.from({ length: count }, (_, i) => `${line(i)}\r\n`).join('')
    const floods: Record<string, string> = {
      'many headers': lines(1000, (i) => `x-${i}: y`),
      'one header many times': lines(1000, () => 'cookie: a'),
      'empty headers': lines(5000, (i) => `x${i}:`),
      'a long header': `x: ${'y'.repeat(100_000)}\r\n`,
      'a long name': `${'x'.repeat(100_000)}: y\r\n`,
      'a name without end': 'x'.repeat(100_000),
    }
    for (const [what, flood] of Object.entries(floods)) {
      const { status } = await target().wire(`GET /${BUCKET} HTTP/1.1\r\nhost: a\r\n`, flood, '\r\n')
      assert.ok([0, 400, 431].includes(status), `${what}: ${status}`)
    }
    assert.equal((await target().wire(`GET /${'x'.repeat(100_000)} HTTP/1.1\r\nhost: a\r\n\r\n`)).status >= 400, true)
    assert.equal(await exists('true'), true)
  })
}
