/**
 * The rules of docs/internals/durability.md, as far as the metadata holds them. `unknown-outcome`, `multipart` and
 * `postgres-away` have files of their own.
 */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { AnvilError } from '../../../src/shared/errors.ts'
import {
  newBlobId,
  newUploadId,
  randomId,
  type BlobId,
  type DeploymentId,
  type DriveId,
  type NodeId,
} from '../../../src/shared/ids.ts'
import {
  blobRecord,
  contentOf,
  drives,
  inlineRecord,
  openTransaction,
  startMetadata,
  uploadRecord,
  type TestMetadata,
} from '../../support/metadata.ts'

let t: TestMetadata
before(async () => (t = await startMetadata()))
after(() => t.stop())

const kind = (expected: string) => (error: unknown) => AnvilError.is(error) && error.kind === expected
const refusedFor = (reason: string) => (error: unknown) =>
  AnvilError.is(error, 'MetadataUnavailable') && error.details['reason'] === reason
const blobId = (record: Parameters<typeof contentOf>[0]): BlobId => contentOf(record) as BlobId

test('orphans: no commit may name a condemned pair', async () => {
  const bucket = await t.bucket()
  const [pg, other] = [await t.group(), await t.group()]
  const orphan = blobRecord(bucket, 'k', pg.id)
  const live = blobRecord(bucket, 'live', pg.id)
  await t.metadata.objects.put(live, {}, [])
  await t.metadata.condemned.add([
    { bucketId: bucket, blobId: blobId(orphan), pgId: pg.id },
    { bucketId: bucket, blobId: blobId(live), pgId: other.id },
  ])
  await assert.rejects(t.metadata.objects.put(orphan, {}, []), refusedFor('condemned'))
  await assert.rejects(t.metadata.objects.put(orphan, { ifNoneMatch: '*' }, []), refusedFor('condemned'))
  const uploadId = newUploadId()
  await t.metadata.uploads.create(uploadRecord(bucket, 'k', { uploadId }))
  const part = { partNumber: 1, size: 1, etag: 'e', checksum: null, modifiedMs: 0, body: orphan.body as never }
  await assert.rejects(t.metadata.uploads.putPart(bucket, uploadId, part, []), refusedFor('condemned'))
  // A re-encoding is a commit too; it takes another group.
  assert.equal(await t.metadata.blobs.move(bucket, blobId(live), pg.id, other.id, []), false)
  const third = await t.group()
  assert.equal(await t.metadata.blobs.move(bucket, blobId(live), pg.id, third.id, []), true)
  await t.metadata.uploads.abort(bucket, 'k', uploadId)
  // As when a commit came through before it could see the condemnation: not judged yet, and nothing more is to rest on
  // it.
  await t.sql(
    `INSERT INTO condemned (bucket_id, blob_id, pg_id, condemned_ms)
     VALUES (${bucket}, '${blobId(live)}', ${third.id}, 0)`,
  )
  await assert.rejects(t.metadata.objects.putReference({ ...live, key: 'copy' }, {}), refusedFor('condemned'))
})

test('orphans: judging waits for every transaction that may not have seen the condemnation', async () => {
  const bucket = await t.bucket()
  const pg = await t.group()
  const [orphan, committed] = [newBlobId(), newBlobId()]
  // A commit under way: it has its id, and looked before the pair was condemned.
  const commit = await openTransaction(
    t,
    `INSERT INTO blobs (bucket_id, blob_id, pg_id, size, stripe_bytes, encrypted, refs)
     VALUES (${bucket}, '${committed}', ${pg.id}, 1, 1, false, 1)`,
  )
  const suspects = [orphan, committed].map((id) => ({ bucketId: bucket, blobId: id, pgId: pg.id }))
  await t.metadata.condemned.add(suspects)
  let judged = false
  const judging = t.metadata.condemned.judge(suspects).then((orphans) => {
    judged = true
    return orphans
  })
  await sleep(200)
  assert.equal(judged, false)
  await commit.end('COMMIT')
  assert.deepEqual(await judging, [suspects[0]])
  // The referenced one has left, in the transaction that found it; the orphan stays while its group takes commits.
  const left = async () => (await t.metadata.condemned.list(100)).filter(({ bucketId }) => bucketId === bucket)
  assert.deepEqual(await left(), [suspects[0]])
  await t.metadata.condemned.forget(suspects)
  assert.deepEqual(await left(), [suspects[0]])
  await t.metadata.groups.close(pg.id)
  await t.metadata.condemned.forget(suspects)
  assert.deepEqual(await left(), [])
  // Not condemned: not judged.
  assert.deepEqual(await t.metadata.condemned.judge(suspects), [])
})

