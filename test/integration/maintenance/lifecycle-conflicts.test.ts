/** Rules whose actions are due together: https://docs.aws.amazon.com/AmazonS3/latest/userguide/lifecycle-conflicts.html */
// @set safety
import assert from 'node:assert/strict'
import { after, before, beforeEach, test } from 'node:test'
import type { Bucket } from '../../../src/main/directory/contract.ts'
import { lifecycle } from '../../../src/main/features/lifecycle/task.ts'
import { transitions } from '../../../src/main/features/lifecycle/transition-task.ts'
import { DAY_MS, type LifecycleRule } from '../../../src/shared/s3/lifecycle.ts'
import { bytes } from '../../support/bytes.ts'
import type { StorageRig } from '../../support/storage.ts'
import { directoryOf } from './listed-buckets.ts'
import { FAST, put, startMixed } from './mixed-drives.ts'
import { run } from './stage.ts'

const [IA, TIERING, GLACIER] = ['STANDARD_IA', 'INTELLIGENT_TIERING', 'GLACIER_IR']
const DATA = bytes(150_000, 1)
type Rule = Partial<LifecycleRule>
const moveTo = (storageClass: string, days: number): Rule => ({ transitions: [{ days, storageClass }] })
const expireAfter = (days: number): Rule => ({ expiration: { days } })

let rig: StorageRig
let bucket: Bucket
before(async () => {
  rig = await startMixed()
  for (const name of [IA, TIERING, GLACIER]) await rig.setClass(name, FAST)
  await rig.database.sql('UPDATE storage_classes SET defined_ms = 0')
  await rig.setClass(IA, FAST)
})
beforeEach(async () => (bucket = await rig.bucket()))
after(() => rig.stop())

async function age(days: number): Promise<void> {
  for (const table of ['objects', 'object_versions'])
    await rig.database.sql(`UPDATE ${table} SET modified_ms = modified_ms - $2 WHERE bucket_id = $1`, [
      bucket.id,
      days * DAY_MS,
    ])
}

/** One pass of the task that deletes, or of the one that moves. Returns its counters. */
async function pass(task: typeof lifecycle | typeof transitions, rules: Rule[]): Promise<object> {
  await rig.database.sql('WITH moved AS (DELETE FROM transition_passes) DELETE FROM lifecycle_passes')
  const complete = rules.map((rule, at) => ({ id: `${at}`, enabled: true, filter: {}, ...rule }))
  return run(
    task({
      metadata: rig.metadata,
      store: rig.store,
      directory: directoryOf(() => [{ ...bucket, configuration: { lifecycle: complete } }]),
      logger: { warn: (_, message) => assert.fail(message) },
      pace: { take: async () => false, wrote() {} },
      usualCode: async (name) => rig.groups.slots.of(name).plan,
      region: 'local',
      dayMs: DAY_MS,
    }),
  )
}

/** The versions of each key, the newest first, by their classes. */
async function versions(): Promise<string[]> {
  const rows = await rig.database.sql<[string]>(
    `SELECT key || ' ' || CASE WHEN delete_marker THEN 'marker' ELSE coalesce(storage_class, 'STANDARD') END FROM (
       SELECT key, NULL AS sequence, false AS delete_marker, storage_class FROM objects WHERE bucket_id = $1
       UNION ALL SELECT key, sequence, delete_marker, storage_class FROM object_versions WHERE bucket_id = $1
     ) AS every ORDER BY key, sequence NULLS FIRST`,
    [bucket.id],
  )
  return rows.flat()
}

test('a transition comes before a delete marker, and an object that does not move gets its marker at once', async () => {
  await rig.metadata.buckets.setVersioning(bucket.id, 'Enabled')
  await put(rig, bucket, 'large', DATA)
  await put(rig, bucket, 'moved', DATA, { storageClass: GLACIER })
  await put(rig, bucket, 'small', bytes(10, 1))
  await age(366)
  const rules = [expireAfter(365), moveTo(IA, 365), moveTo('ONEZONE_IA', 365)]
  const marked = ['moved marker', `moved ${GLACIER}`, 'small marker', 'small STANDARD']
  await pass(lifecycle, rules)
  assert.deepEqual(await versions(), ['large STANDARD', ...marked])
  await pass(transitions, rules)
  await pass(lifecycle, rules)
  assert.deepEqual(await versions(), ['large marker', `large ${IA}`, ...marked])
})

test('a transition that is not due yet does not hold back a delete marker', async () => {
  await rig.metadata.buckets.setVersioning(bucket.id, 'Enabled')
  await put(rig, bucket, 'key', DATA, { tags: { one: '1', two: '2' } })
  await age(15)
  const rules = [
    { filter: { tags: { one: '1' } }, ...moveTo(GLACIER, 365) },
    { filter: { tags: { two: '2' } }, ...expireAfter(14) },
    expireAfter(365),
  ]
  await pass(lifecycle, rules)
  assert.deepEqual(await versions(), ['key marker', 'key STANDARD'])
})

for (const isSuspended of [false, true]) {
  test(`a deletion for good comes before a transition, ${isSuspended ? 'with suspended' : 'without'} versions`, async () => {
    if (isSuspended) await rig.metadata.buckets.setVersioning(bucket.id, 'Suspended')
    await put(rig, bucket, 'key', DATA)
    await age(366)
    const rules = [expireAfter(365), moveTo(IA, 365)]
    assert.deepEqual(await pass(transitions, rules), {})
    assert.partialDeepStrictEqual(await pass(lifecycle, rules), { objects: 1 })
  })
}

test('a noncurrent version that expires does not move, unless it is locked', async () => {
  await rig.metadata.buckets.setVersioning(bucket.id, 'Enabled')
  await rig.metadata.buckets.setObjectLock(bucket.id, null)
  for (const legalHold of [false, true, false])
    await put(rig, bucket, 'key', DATA, { lock: { retention: null, legalHold } })
  await age(2)
  const rules = [{ noncurrent: { days: 1 } }, { noncurrentTransitions: [{ days: 1, storageClass: IA }] }]
  await pass(transitions, rules)
  assert.deepEqual(await versions(), ['key STANDARD', `key ${IA}`, 'key STANDARD'])
  await pass(lifecycle, rules)
  assert.deepEqual(await versions(), ['key STANDARD', `key ${IA}`])
})

for (const [what, rules, wanted] of [
  ['the earlier of two days counts', [moveTo(IA, 10), moveTo(IA, 365)], IA],
  ['the cheaper class wins', [moveTo(GLACIER, 10), moveTo(IA, 10)], GLACIER],
  ['INTELLIGENT_TIERING wins on its day', [moveTo(IA, 10), moveTo(TIERING, 10), moveTo(GLACIER, 10)], TIERING],
  ['a class that is due later follows INTELLIGENT_TIERING', [moveTo(TIERING, 10), moveTo(GLACIER, 11)], GLACIER],
] as const) {
  test(`of two transitions, ${what}`, async () => {
    await put(rig, bucket, 'key', DATA)
    await age(20)
    await pass(transitions, [...rules])
    assert.deepEqual(await versions(), [`key ${wanted}`])
    assert.deepEqual(await pass(transitions, [...rules]), {})
  })
}
