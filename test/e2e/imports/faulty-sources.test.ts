/** Imports from a store that behaves badly. Everything comes over, or the report names what is missing. */
// @set safety
import assert from 'node:assert/strict'
import { hash } from 'node:crypto'
import { after, before, test, type TestContext } from 'node:test'
import {
  AbortMultipartUploadCommand,
  CompleteMultipartUploadCommand,
  CopyObjectCommand,
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  HeadObjectCommand,
  ListObjectsV2Command,
  PutObjectCommand,
  UploadPartCommand,
} from '@aws-sdk/client-s3'
import { ask } from '../../chaos/client.ts'
import { bytes } from '../../support/bytes.ts'
import { NodeProcess } from '../../support/node-process.ts'
import { OddStore, refusal } from '../../support/servers/odd-store.ts'
import {
  beginImport,
  holdList,
  importOf,
  keysOf,
  untilAwake,
  untilImported,
  untilSent,
} from '../../support/servers/other-stores.ts'
import { fails, read, sameBytes, versions } from '../s3/objects/context.ts'
import { whileAwake } from '../../support/status.ts'

let node: NodeProcess
before(async () => (node = await NodeProcess.started()))
after(() => node?.dispose())

async function oldStore(t: TestContext, hasVersions = false): Promise<OddStore> {
  const store = await OddStore.started({ hasVersions })
  t.after(() => store.stop())
  return store
}

const get = async (Bucket: string, Key: string): Promise<Buffer> =>
  read(await node.s3({ maxAttempts: 1 }).send(new GetObjectCommand({ Bucket, Key })))
const importAll = (bucket: string, old: OddStore, ...more: string[]) =>
  whileAwake([node], node.anvil('admin', 'bucket', 'import', bucket, '--from', old.endpoint, ...keysOf(old), ...more))

async function report(bucket: string): Promise<{ code: number | null; keys: Record<string, string> }> {
  const { code, stdout } = await node.anvil('admin', 'bucket', 'import-report', bucket, '--json')
  const lines = stdout
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line))
  return { code, keys: Object.fromEntries(lines.map(({ key, kind }) => [key, kind])) }
}

test('deleted objects stay deleted, although the store lists delete markers behind the versions', async (t) => {
  const old = await oldStore(t, true)
  for (const content of ['one', null]) old.put('deleted', content)
  for (const content of ['one', null, 'two']) old.put('back', content)
  assert.equal((await importAll('markers', old)).code, 0)
  await fails(get('markers', 'deleted'), 'NoSuchKey', 404)
  const here = await ask(node, { method: 'GET', path: '/markers', query: { versions: '' } })
  assert.deepEqual(
    here.body.toString().match(/(?<=<VersionId>)\w+/g),
    ['back', 'deleted'].flatMap((key) => old.keys.get(key)!.map(({ id }) => id)),
  )
})

test('an object stays deleted if the store has no marker for it, but only no latest version', async (t) => {
  const old = await oldStore(t, true)
  const { id } = old.put('deleted', 'old', { isNeverLatest: true })
  old.put('unmarked', 'alive', { isNeverLatest: true })
  old.intercept = ({ key, query }) =>
    key === 'deleted' && !query.has('versionId') ? refusal(404, 'NoSuchKey') : undefined
  assert.equal((await importAll('no-markers', old)).code, 0)
  await fails(get('no-markers', 'deleted'), 'NoSuchKey', 404)
  const version = await ask(node, { method: 'GET', path: '/no-markers/deleted', query: { versionId: id } })
  assert.deepEqual([version.body, await get('no-markers', 'unmarked')].map(String), ['old', 'alive'])
})