test('orphans: the batch has its transaction id before its snapshots', async () => {
  const bucket = await t.bucket()
  const pg = await t.group()
  const record = blobRecord(bucket, 'k', pg.id)
  // The batch stops at the bucket's row, its COPY done: then the pair is condemned and judged.
  const block = await openTransaction(t, `SELECT 1 FROM bucket_state WHERE bucket_id = ${bucket} FOR UPDATE`)
  const put = t.metadata.objects.put(record, {}, []).then(
    () => 'committed',
    (error: unknown) => error,
  )
  await sleep(100)
  const suspect = { bucketId: bucket, blobId: blobId(record), pgId: pg.id }
  await t.metadata.condemned.add([suspect])
  let judged: unknown = null
  const judging = t.metadata.condemned.judge([suspect]).then((orphans) => (judged = orphans))
  await sleep(200)
  assert.equal(judged, null, 'the horizon waits for the batch')
  await block.end('COMMIT')
  // Whichever way the batch went, the judgement knows.
  assert.deepEqual(await judging, (await put) === 'committed' ? [] : [suspect])
})

test('group-lock: commits name open or sealed groups; closing waits for those under way', async () => {
  const bucket = await t.bucket()
  const [pg, target] = [await t.group(), await t.group()]
  const sealed = blobRecord(bucket, 'sealed', pg.id)
  await t.metadata.groups.seal(pg.id)
  assert.equal((await t.metadata.groups.get(pg.id))?.state, 'sealed')
  await t.metadata.objects.put(sealed, {}, [])
  // A batch that has locked the group and waits for its key.
  await t.metadata.objects.put(inlineRecord(bucket, 'busy'), {}, [])
  const key = await openTransaction(t, `SELECT 1 FROM objects WHERE bucket_id = ${bucket} AND key = 'busy' FOR UPDATE`)
  const busy = t.metadata.objects.put(blobRecord(bucket, 'busy', pg.id), {}, [])
  await sleep(100)
  let closed = false
  const closing = t.metadata.groups.close(pg.id).then(() => (closed = true))
  await sleep(150)
  assert.equal(closed, false)
  await key.end('COMMIT')
  await Promise.all([busy, closing])
  // A batch that waits for a close under way judges the row as it is then, not as its snapshot has it.
  const third = await t.group()
  const close = await openTransaction(t, `UPDATE placement_groups SET state = 2 WHERE id = ${third.id}`)
  const late = t.metadata.objects.put(blobRecord(bucket, 'late', third.id), {}, []).then(
    () => null,
    (error: unknown) => error,
  )
  await sleep(100)
  await close.end('COMMIT')
  assert.ok(refusedFor('placement-group-closed')(await late))
  await assert.rejects(
    t.metadata.objects.put(blobRecord(bucket, 'later', pg.id), {}, []),
    refusedFor('placement-group-closed'),
  )
  await assert.rejects(
    t.metadata.objects.put(blobRecord(bucket, 'later', 987_654 as never), {}, []),
    refusedFor('placement-group-closed'),
  )
  assert.equal(await t.metadata.blobs.move(bucket, blobId(sealed), pg.id, pg.id, []), false)
  // Reads, copies and deletes of what lies in a closed group go on; only new bytes do not.
  assert.ok(await t.metadata.objects.putReference({ ...sealed, key: 'copy' }, {}))
  assert.equal(await t.metadata.blobs.move(bucket, blobId(sealed), pg.id, target.id, []), true)
  assert.equal(await t.metadata.blobs.move(bucket, blobId(sealed), pg.id, target.id, []), false)
})

