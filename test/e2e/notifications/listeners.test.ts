/** Clients listen to the events of buckets on one node, while the objects are written through another node. */
// @set safety
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import { createInterface } from 'node:readline'
import { after, test } from 'node:test'
import { MAX_LISTENERS_PER_CLIENT } from '../../../src/shared/limits.ts'
import { tarOf } from '../../support/archives.ts'
import { TestCluster } from '../../support/cluster.ts'
import { credentialsOf, iamClient, type IamCredentials } from '../../support/iam-client.ts'
import { mc, python, withoutMc, withoutPython } from '../../support/minio-clients.ts'
import type { NodeProcess } from '../../support/node-process.ts'
import { type RawAnswer, type SignedRequest, signedRequest } from '../../support/raw-http.ts'
import { RawSocket } from '../../support/raw-socket.ts'
import { presign, queryString, sha256Hex, sign } from '../../support/sigv4.ts'
import { until } from '../../support/until.ts'

const cluster = await TestCluster.started({ nodes: 2, drives: 2, env: { ANVIL_GATEWAY_THREADS: '1' } })
after(() => cluster.dispose())
const [writer, reader] = cluster.nodes as [NodeProcess, NodeProcess]
const iam = iamClient(writer.endpoint, writer.credentials)
const host = `127.0.0.1:${reader.port}`
const CREATED = 's3:ObjectCreated:*'

async function write(method: string, path: string, more: Partial<SignedRequest> = {}): Promise<RawAnswer> {
  const answer = await signedRequest(writer.port, writer.credentials, { method, path, ...more })
  assert.ok(answer.status < 300, answer.text)
  return answer
}
const put = (path: string): Promise<RawAnswer> => write('PUT', path, { body: Buffer.from('hello') })
const unpack = (bucket: string, names: string[]): Promise<RawAnswer> =>
  write('PUT', `/${bucket}/archive`, {
    headers: { 'x-amz-meta-snowball-auto-extract': 'true' },
    body: tarOf(names.map((name) => ({ name }))),
  })

interface Line {
  Records: [{ eventName: string; s3: { bucket: { name: string }; object: { key: string } } }] | null
}

class Listener implements Disposable {
  /** `EVENT BUCKET/KEY` of each event so far. */
  readonly events: string[] = []
  pings = 0
  ended: 'in order' | 'cut' | null = null
  readonly response: IncomingMessage

  constructor(response: IncomingMessage) {
    this.response = response
    response.on('close', () => (this.ended = response.complete ? 'in order' : 'cut'))
    if (response.statusCode !== 200) return
    const lines = createInterface(response).on('error', () => (this.ended = 'cut'))
    lines.on('line', (line) => {
      const [record] = (JSON.parse(line.trim() || '{}') as Line).Records ?? []
      if (record === undefined) this.pings++
      else this.events.push(`${record.eventName} ${record.s3.bucket.name}/${record.s3.object.key}`)
    })
  }

  [Symbol.dispose](): void {
    this.response.destroy()
  }
}

async function open(path: string, headers = {}): Promise<Listener> {
  const [response] = (await once(get(`http://${host}${path}`, { headers, agent: false }), 'response')) as [
    IncomingMessage,
  ]
  return new Listener(response)
}

function listen(
  path: string,
  more: Record<string, string> = {},
  as: IamCredentials = reader.credentials,
): Promise<Listener> {
  const query = { events: CREATED, ...more }
  const { headers } = sign({
    method: 'GET',
    path,
    query,
    headers: { host },
    payloadHash: sha256Hex(''),
    credentials: as,
  })
  return open(`${path}?${queryString(query)}`, headers)
}

async function statusOf(...request: Parameters<typeof listen>): Promise<number | undefined> {
  using listener = await listen(...request)
  return listener.response.statusCode
}

const rows = async (): Promise<number> =>
  (
    await cluster.sql(
      `SELECT FROM events UNION ALL SELECT FROM bucket_state WHERE listeners IS NOT NULL
       UNION ALL SELECT FROM leases WHERE name LIKE 'listen/%'`,
    )
  ).length

async function allow(UserName: string, ...Statement: object[]): Promise<void> {
  const PolicyDocument = JSON.stringify({ Version: '2012-10-17', Statement })
  await iam('PutUserPolicy', { UserName, PolicyName: 'own', PolicyDocument })
}

