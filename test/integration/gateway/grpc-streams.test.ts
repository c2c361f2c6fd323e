/** gRPC's streams in front of a gateway: clients that break off, stall, or come in crowds. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { type ClientHttp2Session, type ClientHttp2Stream, connect, constants } from 'node:http2'
import { connect as connectTcp } from 'node:net'
import { after, afterEach, before, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { status } from '@grpc/grpc-js'
import { pino } from 'pino'
import { type GrpcServer, startGrpcServer } from '../../../src/main/grpc/server.ts'
import { ObjectService } from '../../../src/main/grpc/services.ts'
import { makeBearerToken } from '../../../src/main/s3/bearer-token.ts'
import {
  MANY_REQUESTS_WAITING,
  MAX_GRPC_CALLS_PER_CONNECTION,
  MAX_GRPC_TRANSFERS,
  MIB,
} from '../../../src/shared/limits.ts'
import { bytes } from '../../support/bytes.ts'
import { GrpcClient, outcomeOf } from '../../support/grpc-client.ts'
import { until } from '../../support/until.ts'
import { ACCESS_KEY, type Harness, SECRET_KEY, startHarness } from './harness.ts'

const name = { bucket: 'streams', key: 'key' }
const LARGE = { bucket: name.bucket, key: 'large' }

let harness: Harness
let server: GrpcServer
let grpc: GrpcClient
let token: string
let pressure = 0
let waiting = 0
/** While it is above 0, each look at the clock moves it on by so much. */
let leapMs = 0
let skewMs = 0
const sessions: ClientHttp2Session[] = []

