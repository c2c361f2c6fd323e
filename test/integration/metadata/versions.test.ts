/**
 * Versions against a naive model: a list for each key, newest first, changed as S3 defines it. Workers on two nodes
 * write random keys of one bucket, while its versioning is off, enabled, suspended and enabled again.
 */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import type {
  ObjectMetadata,
  ObjectRecord,
  UploadRecord,
  VersionEntry,
  WriteCondition,
} from '../../../src/main/metadata/contract.ts'
import { newBlobId, newVersionId, type BucketId, type PgId, type VersionId } from '../../../src/shared/ids.ts'
import { compareKeys } from '../../../src/main/metadata/objects/keys.ts'
import {
  blobRecord,
  contentOf,
  inlineRecord,
  startMetadata,
  uploadRecord,
  type TestMetadata,
} from '../../support/metadata.ts'
import { checkReferences, checkUsage } from './accounts.ts'

let t: TestMetadata
before(async () => (t = await startMetadata()))
after(() => t.stop())

interface Version {
  id: VersionId | null
  /** Null: a delete marker. */
  content: string | null
  size: number
}

const WORKERS = 8
const KEYS_OF_EACH = 4
const ROUNDS = 25

/** Repeatable numbers below a limit. */
const randomFrom =
  (seed: number) =>
  (below: number): number =>
    (seed = (seed * 48271) % 2147483647) % below

test('random writes, deletes and removals leave the versions that S3 defines', async () => {
  const bucket = await t.bucket()
  const pg = await t.group()
  const nodes = [t.metadata, await t.another()]
  const model = new Map<string, Version[]>()
  for (const [phase, mode] of ([null, 'Enabled', 'Suspended', 'Enabled', 'Suspended'] as const).entries()) {
    if (mode !== null) await t.metadata.buckets.setVersioning(bucket, mode)
    await Promise.all(
      Array.from({ length: WORKERS }, async (_, worker) => {
        const random = randomFrom(phase * 100 + worker + 1)
        for (let round = 0; round < ROUNDS; round++) {
          const key = `${'abc'[worker % 3]}/${worker}/${random(KEYS_OF_EACH)}`
          const versions = model.get(key) ?? []
          model.set(key, versions)
          await change(nodes[worker % 2]!, bucket, pg.id, key, versions, mode, random)
        }
      }),
    )
    await compare(bucket, model)
    await checkReferences(t, bucket)
    await checkUsage(t, bucket)
  }
})

async function change(
  metadata: ObjectMetadata,
  bucket: BucketId,
  pgId: PgId,
  key: string,
  versions: Version[],
  mode: string | null,
  random: (below: number) => number,
): Promise<void> {
  const current = versions[0]?.content == null ? null : (await metadata.objects.get(bucket, key))!
  const add = (id: VersionId | null, content: string | null, size: number): void => {
    if (mode !== 'Enabled') removeWhere(versions, (version) => version.id === null)
    if (content !== null || mode !== null) versions.unshift({ id, content, size })
    assert.equal(id === null, mode !== 'Enabled')
  }
  const write = async (record: ObjectRecord, condition: WriteCondition, copied = false): Promise<void> => {
    const holds =
      condition.ifNoneMatch !== undefined
        ? current === null
        : condition.ifMatch === undefined ||
          (current !== null && (condition.ifMatch === '*' || condition.ifMatch === current.etag))
    const written = copied
      ? metadata.objects.putReference(record, condition)
      : metadata.objects.put(record, condition, [])
    if (!holds) {
      await assert.rejects(written, {
        kind: condition.ifMatch !== undefined && current === null ? 'NoSuchKey' : 'PreconditionFailed',
      })
      return
    }
    add((await written)!.versionId, contentOf(record), record.size)
  }
  const named = versions[random(versions.length || 1)]
  const condition = [{}, {}, {}, { ifNoneMatch: '*' as const }, { ifMatch: '*' }, { ifMatch: 'other' }][random(6)]!
  switch (random(10)) {
    case 0:
    case 1:
    case 2:
      return write(inlineRecord(bucket, key, 'x'.repeat(random(3000))), condition)
    case 3:
    case 4:
      return write(blobRecord(bucket, key, pgId, { size: 1 + random(1_000_000) }), condition)
    case 5: {
      const { uploadId } = await upload(metadata, bucket, key, pgId)
      const completed = await metadata.uploads.complete({
        bucketId: bucket,
        uploadId,
        key,
        condition: {},
        parts: [{ partNumber: 1, etag: 'e' }],
        assemble: () => ({ size: 1000, etag: 'm-1', checksum: null }),
      })
      return add(completed.versionId, uploadId, 1000)
    }
    case 6: {
      const source = named?.content == null ? null : await metadata.versions.get(bucket, key, named.id)
      return source === null || 'deleteMarker' in source ? undefined : write(source, condition, true)
    }
    case 7:
    case 8: {
      const { existed, version } = await metadata.objects.delete(bucket, key, {})
      if (mode === null) assert.deepEqual({ existed, version }, { existed: current !== null, version: undefined })
      else assert.ok(version!.isDeleteMarker)
      return add(version?.id ?? null, null, 0)
    }
    default: {
      const id = named === undefined || random(5) === 0 ? newVersionId() : named.id
      const { existed, version } = await metadata.objects.delete(bucket, key, {}, { id, bypassGovernance: false })
      const [removed] = removeWhere(versions, (each) => each.id === id)
      assert.equal(existed, removed !== undefined)
      if (mode !== null) assert.deepEqual(version, { id, isDeleteMarker: removed?.content === null })
    }
  }
}