test('generations and moves: members of closed groups move by compare-and-set, after their intent', async () => {
  const pg = await t.group()
  const [to, other] = drives(2) as [DriveId, DriveId]
  assert.equal(await t.metadata.groups.beginMove(pg.id, 1, to, pg.generation), null, 'open')
  assert.equal(await t.metadata.groups.replaceMember(pg.id, 1, pg.members[1]!, to, pg.generation), false, 'open')
  await t.metadata.groups.close(pg.id)
  const intent = await t.metadata.groups.beginMove(pg.id, 1, to, pg.generation)
  assert.deepEqual(intent, { ...pg, state: 'closed', generation: pg.generation + 1, incoming: { index: 1, drive: to } })
  assert.equal(await t.metadata.groups.beginMove(pg.id, 1, other, pg.generation), null, 'an old view')
  assert.equal(await t.metadata.groups.beginMove(pg.id, 1, pg.members[0]!, intent.generation), null, 'a member already')
  assert.equal(
    await t.metadata.groups.replaceMember(pg.id, 1, pg.members[1]!, to, pg.generation),
    false,
    'an old generation',
  )
  assert.equal(
    await t.metadata.groups.replaceMember(pg.id, 1, pg.members[1]!, other, intent.generation),
    false,
    'not the intent',
  )
  assert.equal(
    await t.metadata.groups.replaceMember(pg.id, 1, pg.members[0]!, to, intent.generation),
    false,
    'not the member',
  )
  const raced = await Promise.all(
    Array.from({ length: 4 }, () => t.metadata.groups.replaceMember(pg.id, 1, pg.members[1]!, to, intent.generation)),
  )
  assert.equal(raced.filter(Boolean).length, 1)
  const moved = await t.metadata.groups.get(pg.id)
  assert.deepEqual(moved, { ...pg, state: 'closed', generation: pg.generation + 2, members: pg.members.with(1, to) })
})

test('repair-ids: a shard that rots again during its repair is not forgotten', async () => {
  const bucket = await t.bucket()
  const pg = await t.group()
  const record = blobRecord(bucket, 'k', pg.id)
  const shard = { bucketId: bucket, blobId: blobId(record), pgId: pg.id, index: 3 }
  await t.metadata.objects.put(record, {}, [
    { blobId: blobId(record), pgId: pg.id, index: 3 },
    { blobId: blobId(record), pgId: pg.id, index: 5 },
  ])
  const mine = async () => (await t.metadata.repairs.list(1000, null)).filter(({ bucketId }) => bucketId === bucket)
  const [first, second] = await mine()
  assert.deepEqual([first?.index, second?.index, first?.reason], [3, 5, 'left-out'])
  // Under repair; found damaged again; then the repair of the first report ends.
  await t.metadata.repairs.report([
    { ...shard, reason: 'crc' },
    { ...shard, reason: 'left-out' },
  ])
  await t.metadata.repairs.forget([first!.entryId])
  const [kept, again] = await mine()
  assert.deepEqual([kept?.index, again?.index, again?.reason], [5, 3, 'crc'])
  assert.ok(again!.entryId > first!.entryId)
  // a mover that wakes up late has not found this shard anywhere: it is there, and bad
  await t.metadata.repairs.report([{ ...shard, reason: 'drive-lost' }])
  const [, late] = await mine()
  assert.deepEqual([late?.index, late?.reason], [3, 'crc'])
  assert.ok(late!.entryId > again!.entryId)
  assert.deepEqual(
    (await t.metadata.repairs.list(1000, late!)).filter(({ bucketId }) => bucketId === bucket),
    [],
  )
  const count = (await t.metadata.repairs.backlog()).shards
  await t.metadata.repairs.forget([kept!.entryId, late!.entryId])
  assert.equal((await t.metadata.repairs.backlog()).shards, count - 2)
})

