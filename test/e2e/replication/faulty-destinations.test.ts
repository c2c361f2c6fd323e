/** Replication and write-back to stores that behave badly, or that are behind. */
// @set safety
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { after, before, test, type TestContext } from 'node:test'
import {
  CreateBucketCommand,
  DeleteBucketPolicyCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListObjectsV2Command,
  PutBucketLifecycleConfigurationCommand,
  PutBucketPolicyCommand,
  PutBucketReplicationCommand,
  PutObjectCommand,
  PutObjectTaggingCommand,
  RenameObjectCommand,
  S3Client,
  CopyObjectCommand,
} from '@aws-sdk/client-s3'
import { binaryOf, startPeer } from '../../../bench/peers.ts'
import { S3Client as RawClient } from '../../../src/main/s3/client.ts'
import { newVersionId } from '../../../src/shared/ids.ts'
import { REPLICA_HEADER } from '../../../src/shared/s3/names.ts'
import { ask } from '../../chaos/client.ts'
import { bytes } from '../../support/bytes.ts'
import { NodeProcess } from '../../support/node-process.ts'
import { OddStore, refusal } from '../../support/servers/odd-store.ts'
import {
  beginImport,
  createVersioned,
  replicateAll,
  untilAwake,
  untilImported,
  untilSent,
} from '../../support/servers/other-stores.ts'
import { fails, read, sameBytes, versions } from '../s3/objects/context.ts'
import { replicate, rule } from './replicated-buckets.ts'

let node: NodeProcess
let other: NodeProcess
let s3: S3Client
before(async () => {
  ;[node, other] = await Promise.all([
    NodeProcess.started({ env: { ANVIL_LIFECYCLE_DAY_SECS: '1' } }),
    NodeProcess.started(),
  ])
  s3 = node.s3()
})
after(async () => {
  await node?.dispose()
  await other?.dispose()
})

async function oddStore(t: TestContext, hasVersions = false): Promise<OddStore> {
  const store = await OddStore.started({ hasVersions })
  t.after(() => store.stop())
  return store
}

const put = (Bucket: string, Key: string, Body: string | Buffer = 'new', client = s3) =>
  client.send(new PutObjectCommand({ Bucket, Key, Body }))
const text = async (client: S3Client, Bucket: string, Key: string): Promise<string> =>
  (await read(await client.send(new GetObjectCommand({ Bucket, Key })))).toString()
const statusOf = async (Bucket: string, Key: string) =>
  (await s3.send(new HeadObjectCommand({ Bucket, Key }))).ReplicationStatus
const contents = (store: OddStore): Record<string, string> =>
  Object.fromEntries([...store.current()].map(([key, { body }]) => [key, body!.toString()]))

/** Sends header values as UTF-8, as curl and the clients in Go do. The SDK for JavaScript cannot. */
async function putNamed(bucket: string, key: string, name: string): Promise<void> {
  await s3.send(
    new PutBucketPolicyCommand({
      Bucket: bucket,
      Policy: JSON.stringify({
        Version: '2012-10-17',
        Statement: [{ Effect: 'Allow', Principal: '*', Action: 's3:PutObject', Resource: `arn:aws:s3:::${bucket}/*` }],
      }),
    }),
  )
  const headers = { 'content-disposition': Buffer.from(name).toString('latin1') }
  assert.equal((await fetch(`${node.endpoint}/${bucket}/${key}`, { method: 'PUT', headers, body: 'x' })).status, 200)
}

const PLAIN = ['d1/r', 'd2/r', 'd3/r', 'd4/r', 'd5/r']
const ODD = ['d1//r', '/d2/r', 'd3/./r', 'd4/x/../r', 'd5\\r']