async function upload(metadata: ObjectMetadata, bucket: BucketId, key: string, pgId: PgId): Promise<UploadRecord> {
  const record = uploadRecord(bucket, key)
  await metadata.uploads.create(record)
  const blob = { blobId: newBlobId(), pgId, size: 1000, stripeBytes: 65536 }
  await metadata.uploads.putPart(
    bucket,
    record.uploadId,
    { partNumber: 1, size: 1000, etag: 'e', checksum: null, modifiedMs: 0, body: { kind: 'blob', blob } },
    [],
  )
  return record
}

function removeWhere(versions: Version[], found: (version: Version) => boolean): Version[] {
  const at = versions.findIndex(found)
  return at < 0 ? [] : versions.splice(at, 1)
}

async function compare(bucket: BucketId, model: Map<string, Version[]>): Promise<void> {
  const keys = [...model.keys()].sort(compareKeys)
  for (const key of keys) {
    const versions = model.get(key)!
    const newest = versions[0]
    const current = await t.metadata.objects.get(bucket, key)
    assert.equal(current === null ? null : contentOf(current), newest?.content ?? null, key)
    assert.equal(
      (await t.metadata.versions.marker(bucket, key))?.versionId,
      newest?.content === null ? newest.id : undefined,
    )
    for (const { id, content, size } of versions) {
      const found = (await t.metadata.versions.get(bucket, key, id))!
      assert.deepEqual(
        'deleteMarker' in found ? null : [contentOf(found), found.size],
        content === null ? null : [content, size],
      )
    }
  }
  const all = keys.flatMap((key) => model.get(key)!.map((version, at) => ({ key, ...version, isLatest: at === 0 })))
  for (const limit of [1000, 11]) {
    assert.deepEqual(
      (await list(bucket, { limit })).map((entry) =>
        entry.kind === 'prefix' ? null : [entry.key, entry.versionId, entry.kind, entry.isLatest],
      ),
      all.map(({ key, id, content, isLatest }) => [key, id, content === null ? 'marker' : 'version', isLatest]),
      `pages of ${limit}`,
    )
  }
  for (const [prefix, limit] of [
    ['', 1],
    ['', 1000],
    ['a/', 2],
    ['a/', 1000],
  ] as const) {
    const prefixes = new Set(
      all
        .filter(({ key }) => key.startsWith(prefix))
        .map(({ key }) => key.slice(0, key.indexOf('/', prefix.length) + 1)),
    )
    assert.deepEqual(
      await list(bucket, { prefix, delimiter: '/', limit }),
      [...prefixes].map((each) => ({ kind: 'prefix', prefix: each })),
    )
  }
}

/** All pages. */
async function list(
  bucket: BucketId,
  { prefix = '', delimiter = '', limit }: { prefix?: string; delimiter?: string; limit: number },
): Promise<VersionEntry[]> {
  const entries: VersionEntry[] = []
  for (let marker: { keyAfter: string; versionAfter?: VersionId | null } = { keyAfter: '' }; ;) {
    const page = await t.metadata.versions.list({ bucketId: bucket, prefix, delimiter, limit, ...marker })
    entries.push(...page.entries)
    const last = page.entries.at(-1)
    if (!page.truncated || last === undefined) return entries
    marker = last.kind === 'prefix' ? { keyAfter: last.prefix } : { keyAfter: last.key, versionAfter: last.versionId }
  }
}

