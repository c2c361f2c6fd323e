/** A greedy client and a modest one: only the greedy one may be refused (docs/operate/limits.md). */
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { after, before, beforeEach, test } from 'node:test'
import { CreateBucketCommand } from '@aws-sdk/client-s3'
import { MANY_REQUESTS_WAITING, MAX_DOCUMENT_BYTES_PER_KEY, MAX_XML_BODY_BYTES } from '../../../src/shared/limits.ts'
import type { RawAnswer } from '../../support/raw-socket.ts'
import { eventually, RawSocket } from '../../support/raw-socket.ts'
import { type Harness, SECRET_KEY, startHarness } from './harness.ts'
import { signed } from './sign.ts'

const MIB = 1024 * 1024
const PLACES = 60
const PROXY = '127.0.0.99'

let harness: Harness
/** The used part of the memory for bodies. */
let pressure = 0
let skewMs = 0
/** Requests that wait for the database. */
let waiting = 0
const sockets: RawSocket[] = []

before(async () => {
  harness = await startHarness({
    clock: () => Date.now() + skewMs,
    tickMs: 20,
    memoryWaitMs: 100,
    intake: { pressure: () => pressure, take: () => true, free: () => {} },
    limits: { connections: PLACES, minBodyBytesPerSec: 512, trustedProxies: [PROXY] },
    waiting: () => waiting,
  })
  const s3 = harness.client()
  await s3.send(new CreateBucketCommand({ Bucket: 'limits' }))
  await harness.directory.setPublicAccess(harness.directory.buckets.get('limits')!, true)
  for (const key of ['GREEDY', 'MODEST']) harness.directory.addApp(key, [SECRET_KEY])
  s3.destroy()
})
beforeEach(async () => {
  for (const socket of sockets.splice(0)) socket.close()
  pressure = waiting = 0
  await eventually(
    'no connection is left',
    () => harness.counters().active === 0 && harness.counters().connections === 0,
  )
})
after(async () => {
  for (const socket of sockets) socket.close()
  await harness.stop()
})

async function open(address?: string): Promise<RawSocket> {
  const socket = await RawSocket.open(harness.port, address)
  sockets.push(socket)
  return socket
}

const codeOf = ({ status, headers, body }: RawAnswer): [number, string | undefined, string | undefined] => [
  status,
  /<Code>(\w+)/.exec(body)?.[1],
  headers['retry-after'],
]
const SLOW_DOWN = [503, 'SlowDown', '1']
const put = (accessKey: string, length: number): string =>
  signed({ method: 'PUT', target: '/limits/key', accessKey, headers: { 'content-length': String(length) } }).head
const LIST = 'GET /limits?list-type=2 HTTP/1.1\r\nHost: h\r\n\r\n'

/** Begins uploads that never end. */
async function begin(accessKey: string, count: number): Promise<void> {
  const open_ = harness.store.openSinks
  for (let i = 0; i < count; i++) (await open()).send(put(accessKey, 1000))
  await eventually('the uploads are under way', () => harness.store.openSinks === open_ + count)
}

test('when memory is short, the access key with the most requests under way is refused first', async () => {
  await begin('GREEDY', 30)
  pressure = 0.72
  const refused = await (await open()).send(put('GREEDY', 5), 'hello').answer()
  assert.deepEqual(codeOf(refused), SLOW_DOWN)
  for (let i = 0; i < 3; i++) assert.equal((await (await open()).send(put('MODEST', 5), 'hello').answer()).status, 200)
  const list = signed({ method: 'GET', target: '/limits?list-type=2', accessKey: 'GREEDY' }).head
  assert.equal((await (await open()).send(list).answer()).status, 200, 'it takes no memory')
  pressure = 0.5
  assert.equal((await (await open()).send(put('GREEDY', 5), 'hello').answer()).status, 200)
  assert.ok(harness.counters().limited['requests']! >= 1)
})

test('when the database is busy, the access key with the most running requests is refused first', async () => {
  await begin('GREEDY', 30)
  waiting = MANY_REQUESTS_WAITING + 50
  const list = async (accessKey: string): Promise<RawAnswer> =>
    (await open()).send(signed({ method: 'GET', target: '/limits?list-type=2', accessKey }).head).answer()
  assert.deepEqual(codeOf(await list('GREEDY')), SLOW_DOWN)
  assert.equal((await list('MODEST')).status, 200)
  waiting = MANY_REQUESTS_WAITING
  assert.equal((await list('GREEDY')).status, 200)
})

