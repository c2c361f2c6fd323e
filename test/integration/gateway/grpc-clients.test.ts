/** gRPC in front of a gateway, with unusual clients: proxies, other JWT libraries, and clients that send nothing. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from 'node:http2'
import { connect as connectTcp } from 'node:net'
import { after, afterEach, before, test } from 'node:test'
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
    metadata: { journal: { list: () => assert.fail('nobody asks for events') } },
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

test('compressed messages are unpacked when the call needs them, and not all at once', async (t) => {
  const upload = (...messages: object[]) => {
    const bodies = messages.map((message) => zlib.gzipSync(ObjectService.service.PutObject.requestSerialize(message)))
    const stream = begin(sessionFrom('127.0.0.1'), 'PutObject', null, { 'grpc-encoding': 'gzip' })
    return codeOf(stream.end(Buffer.concat(bodies.map((body) => framed(body, true)))))
  }
  const zeros = Array.from({ length: 12 }, () => ({ data: Buffer.alloc(MIB) }))
  const unpack = t.mock.method(zlib, 'createGunzip')
  assert.equal(await upload(...zeros), 'INVALID_ARGUMENT')
  assert.equal(unpack.mock.callCount(), 1)

  const [packed, messages] = [{ ...name, key: 'packed' }, [{ data: bytes(MIB) }, ...zeros, { data: bytes(5) }]]
  assert.equal(await upload({ start: packed }, ...messages, { last: true }), 'OK')
  assert.ok((await grpc.get(packed)).body.equals(Buffer.concat(messages.map(({ data }) => data))))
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