for (const product of ['minio', 'seaweedfs', 'versitygw', 'garage']) {
  const skip = existsSync(binaryOf(product))
    ? false
    : `there is no ${binaryOf(product)} (docs/internals/development.md)`
  test(
    `write-back to ${product} changes no object whose key it would fold, and sends headers as they are`,
    { skip },
    async (t) => {
      const Bucket = `folds-${product}`
      const { host, port, credentials, stop } = await startPeer(product)
      t.after(stop)
      const endpoint = `http://${host}:${port}`
      const old = new S3Client({ endpoint, region: 'us-east-1', credentials, forcePathStyle: true })
      t.after(() => old.destroy())
      await old.send(new CreateBucketCommand({ Bucket }))
      for (const key of PLAIN) await put(Bucket, key, 'old', old)
      await beginImport(node, Bucket, { endpoint, credentials }, '--write-back', '--rate', '1')
      for (const Key of ODD) await s3.send(new DeleteObjectCommand({ Bucket, Key }))
      // Garage refuses headers that are not ASCII.
      const name = `inline; filename=${product === 'garage' ? 'report' : '報告'}.pdf`
      await putNamed(Bucket, 'named', name)
      await untilSent(node, Bucket)
      for (const key of PLAIN)
        assert.deepEqual([await text(old, Bucket, key), await text(s3, Bucket, key)], ['old', 'old'], key)
      const { ContentDisposition = '', ContentEncoding } = await old.send(
        new HeadObjectCommand({ Bucket, Key: 'named' }),
      )
      assert.deepEqual([Buffer.from(ContentDisposition, 'latin1').toString(), ContentEncoding], [name, undefined])

      for (const key of ODD) await put(Bucket, key)
      const kept: string[] = {
        minio: ['d5\\r'],
        seaweedfs: [],
        versitygw: ['d5\\r'],
        garage: ODD.filter((key) => key !== '/d2/r'),
      }[product]!
      const waiting = ODD.filter((key) => !kept.includes(key))
      await untilSent(node, Bucket, waiting.length)
      const listed = JSON.parse(await node.admin('bucket', 'replication', '--json', '--keys')).find(
        (one: { bucket: string }) => one.bucket === Bucket,
      )
      assert.deepEqual(listed.keys, waiting.toSorted())
      for (const key of PLAIN) assert.equal(await text(old, Bucket, key), 'old', key)
      const { Contents = [] } = await old.send(new ListObjectsV2Command({ Bucket }))
      assert.deepEqual(Contents.map(({ Key }) => Key!).sort(), [...PLAIN, ...kept, 'named'].sort())
    },
  )
}

test('replication changes no object whose key the destination would fold', async (t) => {
  const there = await oddStore(t, true)
  await createVersioned(node, 'folded')
  await replicateAll(node, 'folded', there)
  for (const key of PLAIN) await put('folded', key, 'plain')
  await untilSent(node, 'folded')
  for (const Key of ODD) await s3.send(new DeleteObjectCommand({ Bucket: 'folded', Key }))
  for (const key of ODD) await put('folded', key)
  await untilSent(node, 'folded')
  assert.deepEqual(contents(there), Object.fromEntries(PLAIN.map((key) => [key, 'plain'])))
  assert.deepEqual(
    [...there.keys.values()].map(({ length }) => length),
    PLAIN.map(() => 1),
    'finding it out leaves nothing there',
  )
  for (const key of ODD) assert.equal(await statusOf('folded', key), 'FAILED')
})

test('an answer of 200 is not enough for COMPLETED', async (t) => {
  const there = await oddStore(t, true)
  await createVersioned(node, 'framing')
  await replicateAll(node, 'framing', there)
  const objects = { small: bytes(10, 1), large: bytes(700_000, 2) }
  for (const [key, body] of Object.entries(objects)) await put('framing', key, body)
  await untilSent(node, 'framing')
  for (const [key, body] of Object.entries(objects)) {
    const [only, ...others] = there.keys.get(key)!
    sameBytes(only!.body!, body, key)
    assert.deepEqual([only!.headers['content-encoding'], others], [undefined, []])
  }
  const attempts = new Map<string, number>()
  there.intercept = ({ method, key, body }) => {
    if (method !== 'PUT') return undefined
    attempts.set(key, (attempts.get(key) ?? 0) + 1)
    if (key === 'portal') return [200, {}, '<html>Please sign in.</html>']
    const etag = key === 'cut, with an ETag that says nothing' ? { etag: 'opaque' } : {}
    return [200, { etag: `"${there.put(key, body.subarray(1), etag).etag}"` }]
  }
  const keys = ['portal', 'cut', 'cut, with an ETag that says nothing']
  for (const key of keys) await put('framing', key)
  await untilAwake(node, 'each object is sent again', () => keys.every((key) => attempts.get(key)! > 1))
  for (const key of keys) assert.equal(await statusOf('framing', key), 'PENDING')
  there.intercept = () => undefined
  await untilSent(node, 'framing')
})