async function userWith(UserName: string, ...statements: object[]): Promise<IamCredentials> {
  await iam('CreateUser', { UserName })
  await allow(UserName, ...statements)
  return credentialsOf(await iam('CreateAccessKey', { UserName }))
}

test('each listener gets the events that it asks for, and pings', async () => {
  await write('PUT', '/photos')
  using all = await listen('/photos', { events: 's3:*', ping: '1' })
  using some = await listen('/photos', { prefix: 'in/', suffix: '.jpg' })
  for (const key of ['out/a.jpg', 'in/a.txt', 'in/a%20%2B%0A.jpg']) await put(`/photos/${key}`)
  await write('DELETE', '/photos/in/a%20%2B%0A.jpg')
  await unpack('photos', ['in/last.jpg'])
  await until(
    'all events and a further ping',
    () => all.events.length === 5 && some.events.length === 2 && all.pings > 1,
  )
  const [created, last] = ['s3:ObjectCreated:Put photos/in/a +\n.jpg', 's3:ObjectCreated:Put photos/in/last.jpg']
  assert.deepEqual(all.events.slice(2), [created, 's3:ObjectRemoved:Delete photos/in/a +\n.jpg', last])
  assert.deepEqual(some.events, [created, last])
  for (const wrong of [{ events: 'nonsense' }, { events: '' }, { ping: '0' }, { ping: 'x' }] as Record<
    string,
    string
  >[])
    assert.equal(await statusOf('/photos', wrong), 400)
  assert.equal(await statusOf('/missing'), 404)
})