before(async () => {
  harness = await startHarness({
    clock: () => Date.now() + (skewMs += leapMs),
    tickMs: 20,
    intake: { pressure: () => pressure, take: () => true, free: () => {} },
    limits: { connections: 100, minBodyBytesPerSec: 512, trustedProxies: [] },
    waiting: () => waiting,
  })
  server = await startGrpcServer({
    listen: { host: '127.0.0.1', port: 0 },
    tls: null,
    jwtSecret: 'not used',
    trustedProxies: [],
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
  token = await makeBearerToken({ accessKey: ACCESS_KEY, secretKey: SECRET_KEY }, { seconds: 86_400 })
  grpc = new GrpcClient(`127.0.0.1:${server.port}`, token)
  await grpc.call('CreateBucket', { bucket: name.bucket })
  await grpc.put(name, 'before')
  await grpc.put(LARGE, bytes(32 * MIB))
})
afterEach(async () => {
  pressure = waiting = leapMs = skewMs = 0
  for (const session of sessions.splice(0)) session.destroy()
  await until('no request is left', () => harness.counters().active === 0 && harness.store.openSinks === 0)
  assert.equal(String((await grpc.get(name)).body), 'before')
})
after(async () => {
  grpc.close()
  await server.close()
  await harness.stop()
})

/** A connection that does only what the test tells it to do. */
function rawSession(localAddress = '127.0.0.1') {
  const socket = connectTcp({ port: server.port, host: '127.0.0.1', localAddress })
  const session = connect(`http://127.0.0.1:${server.port}`, { createConnection: () => socket })
  session.on('error', () => {})
  sessions.push(session)
  return { session, socket }
}

function rawCall(
  session: ClientHttp2Session,
  method: 'PutObject' | 'GetObject',
  ...messages: object[]
): ClientHttp2Stream {
  const { path, requestSerialize } = ObjectService.service[method]
  const stream = session.request({
    ':method': 'POST',
    ':path': path,
    'content-type': 'application/grpc',
    te: 'trailers',
    authorization: `Bearer ${token}`,
  })
  stream.on('error', () => {})
  for (const message of messages) {
    const [prefix, body] = [Buffer.alloc(5), requestSerialize(message)]
    prefix.writeUInt32BE(body.length, 1)
    stream.write(Buffer.concat([prefix, body]))
  }
  return stream
}

const BREAKS: Record<string, (call: ReturnType<typeof rawSession> & { stream: ClientHttp2Stream }) => unknown> = {
  'ends early': ({ stream }) => stream.end(),
  'is cancelled': ({ stream }) => stream.close(constants.NGHTTP2_CANCEL),
  'is reset without an error': ({ stream }) => stream.close(constants.NGHTTP2_NO_ERROR),
  'loses its connection': ({ socket }) => socket.destroy(),
  'has its connection reset': ({ socket }) => socket.resetAndDestroy(),
}

for (const [how, breakOff] of Object.entries(BREAKS))
  test(`an upload that ${how} stores nothing`, async () => {
    for (const size of [undefined, 10]) {
      const connection = rawSession()
      const stream = rawCall(connection.session, 'PutObject', { start: { ...name, size }, data: Buffer.from('half') })
      await until('the upload runs', () => harness.store.openSinks === 1)
      breakOff({ ...connection, stream })
      await until('the upload has ended', () => harness.store.openSinks === 0)
    }
  })

test('messages that are not one whole body are refused', async () => {
  const data = Buffer.from('data')
  for (const [messages, expected] of [
    [[], 'INVALID_ARGUMENT'],
    [[{ data, last: true }], 'INVALID_ARGUMENT'],
    [[{ start: name, data }], 'INVALID_ARGUMENT IncompleteBody'],
    [[{ start: { ...name, size: 5 }, data, last: true }], 'INVALID_ARGUMENT IncompleteBody'],
    [[{ start: { ...name, size: 4 }, data }, { data }], 'INVALID_ARGUMENT InvalidArgument'],
    [[{ start: { ...name, size: 6 * 1024 * MIB } }], 'INVALID_ARGUMENT EntityTooLarge'],
    [[{ start: name, last: true }, { data }], 'INVALID_ARGUMENT InvalidArgument'],
    [[{ start: name }, { start: name, last: true }], 'INVALID_ARGUMENT InvalidArgument'],
    [[{ start: name }, { data: bytes(2 * MIB), last: true }], 'RESOURCE_EXHAUSTED'],
  ] as [object[], string][])
    assert.equal(await outcomeOf(grpc.stream('PutObject', messages)), expected)
})

test('while the node cannot take more, an upload stops after a few messages, and then goes on', async () => {
  const [data, key] = [bytes(MIB), 'held']
  const { promise: stored, resolve } = Promise.withResolvers()
  const call = grpc.objects.putObject(grpc.metadata, resolve)
  call.write({ start: { ...name, key, size: 32 * MIB } })
  await until('the upload runs', () => harness.store.openSinks === 1)
  pressure = 0.9
  let taken = 0
  for (let i = 0; i < 32; i++) call.write({ data }, () => taken++)
  call.end()
  await until('the first message is taken', () => taken > 0)
  await sleep(1000)
  assert.ok(taken <= 4, `${taken} MiB were taken`)
  pressure = 0
  assert.equal(await stored, null)
  assert.equal((await grpc.call('HeadObject', { ...name, key })).info.size, 32 * MIB)
})

test('a download takes no more than its client reads, and a client that reads nothing is cut off', async () => {
  const before = harness.counters().sentBytes
  const stream = rawCall(rawSession().session, 'GetObject', LARGE).end()
  await once(stream, 'response')
  await sleep(1000)
  leapMs = 10_000
  await until('it is cut off', () => harness.counters().limited['slow download'] === 1)
  assert.ok(harness.counters().sentBytes - before <= MIB)
  assert.equal(harness.store.openSources, 0)
  const [trailers] = await once(stream.resume(), 'trailers')
  assert.equal(Number(trailers['grpc-status']), status.DEADLINE_EXCEEDED)
})

test('a download that is cancelled frees its read', async () => {
  const call = grpc.read(LARGE).on('error', () => {})
  await once(call, 'readable')
  call.cancel()
  await until('the read is closed', () => harness.store.openSources === 0)
})

test('a client that stops sending is cut off', async () => {
  const stream = rawCall(rawSession().session, 'PutObject', { start: name })
  await until('the upload runs', () => harness.store.openSinks === 1)
  leapMs = 10_000
  const [headers] = await once(stream, 'response')
  assert.equal(headers['anvil-error-code'], 'RequestTimeout')
})

test('when the database is busy, the user with the most calls is refused, and others are not', async () => {
  const { session } = rawSession()
  for (let i = 0; i < 30; i++) rawCall(session, 'PutObject', { start: name })
  await until('the uploads run', () => harness.store.openSinks === 30)
  waiting = MANY_REQUESTS_WAITING + 50
  assert.equal(await outcomeOf(grpc.call('ListObjects', name)), 'RESOURCE_EXHAUSTED SlowDown')
  harness.directory.addApp('MODEST', [SECRET_KEY])
  const modest = new GrpcClient(`127.0.0.1:${server.port}`)
  await modest.signIn({ accessKeyId: 'MODEST', secretAccessKey: SECRET_KEY })
  assert.equal(await outcomeOf(modest.call('ListObjects', name)).finally(() => modest.close()), 'OK')
})

test('calls that may hold a message are limited for each address, and leave room for others', async () => {
  const hold = async (address: string): Promise<void> => {
    const before = harness.store.openSinks
    for (let calls = 0; calls < MAX_GRPC_TRANSFERS / 2; calls += MAX_GRPC_CALLS_PER_CONNECTION) {
      const { session } = rawSession(address)
      for (let i = 0; i < MAX_GRPC_CALLS_PER_CONNECTION; i++) rawCall(session, 'PutObject', { start: name })
    }
    await until('the uploads run', () => harness.store.openSinks === before + MAX_GRPC_TRANSFERS / 2)
  }
  const oneMore = async (address: string): Promise<number> =>
    Number((await once(rawCall(rawSession(address).session, 'PutObject'), 'response'))[0]['grpc-status'])
  await hold('127.0.0.2')
  assert.equal(await oneMore('127.0.0.2'), status.RESOURCE_EXHAUSTED)
  await hold('127.0.0.3')
  assert.equal(await outcomeOf(grpc.call('HeadObject', name)), 'OK')
  for (let i = 0; i < 2; i++) rawCall(rawSession('127.0.0.4').session, 'PutObject', { start: name })
  await until('two more run', () => harness.store.openSinks === MAX_GRPC_TRANSFERS + 2)
  assert.equal(await oneMore('127.0.0.4'), status.RESOURCE_EXHAUSTED)
})

test('an upload may have more bytes on their way than HTTP/2 allows by default', async () => {
  const { session } = rawSession()
  rawCall(session, 'PutObject', { start: name })
  await until('the windows are wide', () => session.remoteSettings.initialWindowSize === MIB)
  await until('also that of the connection', () => session.state.remoteWindowSize! > MIB)
})