test('an object is sent once to a store whose ETags only look like an MD5', async (t) => {
  const there = await oddStore(t, true)
  const etag = 'f'.repeat(32)
  there.intercept = ({ method, key, body }) => {
    if (method === 'PUT') return [200, { etag: `"${there.put(key, body, { etag }).etag}"` }]
    return key === 'write-only' ? refusal(403, 'AccessDenied') : undefined
  }
  await createVersioned(node, 'no-md5')
  await replicateAll(node, 'no-md5', there)
  for (const key of ['readable', 'write-only']) {
    await put('no-md5', key)
    const sent = (): number => there.keys.get(key)?.length ?? 0
    await untilAwake(node, 'it is done', async () => sent() > 1 || (await statusOf('no-md5', key)) === 'COMPLETED')
    assert.equal(sent(), 1)
  }
})

test('an object that no rule fitted does not become PENDING when the rules or its tags change', async (t) => {
  const Bucket = 'widened'
  const { endpoint } = await oddStore(t, true)
  const Tag = { Key: 'team', Value: 'blue' }
  const byPrefix = (Prefix: string) => rule(Bucket, { Filter: { Prefix } })
  const byTag = rule(Bucket, { ID: 'tag', Priority: 2, Filter: { Tag }, DeleteMarkerReplication: undefined })
  await createVersioned(node, Bucket)
  await replicate(node, Bucket, { endpoint, credentials: other.credentials }, byPrefix('a/b/'), byTag)
  const keys = ['a/b/sent', 'a/older', 'tagged']
  for (const key of keys) await put(Bucket, key)
  await untilSent(node, Bucket)
  const ReplicationConfiguration = { Role: '', Rules: [byPrefix('a/'), byTag] }
  await s3.send(new PutBucketReplicationCommand({ Bucket, ReplicationConfiguration }))
  await s3.send(new PutObjectTaggingCommand({ Bucket, Key: 'tagged', Tagging: { TagSet: [Tag] } }))
  await untilSent(node, Bucket)
  assert.deepEqual(await Promise.all(keys.map((key) => statusOf(Bucket, key))), ['COMPLETED', undefined, undefined])
})

test('objects for which the destination fails hold up no others', async (t) => {
  const there = await oddStore(t)
  await createVersioned(node, 'poisoned')
  await replicateAll(node, 'poisoned', there)
  there.intercept = ({ key }) => (key.startsWith('bad') ? refusal(500, 'InternalError') : undefined)
  for (let i = 0; i < 100; i++) await put('poisoned', `bad ${i}`)
  await put('poisoned', 'fine')
  await untilAwake(node, 'the last object is there', () => there.keys.has('fine'))
})

