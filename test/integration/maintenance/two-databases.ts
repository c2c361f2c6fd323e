/** Sets up a region with two or more databases on the same drives, for the tests of bucket moves. */
import assert from 'node:assert/strict'
import pg from 'pg'
import type { Bucket } from '../../../src/main/directory/contract.ts'
import {
  bucketMoves,
  type BucketMoveOptions,
  type MovePlace,
} from '../../../src/main/maintenance/moves/bucket-moves.ts'
import { garbageCollection } from '../../../src/main/maintenance/collection/gc.ts'
import { orphanCollection } from '../../../src/main/maintenance/collection/orphans.ts'
import { RemovalGuard } from '../../../src/main/maintenance/collection/removal-guard.ts'
import type { ObjectMetadata } from '../../../src/main/metadata/contract.ts'
import { prepareFurtherDatabase } from '../../../src/main/metadata/region/further-database.ts'
import { openObjectMetadata } from '../../../src/main/metadata/index.ts'
import { followingMoves } from '../../../src/main/metadata/region/moved-buckets.ts'
import { unspecifiedBody } from '../../../src/main/objects/body-writer.ts'
import type { AnvilObjectStore } from '../../../src/main/objects/store.ts'
import { databaseOf, randomId, type BucketId, type DeploymentId } from '../../../src/shared/ids.ts'
import { silent } from '../../support/metadata.ts'
import { migrate } from '../../support/postgres.ts'
import { collect, feed, startStorage, type StorageRig } from '../../support/storage.ts'
import { run, silent as logger } from './stage.ts'

const deploymentId = randomId<DeploymentId>()
/** The databases after the first one. */
const further: { config: pg.ClientConfig; metadata: ObjectMetadata }[] = []

export let rig: StorageRig
export let second: ObjectMetadata
/** The databases, as the main thread of a node opens them. */
export let places: Map<number, MovePlace>
/** The database of each bucket. The global database has this on a real node. */
export const homes = new Map<BucketId, number>()
export const wanted = new Map<BucketId, number>()

/** How often the entry of each bucket in `homes` was updated. */
const updates = new Map<BucketId, number>()

export const directory: BucketMoveOptions['directory'] = {
  bucketMoves: async () => [...wanted].map(([bucketId, to]) => ({ bucketId, to })),
  noteBucketMove: async (bucketId) => wanted.get(bucketId) ?? null,
  async bucketDatabase(bucketId) {
    const number = homes.get(bucketId)
    return number === undefined ? null : { number, version: `${updates.get(bucketId) ?? 0}` }
  },
  async setBucketDatabase(bucketId, number, seen) {
    const version = updates.get(bucketId) ?? 0
    if (seen.version === `${version}`) {
      homes.set(bucketId, number)
      updates.set(bucketId, version + 1)
    }
    if (wanted.get(bucketId) === homes.get(bucketId)) wanted.delete(bucketId)
    return homes.get(bucketId) === number
  },
}

/** A gateway thread with connections of its own, which always asks the database that it knows from the beginning. */
export async function thread(): Promise<{ first: AnvilObjectStore; close(): Promise<void> }> {
  const own = [await rig.database.another(), ...(await Promise.all(further.map(({ config }) => open(config))))]
  const following = own.map((metadata, number) =>
    followingMoves(metadata, { number, metadataIn: async (other) => own[other]! }),
  )
  const storages = following.map((metadata) => ({ metadata, groups: rig.thread(metadata).groups }))
  const store = rig.thread(
    following[0],
    rig.native,
    ({ database }) => storages[database?.number ?? 0]!,
    (database) => storages[database]!.groups,
  ).store
  return { first: store, close: async () => void (await Promise.all(own.slice(1).map((one) => one.close()))) }
}

export let secondConfig: pg.ClientConfig

const open = (connection: pg.ClientConfig) => openObjectMetadata({ connection, logger: silent, tidyEveryMs: 0 })

export const startDatabases = (): Promise<void> => startRegion(2)

