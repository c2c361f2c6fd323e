/** gRPC in front of a gateway, with unusual clients: proxies, other JWT libraries, and clients that send nothing. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from 'node:http2'
import { connect as connectTcp } from 'node:net'
import { after, afterEach, before, test, type TestContext } from 'node:test'
import zlib from 'node:zlib'
import { status } from '@grpc/grpc-js'
import { SignJWT } from 'jose'
import { pino } from 'pino'
import { type GrpcServer, startGrpcServer } from '../../../src/main/grpc/server.ts'
import { ObjectService } from '../../../src/main/grpc/services.ts'
import {
  BODY_WINDOW_MS,
  MAX_GRPC_CONNECTIONS_PER_ADDRESS,
  MAX_GRPC_TRANSFERS,
  MAX_PARTS,
  MAX_USER_METADATA_BYTES,
  MIB,
} from '../../../src/shared/limits.ts'
import { bytes } from '../../support/bytes.ts'
import { GrpcClient, outcomeOf } from '../../support/grpc-client.ts'
import { until } from '../../support/until.ts'
import { ACCESS_KEY, type Harness, SECRET_KEY, startHarness } from './harness.ts'

const name = { bucket: 'clients', key: 'key' }
const PROXY = '127.0.0.9'

let harness: Harness
let server: GrpcServer
let grpc: GrpcClient
let token: string
const sessions: ClientHttp2Session[] = []

before(async () => {
  const trustedProxies = [PROXY, '10.0.0.0/8']
  harness = await startHarness({ limits: { connections: 1000, minBodyBytesPerSec: 0, trustedProxies } })
  server = await startGrpcServer({
    listen: { host: '127.0.0.1', port: 0 },
    tls: null,
    jwtSecret: 'not used',
    trustedProxies,
    plaintextTokens: false,
    logger: pino({ level: 'silent' }),
    directory: harness.directory,
    status: () => assert.fail('nobody asks for the status'),
    mayStop: () => assert.fail('nobody asks whether a node may stop'),
    isRemoved: () => Promise.resolve(false),
    metadata: { journal: { list: () => assert.fail('nobody asks for events') } },
    inquiries: { takeTrace: () => assert.fail('nobody traces'), report: () => assert.fail('nobody reports') },
    gateway: () => Promise.resolve(harness.gateway),
  })
  token = await signed({})
  grpc = new GrpcClient(`127.0.0.1:${server.port}`, token)
  await grpc.call('CreateBucket', { bucket: name.bucket })
  await grpc.put(name, 'text')
})
afterEach(async () => {
  for (const session of sessions.splice(0)) session.destroy()
  await until('no request is left', () => harness.counters().active === 0)
})
after(async () => {
  grpc.close()
  await server.close()
  await harness.stop()
})

function signed(claims: object): Promise<string> {
  const now = Math.floor(Date.now() / 1000)
  return new SignJWT({ aud: 'anvil', sub: ACCESS_KEY, iat: now, exp: now + 3600, ...claims })
    .setProtectedHeader({ alg: 'HS256' })
    .sign(Buffer.from(SECRET_KEY))
}

function sessionFrom(localAddress: string): ClientHttp2Session {
  const createConnection = () => connectTcp({ port: server.port, host: '127.0.0.1', localAddress })
  const session = connect(`http://127.0.0.1:${server.port}`, { createConnection }).on('error', () => {})
  sessions.push(session)
  return session
}

function framed(body: Buffer, isCompressed = false): Buffer {
  const prefix = Buffer.alloc(5, Number(isCompressed))
  prefix.writeUInt32BE(body.length, 1)
  return Buffer.concat([prefix, body])
}

/** Begins a call, and leaves its stream open. */
function begin(
  session: ClientHttp2Session,
  method: 'PutObject' | 'HeadObject',
  message: object | null,
  metadata: Record<string, string> = {},
): ClientHttp2Stream {
  const { path, requestSerialize } = ObjectService.service[method]
  const head = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc' }
  const stream = session.request({ ...head, authorization: `Bearer ${token}`, ...metadata }).on('error', () => {})
  if (message !== null) stream.write(framed(requestSerialize(message)))
  return stream
}

/** A call that is refused has its status in the headers. A call that succeeds has it in the trailers. */
const codeOf = async (stream: ClientHttp2Stream): Promise<string | undefined> =>
  status[Number((await once(stream, 'response'))[0]['grpc-status'] ?? status.OK)]

/** Resolves when the server has handled everything that was sent before. */
async function handled(session: ClientHttp2Session): Promise<void> {
  await once(begin(session, 'HeadObject', name).end().resume(), 'close')
}

