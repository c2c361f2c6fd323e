/** Lifecycle rules that move objects to another storage class, over real drives and a real Postgres. */
import assert from 'node:assert/strict'
import { after, afterEach, before, beforeEach, test } from 'node:test'
import type { Bucket } from '../../../src/main/directory/contract.ts'
import { transitions } from '../../../src/main/features/lifecycle/transition-task.ts'
import { orphanCollection } from '../../../src/main/maintenance/collection/orphans.ts'
import { RemovalGuard } from '../../../src/main/maintenance/collection/removal-guard.ts'
import { tellGeneration } from '../../../src/main/maintenance/collection/shard-removal.ts'
import { unspecifiedBody } from '../../../src/main/objects/body-writer.ts'
import type { RequestedEncryption } from '../../../src/main/objects/contract.ts'
import { reencodeBlob } from '../../../src/main/placement/reencode-blob.ts'
import type { PgId } from '../../../src/shared/ids.ts'
import { MIB } from '../../../src/shared/limits.ts'
import { DAY_MS, type LifecycleRule } from '../../../src/shared/s3/lifecycle.ts'
import { bytes } from '../../support/bytes.ts'
import { collect, feed, type StorageRig } from '../../support/storage.ts'
import { checkReferences, checkUsage } from '../metadata/accounts.ts'
import { directoryOf } from './listed-buckets.ts'
import { FAST, placesOf, put, startMixed, WIDE } from './mixed-drives.ts'
import { run } from './stage.ts'

const [HOT, COOL] = ['STANDARD 4+2 ssd', 'STANDARD_IA 8+3 hdd']
const TO_IA = { days: 1, storageClass: 'STANDARD_IA' }
const DATA = bytes(300_000, 1)
const PARTS = [bytes(5 * MIB, 2), bytes(5 * MIB, 3), bytes(100, 4)]

let rig: StorageRig
let bucket: Bucket
before(async () => {
  rig = await startMixed()
  await rig.setClass('STANDARD', FAST)
  await rig.setClass('STANDARD_IA', WIDE)
})
beforeEach(async () => (bucket = await rig.bucket()))
afterEach(async () => {
  await checkReferences(rig.database, bucket.id)
  await checkUsage(rig.database, bucket.id)
})
after(() => rig.stop())

const age = async (days: number) => {
  for (const table of ['objects', 'object_versions'])
    await rig.database.sql(`UPDATE ${table} SET modified_ms = modified_ms - $2 WHERE bucket_id = $1`, [
      bucket.id,
      days * DAY_MS,
    ])
}

/** One pass. `beforeWrite` runs each time before a blob is written. */
async function pass(
  rule: Partial<LifecycleRule>,
  beforeWrite: () => Promise<unknown> = async () => {},
  usual = rig.groups.slots,
) {
  await rig.database.sql('DELETE FROM transition_passes')
  const ruled = { ...bucket, configuration: { lifecycle: [{ id: 'rule', enabled: true, filter: {}, ...rule }] } }
  return run(
    transitions({
      metadata: rig.metadata,
      store: rig.store,
      directory: directoryOf(() => [ruled]),
      logger: { warn() {} },
      pace: { take: () => beforeWrite().then(() => false), wrote() {} },
      usualCode: async (name) => usual.of(name).plan,
      region: 'local',
      dayMs: DAY_MS,
      pageRows: 3,
    }),
  )
}

const head = (key: string) => rig.store.describeObject({ bucket, key })
const copy = (from: string, key: string, storageClass: string | null = null, kind: 'bucket-default' | 's3' = 's3') =>
  rig.store.copyObject({
    source: { bucket, key: from, conditions: {}, readKey: null },
    bucket,
    key,
    replace: null,
    storageClass,
    checksumAlgorithm: null,
    encryption: { kind },
    condition: {},
  })

async function upload(key: string, storageClass = 'STANDARD', encryption: RequestedEncryption = { kind: 's3' }) {
  const attributes = { headers: {}, userMetadata: {}, storageClass, checksumAlgorithm: null, checksumType: null }
  const { uploadId } = await rig.store.createUpload({ ...attributes, bucket, key, initiator: 'test', encryption })
  const parts = []
  for (const [i, data] of PARTS.entries()) {
    const body = unspecifiedBody(data.length, null)
    const sink = await rig.store.uploadPart({ bucket, key, uploadId, partNumber: i + 1, body, readKey: null })
    parts.push({ partNumber: i + 1, etag: (await feed(sink, data)).etag })
  }
  await rig.store.completeUpload({ bucket, key, uploadId, parts, checksum: null, objectSize: null, condition: {} })
}

