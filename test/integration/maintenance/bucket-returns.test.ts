/**
 * A bucket moves back to a database that still collects the garbage of its first stay. The blobs keep their ids, so the
 * collector must not mistake the new shards for the old ones (rule `new-groups`).
 */
import assert from 'node:assert/strict'
import { after, before, test, type TestContext } from 'node:test'
import { garbageCollection } from '../../../src/main/maintenance/collection/gc.ts'
import { RemovalGuard } from '../../../src/main/maintenance/collection/removal-guard.ts'
import { bytes } from '../../support/bytes.ts'
import { until } from '../../support/until.ts'
import { Gate, run, silent as logger } from './stage.ts'
import {
  collectGarbage,
  get,
  move,
  mover,
  newBucket,
  places,
  put,
  rig,
  startDatabases,
  stopDatabases,
  thread,
  wanted,
} from './two-databases.ts'

before(startDatabases)
after(stopDatabases)

const data = bytes(200_000, 1)

/** A bucket with one object. It has moved to database 1, and its old blob is ready for garbage collection. */
async function movedAway(t: TestContext) {
  const bucket = await newBucket()
  const { first: store, close } = await thread()
  t.after(close)
  await put(store, bucket, 'key', data)
  await move(bucket, 1)
  await until('the old blob is garbage', async () => (await rig.metadata.garbage.list(100)).length > 0)
  const assertWhole = async () => {
    await collectGarbage()
    assert.ok((await get(store, bucket, 'key')).equals(data))
  }
  return { bucket, assertWhole }
}

function collector(native = rig.native) {
  const { metadata, groups } = places.get(0)!
  const guard = new RemovalGuard({ native: rig.native, metadata, drives: rig.online })
  return garbageCollection({ native, metadata, groups, guard, logger, drives: rig.online })
}

test('garbage is collected after the new shards were written, and before their row', async (t) => {
  const { bucket, assertWhole } = await movedAway(t)
  const gate = new Gate()
  const native: typeof rig.native = {
    ...rig.native,
    async reencodeBlob(...given) {
      const missing = await rig.native.reencodeBlob(...given)
      await gate.pass()
      return missing
    },
  }
  wanted.set(bucket.id, 0)
  const moving = run(mover(places, undefined, native))
  await gate.reachedBy(moving)
  assert.equal((await run(collector()))['blobs'], 1)
  gate.open()
  await moving
  await move(bucket, 0)
  await assertWhole()
})

test('a collector that was paused wakes up after the bucket is back', async (t) => {
  const { bucket, assertWhole } = await movedAway(t)
  const gate = new Gate()
  const paused = run(
    collector({
      ...rig.native,
      async deleteShards(...given) {
        await gate.pass()
        return rig.native.deleteShards(...given)
      },
    }),
  )
  await gate.reachedBy(paused)
  assert.equal((await run(collector()))['blobs'], 1)
  await move(bucket, 0)
  gate.open()
  await paused
  await assertWhole()
})

test('a move that fails at one blob does not write the other blobs again in its next attempt', async (t) => {
  const bucket = await newBucket()
  const { first: store, close } = await thread()
  t.after(close)
  for (const key of ['a', 'b', 'c']) await put(store, bucket, key, data)
  const [unreadable] = await rig.metadata.bucketMoves.blobs(bucket.id, null)
  let written = 0
  const native: typeof rig.native = {
    ...rig.native,
    async reencodeBlob(...given) {
      if (given[0].blobId === unreadable!.blobId) throw new Error('too few shards')
      written++
      return rig.native.reencodeBlob(...given)
    },
  }
  wanted.set(bucket.id, 1)
  for (let attempt = 0; attempt < 2; attempt++) await run(mover(places, undefined, native))
  assert.equal(written, 2)
  await move(bucket, 1)
  for (const key of ['a', 'b', 'c']) assert.ok((await get(store, bucket, key)).equals(data))
})