test('a list or map that no call needs is dropped at once, because it takes many times its size in memory', async () => {
  const many = Array.from({ length: 3 * MAX_PARTS }, (_, i) => String(i))
  const metadata = Object.fromEntries(many.map((key) => [key, '']))
  const upload = { ...name, uploadId: 'none' }
  for (const call of [
    () => grpc.call('CompleteMultipartUpload', { ...upload, parts: many.map(() => ({})) }),
    () => grpc.call('CreateBucket', { bucket: 'other', headers: metadata }),
    () => grpc.put({ ...name, attributes: { metadata } }, ''),
  ])
    await assert.rejects(call, /Error deserializing request/)
})

test('a message with very many fields is refused, even if they decode to almost nothing', async () => {
  const { requestSerialize } = ObjectService.service.HeadObject
  const repeated = Buffer.concat(Array<Buffer>(100_000).fill(requestSerialize({ key: 'k' })))
  const stream = begin(sessionFrom('127.0.0.1'), 'HeadObject', null)
  assert.equal(await codeOf(stream.end(framed(Buffer.concat([repeated, requestSerialize(name)])))), 'INTERNAL')
})

test('the longest list of parts, and one part more, get the answers of S3', async () => {
  const checksum = { algorithm: 'SHA256', value: Buffer.alloc(32).toString('base64') }
  const complete = (length: number) => {
    const parts = Array.from({ length }, (_, i) => ({ partNumber: i + 1, etag: 'e'.repeat(32), size: MIB, checksum }))
    return outcomeOf(grpc.call('CompleteMultipartUpload', { ...name, uploadId: 'none', parts }))
  }
  assert.equal(await complete(MAX_PARTS), 'NOT_FOUND NoSuchUpload')
  assert.match(await complete(MAX_PARTS + 1), /^(INVALID_ARGUMENT|NOT_FOUND) \w+$/)
})

test('a compressed message may be deflated, and is refused if it is broken or unpacks to too much', async () => {
  const head = (encoding: string, body: Buffer) =>
    codeOf(begin(sessionFrom('127.0.0.1'), 'HeadObject', null, { 'grpc-encoding': encoding }).end(framed(body, true)))
  const message = ObjectService.service.HeadObject.requestSerialize(name)
  assert.equal(await head('deflate', zlib.deflateSync(message)), 'OK')
  assert.equal(await head('gzip', zlib.gzipSync(message).subarray(0, 15)), 'INTERNAL')
  assert.equal(await head('gzip', zlib.gzipSync(Buffer.alloc(2 * MIB))), 'RESOURCE_EXHAUSTED')
  assert.equal(await head('snappy', message), 'UNIMPLEMENTED')
})

test('compressed messages are unpacked when the call needs them, and not all at once', async (t) => {
  const upload = (...messages: object[]) => {
    const bodies = messages.map((message) => zlib.gzipSync(ObjectService.service.PutObject.requestSerialize(message)))
    const stream = begin(sessionFrom('127.0.0.1'), 'PutObject', null, { 'grpc-encoding': 'gzip' })
    return codeOf(stream.end(Buffer.concat(bodies.map((body) => framed(body, true)))))
  }
  const zeros = Array.from({ length: 12 }, () => ({ data: Buffer.alloc(MIB) }))
  // Unpacking in the background would go on after a client has cancelled its call, outside the limit of calls.
  const unpack = t.mock.method(zlib, 'gunzipSync')
  assert.equal(await upload(...zeros), 'INVALID_ARGUMENT')
  assert.equal(unpack.mock.callCount(), 1)

  const [packed, messages] = [{ ...name, key: 'packed' }, [{ data: bytes(MIB) }, ...zeros, { data: bytes(5) }]]
  assert.equal(await upload({ start: packed }, ...messages, { last: true }), 'OK')
  assert.ok((await grpc.get(packed)).body.equals(Buffer.concat(messages.map(({ data }) => data))))
})

/** Sends 20 calls at once. Each takes 10 ms to unpack, and `onUnpack` is called then. */
async function slowCalls(
  t: TestContext,
  onUnpack: (streams: ClientHttp2Stream[]) => void,
): Promise<ClientHttp2Session> {
  const session = sessionFrom('127.0.0.1')
  await handled(session)
  const { gunzipSync } = zlib
  t.mock.method(zlib, 'gunzipSync', (packed: Buffer) => {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10)
    onUnpack(streams)
    return gunzipSync(packed)
  })
  const frame = framed(zlib.gzipSync(ObjectService.service.HeadObject.requestSerialize(name)), true)
  const streams = Array.from({ length: 20 }, () => begin(session, 'HeadObject', null, { 'grpc-encoding': 'gzip' }))
  await Promise.all(streams.map((stream) => new Promise((closed) => stream.end(frame).resume().on('close', closed))))
  return session
}