/** Removes the shards that transitions have left behind, so that a read can only use the new ones. */
const collectOrphans = () => {
  const { native, metadata, groups, online: drives } = rig
  const guard = new RemovalGuard({ native, metadata, drives })
  return run(
    orphanCollection({
      native,
      metadata,
      groups,
      guard,
      drives,
      reachable: drives,
      processId: 'test',
      minAgeMs: -1000,
    }),
  )
}

test('the class of the request decides where a PUT, parts, a copy and an append go', async () => {
  await put(rig, bucket, 'hot', DATA, { encryption: { kind: 's3' } })
  await put(rig, bucket, 'cool', DATA, { storageClass: 'STANDARD_IA' })
  await put(rig, bucket, 'cool', DATA, { writeOffset: DATA.length })
  await put(rig, bucket, 'undefined class', DATA, { storageClass: 'GLACIER_IR' })
  await upload('parts', 'STANDARD_IA')
  await copy('hot', 'cooled', 'STANDARD_IA')
  await copy('hot', 'shared', 'GLACIER_IR')
  await copy('hot', 'hot', 'STANDARD_IA')
  for (const [key, places] of Object.entries({
    cool: [COOL, COOL],
    'undefined class': [HOT],
    parts: [COOL, COOL],
    cooled: [COOL],
    shared: [HOT],
    hot: [COOL],
  }))
    assert.deepEqual(await placesOf(rig, bucket, key), places, key)
  assert.deepEqual(await rig.get(bucket, 'hot'), DATA)
})

test('only the class and the place change, also under a lock and with a key that the node lacks', async () => {
  const key = { key: bytes(32, 9), keyMd5: 'md5' }
  await rig.metadata.buckets.setVersioning(bucket.id, 'Enabled')
  await rig.metadata.buckets.setObjectLock(bucket.id, null)
  const retention = { mode: 'COMPLIANCE', untilMs: Date.now() + DAY_MS } as const
  await put(rig, bucket, 'locked', DATA, { lock: { retention, legalHold: true }, tags: { a: 'b' } })
  await put(rig, bucket, 'secret', DATA, { encryption: { kind: 'c', ...key } })
  await upload('parts')
  await age(2)
  const keys = ['locked', 'secret', 'parts']
  const described = () => Promise.all(keys.map(async (name) => ({ ...(await head(name)), body: null })))
  const heads = await described()
  assert.partialDeepStrictEqual(await pass({ transitions: [TO_IA] }), { objects: 3 })
  assert.deepEqual(
    await described(),
    heads.map((one) => ({ ...one, storageClass: 'STANDARD_IA' })),
  )
  assert.deepEqual(await Promise.all(keys.map((name) => placesOf(rig, bucket, name))), [[COOL], [COOL], [COOL, COOL]])
  await collectOrphans()
  assert.deepEqual(await rig.get(bucket, 'locked'), DATA)
  assert.deepEqual(await rig.get(bucket, 'secret', key), DATA)
  assert.deepEqual(await rig.get(bucket, 'parts'), Buffer.concat(PARTS))
  assert.deepEqual(await pass({ transitions: [TO_IA] }), {})
})

