/** Deleting many objects of many parts must not take longer than a statement may, or delay others. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import type { BucketId, PgId } from '../../../src/shared/ids.ts'
import { blobRecord, openTransaction, startMetadata, type TestMetadata } from '../../support/metadata.ts'

const OBJECTS = 1000
/** S3 allows 10,000. `ANVIL_TEST_PARTS=5000` takes minutes. */
const PARTS = Number(process.env['ANVIL_TEST_PARTS'] ?? 50)

let t: TestMetadata
before(async () => (t = await startMetadata()))
after(() => t.stop())

/** Completed multipart objects `0` to OBJECTS - 1. */
async function multipartObjects(bucket: BucketId, pgId: PgId): Promise<void> {
  const blobOf = `('01900000-0000-7000-' || lpad(to_hex(o), 4, '0') || '-' || lpad(to_hex(p), 12, '0'))::uuid`
  const uploadOf = `('01900000-0000-7000-8000-' || lpad(to_hex(o), 12, '0'))::uuid`
  const objects = `generate_series(0, ${OBJECTS - 1}) AS o`
  const parts = `${objects}, generate_series(1, ${PARTS}) AS p`
  await t.sql(
    `INSERT INTO objects (bucket_id, size, modified_ms, content_id, part_count, body, encrypted, key, etag)
    SELECT $1, 1, 0, ${uploadOf}, ${PARTS}, 2, false, o, 'e' FROM ${objects}`,
    [bucket],
  )
  await t.sql(
    `INSERT INTO manifests (bucket_id, upload_id, size, part_count, refs) SELECT $1, ${uploadOf}, 1, ${PARTS}, 1
     FROM ${objects}`,
    [bucket],
  )
  await t.sql(
    `INSERT INTO parts (
       bucket_id, upload_id, part_number, size, modified_ms, start, body, blob_id, pg_id, stripe_bytes, encrypted, etag
     )
    SELECT $1, ${uploadOf}, p, 1, 0, p, 1, ${blobOf}, $2, 65536, false, 'e' FROM ${parts}`,
    [bucket, pgId],
  )
  await t.sql(
    `INSERT INTO blobs (bucket_id, blob_id, pg_id, size, stripe_bytes, encrypted, refs)
    SELECT $1, ${blobOf}, $2, 1, 65536, false, 1 FROM ${parts}`,
    [bucket, pgId],
  )
}

test('a thousand objects of many parts are deleted as fast as others, and no other tenant waits for them', async () => {
  const [bucket, others] = [await t.bucket(), await t.bucket()]
  const pg = await t.group()
  await multipartObjects(bucket, pg.id)
  await t.metadata.objects.put(blobRecord(others, 'k', pg.id), {}, [])
  // a statement may take 450 ms
  const node = await t.another({ answerTimeoutMs: 500, waitMs: 3000 })
  const keys = Array.from({ length: OBJECTS }, (_, i) => ({ key: String(i) }))
  const [deleted, theirs] = await Promise.all([
    node.objects.deleteMany(bucket, keys),
    node.objects.delete(others, 'k', {}),
  ])
  assert.deepEqual(theirs, { existed: true })
  assert.deepEqual(
    deleted,
    keys.map(() => ({ existed: true })),
  )

  assert.equal((await node.counts()).garbage, OBJECTS * PARTS + 1)
  while (await t.metadata.manifests.releaseParts());
  assert.deepEqual(await t.sql('SELECT count(*)::int4, min(refs), max(refs) FROM blobs'), [[OBJECTS * PARTS + 1, 0, 0]])
  assert.deepEqual(await t.sql('SELECT count(*)::int4 FROM gc_queue'), [[OBJECTS * PARTS + 1]])
  await t.metadata.tidy()
  assert.deepEqual(await t.sql('SELECT 1 FROM parts UNION ALL SELECT 1 FROM manifests'), [])
})

test('a locked key delays no writes of other keys', async () => {
  const [bucket, others] = [await t.bucket(), await t.bucket()]
  const pg = await t.group()
  await t.metadata.objects.put(blobRecord(bucket, 'k', pg.id), {}, [])
  const node = await t.another({ answerTimeoutMs: 200, waitMs: 5000 })
  const holder = await openTransaction(t, `SELECT 1 FROM objects WHERE bucket_id = ${bucket} FOR UPDATE`)
  const locked = node.objects.put(blobRecord(bucket, 'k', pg.id), {}, [])
  await Promise.all(Array.from({ length: 100 }, (_, i) => node.objects.put(blobRecord(others, `k${i}`, pg.id), {}, [])))
  await holder.end('ROLLBACK')
  await locked
})
