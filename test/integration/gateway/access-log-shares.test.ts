/** Access logs among tenants that do not trust each other, and clients that choose what is logged. */
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import {
  CreateBucketCommand,
  DeleteBucketPolicyCommand,
  PutBucketLoggingCommand,
  PutBucketPolicyCommand,
  type S3Client,
} from '@aws-sdk/client-s3'
import { AnvilError } from '../../../src/shared/errors.ts'
import { RawSocket } from '../../support/raw-socket.ts'
import { until } from '../../support/until.ts'
import { SECRET_KEY, startHarness } from './harness.ts'

const NEVER_MS = 3_600_000

/** The buckets `one` and `two` of two tenants log into `one-logs` and `two-logs`. */
async function twoTenants(t: TestContext, intervalMs: number) {
  const lines = { delivered: 0, dropped: 0 }
  const harness = await startHarness({
    accessLog: { intervalMs, maxBytes: 100_000 },
    onLogLines: (outcome, count) => void (lines[outcome] += count),
  })
  t.after(() => harness.stop())
  const clientOf = (accessKeyId: string): S3Client =>
    harness.client({ credentials: { accessKeyId, secretAccessKey: SECRET_KEY } })
  for (const [at, name] of ['one', 'two'].entries()) {
    harness.directory.addApp(name, [SECRET_KEY], undefined, at + 1)
    for (const Bucket of [name, `${name}-logs`]) await clientOf(name).send(new CreateBucketCommand({ Bucket }))
    await logInto(clientOf(name), name, `${name}-logs`)
  }
  const written: string[] = []
  const broken = new Set<string>()
  const write = harness.store.writeObject.bind(harness.store)
  harness.store.writeObject = (object, chunks) => {
    if (broken.has(object.bucket.name)) throw new AnvilError('KmsKeyNotFound', 'no such key')
    const all = [...(chunks as Iterable<Uint8Array>)]
    written.push(...Buffer.concat(all).toString().trimEnd().split('\n'))
    return write(object, all)
  }
  const socket = await RawSocket.open(harness.port)
  t.after(() => socket.close())
  const visit = (target: string, headers = 'Host: h\r\n'): Promise<unknown> =>
    socket.send(`GET ${target} HTTP/1.1\r\n${headers}\r\n`).answer()
  return { harness, clientOf, lines, written, broken, visit }
}

const logInto = (client: S3Client, Bucket: string, TargetBucket: string): Promise<unknown> =>
  client.send(
    new PutBucketLoggingCommand({
      Bucket,
      BucketLoggingStatus: { LoggingEnabled: { TargetBucket, TargetPrefix: '' } },
    }),
  )

test('a log that cannot be written costs another tenant no line, and is told once', async (t) => {
  const { harness, written, broken, visit } = await twoTenants(t, NEVER_MS)
  broken.add('one-logs')
  for (let i = 0; i < 300; i++) {
    await visit(`/one/${'x'.repeat(500)}`)
    if (i % 10 === 0) await visit('/two/key')
  }
  assert.equal(harness.lines.filter(({ level }) => level === 'warn').length, 1)
  await harness.gateway.drain(1000)
  assert.equal(written.filter((line) => line.includes('"GET /two/key')).length, 30)
})

test('a target that fails slowly holds up no other log of its tenant', async (t) => {
  const { harness, clientOf, written, visit } = await twoTenants(t, 20)
  await clientOf('one').send(new CreateBucketCommand({ Bucket: 'third' }))
  await logInto(clientOf('one'), 'third', 'third')
  const away = Promise.withResolvers<void>()
  const write = harness.store.writeObject.bind(harness.store)
  const failed = new Set<string>()
  let hangs = false
  let hanging = 0
  harness.store.writeObject = async (object, chunks) => {
    if (object.bucket.name !== 'one-logs') return write(object, chunks)
    failed.add(object.key.slice(-16))
    if (hangs) {
      hanging++
      await away.promise
    }
    throw new AnvilError('MetadataUnavailable', 'its database is away')
  }
  try {
    // More objects wait for another attempt than are written at once.
    for (let count = 1; count <= 6; count++) {
      await visit('/one/key')
      await until('the log has failed', () => failed.size >= count)
    }
    hangs = true
    await until('it is tried again', () => hanging > 0)
    await visit('/third/key')
    await until('the other log is written', () => written.some((line) => line.includes('"GET /third/key')))
  } finally {
    away.resolve()
  }
})

