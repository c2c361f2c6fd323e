/** Object Lock is decided by the row of the version, under its lock and by the database's clock. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import type { DefaultRetention, ObjectRecord } from '../../../src/main/metadata/contract.ts'
import type { BucketId, VersionId } from '../../../src/shared/ids.ts'
import { inlineRecord, openTransaction, startMetadata, type TestMetadata } from '../../support/metadata.ts'
import { until } from '../../support/until.ts'

let t: TestMetadata
before(async () => (t = await startMetadata()))
after(() => t.stop())

async function lockedBucket(retention: DefaultRetention | null = null): Promise<BucketId> {
  const bucket = await t.bucket()
  await t.metadata.buckets.setVersioning(bucket, 'Enabled')
  await t.metadata.buckets.setObjectLock(bucket, retention)
  return bucket
}
const put = async (bucket: BucketId, more: Partial<ObjectRecord> = {}): Promise<VersionId> =>
  (await t.metadata.objects.put(inlineRecord(bucket, 'k', 'x', more), {}, [])).versionId!
const remove = (bucket: BucketId, id: VersionId, bypassGovernance = false) =>
  t.metadata.objects.delete(bucket, 'k', {}, { id, bypassGovernance })
const LOCKED = { kind: 'ObjectLocked' }

test('a lock that arrives during a delete keeps the version', async () => {
  const bucket = await lockedBucket()
  for (const isCurrent of [true, false]) {
    const id = await put(bucket)
    if (!isCurrent) await put(bucket)
    // The delete waits for the key, while the lock is set by somebody who has it.
    const holder = await openTransaction(t, `SELECT pg_advisory_xact_lock(${bucket}, hashtext('k'))`)
    const removal = assert.rejects(remove(bucket, id, true), LOCKED)
    await until(
      'the delete waits',
      async () => (await t.sql(`SELECT 1 FROM pg_locks WHERE locktype = 'advisory' AND NOT granted`)).length > 0,
    )
    await t.sql(
      `UPDATE ${isCurrent ? 'objects' : 'object_versions'} SET legal_hold = true
       WHERE bucket_id = $1 AND version_id = $2`,
      [bucket, id],
    )
    await holder.end('COMMIT')
    await removal
  }
})

test('retention ends by the clock of the database', async () => {
  const bucket = await lockedBucket()
  const [now] = await t.sql<[number]>('SELECT (extract(epoch FROM now()) * 1000)::float8')
  const id = await put(bucket, { retention: { mode: 'COMPLIANCE', untilMs: Math.floor(now![0]) + 1500 } })
  await assert.rejects(remove(bucket, id, true), LOCKED)
  await until('the retention ends', () =>
    remove(bucket, id).then(
      ({ existed }) => existed,
      () => false,
    ),
  )
})

test('the bucket locks versions that bring no retention', async () => {
  const bucket = await lockedBucket({ mode: 'GOVERNANCE', days: null, years: 1 })
  const id = await put(bucket)
  const { retention, modifiedMs } = (await t.metadata.objects.head(bucket, 'k'))!
  assert.deepEqual(retention, { mode: 'GOVERNANCE', untilMs: modifiedMs + 365 * 86_400_000 })
  await assert.rejects(remove(bucket, id), LOCKED)
  // Delete markers are not locked, and hide locked versions like any other.
  const { version } = await t.metadata.objects.delete(bucket, 'k', {})
  assert.equal(await t.metadata.objects.head(bucket, 'k'), null)
  await remove(bucket, version!.id!)
  await remove(bucket, id, true)
})

test('versioning of a locked bucket is never suspended', async () => {
  const bucket = await lockedBucket()
  await assert.rejects(t.metadata.buckets.setVersioning(bucket, 'Suspended'), { kind: 'InvalidBucketState' })
  assert.deepEqual(await t.metadata.buckets.versions(bucket), {
    versioning: 'Enabled',
    objectLock: true,
    defaultRetention: null,
  })
  await assert.rejects(t.metadata.buckets.setObjectLock(await t.bucket(), null), { kind: 'InvalidBucketState' })
})
