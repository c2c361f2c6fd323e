/** A region with two databases over the same drives. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import pg from 'pg'
import type { Bucket } from '../../../src/main/directory/contract.ts'
import { prepareFurtherDatabase } from '../../../src/main/metadata/region/further-database.ts'
import { openObjectMetadata } from '../../../src/main/metadata/index.ts'
import type { ObjectMetadata } from '../../../src/main/metadata/contract.ts'
import type { CopyObjectRequest } from '../../../src/main/objects/contract.ts'
import { unspecifiedBody } from '../../../src/main/objects/body-writer.ts'
import type { AnvilObjectStore } from '../../../src/main/objects/store.ts'
import { databaseOf, randomId, type DeploymentId, type NodeId } from '../../../src/shared/ids.ts'
import { MIB } from '../../../src/shared/limits.ts'
import { bytes, md5 } from '../../support/bytes.ts'
import { silent } from '../../support/metadata.ts'
import { migrate } from '../../support/postgres.ts'
import { collect, feed, startStorage, type StorageRig } from '../../support/storage.ts'

const deploymentId = randomId<DeploymentId>()
const NUMBER = 3

let rig: StorageRig
let config: pg.ClientConfig
let second: ObjectMetadata
let store: AnvilObjectStore

async function prepare(number = NUMBER, taken: number[] = [], into = config): Promise<void> {
  const [first, client] = [new pg.Client(rig.database.postgres.config), new pg.Client(into)]
  await Promise.all([first.connect(), client.connect()])
  try {
    await prepareFurtherDatabase({ first, client, number, taken, deploymentId, region: 'local' })
  } finally {
    await Promise.all([first.end(), client.end()])
  }
}

before(async () => {
  rig = await startStorage(3)
  config = await rig.database.postgres.database('second')
  await migrate(config, 'regional')
  const [drive] = rig.online()
  await rig.metadata.drives.drain(drive!, false)
  await rig.metadata.dataMoves.setRate(1000)
  await rig.metadata.nodes.register({ nodeId: 'gone' as NodeId, addrs: [], grpcAddr: '', zone: '', version: '' }, 0)
  await rig.metadata.nodes.remove('gone' as NodeId, true)
  await prepare()
  await prepare()
  second = await openObjectMetadata({ connection: config, logger: silent, tidyEveryMs: 0 })
  await second.database.claim(deploymentId, 'local', NUMBER)
  const there = rig.thread(second)
  store = rig.thread(rig.metadata, rig.native, ({ database }) =>
    database === undefined ? rig : { metadata: second, groups: there.groups },
  ).store
})
after(async () => {
  await second?.close()
  await rig?.stop()
})

const inSecond = async (): Promise<Bucket> => {
  const bucket = await rig.bucket({ database: { number: NUMBER, keyId: '', wrapped: '' } })
  await second.buckets.create(bucket.id)
  return bucket
}

const get = async (bucket: Bucket, key: string): Promise<string> =>
  md5(
    await collect(
      await store.of(bucket).getObject({ bucket, key, conditions: {}, range: { kind: 'whole' }, readKey: null }),
    ),
  )

const put = async (bucket: Bucket, key: string, data: Buffer): Promise<void> => {
  const body = unspecifiedBody(data.length, null)
  await feed(
    await store.of(bucket).putObject({
      bucket,
      key,
      headers: {},
      userMetadata: {},
      storageClass: 'STANDARD',
      body,
      encryption: { kind: 'bucket-default' },
      condition: {},
    }),
    data,
  )
}

test('it begins with what the first one knows of nodes, drives and rates', async () => {
  const [drives, known] = [await second.drives.list(), await rig.metadata.drives.list()]
  assert.deepEqual(
    drives.map(({ driveId, drain }) => [driveId, drain?.state]),
    known.map(({ driveId, drain }) => [driveId, drain?.state]),
  )
  assert.equal(await second.dataMoves.rate(), 1000)
  assert.deepEqual((await second.nodes.registrations(['gone' as NodeId], 0)).removed, ['gone'])
})

test('a database that is used, or is another one, is refused', async () => {
  await assert.rejects(second.database.claim(deploymentId, 'local'), { kind: 'InvalidRequest' })
  await assert.rejects(second.database.claim(deploymentId, 'local', 2), { kind: 'InvalidRequest' })
  await rig.metadata.database.claim(deploymentId, 'local')
  await assert.rejects(prepare(4, [], rig.database.postgres.config), { kind: 'InvalidRequest' }, 'the first one')
  await assert.rejects(prepare(4, [NUMBER]), { kind: 'InvalidRequest' }, 'one that the region has')
  await inSecond()
  await assert.rejects(prepare(4), { kind: 'InvalidRequest' })
})

test('each bucket is in its own database, and ids of placement groups never meet', async () => {
  const buckets = [await rig.bucket(), await inSecond()] as const
  for (const [i, bucket] of buckets.entries()) await put(bucket, 'key', bytes(MIB, i))
  for (const [i, bucket] of buckets.entries()) assert.equal(await get(bucket, 'key'), md5(bytes(MIB, i)))
  assert.equal(await rig.metadata.objects.head(buckets[1].id, 'key'), null)
  assert.deepEqual(new Set((await rig.metadata.groups.list()).map(({ id }) => databaseOf(id))), new Set([0]))
  assert.deepEqual(new Set((await second.groups.list()).map(({ id }) => databaseOf(id))), new Set([NUMBER]))
})

test('copies from one database to the other, both ways', async () => {
  const [first, other] = [await rig.bucket(), await inSecond()]
  for (const [from, to] of [
    [first, other],
    [other, first],
  ] as const) {
    const data = bytes(MIB + 1, from.id)
    await put(from, 'source', data)
    await put(from, 'small', data.subarray(0, 100))
    const source = { bucket: from, key: 'source', conditions: {}, readKey: null }
    const request: CopyObjectRequest = {
      source,
      bucket: to,
      key: 'copy',
      replace: null,
      storageClass: null,
      checksumAlgorithm: null,
      encryption: { kind: 'bucket-default' },
      condition: {},
    }
    await store.of(to).copyObject(request)
    await store.of(to).copyObject({ ...request, source: { ...source, key: 'small' }, key: 'small copy' })
    assert.equal(await get(to, 'copy'), md5(data))
    assert.equal(await get(to, 'small copy'), md5(data.subarray(0, 100)))

    const { uploadId } = await store.of(to).createUpload({
      bucket: to,
      key: 'parts',
      initiator: '',
      headers: {},
      userMetadata: {},
      storageClass: 'STANDARD',
      checksumAlgorithm: null,
      checksumType: null,
      encryption: { kind: 'bucket-default' },
    })
    const { etag } = await store.of(to).uploadPartCopy({
      source,
      range: { kind: 'bytes', first: 3, last: MIB },
      bucket: to,
      key: 'parts',
      uploadId,
      partNumber: 1,
      readKey: null,
    })
    await store.of(to).completeUpload({
      bucket: to,
      key: 'parts',
      uploadId,
      parts: [{ partNumber: 1, etag }],
      checksum: null,
      objectSize: null,
      condition: {},
    })
    assert.equal(await get(to, 'parts'), md5(data.subarray(3)))
  }
})
