/**
 * The limits for connections to the regional database, their purposes, and a server that accepts no more (rule
 * `separate-connections`).
 */
import assert from 'node:assert/strict'
import { after, afterEach, before, test } from 'node:test'
import type { ObjectMetadata } from '../../../src/main/metadata/contract.ts'
import type { BucketId, NodeId, PgId } from '../../../src/shared/ids.ts'
import { newBlobId, newUploadId } from '../../../src/shared/ids.ts'
import { DATABASE_CONNECTIONS } from '../../../src/shared/limits.ts'
import { startFaultProxy, type FaultProxy } from '../../support/servers/fault-proxy.ts'
import { blobRecord, inlineRecord, startMetadata, type TestMetadata } from '../../support/metadata.ts'
import { until } from '../../support/until.ts'

let t: TestMetadata
let proxy: FaultProxy
before(async () => {
  t = await startMetadata({ idleMs: 200 })
  proxy = await startFaultProxy(t.postgres.config)
})
after(async () => {
  await t.stop()
  await proxy.close()
})
afterEach(() => {
  proxy.fault = null
  proxy.release()
})

const node = 'node' as NodeId
const register = (metadata: ObjectMetadata) =>
  metadata.nodes.register({ nodeId: node, addrs: [], grpcAddr: '', zone: '', version: '' }, 60_000)
const renew = (metadata: ObjectMetadata) => metadata.nodes.renewLease(node, 'process', 60_000, null)

/** Work for every purpose. */
function everything(metadata: ObjectMetadata, bucketId: BucketId, pgId: PgId, times = 30): Promise<unknown>[] {
  return Array.from({ length: times }, (_, i) => [
    metadata.objects.put(blobRecord(bucketId, `k${i}`, pgId), {}, []),
    metadata.objects.get(bucketId, `k${i}`),
    metadata.objects.list({ bucketId, prefix: '', delimiter: '', after: '', limit: 10 }),
    metadata.uploads
      .abort(bucketId, 'k', newUploadId())
      .catch((error: { kind: string }) => assert.equal(error.kind, 'NoSuchUpload')),
    metadata.blobs.getMany(bucketId, [newBlobId()]),
    renew(metadata),
  ]).flat()
}

test('a node stays within its limit of connections, and closes idle ones', async () => {
  const bucket = await t.bucket()
  const pgId = (await t.group()).id
  const metadata = await t.another({ connection: proxy.config, connections: 8 })
  await register(metadata)
  let most = 0
  proxy.fault = () => {
    most = Math.max(most, proxy.connections())
    return 'pass'
  }
  await Promise.all(everything(metadata, bucket, pgId))
  assert.ok(most <= 8, `${most} connections`)
  await until('they are closed again', () => proxy.connections() === 0)
  await Promise.all(everything(metadata, bucket, pgId, 1))
  await metadata.close()
})

test('after a failed attempt to connect, an answer on an open connection is enough for the database to be back', async () => {
  const bucket = await t.bucket()
  const metadata = await t.another({ connection: proxy.config, idleMs: 60_000, waitMs: 300 })
  const read = () => metadata.blobs.getMany(bucket, [newBlobId()])
  await read()
  proxy.refusing = true
  try {
    // Writes have connections of their own.
    await assert.rejects(metadata.objects.put(inlineRecord(bucket, 'k'), {}, []), { kind: 'MetadataUnavailable' })
    assert.equal(metadata.health().state, 'away')
    await read()
    assert.equal(metadata.health().state, 'ok')
  } finally {
    proxy.refusing = false
    await metadata.close()
  }
})

test('requests do not wait for background work, nor the lease for either', async () => {
  const bucket = await t.bucket()
  const pgId = (await t.group()).id
  const metadata = await t.another({ connection: proxy.config, idleMs: 60_000 })
  await register(metadata)
  // This opens the writer's connection, whose set-up has the texts that are held below.
  await metadata.objects.put(inlineRecord(bucket, 'k'), {}, [])
  const held = (part: string) => {
    proxy.fault = ({ direction, chunk }) => (direction === 'to-server' && chunk.includes(part) ? 'hold' : 'pass')
  }
  held('FROM blobs')
  const looking = Promise.all(Array.from({ length: 20 }, () => metadata.blobs.getMany(bucket, [newBlobId()])))
  await metadata.objects.list({ bucketId: bucket, prefix: '', delimiter: '', after: '', limit: 1 })
  await metadata.groups.open(1, 0, [newBlobId() as never])
  await metadata.objects.put(blobRecord(bucket, 'new', pgId), {}, [])
  held('FROM objects')
  const listing = Promise.all(
    Array.from({ length: 20 }, () =>
      metadata.objects.list({ bucketId: bucket, prefix: '', delimiter: '', after: '', limit: 1 }),
    ),
  )
  await until('the others wait for their turn', () => metadata.waiting() === 20 - DATABASE_CONNECTIONS.requests)
  assert.ok(await renew(metadata))
  proxy.fault = null
  proxy.release()
  await Promise.all([looking, listing])
  await metadata.close()
})

test('a server that accepts no more connections: requests share the open ones or get 503 in time, and the node keeps its lease', async () => {
  const bucket = await t.bucket()
  const pgId = (await t.group()).id
  // Limits a role of its own. The free slots of the whole server depend on when it ends the connections of earlier
  // tests.
  const { user, password } = t.postgres.config
  await t.sql(`CREATE ROLE few LOGIN PASSWORD '${password ?? ''}'`)
  await t.sql(`GRANT "${user}" TO few`)
  const metadata = await t.another({ connection: { ...t.postgres.config, user: 'few' }, waitMs: 700, idleMs: 60_000 })
  await register(metadata)
  assert.ok(await renew(metadata))
  await metadata.objects.put(inlineRecord(bucket, 'k'), {}, [])
  const [open] = await t.sql<[string]>("SELECT count(*) FROM pg_stat_activity WHERE usename = 'few'")
  await t.sql(`ALTER ROLE few CONNECTION LIMIT ${open![0]}`)
  // writes have one open connection, and get no more
  await Promise.all(
    Array.from({ length: 50 }, (_, i) => metadata.objects.put(blobRecord(bucket, `k${i}`, pgId), {}, [])),
  )
  // reads have none
  await assert.rejects(metadata.objects.get(bucket, 'k'), { kind: 'MetadataUnavailable' })
  assert.ok(await renew(metadata))
  assert.deepEqual(metadata.health(), { state: 'ok', reason: '' })
  await t.sql('ALTER ROLE few CONNECTION LIMIT -1')
  await until('it reads again', () =>
    metadata.objects.get(bucket, 'k').then(
      () => true,
      () => false,
    ),
  )
  await metadata.close()
})