for (const hasVersions of [false, true]) {
  test(`the report names every object that is missing, and the exit code says so${hasVersions ? ', with versions' : ''}`, async (t) => {
    const bucket = `missing-${hasVersions}`
    const old = await oldStore(t, hasVersions)
    const long = Array.from({ length: 30 }, (_, i) => `${i}${bytes(1500, i).toString('hex')}`)
    const phantoms = Array.from({ length: 30 }, (_, i) => `phantom ${i}`)
    for (const key of long) old.put(key, 'x')
    for (const key of phantoms) old.put(key, 'x', { isPhantom: true })
    // With versions, only the older one of its two versions is missing.
    if (hasVersions) old.put(phantoms[0]!, 'y')
    for (const key of ['fine', 'late', 'deleted there']) old.put(key, 'x')
    const late = new Set(['late'])
    old.intercept = ({ method, key, query }) => {
      if (key === 'deleted there' && !query.has('tagging')) old.keys.delete(key)
      return method === 'GET' && !query.has('tagging') && late.delete(key) ? refusal(404, 'NoSuchKey') : undefined
    }
    const { code, stdout, stderr } = await importAll(bucket, old)
    assert.equal(code, 1, stdout)
    assert.match(stdout + stderr, /60 are missing here.*import-report/s)
    assert.equal((await get(bucket, 'late')).toString(), 'x')
    const keys = Object.fromEntries([
      ...long.map((key) => [key, 'impossible']),
      ...phantoms.map((key) => [key, 'unreadable']),
    ])
    assert.deepEqual(await report(bucket), { code: 1, keys })
  })

  test(`an object comes over although a client has asked for it before the old store got it${hasVersions ? ', with versions' : ''}`, async (t) => {
    const bucket = `early-${hasVersions}`
    const old = await oldStore(t, hasVersions)
    const release = holdList(old)
    await beginImport(node, bucket, old)
    await fails(get(bucket, 'a'), 'NoSuchKey', 404)
    old.put('a', 'x')
    release()
    await untilImported(node, bucket)
    assert.equal((await get(bucket, 'a')).toString(), 'x')
    assert.deepEqual(await report(bucket), { code: 0, keys: {} })
  })
}

for (const hasVersions of [false, true]) {
  test(`a request gets the same error before and after its key is copied${hasVersions ? ', with versions' : ''}`, async (t) => {
    const Bucket = `conditions-${hasVersions}`
    const s3 = node.s3({ maxAttempts: 1 })
    const copy = (Key: string, source: string) =>
      s3.send(new CopyObjectCommand({ Bucket, Key, CopySource: `${Bucket}/${source}`, IfNoneMatch: '*' }))
    async function complete(Key: string, flaw?: 'aborted' | 'wrong part'): Promise<unknown> {
      const { UploadId } = await s3.send(new CreateMultipartUploadCommand({ Bucket, Key }))
      const { ETag } = await s3.send(new UploadPartCommand({ Bucket, Key, UploadId, PartNumber: 1, Body: 'new' }))
      if (flaw === 'aborted') await s3.send(new AbortMultipartUploadCommand({ Bucket, Key, UploadId }))
      return s3.send(
        new CompleteMultipartUploadCommand({
          Bucket,
          Key,
          UploadId,
          MultipartUpload: { Parts: [{ PartNumber: 1, ETag: flaw === 'wrong part' ? hash('md5', 'other') : ETag }] },
          IfNoneMatch: '*',
        }),
      )
    }
    const customerKey = {
      'x-amz-server-side-encryption-customer-algorithm': 'AES256',
      'x-amz-server-side-encryption-customer-key': bytes(32, 1).toString('base64'),
      'x-amz-server-side-encryption-customer-key-md5': hash('md5', bytes(32, 1), 'base64'),
    }
    async function readWithKey(method: string, key: string): Promise<void> {
      const { status } = await ask(node, { method, path: `/${Bucket}/${key}`, headers: customerKey })
      if (status !== 200) throw Object.assign(new Error(), { name: String(status) })
    }
    const requests: [code: string, send: (Key: string) => Promise<unknown>][] = [
      ['NoSuchKey', (Key) => copy(Key, 'deleted')],
      ['NoSuchKey', (Key) => copy(Key, 'unknown')],
      ['PreconditionFailed', (Key) => copy(Key, 'source')],
      ['NoSuchUpload', (Key) => complete(Key, 'aborted')],
      ['InvalidPart', (Key) => complete(Key, 'wrong part')],
      ['PreconditionFailed', complete],
      ['PreconditionFailed', (Key) => s3.send(new PutObjectCommand({ Bucket, Key, Body: 'new', IfNoneMatch: '*' }))],
      ['400', (key) => readWithKey('GET', key)],
      ['400', (key) => readWithKey('HEAD', key)],
    ]
    const errors = (): Promise<string[]> =>
      Promise.all(
        requests.map(([, send], i) =>
          send(`taken/${i}`).then(
            () => 'none',
            (error: Error) => error.name,
          ),
        ),
      )
    const old = await oldStore(t, hasVersions)
    for (const content of ['old', null]) old.put('deleted', content)
    for (const key of ['source', ...requests.map((_, i) => `taken/${i}`)]) old.put(key, 'old')
    const release = holdList(old)
    await beginImport(node, Bucket, old)
    const expected = requests.map(([code]) => code)
    assert.deepEqual(await errors(), expected)
    await copy('deleted', 'source')
    await complete('unknown')
    for (const Key of ['deleted', 'unknown']) await s3.send(new DeleteObjectCommand({ Bucket, Key }))
    release()
    await untilImported(node, Bucket)
    assert.deepEqual(await errors(), expected)
    for (const i of requests.keys()) assert.equal((await get(Bucket, `taken/${i}`)).toString(), 'old')
  })
}

