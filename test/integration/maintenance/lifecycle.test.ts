/**
 * Lifecycle rules over real metadata. Rows get old by an update of their dates. Random rules are compared with a plain
 * reading of them.
 */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import type { BackgroundTask, Progress } from '../../../src/main/tasks/background.ts'
import { lifecycle } from '../../../src/main/features/lifecycle/task.ts'
import type { Bucket } from '../../../src/main/directory/contract.ts'
import type { BucketId, TenantId } from '../../../src/shared/ids.ts'
import { DAY_MS, type LifecycleFilter, type LifecycleRule } from '../../../src/shared/s3/lifecycle.ts'
import { inlineRecord, startMetadata, uploadRecord, type TestMetadata } from '../../support/metadata.ts'
import { checkReferences, checkUsage } from '../metadata/accounts.ts'
import { directoryOf } from './listed-buckets.ts'

let t: TestMetadata
before(async () => (t = await startMetadata()))
after(() => t.stop())

const randomFrom =
  (seed: number) =>
  (below: number): number =>
    (seed = (seed * 48271) % 2147483647) % below
const oneOf = <T>(random: (below: number) => number, values: readonly T[]): T => values[random(values.length)]!

const PREFIXES = [undefined, '', 'a', 'a/', 'a/b', 'b', 'é'] as const
const KEYS = ['a', 'a/', 'a/b', 'a/bc', 'a0', 'ab', 'b', 'b/1', 'c', 'é', 'é/1', 'z'] as const
const TAGS: readonly Record<string, string>[] = [{}, { x: '1' }, { x: '2' }, { x: '1', y: '"' }]

function randomFilter(random: (below: number) => number): LifecycleFilter {
  const prefix = oneOf(random, PREFIXES)
  const tags = oneOf(random, TAGS)
  return {
    ...(prefix !== undefined && { prefix }),
    ...(Object.keys(tags).length > 0 && { tags }),
    ...(random(4) === 0 && { sizeAbove: random(3) }),
    ...(random(4) === 0 && { sizeBelow: 3 + random(3) }),
  }
}

/** What AWS's documentation says, without a thought for speed. */
function names(
  { prefix, tags, sizeAbove, sizeBelow }: LifecycleFilter,
  object: { key: string; size: number; tags: Record<string, string> },
): boolean {
  if (prefix !== undefined && object.key.slice(0, prefix.length) !== prefix) return false
  for (const name in tags) if (object.tags[name] !== tags[name]) return false
  if (sizeAbove !== undefined && !(object.size > sizeAbove)) return false
  return sizeBelow === undefined || object.size < sizeBelow
}

/** Whether the midnight after these days has come. */
function haveEnded(days: number, sinceMs: number, nowMs: number): boolean {
  const end = new Date(sinceMs)
  end.setUTCDate(end.getUTCDate() + days)
  if (end.getTime() % DAY_MS !== 0) end.setUTCHours(24, 0, 0, 0)
  return nowMs >= end.getTime()
}

const bucketWith = (id: BucketId, rules: LifecycleRule[]): Bucket => ({
  id,
  name: `bucket${id}`,
  tenantId: 1 as TenantId,
  region: 'local',
  regionEndpoint: '',
  createdMs: 0,
  kmsKeys: [],
  configuration: { lifecycle: rules },
})
const taskFor = (bucket: Bucket, pageRows = 5): BackgroundTask =>
  lifecycle({
    metadata: t.metadata,
    store: { knownClasses: () => [] },
    directory: directoryOf(() => [bucket]),
    logger: { warn: (_, message) => assert.fail(message) },
    region: 'local',
    dayMs: DAY_MS,
    pageRows,
  })

async function pass(task: BackgroundTask, mostRounds = Infinity): Promise<{ progress: Progress; rounds: number }> {
  const progress: Progress = { now: '', counters: {} }
  let rounds = 0
  while (rounds < mostRounds && (await task.round(progress, new AbortController().signal))) rounds++
  return { progress, rounds }
}