test('nothing goes to a tenant that has taken the name of the target', async (t) => {
  const { harness, clientOf, written, lines, visit } = await twoTenants(t, NEVER_MS)
  await visit('/one/key')
  harness.directory.buckets.delete('one-logs')
  await clientOf('two').send(new CreateBucketCommand({ Bucket: 'one-logs' }))
  await clientOf('two').send(new PutBucketPolicyCommand({ Bucket: 'one-logs', Policy: allowing('one-logs') }))
  await harness.gateway.drain(1000)
  assert.deepEqual([written, lines.dropped], [[], 1])
})

const allowing = (bucket: string): string =>
  JSON.stringify({
    Statement: [
      {
        Effect: 'Allow',
        Principal: { Service: 'logging.s3.amazonaws.com' },
        Action: 's3:PutObject',
        Resource: `arn:aws:s3:::${bucket}/*`,
      },
    ],
  })

test('a log that only the policy of its target allowed ends with that policy', async (t) => {
  const { harness, clientOf, written, visit } = await twoTenants(t, NEVER_MS)
  const owner = clientOf('one')
  for (const Bucket of ['own', 'guarded']) await owner.send(new CreateBucketCommand({ Bucket }))
  await owner.send(new PutBucketPolicyCommand({ Bucket: 'guarded', Policy: allowing('guarded') }))
  harness.directory.addApp('limited', [SECRET_KEY], [{ action: '*', resource: 'own' }])
  await logInto(clientOf('limited'), 'own', 'guarded')
  await owner.send(new DeleteBucketPolicyCommand({ Bucket: 'guarded' }))
  await visit('/own/key')
  await harness.gateway.drain(1000)
  assert.deepEqual(written, [])
})

test('no line has a secret of a signed URL', async (t) => {
  const { written, visit } = await twoTenants(t, 20)
  const queries = [
    'x-amz-server-side-encryption-customer-key=SECRET',
    'x-amz-copy-source-server-side-encryption-customer-key=SECRET',
    'X-Amz-%53ignature=SECRET',
    'X%2dAmz%2dSecurity%2DToken=SECRET',
    'Signature=SECRET',
    'a=b&amp;Signature=SECRET',
    `next=${encodeURIComponent('http://h/b/k?X-Amz-Signature=SECRET')}`,
  ]
  for (const query of queries) {
    await visit(`/one/key?${query}&kept=1`)
    await visit(`/one/key${encodeURIComponent(`?${query}`)}`)
    await visit('/one/key', `Host: h\r\nReferer: http://user:SECRET@h/one/page.html?${query}\r\n`)
  }
  await visit('/one/last')
  await until('all lines are there', () => written.some((line) => line.includes('/one/last')))
  assert.deepEqual(
    written.filter((line) => line.includes('SECRET')),
    [],
  )
  assert.ok(written.some((line) => line.includes('-customer-key=REDACTED&kept=1 HTTP/1.1"')))
})

test('no text of a client adds a field or a line', async (t) => {
  const { written, visit } = await twoTenants(t, 20)
  const texts = ['a b c', 'a" "b', 'a\\', '[a', 'a]', 'a\tb', 'ä\u0085\u2028', 'x'.repeat(9000)]
  for (const text of texts) {
    const encoded = encodeURIComponent(`${text.slice(0, 5000)}\r\n`)
    await visit(`/one?versionId=${encoded}`, `Host: h\r\nReferer: ${text}\r\nUser-Agent: ${text}\r\n`)
    await visit(`/one/${encoded.slice(0, 900)}`, `Host: ${text}\r\n`)
  }
  await visit('/one/last')
  await until('all lines are there', () => written.some((line) => line.includes('/one/last')))
  const LINE = /^\S+ \S+ \[[^\]]+\]( [^\s"[\]\\]+){5} "[^"\\]+"( [^\s"[\]\\]+){6}( "[^"\\]+"){2}( [^\s"[\]\\]+){10}$/
  assert.ok(written.length > texts.length)
  assert.deepEqual(
    written.filter((line) => !LINE.test(line) || /[^ -~]/.test(line)),
    [],
  )
})