test('a deleted object stays hidden while its older versions are copied', async (t) => {
  const old = await oldStore(t, true)
  for (const content of ['one', 'two', null]) old.put('a', content)
  const seen: number[] = []
  old.intercept = async ({ method, key, query }) => {
    if (method === 'GET' && key === 'a' && query.has('versionId'))
      seen.push((await ask(node, { method: 'GET', path: '/hidden/a' })).status)
    return undefined
  }
  assert.equal((await importAll('hidden', old)).code, 0)
  assert.deepEqual(seen, [404, 404])
})

test('an object that changes in the old store after a client has read it here is named', async (t) => {
  const old = await oldStore(t)
  old.put('a', 'one')
  const release = holdList(old)
  await beginImport(node, 'changed', old)
  await get('changed', 'a')
  old.put('a', 'two')
  release()
  await untilImported(node, 'changed')
  assert.deepEqual(await report('changed'), { code: 1, keys: { a: 'changed' } })
})

test('before the list is read, empty pages hide nothing, and a folded path is no object', async (t) => {
  const old = await oldStore(t)
  old.put('d/r', 'x')
  const release = holdList(old)
  await beginImport(node, 'unlisted', old)
  const list = async () =>
    (
      await node.s3({ maxAttempts: 1 }).send(new ListObjectsV2Command({ Bucket: 'unlisted', MaxKeys: 10 }))
    ).Contents?.map(({ Key }) => Key)
  assert.deepEqual(await list(), ['d/r'])
  await fails(get('unlisted', 'd//r'), 'ServiceUnavailable', 503)
  release()
  await untilImported(node, 'unlisted')
  await fails(get('unlisted', 'd//r'), 'NoSuchKey', 404)
  assert.deepEqual(await list(), ['d/r'])
})