test('live-references: references are added only to a blob that has one', async () => {
  const bucket = await t.bucket()
  const pg = await t.group()
  const source = blobRecord(bucket, 'source', pg.id)
  await t.metadata.objects.put(source, {}, [])
  assert.ok(await t.metadata.objects.putReference({ ...source, key: 'copy' }, {}))
  assert.ok(await t.metadata.objects.putReference({ ...source, key: 'copy', etag: 'other' }, {}))
  const references = async () => (await t.metadata.blobs.get(bucket, blobId(source)))?.references
  assert.equal(await references(), 2)
  await t.metadata.objects.deleteMany(bucket, [{ key: 'source' }, { key: 'copy' }])
  assert.equal(await references(), 0)
  assert.equal(await t.metadata.objects.putReference({ ...source, key: 'late' }, {}), null)
  assert.equal(await t.metadata.objects.get(bucket, 'late'), null)
  assert.equal(await t.metadata.objects.putReference(blobRecord(bucket, 'unknown', pg.id), {}), null)
  assert.equal(await t.metadata.blobs.move(bucket, blobId(source), pg.id, (await t.group()).id, []), false)
  // The copy carries the group that the blob is in now, not the one its source's row remembers.
  const moved = blobRecord(bucket, 'moved', pg.id)
  await t.metadata.objects.put(moved, {}, [])
  const target = await t.group()
  await t.metadata.blobs.move(bucket, blobId(moved), pg.id, target.id, [])
  await t.metadata.objects.putReference({ ...moved, key: 'copy' }, { ifNoneMatch: '*' })
  const copy = await t.metadata.objects.get(bucket, 'copy')
  assert.equal(copy?.body.kind === 'blob' && copy.body.blob.pgId, target.id)
  await assert.rejects(
    t.metadata.objects.putReference({ ...moved, key: 'copy' }, { ifNoneMatch: '*' }),
    kind('PreconditionFailed'),
  )
  await assert.rejects(
    t.metadata.objects.putReference({ ...moved, key: 'nothing' }, { ifMatch: 'x' }),
    kind('NoSuchKey'),
  )
  assert.ok(await t.metadata.objects.putReference(inlineRecord(bucket, 'inline copy'), {}))
})

test('garbage waits for the oldest running read of every node', async () => {
  const bucket = await t.bucket()
  const pg = await t.group()
  const node = (name: string) => ({
    nodeId: name as NodeId,
    addrs: ['/ip4/1.2.3.4'],
    grpcAddr: 'g',
    zone: '',
    version: '1',
  })
  await t.metadata.garbage.list(1000)
  const mine = async () => (await t.metadata.garbage.list(1000)).filter(({ bucketId }) => bucketId === bucket)
  await t.metadata.nodes.register(node('reading'), 10_000)
  await t.metadata.nodes.register(node('idle'), 10_000)
  const readMs = Date.now()
  await sleep(5)
  assert.ok(await t.metadata.nodes.renewLease('reading' as NodeId, 'p', 10_000, readMs))
  const record = blobRecord(bucket, 'k', pg.id)
  await t.metadata.objects.put(record, {}, [])
  await t.metadata.objects.delete(bucket, 'k', {})
  await t.metadata.nodes.renewLease('idle' as NodeId, 'p', 10_000, null)
  assert.deepEqual(await mine(), [], 'a read that began before the delete runs')
  await t.metadata.nodes.renewLease('reading' as NodeId, 'p', 10_000, null)
  await t.metadata.nodes.renewLease('idle' as NodeId, 'p', 10_000, null)
  await mine()
  await sleep(5)
  await t.metadata.nodes.renewLease('reading' as NodeId, 'p', 10_000, Date.now())
  await t.metadata.nodes.renewLease('idle' as NodeId, 'p', 10_000, null)
  const [found] = await mine()
  assert.deepEqual([found?.blobId, found?.pgId], [blobId(record), pg.id])
  await t.metadata.objects.put(blobRecord(bucket, 'live', pg.id), {}, [])
  const live = { ...found!, blobId: contentOf((await t.metadata.objects.get(bucket, 'live'))!) as BlobId }
  await t.metadata.garbage.forget([found!, live])
  assert.ok(await t.metadata.blobs.get(bucket, live.blobId), 'referenced')
  assert.equal(await t.metadata.blobs.get(bucket, blobId(record)), null)
  assert.deepEqual(await mine(), [])
  // A node that has been silent for longer than the grace holds nothing back.
  await t.metadata.objects.put(blobRecord(bucket, 'k', pg.id), {}, [])
  await t.metadata.objects.delete(bucket, 'k', {})
  await mine()
  await sleep(5)
  await t.metadata.nodes.renewLease('idle' as NodeId, 'p', 10_000, null)
  assert.deepEqual(await mine(), [])
  await t.sql(`UPDATE nodes SET lease_until_ms = lease_until_ms - 4000000 WHERE node_id = 'reading'`)
  assert.equal((await mine()).length, 1)
  await t.sql('DELETE FROM nodes')
})