test('young, small and unnamed objects stay, and nothing moves back up', async () => {
  for (const key of ['a/old', 'b/old']) await put(rig, bucket, key, DATA)
  await put(rig, bucket, 'a/just large enough', bytes(128 * 1024, 1))
  await put(rig, bucket, 'a/small', bytes(128 * 1024 - 1, 1))
  await put(rig, bucket, 'a/in its row', bytes(10, 1))
  await put(rig, bucket, 'a/cold', DATA, { storageClass: 'GLACIER_IR' })
  await age(2)
  await put(rig, bucket, 'a/young', DATA)
  const moved = async () =>
    (
      await rig.database.sql<[string]>(
        `SELECT key FROM objects WHERE bucket_id = $1 AND storage_class = 'STANDARD_IA' ORDER BY key`,
        [bucket.id],
      )
    ).flat()
  await pass({ filter: { prefix: 'a/' }, transitions: [TO_IA, { days: 1, storageClass: 'ONEZONE_IA' }] })
  assert.deepEqual(await moved(), ['a/just large enough', 'a/old'])
  await pass({ filter: { prefix: 'a/', sizeAbove: 0 }, transitions: [TO_IA] })
  assert.deepEqual(await moved(), ['a/in its row', 'a/just large enough', 'a/old', 'a/small'])
  assert.deepEqual(await placesOf(rig, bucket, 'a/small'), ['STANDARD_IA 1+3 hdd'])
  await pass({ transitions: [{ dateMs: Date.now() + DAY_MS, storageClass: 'STANDARD_IA' }] })
  assert.equal((await moved()).length, 4)
  await pass({ transitions: [{ dateMs: 0, storageClass: 'STANDARD_IA' }] })
  assert.equal((await moved()).length, 6)
})

test('a copy that shares the bytes stays in its class', async () => {
  await put(rig, bucket, 'go/one', DATA, { encryption: { kind: 's3' } })
  await upload('go/parts')
  for (const name of ['one', 'parts']) {
    await copy(`go/${name}`, `go/${name} too`)
    await copy(`go/${name}`, `stay/${name}`)
  }
  await age(2)
  const etags = await Promise.all(['go/one', 'go/parts'].map(async (key) => (await head(key)).etag))
  assert.partialDeepStrictEqual(await pass({ filter: { prefix: 'go/' }, transitions: [TO_IA] }), { objects: 4 })
  await collectOrphans()
  for (const [key, place] of [
    ['go/_', COOL],
    ['go/_ too', COOL],
    ['stay/_', HOT],
  ] as const) {
    const [one, parts] = [key.replace('_', 'one'), key.replace('_', 'parts')]
    assert.deepEqual([await placesOf(rig, bucket, one), await placesOf(rig, bucket, parts)], [[place], [place, place]])
    assert.deepEqual([await rig.get(bucket, one), await rig.get(bucket, parts)], [DATA, Buffer.concat(PARTS)])
    assert.deepEqual([(await head(one)).etag, (await head(parts)).etag], etags)
  }
})

test('noncurrent versions move by their own age, and the newest ones stay', async () => {
  await rig.metadata.buckets.setVersioning(bucket.id, 'Enabled')
  const { versionId } = await put(rig, bucket, 'key', DATA)
  for (let i = 0; i < 3; i++) await put(rig, bucket, 'key', bytes(200_000, i))
  await put(rig, bucket, 'deleted', DATA)
  await age(5)
  await rig.store.deleteObject(bucket.id, 'deleted', {})
  assert.partialDeepStrictEqual(await pass({ noncurrentTransitions: [{ ...TO_IA, keep: 1 }] }), { versions: 2 })
  assert.deepEqual(await placesOf(rig, bucket, 'key'), [HOT, HOT, COOL, COOL])
  await pass({ noncurrentTransitions: [TO_IA] })
  assert.deepEqual(await placesOf(rig, bucket, 'deleted'), [HOT])
  await age(2)
  await pass({ noncurrentTransitions: [TO_IA] })
  assert.deepEqual(await placesOf(rig, bucket, 'deleted'), [COOL])
  const request = { bucket, key: 'key', versionId, conditions: {}, range: { kind: 'whole' }, readKey: null } as const
  assert.deepEqual(await collect(await rig.store.getObject(request)), DATA)
})

test('an object that is overwritten or deleted while it moves keeps what the client did', async () => {
  const newer = bytes(200_000, 7)
  await put(rig, bucket, 'overwritten', DATA)
  await age(2)
  assert.deepEqual(await pass({ transitions: [TO_IA] }, () => put(rig, bucket, 'overwritten', newer)), { changed: 1 })
  assert.deepEqual([await rig.get(bucket, 'overwritten'), await placesOf(rig, bucket, 'overwritten')], [newer, [HOT]])
  await age(2)
  await pass({ transitions: [TO_IA] }, () => rig.store.deleteObject(bucket.id, 'overwritten', {}))
  await assert.rejects(head('overwritten'), { kind: 'NoSuchKey' })
})