test('objects come over whose ETag ends with a number of parts, but is not made of the parts that can be read', async (t) => {
  const old = await oldStore(t)
  const [a, b, none] = [bytes(70_000, 1), bytes(500, 2), Buffer.alloc(0)]
  const etagOf = (...parts: Buffer[]): string =>
    `${hash('md5', Buffer.concat(parts.map((part) => hash('md5', part, 'buffer'))))}-${parts.length}`
  const cases = {
    'with SSE-KMS': {
      parts: { 1: a, 2: b },
      etag: etagOf(b, a),
      headers: { 'x-amz-server-side-encryption': 'aws:kms' },
    },
    'with an empty last part': { parts: { 1: a, 2: b, 3: none }, etag: etagOf(a, b, none) },
    'with a gap': { parts: { 1: a, 3: b }, etag: etagOf(a, b) },
    'from part 2 on': { parts: { 2: a, 3: b }, etag: etagOf(a, b) },
    appended: { parts: { 1: a, 2: b }, etag: etagOf(a, a) },
    'damaged once': { parts: { 1: a, 2: b }, etag: etagOf(a, b) },
  }
  const whole = Buffer.concat([a, b])
  for (const [key, more] of Object.entries(cases)) old.put(key, whole, more)
  const damaged = old.keys.get('damaged once')![0]!
  let reads = 0
  old.intercept = ({ method, key, query }) => {
    if (method === 'GET' && key === 'damaged once' && query.get('partNumber') === '2')
      damaged.parts = { 1: a, 2: reads++ === 0 ? bytes(500, 3) : b }
    return undefined
  }
  await beginImport(node, 'parts', old)
  await untilImported(node, 'parts')
  for (const [Key, { etag }] of Object.entries(cases)) {
    sameBytes(await get('parts', Key), whole, Key)
    assert.equal((await node.s3().send(new HeadObjectCommand({ Bucket: 'parts', Key }))).ETag, `"${etag}"`)
  }
  assert.deepEqual(await report('parts'), { code: 0, keys: { appended: 'unconfirmed' } })
})

test('an object with two appends comes over from another Anvil', async () => {
  await node.s3().send(new CreateBucketCommand({ Bucket: 'appends' }))
  for (const WriteOffsetBytes of [0, 2, 4])
    await node.s3().send(new PutObjectCommand({ Bucket: 'appends', Key: 'a', Body: 'ab', WriteOffsetBytes }))
  await beginImport(node, 'appends-copy', node, '--bucket', 'appends')
  assert.equal((await get('appends-copy', 'a')).toString(), 'ababab')
  await untilImported(node, 'appends-copy')
  assert.deepEqual(await versions(node.s3(), 'appends-copy').then((all) => all.length), 1)
})

test('headers keep their text, in UTF-8 and in Latin-1', async (t) => {
  const old = await oldStore(t)
  old.put('utf8', 'x', { headers: { 'content-disposition': Buffer.from('報告.pdf').toString('latin1') } })
  old.put('latin1', 'x', { headers: { 'content-disposition': 'Grüße.pdf' } })
  assert.equal((await importAll('headers', old)).code, 0)
  const nameOf = async (key: string) =>
    Buffer.from(
      (await ask(node, { method: 'HEAD', path: `/headers/${key}` })).headers['content-disposition']!,
      'latin1',
    ).toString()
  assert.deepEqual([await nameOf('utf8'), await nameOf('latin1')], ['報告.pdf', 'Grüße.pdf'])
})

test('an import does not begin if it may not read tags, unless the operator gives them up', async (t) => {
  const old = await oldStore(t)
  old.put('a', 'x', { tags: 'team=blue' })
  old.intercept = ({ query }) => (query.has('tagging') ? refusal(403, 'AccessDenied') : undefined)
  await assert.rejects(beginImport(node, 'tags', old), /refuses s3:GetObjectTagging.*--without-tags/)
  assert.equal((await importAll('tags', old, '--without-tags')).code, 0)
})

test('objects that the old store refuses delay no others, and are named, also after the import was cancelled', async (t) => {
  const old = await oldStore(t)
  const archived = Array.from({ length: 900 }, (_, i) => `archived ${i}`)
  for (const key of [...archived, 'fine']) old.put(key, 'x')
  let refused = 0
  let refusedBeforeFine = Infinity
  old.intercept = ({ key, query }) => {
    if (key === 'fine') refusedBeforeFine = Math.min(refusedBeforeFine, refused)
    return key.startsWith('archived') && !query.has('tagging')
      ? (refused++, refusal(403, 'InvalidObjectState'))
      : undefined
  }
  await beginImport(node, 'archive', old)
  await untilAwake(node, 'each object was tried', async () =>
    (await importOf(node, 'archive'))?.report.now.includes('900 could not be copied yet'),
  )
  assert.ok(refusedBeforeFine <= archived.length)
  assert.doesNotMatch(node.log(), /import of bucket archive was interrupted/)
  const keys = Object.fromEntries(archived.map((key) => [key, 'refused']))
  assert.deepEqual(await report('archive'), { code: 1, keys })
  await node.admin('bucket', 'import', 'archive', '--cancel')
  assert.deepEqual(await report('archive'), { code: 1, keys })
})