test('an access key cannot fill the memory with documents that it sends slowly', async () => {
  const send = async (accessKey: string, announced: number, document: string | Buffer): Promise<RawSocket> => {
    const headers = {
      'content-length': String(announced),
      'content-md5': createHash('md5').update(document).digest('base64'),
    }
    return (await open()).send(signed({ method: 'POST', target: '/limits?delete=', accessKey, headers }).head, document)
  }
  const unfinished = Buffer.alloc(MAX_XML_BODY_BYTES - 1, 'x')
  const greedy = await Promise.all(
    Array.from({ length: MAX_DOCUMENT_BYTES_PER_KEY / MAX_XML_BODY_BYTES + 1 }, () =>
      send('GREEDY', MAX_XML_BODY_BYTES, unfinished),
    ),
  )
  await eventually('one is refused', () => greedy.some(({ received }) => received.length > 0))
  assert.deepEqual(codeOf(await greedy.find(({ received }) => received.length > 0)!.answer()), SLOW_DOWN)
  const document = '<Delete><Object><Key>none</Key></Object></Delete>'
  assert.equal((await (await send('MODEST', document.length, document)).answer()).status, 200)
  assert.equal(harness.counters().limited['documents'], 1)
})

test('a request counts until its work has ended, and no longer', async () => {
  await begin('GREEDY', 20)
  for (const socket of sockets.splice(0)) socket.close()
  await eventually('the uploads are gone', () => harness.store.openSinks === 0)
  pressure = 0.72
  await begin('GREEDY', 8)
  assert.deepEqual(codeOf(await (await open()).send(put('GREEDY', 5), 'hello').answer()), SLOW_DOWN)
})

test('anonymous requests count by address, and behind a trusted proxy by the forwarded address', async () => {
  assert.equal((await (await open()).send(put('MODEST', 5), 'hello').answer()).status, 200)
  harness.store.readDelayMs = 1_000
  const ask = async (address: string, headers = ''): Promise<RawSocket> =>
    (await open(address)).send(`GET /limits/key HTTP/1.1\r\nHost: h\r\n${headers}\r\n`)
  for (let i = 0; i < 10; i++) await ask('127.0.0.2')
  for (let i = 0; i < 10; i++) await ask(PROXY, 'X-Forwarded-For: 10.0.0.1, 203.0.113.1\r\n')
  await eventually('all are under way', () => harness.counters().active === 20)
  pressure = 0.72
  assert.deepEqual(codeOf(await (await ask('127.0.0.2')).answer()), SLOW_DOWN)
  assert.deepEqual(codeOf(await (await ask(PROXY, 'X-Forwarded-For: 203.0.113.1\r\n')).answer()), SLOW_DOWN)
  harness.store.readDelayMs = 0
  assert.equal((await (await ask('127.0.0.3')).answer()).status, 200)
  assert.equal((await (await ask(PROXY, 'X-Forwarded-For: 203.0.113.1, 203.0.113.2\r\n')).answer()).status, 200)
})

test('one address cannot take all connections; a trusted proxy may', async () => {
  const crowd = await Promise.all(Array.from({ length: 3 * PLACES }, () => open('127.0.0.2')))
  await eventually('the surplus is closed', () => crowd.filter(({ closed }) => !closed).length < PLACES)
  for (const address of ['127.0.0.3', '127.0.0.4', PROXY]) {
    const modest = await open(address)
    for (let i = 0; i < 3; i++) assert.equal((await modest.send(LIST).answer()).status, 200)
  }
  assert.ok(harness.counters().limited['connections']! > PLACES)
  const left = (): number => PLACES - harness.counters().connections
  while (left() > 0) await open(PROXY)
  assert.ok(sockets.filter(({ closed }) => !closed).length <= PLACES)
})

test('uploads and downloads that hardly move are cut off', async () => {
  const body = Buffer.alloc(20 * MIB)
  const writer = await open()
  assert.equal((await writer.send(put('MODEST', body.length), body).answer()).status, 200)
  const reader = await open()
  reader.socket.pause()
  reader.send(signed({ method: 'GET', target: '/limits/key', accessKey: 'MODEST' }).head)
  await eventually('the download is under way', () => harness.store.openSources === 1)
  writer.send(put('MODEST', 100_000))
  await eventually('the upload is under way', () => harness.store.openSinks === 1)
  // a byte every few seconds
  const clock = setInterval(() => {
    skewMs += 5_000
    writer.send('x')
  }, 20)
  const answer = await writer.answer()
  await eventually('the reader is let go', () => harness.store.openSources === 0)
  clearInterval(clock)
  skewMs = 0
  assert.deepEqual(codeOf(answer).slice(0, 2), [400, 'RequestTimeout'])
  const { limited } = harness.counters()
  assert.deepEqual([limited['slow upload'], limited['slow download']], [1, 1])
})
