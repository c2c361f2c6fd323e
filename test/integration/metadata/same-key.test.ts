/** Mutations of one key share a batch, and leave what they would have left one after the other. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import fc from 'fast-check'
import type { ObjectRecord, PartRecord } from '../../../src/main/metadata/contract.ts'
import type { AnvilError } from '../../../src/shared/errors.ts'
import type { BucketId, PgId } from '../../../src/shared/ids.ts'
import { blobRecord, inlineRecord, startMetadata, uploadRecord, type TestMetadata } from '../../support/metadata.ts'
import { checkReferences, checkUsage } from './accounts.ts'

let t: TestMetadata
let pgId: PgId
const batches: number[] = []
before(async () => {
  t = await startMetadata({ onBatch: (rows) => batches.push(rows) })
  pgId = (await t.group()).id
})
after(() => t.stop())

const KINDS = ['put', 'inline', 'create', 'ifMatch', 'unless', 'delete', 'copy', 'tags'] as const
interface Step {
  kind: (typeof KINDS)[number]
  key: string
  etag: string
  other: string
}

const etags = fc.constantFrom('a', 'b')
/** Runs of one kind, because only those share a batch. */
const steps = fc
  .array(
    fc.tuple(
      fc.constantFrom(...KINDS),
      fc.array(fc.record({ key: fc.constantFrom('x', 'y'), etag: etags, other: etags }), {
        minLength: 2,
        maxLength: 5,
      }),
    ),
    { minLength: 2, maxLength: 5 },
  )
  .map((runs) => runs.flatMap(([kind, run]) => run.map((step): Step => ({ kind, ...step }))))

function perform(source: ObjectRecord, { kind, key, etag, other }: Step, number: number): Promise<string> {
  const { objects, versions } = t.metadata
  const { bucketId } = source
  const origin = { principalId: 'app', sourceAddress: '::1', requestId: `r${number}`, hostId: 'h' }
  const record = blobRecord(bucketId, key, pgId, { etag, size: 10_000 + number })
  const ways = {
    put: () => objects.put(record, {}, [], 'put', origin),
    inline: () => objects.put(inlineRecord(bucketId, key, 'x'.repeat(number), { etag }), {}, [], 'put', origin),
    create: () => objects.put(record, { ifNoneMatch: '*' }, [], 'put', origin),
    ifMatch: () => objects.put(record, { ifMatch: other }, [], 'put', origin),
    unless: () => objects.put(record, { ifNoneMatch: [other] }, [], 'put', origin),
    delete: async () => (await objects.delete(bucketId, key, {}, undefined, origin)).existed,
    copy: () => objects.putReference({ ...source, key }, {}, origin),
    tags: async () => (await versions.setTags(bucketId, key, undefined, { etag })) === null,
  }
  return ways[kind]().then(
    (result) => (typeof result === 'boolean' ? String(result) : `null version: ${result!.versionId === null}`),
    (error: unknown) => (error as AnvilError).kind,
  )
}

async function play(
  versioning: 'Enabled' | 'Suspended' | null,
  hasListener: boolean,
  list: Step[],
  isAtOnce: boolean,
): Promise<unknown> {
  const bucket = await t.bucket()
  if (versioning !== null) await t.metadata.buckets.setVersioning(bucket, versioning)
  const source = blobRecord(bucket, 'source', pgId, { etag: 'a' })
  await t.metadata.objects.put(source, {}, [])
  if (hasListener) await t.metadata.events.listen(bucket, 'listener')
  const results: Promise<string>[] = []
  for (const [number, step] of list.entries()) {
    results.push(perform(source, step, number))
    if (!isAtOnce) await results.at(-1)
  }
  const answers = await Promise.all(results)
  await checkReferences(t, bucket)
  await checkUsage(t, bucket)
  return { answers, ...(await contentsOf(bucket)) }
}