test('temporary keys work and can be renewed, and the bucket can be a part of the host name', async (t) => {
  const old = await oldStore(t)
  old.put('a', 'x')
  let token = 'first'
  old.intercept = ({ headers }) =>
    headers.host !== `tokens.localhost:${old.port}`
      ? refusal(403, 'SecondLevelDomainForbidden')
      : headers['x-amz-security-token'] === token
        ? undefined
        : refusal(400, 'ExpiredToken')
  const from = { endpoint: `http://localhost:${old.port}` }
  old.put('b', bytes(10_000, 1))
  old.put('c', 'x')
  await beginImport(node, 'tokens', from, '--virtual-host', '--session-token', token, '--write-back', '--rate', '1')
  assert.equal((await get('tokens', 'a')).toString(), 'x')
  token = 'second'
  await node.s3().send(new PutObjectCommand({ Bucket: 'tokens', Key: 'new', Body: 'x' }))
  await beginImport(node, 'tokens', from, '--virtual-host', '--session-token', token, '--rate', 'unlimited')
  await untilImported(node, 'tokens')
  await untilAwake(node, 'the old store has the new object', () => old.keys.has('new'))
  assert.equal((await get('tokens', 'c')).toString(), 'x')
})

test('an older version does not take the place of a current one that cannot be read at first', async (t) => {
  const old = await oldStore(t, true)
  old.put('a', 'one')
  const { id } = old.put('a', 'two')
  let reads = 0
  old.intercept = ({ query }) =>
    query.get('versionId') === id && reads++ === 0 ? refusal(404, 'NoSuchVersion') : undefined
  assert.equal((await importAll('late-version', old)).code, 0)
  assert.equal((await get('late-version', 'a')).toString(), 'two')
  assert.equal((await versions(node.s3(), 'late-version')).length, 2)
})

test('an object is named if the old store sends another one than it lists', async (t) => {
  const old = await oldStore(t)
  old.put('d/r', 'plain')
  old.put('d//r', 'folded')
  assert.equal((await importAll('other-bytes', old)).code, 1)
  assert.deepEqual(await report('other-bytes'), { code: 1, keys: { 'd//r': 'changed' } })
})

test('a deleted object that the old store gets again after its versions were copied is named', async (t) => {
  const old = await oldStore(t, true)
  for (const content of ['one', null]) old.put('a', content)
  const release = holdList(old)
  await beginImport(node, 'again', old)
  await fails(get('again', 'a'), 'NoSuchKey', 404)
  old.put('a', 'two')
  release()
  await untilImported(node, 'again')
  assert.deepEqual(await report('again'), { code: 1, keys: { a: 'changed' } })
})

test('only the objects with which Anvil tries a store stay behind, not others with similar keys', async (t) => {
  const old = await oldStore(t)
  for (const key of ['notes/anvil-checks-its-keys-why.txt', 'anvil-checks-its-keys-0123456789abcdef/a'])
    old.put(key, 'x')
  assert.equal((await importAll('probes', old)).code, 0)
  const { Contents = [] } = await node.s3().send(new ListObjectsV2Command({ Bucket: 'probes' }))
  assert.deepEqual(
    Contents.map(({ Key }) => Key),
    ['notes/anvil-checks-its-keys-why.txt'],
  )
})

test('new keys must be allowed to read tags, too, unless the operator gives them up then', async (t) => {
  const old = await oldStore(t)
  old.put('a', 'x', { tags: 'team=blue' })
  const release = holdList(old)
  await beginImport(node, 'renewed', old)
  const holding = old.intercept
  old.intercept = (request) => (request.query.has('tagging') ? refusal(403, 'AccessDenied') : holding(request))
  await assert.rejects(beginImport(node, 'renewed', old), /refuses s3:GetObjectTagging.*--without-tags/)
  await beginImport(node, 'renewed', old, '--without-tags')
  const tags = () => ask(node, { method: 'GET', path: '/renewed/a', query: { tagging: '' } })
  await untilAwake(node, 'the object has no tags', async () => (await tags()).status === 200)
  await beginImport(node, 'renewed', old)
  release()
  await untilImported(node, 'renewed')
  assert.deepEqual(await report('renewed'), { code: 0, keys: {} })
})

