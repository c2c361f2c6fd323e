/**
 * A node is paused in the middle of its work on a bucket's move, and wakes up after other nodes have gone on. It must
 * neither open an old copy of the bucket nor remove the present one (rule `one-home`).
 */
import assert from 'node:assert/strict'
import { after, before, test, type TestContext } from 'node:test'
import type { BucketMoveTable } from '../../../src/main/metadata/contract.ts'
import { withMethods } from '../../../src/shared/with-methods.ts'
import { bytes } from '../../support/bytes.ts'
import { Gate, run } from './stage.ts'
import {
  directory,
  get,
  homes,
  move,
  mover,
  newBucket,
  places,
  put,
  startRegion,
  stopDatabases,
  thread,
  wanted,
} from './two-databases.ts'

before(() => startRegion(3))
after(stopDatabases)

const data = bytes(50_000, 1)

async function bucketWithObject(t: TestContext) {
  const bucket = await newBucket()
  const { first: store, close } = await thread()
  t.after(async () => {
    wanted.clear()
    await close()
  })
  await put(store, bucket, 'key', data)
  const assertWholeIn = async (home: number, keys = ['key']) => {
    const open: number[] = []
    for (const [number, { metadata }] of places)
      if ((await metadata.buckets.movedTo(bucket.id)) === null) open.push(number)
    assert.deepEqual(open, [home], 'the databases that take writes')
    assert.equal(homes.get(bucket.id), home)
    for (const key of keys) assert.ok((await get(store, bucket, key)).equals(data), key)
    assert.deepEqual((await places.get(home)!.metadata.checks.accounts(bucket.id, false)).findings, [])
  }
  return { bucket, write: (key: string) => put(store, bucket, key, data), assertWholeIn }
}

/** The databases, but each call of `step` in database `number` goes through `act`. */
function intercept(number: number, step: keyof BucketMoveTable, act: (call: () => unknown) => Promise<unknown>) {
  const { metadata, groups } = places.get(number)!
  const original = metadata.bucketMoves[step] as (...given: unknown[]) => unknown
  const bucketMoves = withMethods(metadata.bucketMoves, {
    tables: metadata.bucketMoves.tables,
    [step]: (...given: unknown[]) => act(() => original.apply(metadata.bucketMoves, given)),
  })
  return new Map([...places, [number, { groups, metadata: { ...metadata, bucketMoves } }]])
}

/** Runs a round of the mover up to `step` in database `number`. The returned function runs the rest of the round. */
async function pausedBefore(number: number, step: keyof BucketMoveTable): Promise<() => Promise<unknown>> {
  const gate = new Gate()
  const round = run(mover(intercept(number, step, (call) => gate.pass().then(call))))
  await gate.reachedBy(round)
  return () => (gate.open(), round)
}

/**
 * Runs the mover until it has stopped the writes in database `number`. `lastWrite` runs just before that, so the new
 * database still lacks it. The returned function runs the rest of the round.
 */
async function pausedAfterStop(number: number, lastWrite: () => Promise<void>): Promise<() => Promise<unknown>> {
  const gate = new Gate()
  const databases = intercept(number, 'stop', async (call) => {
    await lastWrite()
    const isStopped = await call()
    await gate.pass()
    return isStopped
  })
  const round = run(mover(databases))
  await gate.reachedBy(round)
  return () => (gate.open(), round)
}

test('a bucket moves back before its old rows were removed', async (t) => {
  const { bucket, assertWholeIn } = await bucketWithObject(t)
  wanted.set(bucket.id, 1)
  await mover().round({ now: '', counters: {} }, t.signal)
  await move(bucket, 0)
  await assertWholeIn(0)
})

test('a mover that was about to resume writes does not open the old database after the move', async (t) => {
  const { bucket, write, assertWholeIn } = await bucketWithObject(t)
  wanted.set(bucket.id, 1)
  const first = await pausedBefore(1, 'open')
  const second = await pausedBefore(0, 'resume')
  await mover().round({ now: '', counters: {} }, t.signal)
  await write('late')
  await second()
  await first()
  await move(bucket, 1)
  await assertWholeIn(1, ['key', 'late'])
})

test('a mover of an earlier move does not open the copy of the move back', async (t) => {
  const { bucket, write, assertWholeIn } = await bucketWithObject(t)
  wanted.set(bucket.id, 1)
  const earlier = await pausedBefore(0, 'stop')
  await move(bucket, 1)
  wanted.set(bucket.id, 0)
  const back = await pausedAfterStop(1, () => write('late'))
  await earlier()
  await back()
  await move(bucket, 0)
  await assertWholeIn(0, ['key', 'late'])
})

test('the cleanup of an earlier move does not empty a bucket whose writes are stopped', async (t) => {
  const { bucket, write, assertWholeIn } = await bucketWithObject(t)
  wanted.set(bucket.id, 1)
  await mover().round({ now: '', counters: {} }, t.signal)
  const cleanup = await pausedBefore(0, 'expect')
  await run(mover())
  await move(bucket, 0)
  wanted.set(bucket.id, 1)
  const again = await pausedAfterStop(0, () => write('late'))
  await cleanup()
  await again()
  await move(bucket, 1)
  await assertWholeIn(1, ['key', 'late'])
})

test('a mover does not open a copy that the cleanup of a cancelled move has emptied', async (t) => {
  const { bucket, assertWholeIn } = await bucketWithObject(t)
  wanted.set(bucket.id, 1)
  const cancelled = await pausedBefore(0, 'stop')
  wanted.clear()
  const cleanup = await pausedBefore(1, 'expect')
  await cancelled()
  wanted.set(bucket.id, 1)
  const repeated = await pausedBefore(0, 'stop')
  await cleanup()
  await repeated()
  await move(bucket, 1)
  await assertWholeIn(1)
})

test('a mover does not take the changes of a later move to a third database', async (t) => {
  const { bucket, write, assertWholeIn } = await bucketWithObject(t)
  wanted.set(bucket.id, 1)
  const earlier = await pausedBefore(0, 'changes')
  wanted.set(bucket.id, 2)
  const later = await pausedBefore(0, 'stop')
  await write('late')
  await earlier()
  await later()
  await move(bucket, 2)
  await assertWholeIn(2, ['key', 'late'])
})

test('a late update of the directory does not open a copy that lacks the last changes', async (t) => {
  const { bucket, write, assertWholeIn } = await bucketWithObject(t)
  wanted.set(bucket.id, 1)
  const gate = new Gate()
  const earlier = run(
    mover(places, {
      ...directory,
      setBucketDatabase: (...given) => gate.pass().then(() => directory.setBucketDatabase(...given)),
    }),
  )
  await gate.reachedBy(earlier)
  await move(bucket, 1)
  await move(bucket, 0)
  wanted.set(bucket.id, 1)
  const again = await pausedAfterStop(0, () => write('late'))
  gate.open()
  await earlier
  await again()
  await move(bucket, 1)
  await assertWholeIn(1, ['key', 'late'])
})