test('deletes exactly the objects that a plain reading of the rules names', async () => {
  let expired = 0
  for (let seed = 1; seed <= 25; seed++) {
    const random = randomFrom(seed)
    const id = await t.bucket()
    const nowMs = Date.now()
    const rules = Array.from({ length: 1 + random(3) }, (_, at): LifecycleRule => ({
      id: `${at}`,
      enabled: random(5) > 0,
      filter: randomFilter(random),
      expiration:
        random(5) === 0 ? { dateMs: (Math.floor(nowMs / DAY_MS) + random(2)) * DAY_MS } : { days: 1 + random(3) },
    }))
    const objects = KEYS.map((key) => ({
      key,
      size: random(6),
      tags: oneOf(random, TAGS),
      modifiedMs: nowMs - random(5 * 24) * 3_600_000 - 60_000,
    }))
    await Promise.all(
      objects.map(({ key, size, tags }) =>
        t.metadata.objects.put(inlineRecord(id, key, 'x'.repeat(size), { tags }), {}, []),
      ),
    )
    await t.sql(
      `UPDATE objects AS o SET modified_ms = ms FROM unnest($2::text[], $3::int8[]) AS old (key, ms)
       WHERE bucket_id = $1 AND o.key = old.key`,
      [id, objects.map(({ key }) => key), objects.map(({ modifiedMs }) => modifiedMs)],
    )
    await pass(taskFor(bucketWith(id, rules)))
    const kept = objects.filter(
      (object) =>
        !rules.some(
          ({ enabled, filter, expiration }) =>
            enabled &&
            names(filter, object) &&
            (expiration!.days === undefined
              ? nowMs >= expiration!.dateMs!
              : haveEnded(expiration!.days, object.modifiedMs, nowMs)),
        ),
    )
    const { entries } = await t.metadata.objects.list({
      bucketId: id,
      prefix: '',
      delimiter: '',
      after: '',
      limit: 1000,
    })
    assert.deepEqual(
      new Set(entries.map((entry) => entry.kind === 'object' && entry.key)),
      new Set(kept.map(({ key }) => key)),
      `seed ${seed}: ${JSON.stringify({ rules, objects })}`,
    )
    expired += objects.length - kept.length
    await checkUsage(t, id)
  }
  assert.ok(expired > 30, `only ${expired} objects expired`)
})