test('a bucket without versions needs no permission for the tags of versions', async (t) => {
  const old = await oldStore(t, true)
  old.put('a', 'x')
  old.intercept = ({ query }) => (query.has('versionId') ? refusal(403, 'AccessDenied') : undefined)
  await node.s3().send(new CreateBucketCommand({ Bucket: 'only-current' }))
  assert.equal((await importAll('only-current', old)).code, 0)
})

test('a second import does not begin while deletions wait to be written back, because it would undo them', async (t) => {
  const old = await oldStore(t)
  old.put('a', 'x')
  assert.equal((await importAll('twice', old, '--write-back')).code, 0)
  old.intercept = ({ headers }) =>
    headers['x-amz-security-token'] === 'new' ? undefined : refusal(400, 'ExpiredToken')
  await node.s3().send(new DeleteObjectCommand({ Bucket: 'twice', Key: 'a' }))
  await assert.rejects(beginImport(node, 'twice', old, '--session-token', 'new'), /add-destination/)
  await node.admin('bucket', 'add-destination', 'twice', '--to', old.endpoint, ...keysOf(old), '--session-token', 'new')
  await untilSent(node, 'twice')
  assert.equal(old.keys.size, 0)
})

test('an object that the old store gets again with the same bytes but other metadata is named', async (t) => {
  const old = await oldStore(t)
  old.put('a', 'x', { modifiedMs: Date.now() - 60_000 })
  const release = holdList(old)
  await beginImport(node, 'relabelled', old)
  await get('relabelled', 'a')
  old.put('a', 'x', { headers: { 'x-amz-meta-label': 'new' } })
  release()
  await untilImported(node, 'relabelled')
  assert.deepEqual(await report('relabelled'), { code: 1, keys: { a: 'changed' } })
})

test('a version that a client has deleted does not come back because an older one cannot be read', async (t) => {
  const old = await oldStore(t, true)
  old.put('a', 'one', { isPhantom: true })
  const { id: VersionId } = old.put('a', 'two')
  const release = holdList(old)
  await beginImport(node, 'half', old)
  await node.s3().send(new DeleteObjectCommand({ Bucket: 'half', Key: 'a', VersionId }))
  release()
  await untilImported(node, 'half')
  await fails(get('half', 'a'), 'NoSuchKey', 404)
  assert.deepEqual(await report('half'), { code: 1, keys: { a: 'unreadable' } })
})

test('objects come over from a store that does not say whether a checksum is made of the parts, as Garage', async (t) => {
  const old = await oldStore(t)
  const [a, b] = [bytes(70_000, 1), bytes(500, 2)]
  const ofParts = (algorithm: string, ...parts: Buffer[]): Buffer =>
    hash(algorithm, Buffer.concat(parts.map((part) => hash(algorithm, part, 'buffer'))), 'buffer')
  const etagOf = (...parts: Buffer[]): string => `${ofParts('md5', ...parts).toString('hex')}-${parts.length}`
  old.put('one part', a, {
    parts: { 1: a },
    etag: etagOf(a),
    headers: { 'x-amz-checksum-sha256': ofParts('sha256', a).toString('base64') },
  })
  old.put('two parts', Buffer.concat([a, b]), {
    parts: { 1: a, 2: b },
    etag: etagOf(a, b),
    headers: { 'x-amz-checksum-crc32': '/YdHEg==' },
  })
  await beginImport(node, 'untyped', old)
  for (const [key, { body }] of old.current()) sameBytes(await get('untyped', key), body!, key)
  await untilImported(node, 'untyped')
  assert.deepEqual(await report('untyped'), { code: 0, keys: {} })
})