test('a listener in HTTP/1.0, such as nginx by default, gets the events without chunks', async () => {
  const query = { events: CREATED }
  const request = { method: 'GET', path: '/photos', query, headers: { host }, payloadHash: sha256Hex('') }
  const { headers } = sign({ ...request, credentials: reader.credentials })
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`)
  const raw = await RawSocket.open(reader.port)
  raw.send(`GET /photos?${queryString(query)} HTTP/1.0\r\n${lines.join('')}\r\n`)
  assert.equal((await raw.answer({ head: true })).headers['transfer-encoding'], undefined)
  await put('/photos/old.jpg')
  await until('the event', () => /old\.jpg.*\n/.test(raw.received.toString()))
  raw.close()
  const records = raw.received
    .toString()
    .trim()
    .split('\n')
    .flatMap((line) => (JSON.parse(line) as Line).Records ?? [])
  assert.deepEqual(
    records.map(({ s3 }) => s3.object.key),
    ['old.jpg'],
  )
})

test('a listener to all buckets follows new and deleted buckets', async () => {
  using listener = await listen('/', { events: 's3:*' })
  await write('PUT', '/later')
  await until('the bucket is told', () => listener.events.includes('s3:BucketCreated:* later/'))
  await until('its objects are told', async () => (await put('/later/a')) && listener.events.length > 1)
  await write('DELETE', '/later/a')
  await write('DELETE', '/later')
  await until('the deletion is told', () => listener.events.includes('s3:BucketRemoved:* later/'))
  await put('/photos/still')
  await until('the stream goes on', () => listener.events.includes('s3:ObjectCreated:Put photos/still'))
})

test('the permission is needed at the start, and all the time', async () => {
  const [Resource, Action] = ['arn:aws:s3:::photos', 's3:ListenBucketNotification']
  const own = { Effect: 'Allow', Action, Resource, Condition: { StringLike: { 's3:prefix': 'mine/*' } } }
  const [disabled, revoked] = [await userWith('disabled', own), await userWith('revoked', own)]
  const denied = await userWith(
    'denied',
    { Effect: 'Allow', Action: 's3:*', Resource: '*' },
    { Effect: 'Deny', Action: 's3:ListBucket', Resource },
  )
  assert.equal(await statusOf('/photos', {}, disabled), 403)
  assert.equal(await statusOf('/', { prefix: 'mine/' }, disabled), 403)
  assert.equal(await statusOf('/photos', {}, denied), 403)
  using anonymous = await open(`/photos?events=${CREATED}`)
  assert.equal(anonymous.response.statusCode, 403)

  await write('PUT', '/open')
  using ofAll = await listen('/', {}, denied)
  using first = await listen('/photos', { prefix: 'mine/' }, disabled)
  using second = await listen('/photos', { prefix: 'mine/' }, revoked)
  const request = { method: 'GET', path: '/photos', query: { events: CREATED }, headers: { host } }
  using expiring = await open(presign({ ...request, credentials: reader.credentials }, 5))
  await put('/photos/mine/a')
  await put('/open/a')
  await until('all get an event', () => [ofAll, first, second, expiring].every(({ events }) => events.length > 0))
  assert.deepEqual(ofAll.events, ['s3:ObjectCreated:Put open/a'])
  await iam('UpdateAccessKey', { UserName: 'disabled', AccessKeyId: disabled.accessKeyId, Status: 'Inactive' })
  await allow('revoked', { ...own, Resource: 'arn:aws:s3:::other' })
  await until('the streams end', () => [first, second, expiring].every(({ ended }) => ended === 'in order'))
  assert.equal(ofAll.ended, null)
})

test('a key that expires loses its events and its trace, and is listed as expired', { skip: withoutMc }, async () => {
  const accesskey = async (...args: string[]) => {
    using program = mc(reader, 'admin', 'accesskey', ...args)
    assert.equal(await program.exit, 0, program.printed)
  }
  await write('PUT', '/expiring')
  await iam('CreateUser', { UserName: 'parent' })
  await allow('parent', { Effect: 'Allow', Action: ['s3:*', 'anvil:TakeTrace'], Resource: '*' })
  using ends = new DisposableStack()
  const streams: Listener[] = []
  for (const [name, parent] of Object.entries({ 'of-root': reader.credentials.accessKeyId, 'of-user': 'parent' })) {
    const key = { accessKeyId: name, secretAccessKey: `the-secret-${name}` }
    await accesskey('create', 'anvil', parent, '--access-key', name, '--secret-key', key.secretAccessKey)
    streams.push(ends.use(await listen('/expiring', {}, key)))
    streams.push(ends.use(await listen('/minio/admin/v3/trace', { threshold: '1h' }, key)))
    await until('the expiry arrives in time', () =>
      accesskey('edit', 'anvil', name, '--expiry-duration', '4s').then(() => true),
    )
  }
  for (const { response } of streams) assert.equal(response.statusCode, 200)
  await until('all streams end', () => streams.every(({ ended }) => ended !== null), {
    detail: () => JSON.stringify(streams.map(({ ended }) => ended)),
  })
  assert.equal((await reader.admin('app', 'list')).match(/^of-(root|user) .* expired$/gm)?.length, 2)
  assert.match((await reader.anvil('admin', 'app', 'enable', '--app', 'of-user')).stderr, /has expired/)
})

test('a listener to all buckets hears nothing of a bucket that its policy leaves out', async () => {
  await write('PUT', '/hidden')
  await write('PUT', '/shown')
  const NotResource = ['arn:aws:s3:::hidden', 'arn:aws:s3:::hidden/*']
  using listener = await listen('/', {}, await userWith('excluded', { Effect: 'Allow', Action: 's3:*', NotResource }))
  for (const key of ['a', 'b']) {
    await put(`/hidden/${key}`)
    await put(`/shown/${key}`)
    await until('the event is told', () => listener.events.includes(`s3:ObjectCreated:Put shown/${key}`))
  }
  assert.deepEqual(listener.events, ['s3:ObjectCreated:Put shown/a', 's3:ObjectCreated:Put shown/b'])
})

test('mc watches and mirrors', { skip: withoutMc }, async () => {
  await write('PUT', '/source')
  await write('PUT', '/mirror')
  using watch = mc(reader, 'watch', 'anvil/source')
  using watchAll = mc(reader, 'watch', 'anvil')
  using mirror = mc(reader, 'mirror', '--watch', '--overwrite', '--remove', 'anvil/source', 'anvil/mirror')
  const options = {
    everyMs: 300,
    detail: () => [watch, watchAll, mirror].map(({ printed }) => printed.slice(-500)).join('\n'),
  }
  const mirrored = async (): Promise<string> => (await write('GET', '/mirror')).text
  const isWatching = async (): Promise<boolean> => {
    await put('/source/first')
    return [watch, watchAll].every(({ printed }) => printed.includes('/source/first')) && /first/.test(await mirrored())
  }
  await until('mc is watching', isWatching, options)
  await put('/source/a%20b%2Bc')
  await until('the object is mirrored', async () => (await mirrored()).includes('a b+c'), options)
  await write('DELETE', '/source/a%20b%2Bc')
  await until('the deletion is mirrored', async () => !(await mirrored()).includes('a b+c'), options)
  assert.match(watch.printed, /5 B s3:ObjectCreated:Put \S+\/source\/a b\+c/)
})

test('one client has a limited number of listeners, and the last one leaves no rows', async () => {
  const user = await userWith('many', { Effect: 'Allow', Action: 's3:*', Resource: '*' })
  {
    using held = new DisposableStack()
    for (let i = 0; i < MAX_LISTENERS_PER_CLIENT; i++)
      assert.equal(held.use(await listen('/photos', {}, user)).response.statusCode, 200)
    assert.equal(await statusOf('/photos', {}, user), 503)
    assert.equal(await statusOf('/photos'), 200)
  }
  await until('there is room again', async () => (await statusOf('/photos', {}, user)) === 200)
  await until('no rows are left', async () => (await rows()) === 0)
})

test('listeners that do not read are cut, and a slow one loses nothing', async () => {
  await write('PUT', '/flood')
  using held = new DisposableStack()
  const stalled: Listener[] = []
  for (let i = 0; i < 24; i++) stalled.push(held.use(await listen('/flood')))
  using slow = await listen('/flood', { prefix: 'slow' })
  for (const { response } of [...stalled, slow]) response.pause()
  const names = Array.from({ length: 4000 }, (_, i) => `${i % 2 === 0 ? 'slow' : 'other'}${i}`.padEnd(1000, 'x'))
  await unpack('flood', names)
  await until('all events have left the database', async () => (await cluster.sql('SELECT FROM events')).length === 0)
  for (const { response } of [...stalled, slow]) response.resume()
  await until('the slow listener has all events', () => slow.events.length === names.length / 2)
  await until('each has all, or is cut', () => stalled.every((one) => one.ended ?? one.events.length === names.length))
  assert.ok(stalled.some(({ ended }) => ended === 'cut'))
  assert.ok(!stalled.some(({ ended }) => ended === 'in order'))
})

test('minio-py listens, and asks again when its stream ends', { skip: withoutPython }, async () => {
  await write('PUT', '/python')
  using program = python(
    reader,
    `
for event in client.listen_bucket_notification("python", suffix=".txt"):
    print(event["Records"][0]["eventName"], event["Records"][0]["s3"]["object"]["key"])`,
  )
  const hears = (key: string): Promise<boolean> =>
    until(key, async () => (await put(`/python/${key}`)) && program.printed.includes(`s3:ObjectCreated:Put ${key}`), {
      everyMs: 300,
      detail: () => program.printed,
    })
  await hears('a.txt')
  await cluster.sql('UPDATE bucket_state SET listeners = NULL')
  await hears('b.txt')
})

test('a shutdown ends the streams in order, and leaves no rows', async () => {
  using listener = await listen('/photos')
  await reader.stop()
  await until('the stream has ended', () => listener.ended)
  assert.equal(listener.ended, 'in order')
  assert.doesNotMatch(reader.log(), /still running at the end of the drain|corked/)
  assert.equal(await rows(), 0)
  await reader.start()
})

test('the rows of a listener whose node was killed are removed', async () => {
  using listener = await listen('/photos')
  assert.equal(listener.response.statusCode, 200)
  await reader.kill()
  await cluster.sql(
    `INSERT INTO events (listener, bucket_id, time_ms, kind, key)
     SELECT listeners[1], bucket_id, 0, 0, 'unread' FROM bucket_state WHERE listeners IS NOT NULL`,
  )
  assert.equal(await rows(), 3)
  await cluster.sql(`UPDATE leases SET until_ms = 0 WHERE name LIKE 'listen/%' OR name LIKE '%abandoned%'`)
  await until('no rows are left', async () => (await rows()) === 0, { timeoutMs: 90_000, everyMs: 500 })
})