test('garbage does not wait for a node that has stopped or was removed', async () => {
  const bucket = await t.bucket()
  const pg = await t.group()
  const gone = 'gone' as NodeId
  const mine = async () => (await t.metadata.garbage.list(1000)).filter(({ bucketId }) => bucketId === bucket)
  for (const leave of [() => t.metadata.nodes.releaseLease(gone, 'p'), () => t.metadata.nodes.remove(gone, true)]) {
    await t.metadata.nodes.register({ nodeId: gone, addrs: [], grpcAddr: '', zone: '', version: '1' }, 10_000)
    assert.ok(await t.metadata.nodes.renewLease(gone, 'p', 10_000, null))
    await t.metadata.objects.put(blobRecord(bucket, 'k', pg.id), {}, [])
    await t.metadata.objects.delete(bucket, 'k', {})
    assert.deepEqual(await mine(), [], 'it may read')
    await leave()
    const found = await mine()
    assert.equal(found.length, 1)
    await t.metadata.garbage.forget(found)
  }
  await t.sql('DELETE FROM nodes')
})

test('nodes and their leases, drives, named leases, the deployment', async () => {
  const node = {
    nodeId: 'n1' as NodeId,
    addrs: ['/ip4/1.2.3.4/udp/7443/quic-v1'],
    grpcAddr: 'http://x',
    zone: 'z',
    version: '1',
  }
  await t.metadata.nodes.register(node, 5000)
  assert.equal(await t.metadata.nodes.renewLease(node.nodeId, 'first', 5000, null), true)
  await t.metadata.nodes.register({ ...node, version: '2' }, 5000)
  assert.equal(await t.metadata.nodes.renewLease(node.nodeId, 'second', 5000, null), false)
  assert.equal(await t.metadata.nodes.renewLease(node.nodeId, 'first', 1, null), true)
  await sleep(10)
  assert.equal(await t.metadata.nodes.renewLease(node.nodeId, 'second', 5000, null), true)
  assert.equal(await t.metadata.nodes.renewLease('unknown' as NodeId, 'p', 5000, null), false)
  const [stored] = await t.metadata.nodes.list()
  assert.partialDeepStrictEqual(stored, { ...node, version: '2', awayMs: 0, lease: 'held', maintenanceLeftMs: 0 })
  assert.ok(stored!.leaseUntilMs > Date.now())
  await t.sql('DELETE FROM nodes')

  const [driveId] = drives(1) as [DriveId]
  await t.metadata.drives.register({ driveId, nodeId: node.nodeId, path: '/data/1', totalBytes: 8e12 })
  await t.metadata.drives.setState(driveId, 'lost')
  await t.metadata.drives.register({ driveId, nodeId: node.nodeId, path: '/data/2', totalBytes: 9e12 })
  assert.deepEqual(await t.metadata.drives.list(), [
    {
      driveId,
      nodeId: node.nodeId,
      path: '/data/2',
      totalBytes: 9e12,
      state: 'lost',
      drain: null,
      awayMs: null,
      fileSystem: '',
    },
  ])

  assert.equal(await t.metadata.leases.take('sealer', 'a', 5000), true)
  assert.equal(await t.metadata.leases.take('sealer', 'b', 5000), false)
  assert.equal(await t.metadata.leases.take('sealer', 'a', 1), true)
  await sleep(10)
  assert.equal(await t.metadata.leases.take('sealer', 'b', 5000), true)
  await t.metadata.leases.take('move of a group', 'a', -7_200_000)
  await t.metadata.tidy()
  assert.deepEqual((await t.sql<[string]>('SELECT name FROM leases')).flat(), ['sealer'])

  const deployment = randomId<DeploymentId>()
  await t.metadata.database.claim(deployment, 'local')
  await t.metadata.database.claim(deployment, 'local')
  await assert.rejects(t.metadata.database.claim(randomId<DeploymentId>(), 'local'), kind('InvalidRequest'))
  await assert.rejects(t.metadata.database.claim(deployment, 'elsewhere'), kind('InvalidRequest'))
})

test('reads share queries, and never read the past', async () => {
  const bucket = await t.bucket()
  await t.metadata.objects.put(inlineRecord(bucket, 'k', '0'), {}, [])
  let written = 0
  let going = true
  const reader = async (): Promise<void> => {
    while (going) {
      const atLeast = written
      const found = await t.metadata.objects.get(bucket, 'k')
      assert.ok(found?.body.kind === 'inline' && Number(found.body.data.toString()) >= atLeast)
    }
  }
  const readers = Array.from({ length: 20 }, reader)
  for (let i = 1; i <= 150; i++) {
    await t.metadata.objects.put(inlineRecord(bucket, 'k', String(i)), {}, [])
    written = i
  }
  going = false
  await Promise.all(readers)
})