test('a replica keeps its class, checksum and encryption, unless the destination refuses them', async (t) => {
  const object = {
    Key: 'k',
    Body: 'x',
    StorageClass: 'STANDARD_IA',
    ChecksumAlgorithm: 'SHA256',
    ServerSideEncryption: 'AES256',
  } as const
  for (const one of [node, other]) await createVersioned(one, 'whole')
  await replicate(node, 'whole', other, rule('whole'))
  const { ChecksumSHA256 } = await s3.send(new PutObjectCommand({ Bucket: 'whole', ...object }))
  const head = () => other.s3().send(new HeadObjectCommand({ Bucket: 'whole', Key: 'k', ChecksumMode: 'ENABLED' }))
  await untilAwake(node, 'the replica is there', head)
  assert.partialDeepStrictEqual(await head(), { ChecksumSHA256, StorageClass: 'STANDARD_IA' })

  const headers = ['x-amz-storage-class', 'x-amz-checksum-sha256', 'x-amz-server-side-encryption']
  for (const [at, refused] of [...headers.map((name) => [name]), headers].entries()) {
    const [there, Bucket] = [await oddStore(t), `picky-${at}`]
    await createVersioned(node, Bucket)
    await replicateAll(node, Bucket, there)
    let sent: string[] = []
    there.intercept = (request) => {
      if (request.method === 'PUT') sent = headers.filter((name) => name in request.headers)
      return refused.some((name) => name in request.headers) ? refusal(400, 'InvalidArgument') : undefined
    }
    await s3.send(new PutObjectCommand({ Bucket, ...object }))
    await untilAwake(node, 'the replica is there', () => there.keys.has('k'))
    assert.deepEqual(
      sent,
      headers.filter((name) => !refused.includes(name)),
    )
  }
  await untilAwake(node, 'the log says so', () => node.log().includes('refuses x-amz-server-side-encryption'))
})

test('another Anvil gets headers that are not ASCII, and keys that other stores fold', async () => {
  for (const one of [node, other]) await createVersioned(one, 'named')
  await replicateAll(node, 'named', other)
  const names = ['Grüße.pdf', '報告.pdf', 'a\u202fb\u00a0.pdf'].map((name) => `inline; filename=${name}`)
  for (const [i, name] of names.entries()) await putNamed('named', String(i), name)
  for (const key of ODD) await put('named', key)
  await untilSent(node, 'named')
  for (const [i, name] of names.entries()) {
    const { headers } = await ask(other, { method: 'HEAD', path: `/named/${i}` })
    assert.equal(Buffer.from(headers['content-disposition']!, 'latin1').toString(), name)
  }
  assert.deepEqual(await versions(other.s3(), 'named'), await versions(s3, 'named'))
})

test('a rename reaches an old store whose clock is ahead', async (t) => {
  const old = await oddStore(t)
  old.put('from', 'old')
  await beginImport(node, 'renamed', old, '--write-back')
  await s3.send(new RenameObjectCommand({ Bucket: 'renamed', Key: 'to', RenameSource: 'renamed/from' }))
  await untilSent(node, 'renamed')
  assert.deepEqual(contents(old), { to: 'old' })
})

test('changes become current in an old Anvil whose versions have later times', async () => {
  const Bucket = 'ahead'
  await createVersioned(other, Bucket)
  const { accessKeyId: accessKey, secretAccessKey: secretKey } = other.credentials
  const raw = new RawClient({ endpoint: other.endpoint, region: 'us-east-1', accessKey, secretKey })
  for (const key of ['replaced', 'deleted']) {
    await raw.text({
      method: 'PUT',
      bucket: Bucket,
      key,
      body: 'old',
      headers: { [REPLICA_HEADER]: `version=${newVersionId()}&modified=${Date.now() + 120_000}` },
    })
  }
  raw.close()
  // With these two in front, the rate keeps the others from being copied.
  for (const key of ['a', 'b']) await put(Bucket, key, bytes(10_000, 1), other.s3())
  await beginImport(node, Bucket, other, '--write-back', '--rate', '1')
  await put(Bucket, 'replaced')
  await s3.send(new DeleteObjectCommand({ Bucket, Key: 'deleted' }))
  await untilSent(node, Bucket)
  assert.equal(await text(other.s3(), Bucket, 'replaced'), 'new')
  await fails(text(other.s3(), Bucket, 'deleted'), 'NoSuchKey', 404)
})

