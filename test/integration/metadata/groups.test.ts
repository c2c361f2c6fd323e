/** How placement groups are opened, which blobs they hold, and which of their shards are queued for repair. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { Client } from 'pg'
import { Redundancy } from '../../../src/main/health/group-risks.ts'
import { sumOfRisks } from '../../../src/main/placement/loss-risk.ts'
import { AnvilError } from '../../../src/shared/errors.ts'
import { newBlobId, type BlobId, type NodeId } from '../../../src/shared/ids.ts'
import { blobRecord, contentOf, drives, startMetadata, type TestMetadata } from '../../support/metadata.ts'
import { silent } from '../maintenance/stage.ts'

let t: TestMetadata
before(async () => (t = await startMetadata()))
after(() => t.stop())

const kind = (expected: string) => (error: unknown) => AnvilError.is(error) && error.kind === expected
const blobId = (record: Parameters<typeof contentOf>[0]): BlobId => contentOf(record) as BlobId

test('groups: one open row for a code and its members, ids never again', async () => {
  const members = drives(6)
  const other = await t.another()
  const made = await Promise.all(
    Array.from({ length: 10 }, (_, i) => (i % 2 ? t.metadata : other).groups.open(4, 2, members)),
  )
  assert.equal(new Set(made.map(({ id }) => id)).size, 1)
  await t.metadata.groups.seal(made[0]!.id)
  const next = await t.metadata.groups.open(4, 2, members)
  assert.ok(next.id > made[0]!.id)
  const bucket = await t.bucket()
  await t.metadata.objects.put(blobRecord(bucket, 'k', next.id, { size: 1000 }), {}, [])
  await t.metadata.tidy()
  assert.equal((await t.metadata.groups.get(next.id))?.bytes, 1000)
  assert.ok((await t.metadata.groups.list({ states: ['open'] })).some(({ id }) => id === next.id))
  assert.ok((await t.metadata.groups.list({ states: ['closed'] })).every(({ state }) => state === 'closed'))
})

test('blobs of a group come in order, page by page', async () => {
  const pg = await t.group()
  const buckets = [await t.bucket(), await t.bucket(), await t.bucket()]
  const records = buckets.flatMap((bucket) => Array.from({ length: 7 }, (_, i) => blobRecord(bucket, `k${i}`, pg.id)))
  await Promise.all(records.map((record) => t.metadata.objects.put(record, {}, [])))
  const found: string[] = []
  for (let after = null as { bucketId: (typeof buckets)[0]; blobId: BlobId } | null; ;) {
    const page = await t.metadata.blobs.ofGroup(pg.id, after, 4)
    found.push(...page.map((each) => `${each.bucketId} ${each.blobId}`))
    if (page.length < 4) break
    after = page.at(-1)!
  }
  const ordered = records.toSorted((a, b) => a.bucketId - b.bucketId || (blobId(a) < blobId(b) ? -1 : 1))
  assert.deepEqual(
    found,
    ordered.map((record) => `${record.bucketId} ${blobId(record)}`),
  )
  assert.deepEqual(
    (await t.metadata.blobs.getMany(buckets[0]!, [newBlobId(), blobId(records[3]!)])).map((row) => row?.blobId),
    [undefined, blobId(records[3]!)],
  )
})

test('missing shards are queued in the transaction of every kind of write', async () => {
  const bucket = await t.bucket()
  const [pg, target] = [await t.group(), await t.group()]
  const queued = async () =>
    (await t.metadata.repairs.list(1000, null))
      .filter(({ bucketId }) => bucketId === bucket)
      .toSorted((a, b) => a.entryId - b.entryId)
      .map(({ index, pgId }) => [pgId, index])
  const missing = (record: ReturnType<typeof blobRecord>, index: number) => [
    { blobId: blobId(record), pgId: pg.id, index },
  ]
  const created = blobRecord(bucket, 'a', pg.id)
  await t.metadata.objects.put(created, { ifNoneMatch: '*' }, missing(created, 0))
  const lost = blobRecord(bucket, 'a', pg.id)
  await assert.rejects(t.metadata.objects.put(lost, { ifNoneMatch: '*' }, missing(lost, 1)), kind('PreconditionFailed'))
  await assert.rejects(t.metadata.objects.put(lost, { ifMatch: 'no' }, missing(lost, 1)), kind('PreconditionFailed'))
  const replacing = blobRecord(bucket, 'a', pg.id)
  await t.metadata.objects.put(replacing, { ifMatch: '*' }, missing(replacing, 2))
  assert.deepEqual(await queued(), [
    [pg.id, 0],
    [pg.id, 2],
  ])
  // A re-encoding starts afresh in its new group; what was known of its shards there, from an earlier try, is a new
  // report.
  await t.metadata.repairs.report([
    { bucketId: bucket, blobId: blobId(replacing), pgId: target.id, index: 4, reason: 'crc' },
  ])
  const [earlier] = (await t.metadata.repairs.list(1000, null)).filter(
    ({ bucketId, pgId }) => bucketId === bucket && pgId === target.id,
  )
  assert.ok(
    await t.metadata.blobs.move(bucket, blobId(replacing), pg.id, target.id, [
      { blobId: blobId(replacing), pgId: target.id, index: 4 },
    ]),
  )
  assert.deepEqual(await queued(), [
    [pg.id, 0],
    [target.id, 4],
  ])
  assert.ok(
    (await t.metadata.repairs.list(1000, earlier!)).some(({ bucketId, index }) => bucketId === bucket && index === 4),
    'with an id of its own',
  )
})

test('no group is opened on lost drives only, as a removed node would while it still runs', async () => {
  const [own, others] = [drives(6), drives(4)]
  for (const driveId of own) {
    await t.metadata.drives.register({ driveId, nodeId: 'removed' as NodeId, path: '/', totalBytes: 1 })
    await t.metadata.drives.setState(driveId, 'lost')
  }
  await assert.rejects(t.metadata.groups.open(4, 2, own), kind('InsufficientRedundancy'))
  // A node that has not heard of the loss yet may go on: its data survives the loss of these two drives.
  await t.metadata.groups.open(4, 2, [...own.slice(0, 2), ...others])
})

test('many groups are opened at once, also by two nodes, in each class and for full copies', async () => {
  const other = await t.another()
  for (const storageClass of ['STANDARD', 'GLACIER'])
    for (const fullCopies of [false, true]) {
      const memberLists = Array.from({ length: 50 }, () => drives(3))
      const batch = { k: 1, m: 2, fullCopies, storageClass, memberLists }
      const racing = await Promise.all([
        t.metadata.groups.openMany({ ...batch, memberLists: [...memberLists, memberLists[0]!] }),
        other.groups.openMany({ ...batch, memberLists: memberLists.toReversed() }),
      ])
      const mine = await t.metadata.groups.openMany(batch)
      assert.deepEqual(new Set(mine.map(({ members }) => members)), new Set(memberLists))
      assert.deepEqual(new Set(racing.flat().map(({ id }) => id)), new Set(mine.map(({ id }) => id)))
      const { members } = mine[0]!
      const { groups } = t.metadata
      assert.deepEqual(
        await (fullCopies ? groups.openFullCopies(members, storageClass) : groups.open(1, 2, members, storageClass)),
        mine[0],
      )
    }
})

const batchOf = (count: number) => ({
  k: 1,
  m: 2,
  fullCopies: false,
  storageClass: 'STANDARD',
  memberLists: Array.from({ length: count }, () => drives(3)),
})

test('the ids of a batch skip ahead after a failover', async () => {
  const last = await t.group()
  await t.sql('UPDATE regional_marker SET timeline = timeline + 1')
  const [next] = await t.metadata.groups.openMany(batchOf(1))
  assert.ok(next!.id > last.id + 1_000_000)
})

test('a batch does not wait for a frozen node that is opening one of its groups', async (context) => {
  const batch = batchOf(20)
  const members = batch.memberLists[0]!
  const frozen = new Client(t.postgres.config)
  await frozen.connect()
  context.after(() => frozen.end())
  await frozen.query(`BEGIN; SELECT pg_advisory_xact_lock(hashtextextended('placement group 1+2 ${members.join()}', 0));
    INSERT INTO placement_groups (k, m, members, state, opened_ms) VALUES (1, 2, '{${members.join()}}', 0, 0)`)
  assert.equal((await t.metadata.groups.openMany(batch)).length, 19)
})

test('hundreds of groups without data are no risk, and one with data behind them is', async () => {
  await t.sql('UPDATE blobs SET refs = 0')
  const groups = await t.metadata.groups.openMany(batchOf(500))
  const self = 'self' as NodeId
  const risk = async () => {
    const redundancy = new Redundancy({
      metadata: t.metadata,
      readable: () => [],
      logger: { ...silent, debug: (fields: object) => assert.fail(JSON.stringify(fields)) },
      self,
      nodes: () => [self],
      partition: () => ({ from: 0, to: 65_536 }),
    })
    redundancy.start()
    await redundancy.stop()
    return redundancy.risk
  }
  assert.deepEqual(await risk(), sumOfRisks([]))
  await t.metadata.objects.put(blobRecord(await t.bucket(), 'k', groups.at(-1)!.id), {}, [])
  assert.notDeepEqual(await risk(), sumOfRisks([]))
})