test('lesser-database: nothing is removed while a standby lacks what the removal rests on', async () => {
  const bucket = await t.bucket()
  const pg = await t.group()
  await t.metadata.objects.put(blobRecord(bucket, 'k', pg.id), {}, [])
  await t.metadata.objects.delete(bucket, 'k', {})
  const suspects = [{ bucketId: bucket, blobId: newBlobId(), pgId: pg.id }]
  await t.metadata.condemned.add(suspects)
  // A standby that is away: its slot says so.
  await t.sql(`SELECT pg_create_physical_replication_slot('standby')`)
  const impatient = await t.another({ standbyWaitMs: 100 })
  assert.deepEqual(await impatient.garbage.list(1000), [])
  assert.deepEqual(await impatient.condemned.judge(suspects), [])
  await t.sql(`SELECT pg_drop_replication_slot('standby')`)
  assert.ok((await impatient.garbage.list(1000)).some(({ bucketId }) => bucketId === bucket))
  assert.deepEqual(await impatient.condemned.judge(suspects), suspects)
})

test('lesser-database: after a promotion, work that began before it ends nothing', async () => {
  const bucket = await t.bucket()
  const [pg, target] = [await t.group(), await t.group()]
  const record = blobRecord(bucket, 'k', pg.id)
  await t.metadata.objects.put(record, {}, [])
  await t.metadata.objects.put(blobRecord(bucket, 'gone', pg.id), {}, [{ blobId: newBlobId(), pgId: pg.id, index: 1 }])
  await t.metadata.objects.delete(bucket, 'gone', {})
  const garbage = (await t.metadata.garbage.list(1000)).filter(({ bucketId }) => bucketId === bucket)
  assert.equal(garbage.length, 1)
  const [repair] = (await t.metadata.repairs.list(1000, null)).filter(({ bucketId }) => bucketId === bucket)
  await t.metadata.groups.close(pg.id)
  const [to] = drives(1) as [DriveId]
  const intent = await t.metadata.groups.beginMove(pg.id, 0, to, pg.generation)
  const began = await t.metadata.database.identity()
  assert.equal(began.readWrite, true)

  await t.postgres.promote()
  const now = await t.metadata.database.identity()
  assert.equal(now.systemId, began.systemId)
  assert.ok(now.timeline > began.timeline)
  for (const ending of [
    () => t.metadata.garbage.forget(garbage, began),
    () => t.metadata.repairs.forget([repair!.entryId], began),
    () => t.metadata.blobs.move(bucket, blobId(record), pg.id, target.id, [], began),
    () => t.metadata.groups.replaceMember(pg.id, 0, pg.members[0]!, to, intent!.generation, began),
  ]) {
    await assert.rejects(ending(), kind('MetadataUnavailable'))
  }
  // The generation carries the timeline: an old view fails by itself, and every new one is higher.
  assert.equal(await t.metadata.groups.replaceMember(pg.id, 0, pg.members[0]!, to, intent!.generation), false)
  const seen = await t.metadata.groups.get(pg.id)
  assert.ok(seen!.generation > intent!.generation + 1000)
  assert.equal(await t.metadata.groups.replaceMember(pg.id, 0, pg.members[0]!, to, seen!.generation, now), true)
  // Ids of groups that a lost commit may have given do not come again.
  assert.ok((await t.group()).id > target.id + 1000)
  await t.metadata.garbage.forget(garbage, now)
})

test('generations: after pg_upgrade, whose server begins at timeline 1 again, they are no lower than before', async () => {
  const { id } = await t.group()
  const [marker] = await t.sql<[DeploymentId]>(`SELECT replace(deployment_id::text, '-', '') FROM regional_marker`)
  const claim = (): Promise<void> => t.metadata.database.claim(marker![0], 'local')
  // What an upgraded server finds whose predecessor was promoted twenty times.
  await t.sql('UPDATE regional_marker SET timeline = timeline + 20')
  const before = (await t.metadata.groups.get(id))!.generation
  await claim()
  const after = (await t.metadata.groups.get(id))!.generation
  assert.ok(after > before)
  await claim()
  assert.equal((await t.metadata.groups.get(id))!.generation, after)
})