/** Changes the groups as another node would, without a word to this one. */
async function advance(id: PgId) {
  await rig.database.sql('UPDATE placement_groups SET state = 2, generation = generation + 1 WHERE id = $1', [id])
  const now = (await rig.metadata.groups.get(id))!
  for (const driveId of now.members) await tellGeneration(rig.native, driveId, now)
}

const RACES: Record<string, (row: Parameters<typeof reencodeBlob>[1]) => Promise<void>> = {
  'its group has changed': ({ pgId }) => advance(pgId),
  async 'its new group was closed'({ blobId }) {
    const { group, release } = await rig.groups.take(blobId, 'STANDARD_IA')
    release()
    await advance(group.id)
  },
  async 'it was re-encoded'(row) {
    await rig.groups.retire(row.pgId)
    const under = await rig.metadata.database.identity()
    const isMoved = await reencodeBlob(rig, row, {
      storageClass: 'STANDARD',
      allowsCopies: false,
      work: 'repair',
      admits: () => true,
      commit: async (to, missing) =>
        (await rig.metadata.blobs.move(bucket.id, row.blobId, row.pgId, to, missing, under)) ? 'moved' : 'refused',
    })
    assert.ok(isMoved)
    const { members, generation } = await rig.groups.ensure(row.pgId)
    for (const [index, driveId] of members.entries())
      await rig.native.deleteShards(driveId, [{ ...row, index }], [generation])
  },
}

for (const [what, race] of Object.entries(RACES))
  // The copy of a shared blob has a new id, so its new group is not known before.
  for (const isShared of what.includes('new group') ? [false] : [false, true])
    test(`${isShared ? 'a shared' : 'an own'} blob moves in the same pass, although ${what} meanwhile`, async (t) => {
      t.after(() => rig.groups.leave())
      await put(rig, bucket, 'key', DATA, { encryption: { kind: 's3' } })
      await age(2)
      if (isShared) await copy('key', 'copy')
      const { body } = (await rig.metadata.objects.get(bucket.id, 'key'))!
      assert.ok(body.kind === 'blob')
      const row = (await rig.metadata.blobs.get(bucket.id, body.blob.blobId))!
      let racing: Promise<void> | undefined
      const counters = await pass({ transitions: [TO_IA] }, () => (racing ??= race(row)))
      await racing
      assert.deepEqual(counters, { objects: 1, bytes: DATA.length })
      assert.deepEqual([await rig.get(bucket, 'key'), await placesOf(rig, bucket, 'key')], [DATA, [COOL]])
    })

test('a copy that is made while its source moves stays in its class', async () => {
  await put(rig, bucket, 'source', DATA, { encryption: { kind: 's3' } })
  await age(2)
  let copying: Promise<unknown> | undefined
  await pass({ transitions: [TO_IA] }, () => (copying ??= copy('source', 'copy')))
  assert.deepEqual([await placesOf(rig, bucket, 'source'), await placesOf(rig, bucket, 'copy')], [[COOL], [HOT]])
})

test('a copy that has read its source before the move does not share the moved bytes', async () => {
  await put(rig, bucket, 'source', DATA)
  await age(2)
  const { objects } = rig.metadata
  const record = (await objects.get(bucket.id, 'source'))!
  await pass({ transitions: [TO_IA] })
  assert.equal(await objects.putReference({ ...record, key: 'copy' }, {}), null)
  await copy('source', 'cool copy', 'STANDARD_IA', 'bucket-default')
  assert.deepEqual(await placesOf(rig, bucket, 'cool copy'), [COOL])
})

test('an append that began before the move ends in the new class', async () => {
  await put(rig, bucket, 'key', DATA, { encryption: { kind: 's3' } })
  await age(2)
  const sink = await rig.store.putObject({
    bucket,
    key: 'key',
    headers: {},
    userMetadata: {},
    storageClass: 'STANDARD',
    body: unspecifiedBody(DATA.length, null),
    encryption: { kind: 'bucket-default' },
    condition: {},
    writeOffset: DATA.length,
  })
  await pass({ transitions: [TO_IA] })
  await feed(sink, DATA)
  assert.deepEqual(await placesOf(rig, bucket, 'key'), [COOL, COOL])
  await collectOrphans()
  assert.deepEqual(await rig.get(bucket, 'key'), Buffer.concat([DATA, DATA]))
})