async function contentsOf(bucket: BucketId): Promise<object> {
  const rows = (text: string) => t.sql(text, [bucket])
  const columns = 'key, size, etag, tags, version_id IS NULL'
  return {
    current: await rows(`SELECT ${columns} FROM objects WHERE bucket_id = $1 ORDER BY key`),
    older: await rows(
      `SELECT ${columns}, delete_marker FROM object_versions WHERE bucket_id = $1 ORDER BY key, sequence`,
    ),
    events: await rows('SELECT key, kind, size, etag, origin FROM events WHERE bucket_id = $1 ORDER BY key, event_id'),
    garbage: await rows(
      'SELECT size FROM gc_queue JOIN blobs USING (bucket_id, blob_id) WHERE bucket_id = $1 ORDER BY 1',
    ),
  }
}

for (const versioning of [null, 'Enabled', 'Suspended'] as const) {
  test(`at once or in turn, the same answers, versions, events and garbage: versioning ${versioning}`, () =>
    fc.assert(
      fc.asyncProperty(steps, fc.boolean(), async (list, hasListener) =>
        assert.deepEqual(
          await play(versioning, hasListener, list, true),
          await play(versioning, hasListener, list, false),
        ),
      ),
      { numRuns: versioning === null ? 60 : 20 },
    ))
}

test('16 writers of one key share one batch, and the last one wins', async () => {
  const bucket = await t.bucket()
  batches.length = 0
  const records = Array.from({ length: 16 }, (_, i) => blobRecord(bucket, 'hot', pgId, { etag: `e${i}` }))
  await Promise.all(records.map((record) => t.metadata.objects.put(record, {}, [])))
  assert.deepEqual(batches, [16])
  assert.equal((await t.metadata.objects.head(bucket, 'hot'))?.etag, 'e15')
  await checkReferences(t, bucket)
})

test('a row that Postgres refuses fails alone, and the others of its key keep their order', async () => {
  const bucket = await t.bucket()
  await t.metadata.buckets.setVersioning(bucket, 'Enabled')
  const taken = blobRecord(bucket, 'other', pgId)
  await t.metadata.objects.put(taken, {}, [])
  const records = [0, 1, 2, 3, 4].map((i) => ({
    ...(i === 2 ? taken : blobRecord(bucket, 'hot', pgId)),
    key: 'hot',
    etag: `e${i}`,
  }))
  const settled = await Promise.allSettled(records.map((record) => t.metadata.objects.put(record, {}, [])))
  assert.deepEqual(
    settled.map(({ status }) => status === 'fulfilled'),
    [true, true, false, true, true],
  )
  const older = await t.sql('SELECT etag FROM object_versions WHERE bucket_id = $1 ORDER BY sequence', [bucket])
  assert.deepEqual(older.flat(), ['e3', 'e1', 'e0'])
  await checkReferences(t, bucket)
})

test('of the parts with one number the last stays, and of two Completes of an upload one is the repeat', async () => {
  const bucket = await t.bucket()
  const upload = uploadRecord(bucket, 'film')
  const { uploadId } = upload
  await t.metadata.uploads.create(upload)
  const parts = [0, 1, 2].map((i): PartRecord => {
    const { size, body } = blobRecord(bucket, '', pgId)
    return { partNumber: 1, size, etag: `e${i}`, checksum: null, modifiedMs: 0, body: body as PartRecord['body'] }
  })
  await Promise.all(parts.map((part) => t.metadata.uploads.putPart(bucket, uploadId, part, [])))
  const complete = () =>
    t.metadata.uploads.complete({
      bucketId: bucket,
      uploadId,
      key: 'film',
      parts: [{ partNumber: 1, etag: 'e2' }],
      condition: { ifNoneMatch: '*' },
      assemble: () => ({ size: parts[2]!.size, etag: 'whole', checksum: null }),
    })
  const outcomes = await Promise.all([complete(), complete()])
  assert.equal(outcomes.filter(({ repeated }) => repeated).length, 1)
  await checkReferences(t, bucket)
  await checkUsage(t, bucket)
})
