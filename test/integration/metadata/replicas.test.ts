/**
 * Two buckets that replicate to each other end with the same versions, whatever the order and however often replicas
 * arrive (rule `newest-replica`).
 */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import type { ObjectMetadata } from '../../../src/main/metadata/contract.ts'
import { newVersionId, type BucketId } from '../../../src/shared/ids.ts'
import { blobRecord, inlineRecord, startMetadata, type TestMetadata } from '../../support/metadata.ts'
import { checkReferences, checkUsage } from './accounts.ts'

let t: TestMetadata
before(async () => (t = await startMetadata()))
after(() => t.stop())

const LEASE_MS = 60_000
const KEYS = Array.from({ length: 12 }, (_, i) => `key ${i}`)
const ROUNDS = 15

async function versioned(): Promise<BucketId> {
  const bucket = await t.bucket()
  await t.metadata.buckets.setVersioning(bucket, 'Enabled')
  return bucket
}

/** Sends the changes of a bucket to the other one, each of them twice. @returns how many were sent */
async function exchange(
  metadata: ObjectMetadata,
  from: BucketId,
  to: BucketId,
  pgId: Parameters<typeof blobRecord>[2],
): Promise<number> {
  const batch = await metadata.events.take(`replicate/${from}`, 'worker', 1000, LEASE_MS)
  if (batch === null) return 0
  const own = batch.events.filter(({ origin }) => origin?.isReplica !== true)
  const origin = { principalId: 'a', sourceAddress: 'b', requestId: 'c', hostId: 'd', isReplica: true } as const
  for (const keys of Map.groupBy(own, ({ key }) => key).values()) {
    for (const { kind, key, versionId, timeMs } of [...keys, keys[0]!]) {
      const version = (await metadata.versions.head(from, key, versionId))!
      const name = { bucketId: to, key, versionId, modifiedMs: version.modifiedMs }
      const isMarker = 'deleteMarker' in version
      assert.equal(isMarker, kind === 'deleteMarker')
      assert.equal(timeMs, version.modifiedMs)
      const more = isMarker ? {} : { etag: version.etag, versionId, replication: 'REPLICA' as const }
      await metadata.objects.replicate(
        name,
        isMarker
          ? null
          : version.size < 100
            ? inlineRecord(to, key, 'x'.repeat(version.size), more)
            : blobRecord(to, key, pgId, { size: version.size, ...more }),
        [],
        origin,
      )
    }
  }
  await metadata.events.done(batch)
  return own.length
}

const versionsOf = async (bucketId: BucketId): Promise<string[]> => {
  const { entries } = await t.metadata.versions.list({ bucketId, prefix: '', delimiter: '', keyAfter: '', limit: 1000 })
  return entries.map((one) =>
    one.kind === 'prefix' ? '' : `${one.key} ${one.versionId} ${one.kind} ${one.isLatest} ${one.modifiedMs}`,
  )
}

test('both buckets have the same versions, in the same order', async () => {
  const [a, b] = [await versioned(), await versioned()]
  const pg = await t.group()
  const nodes = [t.metadata, await t.another()]
  for (const bucket of [a, b]) await t.metadata.events.listen(bucket, `replicate/${bucket}`)
  await t.metadata.events.listen(b, 'notify/all')
  for (let round = 0; round < ROUNDS; round++) {
    await Promise.all(
      KEYS.flatMap((key, i) =>
        [a, b].map(async (bucket, side) => {
          const { objects } = nodes[(i + side) % 2]!
          const choice = (round * 7 + i * 3 + side * 5) % 6
          if (choice === 0) await objects.delete(bucket, key, {})
          else if (choice === 1)
            await objects.put(blobRecord(bucket, key, pg.id, { size: 1000 + round, etag: `b${round}` }), {}, [])
          else if (choice < 4)
            await objects.put(inlineRecord(bucket, key, 'x'.repeat(round), { etag: `i${round}${side}` }), {}, [])
        }),
      ),
    )
    // Sometimes one direction is behind.
    if (round % 3 !== 0) await exchange(nodes[0]!, a, b, pg.id)
    if (round % 4 === 0) await exchange(nodes[1]!, b, a, pg.id)
  }
  await Promise.all([exchange(nodes[0]!, a, b, pg.id), exchange(nodes[1]!, b, a, pg.id)])
  const versions = await versionsOf(a)
  assert.ok(versions.length > 100)
  // Other listeners get events for replicas, too.
  assert.equal((await t.metadata.events.backlog(b, 'notify/all', 1000)).events, versions.length)
  assert.deepEqual(await versionsOf(b), versions)
  assert.deepEqual([await exchange(t.metadata, a, b, pg.id), await exchange(t.metadata, b, a, pg.id)], [0, 0])
  for (const bucket of [a, b]) {
    await checkReferences(t, bucket)
    await checkUsage(t, bucket)
  }
})

test('the last change of a key is the newest one on both sides, even if the clock of the other side is ahead', async () => {
  const [a, b] = [await versioned(), await versioned()]
  const { events, objects } = t.metadata
  await events.listen(a, `replicate/${a}`)
  const modifiedMs = Date.now() + 60_000
  const origin = { principalId: 'a', sourceAddress: 'b', requestId: 'c', hostId: 'd', isReplica: true } as const
  for (const key of ['put again', 'deleted', 'deleted there']) {
    const versionId = newVersionId(modifiedMs)
    for (const bucketId of [a, b]) {
      const record =
        key === 'deleted there'
          ? null
          : inlineRecord(bucketId, key, 'from there', { versionId, replication: 'REPLICA' })
      await objects.replicate({ bucketId, key, versionId, modifiedMs }, record, [], origin)
    }
  }
  await objects.put(inlineRecord(a, 'put again', 'new'), {}, [])
  await objects.delete(a, 'deleted', {})
  await objects.delete(a, 'deleted there', {})
  await objects.put(inlineRecord(a, 'deleted there', 'new'), {}, [])
  await exchange(t.metadata, a, b, (await t.group()).id)
  assert.deepEqual(await versionsOf(b), await versionsOf(a))
})

test('the outcome of a replication is saved for each destination, and the other attributes stay', async () => {
  const bucket = await versioned()
  const { objects, versions } = t.metadata
  const { versionId } = await objects.put(inlineRecord(bucket, 'a', 'x', { userMetadata: { purpose: 'b' } }), {}, [])
  await objects.put(inlineRecord(bucket, 'a', 'y'), {}, [])
  const { versionId: other } = await objects.put(inlineRecord(bucket, 'b', 'x'), {}, [])
  // The last one does not exist.
  await versions.setReplication(
    bucket,
    [
      { key: 'a', versionId },
      { key: 'b', versionId: other },
      { key: 'b', versionId: newVersionId() },
    ],
    'one',
    'COMPLETED',
  )
  await versions.setReplication(bucket, [{ key: 'a', versionId }], 'two', 'FAILED')
  assert.partialDeepStrictEqual(await versions.head(bucket, 'a', versionId), {
    userMetadata: { purpose: 'b' },
    replication: { one: 'COMPLETED', two: 'FAILED' },
  })
  assert.equal((await objects.head(bucket, 'a'))?.replication, undefined)
  assert.deepEqual((await objects.head(bucket, 'b'))?.replication, { one: 'COMPLETED' })
})