test('a version that becomes current again reaches the old store with its metadata and tags', async (t) => {
  const Bucket = 'current-again'
  const old = await oddStore(t, true)
  await beginImport(node, Bucket, old, '--write-back')
  const first = await s3.send(
    new PutObjectCommand({ Bucket, Key: 'labelled', Body: 'same', Metadata: { label: 'first' } }),
  )
  const second = await s3.send(
    new CopyObjectCommand({
      Bucket,
      Key: 'labelled',
      CopySource: `${Bucket}/labelled`,
      MetadataDirective: 'REPLACE',
      Metadata: { label: 'second' },
    }),
  )
  const [older, newer] = [await put(Bucket, 'tagged'), await put(Bucket, 'tagged')]
  await s3.send(
    new PutObjectTaggingCommand({
      Bucket,
      Key: 'tagged',
      VersionId: older.VersionId,
      Tagging: { TagSet: [{ Key: 'team', Value: 'blue' }] },
    }),
  )
  await untilSent(node, Bucket)
  assert.equal(first.ETag, second.CopyObjectResult?.ETag)
  await s3.send(new DeleteObjectCommand({ Bucket, Key: 'labelled', VersionId: second.VersionId }))
  await s3.send(new DeleteObjectCommand({ Bucket, Key: 'tagged', VersionId: newer.VersionId }))
  await untilSent(node, Bucket)
  assert.deepEqual(
    [old.current().get('labelled')!.headers['x-amz-meta-label'], old.current().get('tagged')!.tags],
    ['first', 'team=blue'],
  )
})

test('both sides end with the same versions if the destination fetches the older objects while replication is behind', async () => {
  const Bucket = 'behind'
  for (const one of [node, other]) await createVersioned(one, Bucket)
  const keys = ['changed', 'deleted']
  for (const key of keys) await put(Bucket, key, 'before the rule')
  await replicateAll(node, Bucket, other)
  for (const key of keys) await put(Bucket, key, 'replicated')
  await untilSent(node, Bucket)
  await other.s3().send(
    new PutBucketPolicyCommand({
      Bucket,
      Policy: JSON.stringify({
        Version: '2012-10-17',
        Statement: [
          {
            Effect: 'Deny',
            Principal: '*',
            Action: ['s3:PutObject', 's3:DeleteObject'],
            Resource: `arn:aws:s3:::${Bucket}/*`,
          },
        ],
      }),
    }),
  )
  for (const key of [...keys, 'changed', 'new', 'new']) await put(Bucket, key, `waits ${Math.random()}`)
  await s3.send(new DeleteObjectCommand({ Bucket, Key: 'deleted' }))
  await beginImport(other, Bucket, node)
  await untilImported(other, Bucket)
  await other.s3().send(new DeleteBucketPolicyCommand({ Bucket }))
  await untilSent(node, Bucket)
  assert.deepEqual(await versions(other.s3(), Bucket), await versions(s3, Bucket))
  assert.equal((await other.anvil('admin', 'fsck')).code, 0)
})

test('lifecycle rules leave versions alone whose replication is PENDING or FAILED', async (t) => {
  const Bucket = 'expiring'
  const there = await oddStore(t, true)
  await createVersioned(node, Bucket)
  await replicateAll(node, Bucket, there)
  there.intercept = ({ key }) =>
    key === 'pending' ? refusal(403, 'AccessDenied') : key === 'failed' ? refusal(400, 'KeyTooLongError') : undefined
  for (const body of ['one', 'two']) for (const key of ['pending', 'failed', 'sent']) await put(Bucket, key, body)
  await s3.send(
    new PutBucketLifecycleConfigurationCommand({
      Bucket,
      LifecycleConfiguration: {
        Rules: [
          {
            Status: 'Enabled',
            Filter: { Prefix: '' },
            Expiration: { Days: 1 },
            NoncurrentVersionExpiration: { NoncurrentDays: 1 },
          },
        ],
      },
    }),
  )
  const left = async (): Promise<string[]> => (await versions(s3, Bucket)).map((one) => one.split(' ')[0]!)
  await untilAwake(node, 'what was replicated has expired', async () => !(await left()).includes('sent'))
  assert.deepEqual(await left(), ['failed', 'failed', 'pending', 'pending'])
  there.intercept = () => undefined
  await untilAwake(node, 'the rest has expired', async () => !(await left()).includes('pending'))
  assert.deepEqual(
    there.keys.get('pending')!.map(({ body }) => body!.toString()),
    ['two', 'one'],
  )
})