test('deletes exactly the versions and delete markers that a plain reading of the rules names', async () => {
  let removed = 0
  for (let seed = 1; seed <= 25; seed++) {
    const random = randomFrom(seed)
    const id = await t.bucket()
    await t.metadata.buckets.setVersioning(id, 'Enabled')
    const nowMs = Date.now()
    const rules = Array.from({ length: 1 + random(2) }, (_, at): LifecycleRule => ({
      id: `${at}`,
      enabled: true,
      filter: { prefix: oneOf(random, ['', 'a', 'b']) },
      ...(random(3) > 0 && { noncurrent: { days: 1 + random(3), ...(random(2) === 0 && { keep: 1 + random(3) }) } }),
      ...(random(3) > 0 && { expiration: random(2) === 0 ? { days: 1 + random(3) } : { deleteMarkers: true } }),
    }))
    // Newest first.
    const keys = new Map<string, { marker: boolean; modifiedMs: number }[]>()
    for (const key of ['a', 'a1', 'a2', 'b', 'c']) {
      const versions = Array.from({ length: 1 + random(6) }, () => ({
        marker: random(3) === 0,
        modifiedMs: nowMs - random(6 * 24) * 3_600_000 - 60_000,
      })).sort((a, b) => b.modifiedMs - a.modifiedMs)
      for (const { marker } of versions.toReversed()) {
        if (marker) await t.metadata.objects.delete(id, key, {})
        else await t.metadata.objects.put(inlineRecord(id, key), {}, [])
      }
      const older = versions[0]!.marker ? versions : versions.slice(1)
      await t.sql('UPDATE objects SET modified_ms = $3 WHERE bucket_id = $1 AND key = $2', [
        id,
        key,
        versions[0]!.modifiedMs,
      ])
      await t.sql(
        `UPDATE object_versions AS v SET modified_ms = ($3::int8[])[n]
         FROM (SELECT sequence, row_number() OVER (ORDER BY sequence) AS n
               FROM object_versions WHERE bucket_id = $1 AND key = $2) AS s
         WHERE v.bucket_id = $1 AND v.key = $2 AND v.sequence = s.sequence`,
        [id, key, older.map(({ modifiedMs }) => modifiedMs)],
      )
      keys.set(key, versions)
    }
    await pass(taskFor(bucketWith(id, rules), 3))

    const wanted = [...keys].flatMap(([key, versions]) => {
      const mine = rules.filter(({ filter }) => key.startsWith(filter.prefix!))
      const [current] = versions
      const expires =
        !current!.marker &&
        mine.some(
          ({ expiration }) => expiration?.days !== undefined && haveEnded(expiration.days, current!.modifiedMs, nowMs),
        )
      const now = expires ? [{ marker: true, modifiedMs: nowMs }, ...versions] : versions
      if (
        now.length === 1 &&
        now[0]!.marker &&
        mine.some(
          ({ expiration }) =>
            expiration?.deleteMarkers === true ||
            (expiration?.days !== undefined && haveEnded(expiration.days, now[0]!.modifiedMs, nowMs)),
        )
      )
        return []
      const left = now.filter(
        (_, at) =>
          at === 0 ||
          !mine.some(
            ({ noncurrent }) =>
              noncurrent !== undefined &&
              haveEnded(noncurrent.days, now[at - 1]!.modifiedMs, nowMs) &&
              at - 1 >= (noncurrent.keep ?? 0),
          ),
      )
      removed += now.length - left.length
      return left.map(({ marker }) => `${key} ${marker ? 'marker' : 'version'}`)
    })
    const { entries } = await t.metadata.versions.list({
      bucketId: id,
      prefix: '',
      delimiter: '',
      keyAfter: '',
      limit: 1000,
    })
    assert.deepEqual(
      entries.map((entry) => entry.kind !== 'prefix' && `${entry.key} ${entry.kind}`),
      wanted,
      `seed ${seed}: ${JSON.stringify({ rules, keys: [...keys] })}`,
    )
    await checkReferences(t, id)
    await checkUsage(t, id)
  }
  assert.ok(removed > 30, `only ${removed} versions were removed`)
})

test('deletes nothing that has changed since it was judged', async () => {
  const id = await t.bucket()
  const everything = [{ filter: {}, beforeMs: Number.MAX_SAFE_INTEGER }]
  const judge = async () => (await t.metadata.lifecycle.objects(id, everything, '', 10)).rows
  for (const key of ['overwritten', 'same', 'tagged']) await t.metadata.objects.put(inlineRecord(id, key), {}, [])
  const judged = await judge()
  await t.metadata.objects.put(inlineRecord(id, 'overwritten'), {}, [])
  await t.metadata.versions.setTags(id, 'tagged', undefined, { keep: 'yes' })
  assert.deepEqual(await Promise.all(judged.map((row) => t.metadata.objects.expire(id, row))), [
    'changed',
    'expired',
    'changed',
  ])

  // An older version that has become current again is no noncurrent version any more.
  await t.metadata.buckets.setVersioning(id, 'Enabled')
  await t.metadata.objects.put(inlineRecord(id, 'back', 'old'), {}, [])
  const { versionId } = await t.metadata.objects.put(inlineRecord(id, 'back', 'newer'), {}, [])
  const [old] = (await t.metadata.lifecycle.versions(id, everything, { key: '' }, 10)).rows
  assert.equal(old!.key, 'back')
  await t.metadata.objects.delete(id, 'back', {}, { id: versionId, bypassGovernance: false })
  assert.equal(await t.metadata.objects.expire(id, old!), 'changed')
  assert.equal((await t.metadata.objects.head(id, 'back'))?.size, 3)
})