export async function startRegion(databases: number): Promise<void> {
  rig = await startStorage(3)
  for (let number = 1; number < databases; number++) {
    const config = await rig.database.postgres.database(`further_${number}`)
    await migrate(config, 'regional')
    const [first, client] = [new pg.Client(rig.database.postgres.config), new pg.Client(config)]
    await Promise.all([first.connect(), client.connect()])
    const taken = further.map((_, i) => i + 1)
    await prepareFurtherDatabase({ first, client, number, taken, deploymentId, region: 'local' })
    await Promise.all([first.end(), client.end()])
    further.push({ config, metadata: await open(config) })
  }
  second = further[0]!.metadata
  secondConfig = further[0]!.config
  const all = [rig.metadata, ...further.map(({ metadata }) => metadata)]
  places = new Map(
    all.map((metadata, number) => {
      const following = followingMoves(metadata, { number, metadataIn: async (other) => all[other]! })
      return [number, { metadata: following, groups: rig.thread(following).groups }]
    }),
  )
}

export async function stopDatabases(): Promise<void> {
  for (const { metadata } of further) await metadata.close()
  await rig?.stop()
}

export const mover = (databases: ReadonlyMap<number, MovePlace> = places, orders = directory, native = rig.native) =>
  bucketMoves({
    native,
    directory: orders,
    region: 'local',
    databases,
    pace: { take: () => Promise.resolve(true) },
    logger,
    journal: { note() {} },
  })

export async function move(bucket: Bucket, to: number): Promise<void> {
  wanted.set(bucket.id, to)
  for (let rounds = 0; wanted.size > 0; rounds++) {
    assert.ok(rounds < 20, 'the bucket has not moved')
    await run(mover())
  }
  await run(mover())
}

export async function newBucket(): Promise<Bucket> {
  const bucket = await rig.bucket()
  homes.set(bucket.id, 0)
  return bucket
}

export async function put(store: AnvilObjectStore, bucket: Bucket, key: string, data: Buffer): Promise<void> {
  const body = unspecifiedBody(data.length, null)
  await feed(
    await store.putObject({
      bucket,
      key,
      headers: {},
      userMetadata: {},
      storageClass: 'STANDARD',
      body,
      encryption: { kind: 's3' },
      condition: {},
    }),
    data,
  )
}
export const get = async (store: AnvilObjectStore, bucket: Bucket, key: string): Promise<Buffer> =>
  collect(await store.getObject({ bucket, key, conditions: {}, range: { kind: 'whole' }, readKey: null }))

/** Collects the garbage of both databases. */
export async function collectGarbage(minAgeMs = -1000): Promise<void> {
  for (const [number, { metadata, groups }] of places) {
    const guard = new RemovalGuard({ native: rig.native, database: number, metadata, drives: rig.online })
    const common = { native: rig.native, metadata, groups, guard, reachable: rig.online }
    await run(garbageCollection({ ...common, logger, drives: rig.online }))
    await run(
      orphanCollection({
        ...common,
        drives: rig.online,
        isOwn: ({ pgId }) => databaseOf(pgId) === number,
        minAgeMs,
        processId: 'collector',
      }),
    )
  }
}

export const rowsOf = async (config: pg.ClientConfig, bucketId: BucketId): Promise<number> => {
  const client = new pg.Client(config)
  await client.connect()
  try {
    const tables = [
      'objects',
      'object_versions',
      'parts',
      'manifests',
      'uploads',
      'events',
      'bucket_usage',
      'bucket_changes',
      'bucket_imports',
      'import_keys',
    ]
    const { rows } = await client.query<{ count: number }>(
      `SELECT (${tables.map((table) => `(SELECT count(*) FROM ${table} WHERE bucket_id = $1)`).join(' + ')}
        + (SELECT count(*) FROM blobs WHERE bucket_id = $1 AND refs > 0)
        + (SELECT count(*) FROM pg_trigger WHERE tgname LIKE 'bucket_' || $1 || '_%'))::int4 AS count`,
      [bucketId],
    )
    return rows[0]!.count
  } finally {
    await client.end()
  }
}
