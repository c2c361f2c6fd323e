/** Frequent requests share their lookups and their commits, and check under the lock what they have read without it. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import type { CompleteRequest, PartRecord, ReadRange, UploadRecord } from '../../../src/main/metadata/contract.ts'
import type { BucketId, PgId } from '../../../src/shared/ids.ts'
import {
  blobRecord,
  contentOf,
  inlineRecord,
  openTransaction,
  startMetadata,
  uploadRecord,
  type TestMetadata,
} from '../../support/metadata.ts'
import { BATCH_MARKS, startFaultProxy } from '../../support/servers/fault-proxy.ts'
import { until } from '../../support/until.ts'
import { checkReferences, checkUsage } from './accounts.ts'

let t: TestMetadata
let pgId: PgId
let roundTrips = 0
const ways: unknown[] = []
before(async () => {
  t = await startMetadata({ onRoundTrip: () => roundTrips++, onBatch: (_rows, _ms, way) => ways.push(way) })
  pgId = (await t.group()).id
})
after(() => t.stop())

async function tripsOf(work: () => Promise<unknown>): Promise<number> {
  const before = roundTrips
  await work()
  return roundTrips - before
}
const eight = <Result>(work: (i: number) => Promise<Result>) => Promise.all([0, 1, 2, 3, 4, 5, 6, 7].map(work))

function partOf(bucket: BucketId, partNumber: number, size = 100_000): PartRecord {
  const { body } = size > 100 ? blobRecord(bucket, '', pgId, { size }) : inlineRecord(bucket, '', 'x'.repeat(size))
  const checksum = { algorithm: 'crc32' as const, value: 'AAAAAA==' }
  return { partNumber, size, etag: `e${partNumber}`, checksum, modifiedMs: 0, body: body as PartRecord['body'] }
}

const completion = ({ bucketId, uploadId, key }: UploadRecord, parts: PartRecord[]): CompleteRequest => ({
  bucketId,
  uploadId,
  key,
  parts: parts.map(({ partNumber, etag }) => ({ partNumber, etag })),
  condition: {},
  assemble: (_, stored) => ({ size: stored.reduce((sum, { size }) => sum + size, 0), etag: 'whole', checksum: null }),
})

async function uploadOf(bucket: BucketId, key: string, parts: PartRecord[]): Promise<UploadRecord> {
  const upload = uploadRecord(bucket, key)
  await t.metadata.uploads.create(upload)
  await Promise.all(parts.map((part) => t.metadata.uploads.putPart(bucket, upload.uploadId, part, [])))
  return upload
}

const untilSomebodyWaits = () =>
  until('a statement waits for a lock', async () => (await t.sql('SELECT FROM pg_locks WHERE NOT granted')).length > 0)

for (const hasVersions of [false, true]) {
  test(`eight requests of a kind cost what one costs, ${hasVersions ? 'with' : 'without'} versions`, async () => {
    const { objects, uploads, versions } = t.metadata
    const bucket = await t.bucket()
    if (hasVersions) await t.metadata.buckets.setVersioning(bucket, 'Enabled')
    const source = blobRecord(bucket, 'source', pgId)
    await objects.put(source, {}, [])
    const all = await eight(async (i) => uploadRecord(bucket, `upload${i}`))
    const parts = await eight(async () => partOf(bucket, 1))
    const selfCopy = (i: number) =>
      objects.copyOntoItself({ bucketId: bucket, key: `copy${i}`, condition: {}, copyOf: (record) => record })
    const counts = {
      create: await tripsOf(() => eight((i) => uploads.create(all[i]!, 100))),
      lookUp: await tripsOf(() => eight((i) => uploads.get(bucket, `upload${i}`, all[i]!.uploadId))),
      part: await tripsOf(() => eight((i) => uploads.putPart(bucket, all[i]!.uploadId, parts[i]!, []))),
      wayOfParts: ways.at(-1),
      oneComplete: await tripsOf(() => uploads.complete(completion(all[0]!, [parts[0]!]))),
      copy: await tripsOf(() => eight((i) => objects.putReference({ ...source, key: `copy${i}` }, {}))),
      selfCopy: await tripsOf(() => eight(selfCopy)),
      tags: await tripsOf(() => eight((i) => versions.setTags(bucket, `copy${i}`, undefined, { a: 'b' }))),
      range: await tripsOf(() => eight((i) => objects.get(bucket, 'upload0', { kind: 'bytes', first: i, last: 9 }))),
    }
    assert.deepEqual(counts, {
      create: 1,
      lookUp: 1,
      part: 1,
      wayOfParts: 'copy',
      oneComplete: 3,
      copy: 1,
      selfCopy: 2,
      tags: 1,
      range: 1,
    })
    await checkReferences(t, bucket)
    await checkUsage(t, bucket)
  })
}

test('parts are the same rows by COPY and as an array, also with missing shards', async () => {
  const bucket = await t.bucket()
  const parts = () => [partOf(bucket, 1), partOf(bucket, 2, 5)]
  const rowsOf = async (isAtOnce: boolean) => {
    const { uploadId } = await uploadOf(bucket, 'k', [])
    const sent: Promise<void>[] = []
    for (const part of parts()) {
      const missing = part.body.kind === 'blob' ? [{ ...part.body.blob, index: 2 }] : []
      sent.push(t.metadata.uploads.putPart(bucket, uploadId, part, missing, true))
      if (!isAtOnce) await sent.at(-1)
    }
    await Promise.all(sent)
    assert.equal(ways.at(-1), isAtOnce ? 'copy' : 'array')
    return t.sql(
      `SELECT to_jsonb(p) - 'upload_id' - 'blob_id' - 'modified_ms', p.modified_ms > 0, to_jsonb(b) - 'blob_id', r.shard_index
       FROM parts p LEFT JOIN blobs b USING (bucket_id, blob_id) LEFT JOIN repair_queue r USING (bucket_id, blob_id)
       WHERE upload_id = $1 ORDER BY part_number`,
      [uploadId],
    )
  }
  const copied = await rowsOf(true)
  assert.deepEqual(copied, await rowsOf(false))
  assert.equal(copied[0]![3], 2)
})

test('in one batch, only the part of an aborted upload and the uploads above the limit are refused', async () => {
  const { uploads } = t.metadata
  const bucket = await t.bucket()
  const [gone, running] = [await uploadOf(bucket, 'gone', []), await uploadOf(bucket, 'running', [])]
  await uploads.abort(bucket, 'gone', gone.uploadId)
  const kinds = async (all: Promise<unknown>[]) =>
    (await Promise.allSettled(all)).map((one) => (one.status === 'fulfilled' ? 'done' : one.reason.kind))
  const parts = [gone, running].map(({ uploadId }) => uploads.putPart(bucket, uploadId, partOf(bucket, 1), []))
  assert.deepEqual(await kinds(parts), ['NoSuchUpload', 'done'])
  const created = [1, 2, 3].map(() => uploads.create(uploadRecord(bucket, 'more'), 3))
  assert.deepEqual(await kinds(created), ['done', 'done', 'TooManyUploads'])
  await checkReferences(t, bucket)
})

test('a range comes with its first parts', async () => {
  const bucket = await t.bucket()
  const parts = [1, 2, 4, 5, 6, 7].map((number) => partOf(bucket, number, number === 7 ? 10 : 1000))
  const upload = await uploadOf(bucket, 'a b /c', parts)
  await t.metadata.uploads.complete(completion(upload, parts))
  const stored = await t.metadata.parts.list(bucket, upload.uploadId, 0, 10)
  const cases: [ReadRange, number[]][] = [
    [{ kind: 'bytes', first: 0, last: 999 }, [1]],
    [{ kind: 'bytes', first: 999, last: 1000 }, [1, 2]],
    [{ kind: 'bytes', first: 1500, last: null }, [2, 4, 5, 6]],
    [{ kind: 'bytes', first: 4999, last: 1e30 }, [6, 7]],
    [{ kind: 'suffix', length: 10 }, [7]],
    [{ kind: 'suffix', length: 1e30 }, [1, 2, 4, 5]],
    [{ kind: 'part', partNumber: 4 }, [4]],
    [{ kind: 'part', partNumber: 3 }, []],
  ]
  for (const [range, numbers] of cases) {
    const { body, key } = (await t.metadata.objects.get(bucket, upload.key, range))!
    assert.ok(body.kind === 'parts' && key === upload.key)
    const expected = stored.filter(({ partNumber }) => numbers.includes(partNumber))
    assert.deepEqual(body.knownParts ?? [], expected, JSON.stringify(range))
  }
  assert.equal(await t.metadata.objects.get(bucket, 'absent', cases[0]![0]), null)
})

test('a part that is replaced after Complete has read it is not taken for the listed one', async () => {
  const bucket = await t.bucket()
  const part = partOf(bucket, 1, 5)
  const upload = await uploadOf(bucket, 'k', [part])
  const other = await openTransaction(
    t,
    `SELECT FROM uploads WHERE upload_id = '${upload.uploadId}' FOR KEY SHARE`,
    `UPDATE parts SET blob_id = gen_random_uuid(), etag = 'other' WHERE upload_id = '${upload.uploadId}'`,
  )
  const completing = assert.rejects(t.metadata.uploads.complete(completion(upload, [part])), { kind: 'InvalidPart' })
  await untilSomebodyWaits()
  await other.end('COMMIT')
  await completing
})

test('Complete takes the attributes that the upload has under the lock', async () => {
  const bucket = await t.bucket()
  const part = partOf(bucket, 1)
  const upload = await uploadOf(bucket, 'k', [part])
  const other = await openTransaction(
    t,
    `UPDATE uploads SET attributes = '{"u":{"key":"new"}}' WHERE upload_id = '${upload.uploadId}'`,
  )
  const completing = t.metadata.uploads.complete(completion(upload, [part]))
  await untilSomebodyWaits()
  await other.end('COMMIT')
  await completing
  assert.deepEqual((await t.metadata.objects.head(bucket, 'k'))?.userMetadata, { key: 'new' })
})

test('a source that loses its last reference while its copy waits refuses that copy alone', async () => {
  const bucket = await t.bucket()
  const sources = ['gone', 'stays'].map((key) => blobRecord(bucket, key, pgId))
  for (const source of sources) await t.metadata.objects.put(source, {}, [])
  const other = await openTransaction(t, `UPDATE blobs SET refs = 0 WHERE blob_id = '${contentOf(sources[0]!)}'`)
  const copies = sources.map((source) => t.metadata.objects.putReference({ ...source, key: `${source.key} 2` }, {}))
  await untilSomebodyWaits()
  await other.end('COMMIT')
  assert.deepEqual(
    (await Promise.all(copies)).map((outcome) => outcome !== null),
    [false, true],
  )
  const refs = await t.sql('SELECT refs FROM blobs WHERE bucket_id = $1 ORDER BY refs', [bucket])
  assert.deepEqual(refs.flat(), [0, 2])
  assert.equal(await t.metadata.objects.head(bucket, 'gone 2'), null)
})

test('copies of an object onto itself at the same time lose no change', async () => {
  const bucket = await t.bucket()
  await t.metadata.objects.put(blobRecord(bucket, 'k', pgId), {}, [])
  await eight((i) =>
    t.metadata.objects.copyOntoItself({
      bucketId: bucket,
      key: 'k',
      condition: {},
      copyOf: (record) => ({ ...record, tags: { ...record.tags, [i]: 'set' } }),
    }),
  )
  assert.equal(Object.keys((await t.metadata.objects.head(bucket, 'k'))!.tags).length, 8)
  await checkReferences(t, bucket)
})

test('a copy and a change of tags whose responses are lost happen once, and know their version', async (context) => {
  const proxy = await startFaultProxy(t.postgres.config)
  context.after(() => proxy.close())
  const faulty = await t.another({ connection: proxy.config })
  const bucket = await t.bucket()
  await t.metadata.buckets.setVersioning(bucket, 'Enabled')
  const source = blobRecord(bucket, 'source', pgId)
  await faulty.objects.put(source, {}, [])
  let [lost, sender] = [0, null as unknown]
  proxy.fault = ({ direction, connection, chunk }) => {
    if (direction === 'to-server' && chunk.includes(BATCH_MARKS.array)) sender = connection
    if (direction === 'to-server' || connection !== sender) return 'pass'
    lost++
    return { cutAfter: 0 }
  }
  const { versionId } = (await faulty.objects.putReference({ ...source, key: 'copy' }, {}))!
  assert.equal(await faulty.versions.setTags(bucket, 'copy', undefined, { a: 'b' }), versionId)
  assert.equal(lost, 2)
  await faulty.close()
  await checkReferences(t, bucket)
})

test('a copy of an object onto itself gets its turn among steady writers of the key', async () => {
  for (const hasVersions of [false, true]) {
    const bucket = await t.bucket()
    if (hasVersions) await t.metadata.buckets.setVersioning(bucket, 'Enabled')
    const put = () => t.metadata.objects.put(blobRecord(bucket, 'k', pgId), {}, [])
    await put()
    const puts: Promise<unknown>[] = []
    const copied = await t.metadata.objects.copyOntoItself({
      bucketId: bucket,
      key: 'k',
      condition: {},
      copyOf(record) {
        // After each read, another writer is ahead of the copy.
        puts.push(put())
        return record
      },
    })
    assert.equal(copied?.versionId !== null, hasVersions)
    assert.equal((await Promise.all(puts)).length, 2)
    await checkReferences(t, bucket)
    await checkUsage(t, bucket)
  }
})

test('parts of a locked upload hold up no other write, and are written when the lock is gone', async () => {
  const bucket = await t.bucket()
  const [locked, free] = [await uploadOf(bucket, 'locked', []), await uploadOf(bucket, 'free', [])]
  const other = await openTransaction(t, `SELECT FROM uploads WHERE upload_id = '${locked.uploadId}' FOR UPDATE`)
  const putPart = ({ uploadId }: UploadRecord) => t.metadata.uploads.putPart(bucket, uploadId, partOf(bucket, 1), [])
  const waiting = putPart(locked)
  ways.length = 0
  await putPart(free)
  assert.ok(!ways.includes(null), 'no batch has failed')
  assert.deepEqual((await t.metadata.uploads.listParts(bucket, locked.uploadId, 0, 10)).parts, [])
  await other.end('COMMIT')
  await waiting
  await checkReferences(t, bucket)
})