test('listeners are told that a rule did it', async () => {
  const id = await t.bucket()
  await t.metadata.events.listen(id, 'test')
  const expire = async (): Promise<void> => {
    const [row] = (await t.metadata.lifecycle.objects(id, [{ filter: {}, beforeMs: Number.MAX_SAFE_INTEGER }], '', 10))
      .rows
    assert.equal(await t.metadata.objects.expire(id, row!), 'expired')
  }
  await t.metadata.objects.put(inlineRecord(id, 'k'), {}, [])
  await expire()
  await t.metadata.buckets.setVersioning(id, 'Enabled')
  await t.metadata.objects.put(inlineRecord(id, 'k'), {}, [])
  await expire()
  const batch = await t.metadata.events.take('test', 'me', 10, 1000)
  assert.deepEqual(
    batch!.events.map(({ kind }) => kind),
    ['put', 'expire', 'put', 'expireMarker'],
  )
})

test('locked versions stay', async () => {
  const id = await t.bucket()
  await t.metadata.buckets.setVersioning(id, 'Enabled')
  await t.metadata.objects.put(
    inlineRecord(id, 'k', 'x', { retention: { mode: 'GOVERNANCE', untilMs: Date.now() + 3_600_000 } }),
    {},
    [],
  )
  await t.metadata.objects.put(inlineRecord(id, 'k', 'x', { legalHold: true }), {}, [])
  await t.metadata.objects.put(inlineRecord(id, 'k'), {}, [])
  await t.metadata.objects.put(inlineRecord(id, 'k'), {}, [])
  for (const table of ['objects', 'object_versions'])
    await t.sql(`UPDATE ${table} SET modified_ms = modified_ms - $2 WHERE bucket_id = $1`, [id, 3 * DAY_MS])
  const { progress } = await pass(
    taskFor(bucketWith(id, [{ id: 'r', enabled: true, filter: {}, noncurrent: { days: 1 } }])),
  )
  assert.deepEqual(progress.counters, { versions: 1, locked: 2 })
})

test('aborts old uploads of the keys that a rule names', async () => {
  const id = await t.bucket()
  const uploads = ['a/1', 'a/2', 'b'].map((key) => uploadRecord(id, key))
  for (const upload of uploads) await t.metadata.uploads.create(upload)
  await t.sql('UPDATE uploads SET started_ms = started_ms - $2 WHERE bucket_id = $1 AND key <> $3', [
    id,
    3 * DAY_MS,
    'a/2',
  ])
  await pass(taskFor(bucketWith(id, [{ id: 'r', enabled: true, filter: { prefix: 'a/' }, abortUploadsAfterDays: 2 }])))
  const left = await t.metadata.uploads.list({
    bucketId: id,
    prefix: '',
    delimiter: '',
    keyAfter: '',
    uploadIdAfter: '',
    limit: 10,
  })
  assert.deepEqual(
    left.uploads.map(({ key }) => key),
    ['a/2', 'b'],
  )
})

test('a pass goes on where another process left it, and is not repeated before the next day or a change of the rules', async () => {
  const id = await t.bucket()
  const rules: LifecycleRule[] = [{ id: 'r', enabled: true, filter: {}, expiration: { days: 1 } }]
  await Promise.all(Array.from({ length: 50 }, (_, i) => t.metadata.objects.put(inlineRecord(id, `k${i}`), {}, [])))
  const first = await pass(taskFor(bucketWith(id, rules)), 6)
  const second = await pass(taskFor(bucketWith(id, rules)))
  assert.equal(first.rounds, 6)
  // Ten pages of five, an empty one behind them, then versions and uploads.
  assert.equal(first.rounds + second.rounds, 13)
  assert.equal((await pass(taskFor(bucketWith(id, rules)))).rounds, 0)
  assert.ok((await pass(taskFor(bucketWith(id, [{ ...rules[0]!, id: 'other' }])))).rounds > 0)
})