test('the thread does other work between slow messages, such as its report for the lease', async (t) => {
  let [inThisTurn, most] = [0, 0]
  await slowCalls(t, () => {
    most = Math.max(most, ++inThisTurn)
    setImmediate(() => (inThisTurn = 0))
  })
  assert.ok(most >= 1 && most <= 2, `${most} messages in one turn of the event loop`)
})

test('the waiting messages of cancelled calls are dropped', async (t) => {
  let unpacked = 0
  await handled(await slowCalls(t, (streams) => unpacked++ === 0 && streams.forEach((stream) => stream.close(8))))
  assert.ok(unpacked < 10, `${unpacked} of 20 were unpacked`)
})

test('a trusted proxy may open a connection for each call, as nginx does, and its clients count one by one', async () => {
  const from = (client: string) => ({ 'x-forwarded-for': client, 'x-forwarded-proto': 'https' })
  const calls = MAX_GRPC_TRANSFERS / 2
  assert.ok(calls > MAX_GRPC_CONNECTIONS_PER_ADDRESS)
  for (let i = 0; i < calls; i++) begin(sessionFrom(PROXY), 'PutObject', { start: name }, from('192.0.2.1'))
  await until('all uploads run', () => harness.store.openSinks === calls)
  const oneMore = (client: string) => codeOf(begin(sessionFrom(PROXY), 'HeadObject', name, from(client)).end())
  assert.deepEqual([await oneMore('192.0.2.1'), await oneMore('192.0.2.2')], ['RESOURCE_EXHAUSTED', 'OK'])
})

test('a proxy on this host does not make a token safe that has crossed the network in the clear', async () => {
  for (const proxy of [PROXY, '127.0.0.1']) {
    const through = (client: string, scheme: string) => {
      const metadata = { 'x-forwarded-for': client, 'x-forwarded-proto': scheme }
      return codeOf(begin(sessionFrom(proxy), 'HeadObject', name, metadata).end())
    }
    for (const client of ['192.0.2.1', '10.0.0.1', '127.0.0.1, 10.0.0.1', 'unknown'])
      assert.deepEqual([await through(client, 'http'), await through(client, 'https')], ['UNAUTHENTICATED', 'OK'])
    assert.equal(await through('127.0.0.1', 'http'), 'OK')
  }
})

test('a token may have a list as its audience, and a start by a clock that is a little ahead', async () => {
  const outcome = async (claims: object) => outcomeOf(grpc.withToken(await signed(claims)).call('HeadObject', name))
  const now = Math.floor(Date.now() / 1000)
  for (const claims of [{ aud: ['anvil'] }, { nbf: now + 30 }]) assert.equal(await outcome(claims), 'OK')
  for (const claims of [{ aud: ['other'] }, { aud: [] }, { nbf: now + 1800 }, { exp: now - 1 }])
    assert.equal(await outcome(claims), 'UNAUTHENTICATED InvalidToken')
})

test('a call whose request does not arrive is ended, and an upload that has begun goes on', async (t) => {
  const session = sessionFrom('127.0.0.1')
  await handled(session)
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const stalled = [begin(session, 'PutObject', null), begin(session, 'HeadObject', name)].map(codeOf)
  const upload = begin(session, 'PutObject', { start: { ...name, size: 0 } })
  await handled(session)
  t.mock.timers.tick(BODY_WINDOW_MS)
  t.mock.timers.reset()
  assert.equal(await codeOf(upload.end()), 'OK')
  const first = await Promise.all(stalled.map((code) => Promise.race([code, handled(session)])))
  assert.deepEqual(first, ['DEADLINE_EXCEEDED', 'DEADLINE_EXCEEDED'])
})

test('a connection without calls is closed, so that it leaves room for others', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout', 'Date'], now: Date.now() })
  const session = sessionFrom('127.0.0.1')
  let isToldToGo = false
  session.once('goaway', () => (isToldToGo = true))
  await once(session, 'remoteSettings')
  // The client answers each ping of the server, as a client does that is alive.
  for (let seconds = 0; seconds < 600 && !session.closed; seconds += 5) {
    t.mock.timers.tick(5000)
    for (let i = 0; i < 2 && !session.closed; i++) await new Promise((done) => session.ping(done))
  }
  assert.ok(isToldToGo)
})

test('the most metadata that S3 allows fits into a message', async () => {
  const names = Array.from({ length: MAX_USER_METADATA_BYTES / 2 }, (_, i) => i.toString(36).padStart(2, '0'))
  const metadata = Object.fromEntries(names.map((one) => [one, '']))
  await grpc.put({ ...name, key: 'described', attributes: { metadata } }, '')
})
