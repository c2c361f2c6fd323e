/** A request reads no more rows in a large bucket than in a small one, and the limit of uploads holds without a count. */
// @set safety
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import type { ObjectMetadata, UploadRecord } from '../../../src/main/metadata/contract.ts'
import { migrate, MIGRATIONS, migrationNames } from '../../../src/main/postgres/migrate.ts'
import { withClient } from '../../../src/main/postgres/connection.ts'
import type { BucketId } from '../../../src/shared/ids.ts'
import {
  inlineRecord,
  openTransaction,
  startMetadata,
  type TestMetadata,
  uploadRecord,
} from '../../support/metadata.ts'
import { until } from '../../support/until.ts'

const MANY = 3000

let t: TestMetadata
before(async () => (t = await startMetadata({}, { settings: { autovacuum: 'off' } })))
after(() => t.stop())

/** As a node does that knows nothing of the counter. */
const addUploads = (bucket: number, count: number): string =>
  `INSERT INTO uploads (bucket_id, upload_id, started_ms, key, initiator)
   SELECT ${bucket}, gen_random_uuid(), 0, 'many/' || i, '' FROM generate_series(1, ${count}) AS i`

async function complete({ uploads }: ObjectMetadata, { bucketId, uploadId, key }: UploadRecord): Promise<void> {
  const { body } = inlineRecord(bucketId, key, 'x')
  assert(body.kind === 'inline')
  const part = { partNumber: 1, size: 1, etag: 'e', checksum: null, modifiedMs: 0, body }
  await uploads.putPart(bucketId, uploadId, part, [])
  const assemble = () => ({ size: 1, etag: 'whole', checksum: null })
  await uploads.complete({ bucketId, uploadId, key, parts: [{ partNumber: 1, etag: 'e' }], condition: {}, assemble })
}

/** Runs `work` on a node of its own, and waits until its connections have ended. They report their reads only then. */
async function onNewNode(work: (node: ObjectMetadata) => Promise<void>): Promise<void> {
  const node = await t.another({ connection: { ...t.postgres.config, application_name: 'counted' } })
  try {
    await work(node)
  } finally {
    await node.close()
  }
  const running = `SELECT FROM pg_stat_activity WHERE application_name = 'counted'`
  await until('its connections have ended', async () => (await t.sql(running)).length === 0)
}

/** The rows and index entries that Postgres reads for `work`, by table. */
async function rowsRead(work: (node: ObjectMetadata) => Promise<void>): Promise<Record<string, number>> {
  await t.sql('SELECT pg_stat_reset()')
  await onNewNode(work)
  const rows = await t.sql<[string, number]>(
    `SELECT relname, (seq_tup_read + (SELECT coalesce(sum(idx_tup_read), 0) FROM pg_stat_user_indexes AS i
       WHERE i.relid = t.relid))::int4 FROM pg_stat_user_tables AS t`,
  )
  return Object.fromEntries(rows)
}

async function largeBucket(hasVersions: boolean): Promise<BucketId> {
  const bucket = await t.bucket()
  // The planner knows only the earlier buckets.
  await t.sql('ANALYZE objects, object_versions, uploads')
  await onNewNode(async ({ buckets, objects }) => {
    if (hasVersions) await buckets.setVersioning(bucket, 'Enabled')
    const putAll = () =>
      Promise.all(Array.from({ length: MANY }, (_, i) => objects.put(inlineRecord(bucket, `many/${i}`), {}, [])))
    await putAll()
    if (hasVersions) await putAll()
  })
  await t.sql(addUploads(bucket, MANY))
  return bucket
}

for (const hasVersions of [false, true]) {
  test(`requests read few rows of a large bucket ${hasVersions ? 'with' : 'without'} versions`, async () => {
    const bucketId = await largeBucket(hasVersions)
    const read = await rowsRead(async (node) => {
      const { objects, versions, uploads, buckets } = node
      const [done, aborted] = [uploadRecord(bucketId, 'done'), uploadRecord(bucketId, 'aborted')]
      for (const upload of [done, aborted]) await uploads.create(upload, 100_000)
      await uploads.listParts(bucketId, done.uploadId, 0, 10)
      await complete(node, done)
      await uploads.abort(bucketId, aborted.key, aborted.uploadId)
      await objects.put(inlineRecord(bucketId, 'many/1'), {}, [])
      await objects.putReference({ ...(await objects.get(bucketId, 'done'))!, key: 'copy' }, {})
      await versions.setTags(bucketId, 'many/2', undefined, { a: 'b' })
      await objects.delete(bucketId, 'many/3', {})
      for (const [prefix, delimiter] of [
        ['', ''],
        ['', '/'],
        ['many/', '/'],
      ] as const) {
        const page = { bucketId, prefix, delimiter, limit: 10 }
        await objects.list({ ...page, after: '' })
        await versions.list({ ...page, keyAfter: '' })
        await uploads.list({ ...page, keyAfter: '', uploadIdAfter: '' })
      }
      await assert.rejects(buckets.beginDelete(bucketId), { kind: 'BucketNotEmpty' })
    })
    assert.ok(read['uploads']! > 0, 'the reads were counted')
    assert.deepEqual(
      Object.entries(read).filter(([, rows]) => rows > MANY / 2),
      [],
    )
  })
}

test('the limit of uploads counts those of all writers, and each end of an upload makes room', async () => {
  const { uploads } = t.metadata
  const bucket = await t.bucket()
  const create = async (): Promise<UploadRecord> => {
    const upload = uploadRecord(bucket, 'key')
    await uploads.create(upload, 5)
    return upload
  }
  const isFull = () => assert.rejects(create(), { kind: 'TooManyUploads' })
  const first = await create()
  // A transaction that has changed the count holds up no other.
  const slow = await openTransaction(t, addUploads(bucket, 3))
  const second = await create()
  await slow.end('COMMIT')
  await isFull()
  await uploads.abort(bucket, first.key, first.uploadId)
  await complete(t.metadata, second)
  await Promise.all([create(), create()])
  await isFull()
  await t.sql('DELETE FROM uploads WHERE bucket_id = $1 AND started_ms = 0', [bucket])
  await Promise.all([create(), create(), create()])
  await isFull()
})

test('the uploads from before the upgrade are counted', async () => {
  await t.sql('CREATE DATABASE older')
  const config = { ...t.postgres.config, database: 'older' }
  const earlier = migrationNames(MIGRATIONS.regional).findIndex((name) => name.endsWith('_upload_counts'))
  await migrate(config, MIGRATIONS.regional, undefined, earlier)
  await withClient(config, async (client) => {
    await client.query(`${addUploads(1, 3)}; ${addUploads(2, 1)}`)
    await migrate(config, MIGRATIONS.regional)
    const { rows } = await client.query('SELECT uploads::int4 FROM upload_counts ORDER BY bucket_id')
    assert.deepEqual(rows, [{ uploads: 3 }, { uploads: 1 }])
  })
})
