/** What the database says of the space, when the garbage queue is too long to read. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { startMetadata } from '../../support/metadata.ts'

const BLOBS = 40_000
const SIZE = 1_000_000

test('a long garbage queue is estimated from a sample', async (context) => {
  const t = await startMetadata()
  context.after(() => t.stop())
  const [bucket, { id }] = [await t.bucket(), await t.group()]
  assert.equal((await t.metadata.space.shards()).deletedBytes, 0)
  await t.sql(
    `WITH made AS (
       INSERT INTO blobs (bucket_id, blob_id, pg_id, size, stripe_bytes, refs, encrypted)
       SELECT $1, gen_random_uuid(), $2, ${SIZE}, ${SIZE}, 0, false FROM generate_series(1, ${BLOBS})
       RETURNING bucket_id, blob_id
     ) INSERT INTO gc_queue (bucket_id, blob_id, deleted_ms, dropped_by)
       SELECT bucket_id, blob_id, 7, pg_current_xact_id() FROM made`,
    [bucket, id],
  )
  await t.sql(`UPDATE placement_group_sizes SET bytes = ${4 * BLOBS * SIZE}`)

  const { objectBytes, parityBytes, deletedBytes, lastDeletedMs } = await t.metadata.space.shards()
  const share = deletedBytes / (1.5 * BLOBS * SIZE)
  assert.ok(Math.abs(share - 1) < 0.02, `${share} of the true figure`)
  assert.ok(Math.abs(objectBytes + parityBytes + deletedBytes - 1.5 * 4 * BLOBS * SIZE) < 10, 'the sum is exact')
  assert.equal(lastDeletedMs, 7)
})