test('writers of the same key lose no version', async () => {
  const bucket = await t.bucket()
  const pg = await t.group()
  const nodes = [t.metadata, await t.another()]
  await t.metadata.buckets.setVersioning(bucket, 'Enabled')
  const left = new Set<string>()
  await Promise.all(
    Array.from({ length: 24 }, async (_, worker) => {
      const random = randomFrom(worker + 1)
      const metadata = nodes[worker % 2]!
      for (let round = 0; round < 30; round++) {
        const key = `k${random(3)}`
        const own = [...left].filter((each) => each.startsWith(`${key} `))
        const kind = random(6)
        if (kind < 3)
          left.add(`${key} ${(await metadata.objects.put(blobRecord(bucket, key, pg.id), {}, [])).versionId}`)
        else if (kind === 3) left.add(`${key} ${(await metadata.objects.delete(bucket, key, {})).version!.id}`)
        else if (own.length > 0) {
          const gone = own[random(own.length)]!
          left.delete(gone)
          await metadata.objects.delete(
            bucket,
            key,
            {},
            { id: gone.split(' ')[1] as VersionId, bypassGovernance: false },
          )
        }
      }
    }),
  )
  const entries = await list(bucket, { limit: 100 })
  assert.deepEqual(
    new Set(entries.map((entry) => (entry.kind === 'prefix' ? '' : `${entry.key} ${entry.versionId}`))),
    left,
  )
  for (const key of ['k0', 'k1', 'k2']) {
    const newest = entries.find((entry) => entry.kind !== 'prefix' && entry.key === key)
    const current = await t.metadata.objects.head(bucket, key)
    assert.equal(current?.versionId, newest?.kind === 'version' ? newest.versionId : undefined)
  }
  await checkReferences(t, bucket)
  await checkUsage(t, bucket)
})

test('a page after a marker whose version is gone leaves out nothing', async () => {
  const bucket = await t.bucket()
  await t.metadata.buckets.setVersioning(bucket, 'Enabled')
  for (let i = 0; i < 5; i++) await t.metadata.objects.put(inlineRecord(bucket, 'k', `${i}`), {}, [])
  const first = await t.metadata.versions.list({ bucketId: bucket, prefix: '', delimiter: '', keyAfter: '', limit: 2 })
  const ids = first.entries.map((entry) => (entry.kind === 'prefix' ? null : entry.versionId))
  await t.metadata.objects.deleteMany(
    bucket,
    ids.map((id) => ({ key: 'k', version: { id, bypassGovernance: false } })),
  )
  const next = await t.metadata.versions.list({
    bucketId: bucket,
    prefix: '',
    delimiter: '',
    keyAfter: 'k',
    versionAfter: ids[1]!,
    limit: 10,
  })
  assert.equal(next.entries.length, 3)
  assert.deepEqual(
    next.entries.map((entry) => entry.kind !== 'prefix' && entry.isLatest),
    [true, false, false],
  )
})

test('a page after a deleted marker has the older versions, also of writes in one millisecond', async () => {
  const bucketId = await t.bucket()
  await t.metadata.buckets.setVersioning(bucketId, 'Enabled')
  const put = (i: number) => t.metadata.objects.put(inlineRecord(bucketId, 'k', `${i}`), {}, [])
  await put(0)
  await Promise.all(Array.from({ length: 12 }, (_, i) => put(i)))
  const idsAfter = async (marker = {}) => {
    const request = { bucketId, prefix: '', delimiter: '', keyAfter: '', limit: 20, ...marker }
    return (await t.metadata.versions.list(request)).entries.map((one) =>
      one.kind === 'prefix' ? null : one.versionId,
    )
  }
  const ids = await idsAfter()
  for (const at of [2, 5, 12]) {
    await t.metadata.objects.delete(bucketId, 'k', {}, { id: ids[at]!, bypassGovernance: false })
    assert.deepEqual(await idsAfter({ keyAfter: 'k', versionAfter: ids[at] }), ids.slice(at + 1))
  }
})

test('a bucket with versions or delete markers is not empty', async () => {
  const bucket = await t.bucket()
  await t.metadata.buckets.setVersioning(bucket, 'Enabled')
  const { version } = await t.metadata.objects.delete(bucket, 'never there', {})
  await assert.rejects(t.metadata.buckets.beginDelete(bucket), { kind: 'BucketNotEmpty' })
  await t.metadata.objects.delete(bucket, 'never there', {}, { id: version!.id, bypassGovernance: false })
  await t.metadata.buckets.beginDelete(bucket)
  await assert.rejects(t.metadata.buckets.setVersioning(bucket, 'Suspended'), { kind: 'NoSuchBucket' })
})