test('after a failure between two parts, the object is whole, and the next pass moves only the rest', async () => {
  await upload('parts')
  await age(2)
  let writes = 0
  const failing = async () => assert.notEqual(++writes, 2)
  assert.deepEqual(await pass({ transitions: [TO_IA] }, failing), { failed: 1 })
  assert.deepEqual(
    [await placesOf(rig, bucket, 'parts'), (await head('parts')).storageClass],
    [[COOL, HOT], 'STANDARD'],
  )
  assert.deepEqual(await rig.get(bucket, 'parts'), Buffer.concat(PARTS))
  await pass({ transitions: [TO_IA] }, failing)
  assert.deepEqual([writes, await placesOf(rig, bucket, 'parts')], [3, [COOL, COOL]])
})

test('a download that began before the move ends with the right bytes', async () => {
  await upload('parts')
  await age(2)
  const request = { bucket, key: 'parts', conditions: {}, range: { kind: 'whole' }, readKey: null } as const
  const download = await rig.thread().store.getObject(request)
  await pass({ transitions: [TO_IA] })
  await collectOrphans()
  assert.deepEqual(await collect(download), Buffer.concat(PARTS))
})

test('an object that had its class before the class had drives moves, too, and only once', async () => {
  await put(rig, bucket, 'one', DATA, { storageClass: 'GLACIER_IR' })
  await upload('parts', 'GLACIER_IR')
  await age(2)
  await rig.setClass('GLACIER_IR', WIDE)
  await copy('parts', 'copy', 'GLACIER_IR')
  assert.deepEqual(await placesOf(rig, bucket, 'copy'), ['GLACIER_IR 8+3 hdd'])
  const rule = { transitions: [TO_IA, { days: 1, storageClass: 'GLACIER_IR' }] }
  assert.partialDeepStrictEqual(await pass(rule), { objects: 2 })
  assert.deepEqual(await placesOf(rig, bucket, 'parts'), ['GLACIER_IR 8+3 hdd', 'GLACIER_IR 8+3 hdd'])
  assert.deepEqual(await pass(rule), {})
})

test('after a failover of the database, the page is done again instead of failing', async () => {
  await put(rig, bucket, 'key', DATA)
  await age(2)
  const failOver = () => rig.database.sql('UPDATE regional_marker SET timeline_base = timeline_base + 1')
  assert.deepEqual(await pass({ transitions: [TO_IA] }, failOver), {})
  assert.deepEqual(await rig.database.sql('SELECT FROM transition_passes'), [])
  assert.partialDeepStrictEqual(await pass({ transitions: [TO_IA] }), { objects: 1 })
})

test('objects wait while a host is away without which they would be protected less', async () => {
  await put(rig, bucket, 'key', DATA)
  await age(2)
  const here = rig.placeable()
  const others = ['b', 'c', 'd'].flatMap((nodeId) =>
    here.map((one) => ({ ...one, nodeId, driveId: nodeId + one.driveId.slice(1) })),
  )
  assert.deepEqual(await pass({ transitions: [TO_IA] }, undefined, rig.groups.slotsWith([...here, ...others])), {})
  assert.deepEqual(await placesOf(rig, bucket, 'key'), [HOT])
})

test('objects wait while the kind of their new class takes no data', async () => {
  await put(rig, bucket, 'key', DATA)
  await age(2)
  const disks = (await rig.metadata.drives.list()).filter(({ kind }) => kind === 'hdd')
  for (const { driveId } of disks) await rig.closeDrive(driveId)
  assert.deepEqual(await pass({ transitions: [TO_IA] }), {})
  assert.deepEqual(await rig.database.sql('SELECT FROM transition_passes'), [])
})

test('objects wait while only one drive is left, which takes no writes', async () => {
  await rig.setClass('GLACIER_IR', {})
  await put(rig, bucket, 'key', DATA)
  await age(2)
  for (const driveId of rig.online().slice(1)) await rig.closeDrive(driveId)
  assert.deepEqual(await pass({ transitions: [{ days: 1, storageClass: 'GLACIER_IR' }] }), {})
  assert.deepEqual(await rig.database.sql('SELECT FROM transition_passes'), [])
})
