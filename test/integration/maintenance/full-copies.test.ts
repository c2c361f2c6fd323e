/** Where small blobs go, and what background work does with their groups, over real drives and a real Postgres. */
// @set safety
import assert from 'node:assert/strict'
import { after, before, beforeEach, test, type TestContext } from 'node:test'
import { EMPTY } from '../../../src/main/metadata/region/drives.ts'
import type { Bucket } from '../../../src/main/directory/contract.ts'
import { groupUpkeep } from '../../../src/main/maintenance/collection/groups-upkeep.ts'
import { reencoding, type ReencodingOptions } from '../../../src/main/maintenance/moves/reencoding.ts'
import type { ClusterView } from '../../../src/main/tasks/cluster-view.ts'
import { newBlobId, type DriveId, type NodeId } from '../../../src/shared/ids.ts'
import { GIB, KIB } from '../../../src/shared/limits.ts'
import { bytes } from '../../support/bytes.ts'
import { startStorage, type StorageRig } from '../../support/storage.ts'
import { until } from '../../support/until.ts'
import { HERE, run, silent } from './stage.ts'

const LIMIT = 128 * KIB
const SMALL = 64 * KIB
const HOUR_MS = 3_600_000
let rig: StorageRig
let bucket: Bucket

before(async () => {
  rig = await startStorage(6, LIMIT)
  bucket = await rig.bucket()
})
after(() => rig.stop())
beforeEach(async () => {
  for (const table of ['objects', 'blobs', 'placement_groups', 'nodes']) await rig.database.sql(`DELETE FROM ${table}`)
  rig.groups.leave()
  rig.setSpace()
})

const cluster = (freeBytes = GIB): ClusterView => ({
  processId: 'this process',
  self: HERE,
  local: rig.online,
  reachable: rig.online,
  nodes: () => [HERE],
  isGone: () => false,
  freeBytes: () => freeBytes,
  placeable: () => rig.online().map((driveId) => ({ driveId, nodeId: HERE, zone: '', totalBytes: GIB })),
})

/** Seals the groups that are not wanted, and closes them. */
async function upkeep(): Promise<void> {
  const task = groupUpkeep({
    metadata: rig.metadata,
    groups: rig.groups,
    cluster: cluster(),
    delayMs: 0,
    inUse: () => Promise.resolve(new Set()),
    groupsSealed: () => {},
    changed: () => {},
    database: () => Promise.resolve(null),
    emptyForMs: 0,
  })
  await run(task)
}

const reencode = (freeBytes?: number, more: Partial<ReencodingOptions> = {}) => {
  const { native, metadata, groups } = rig
  const options = { native, metadata, groups, cluster: cluster(freeBytes), logger: silent, delayMs: 0, batch: 1 }
  return reencoding({ ...options, ...more })
}

/** Returns a function that sets the clocks of this process forward. */
function clocks(t: TestContext): (hours: number) => void {
  const [hrtime, now] = [process.hrtime, Date.now]
  let aheadMs = 0
  const later = (): [number, number] => {
    const [secs, nanos] = hrtime()
    return [secs + aheadMs / 1000, nanos]
  }
  t.mock.method(process, 'hrtime', later)
  t.mock.method(Date, 'now', () => now() + aheadMs)
  return (hours) => void (aheadMs += hours * HOUR_MS)
}

/** How each blob is stored, from the oldest to the newest. */
const codes = async (): Promise<string[]> =>
  (
    await rig.database.sql<[string]>(
      `SELECT CASE WHEN full_copies THEN 'copies' ELSE k || '+' || m END
       FROM blobs JOIN placement_groups ON pg_id = id ORDER BY blob_id`,
    )
  ).map(([code]) => code)

async function putSmall(count: number): Promise<void> {
  for (let i = 0; i < count; i++) await rig.put(bucket, `small${i}`, bytes(SMALL, i))
}

async function readSmall(count: number): Promise<void> {
  for (let i = 0; i < count; i++) assert.deepEqual(await rig.get(bucket, `small${i}`), bytes(SMALL, i))
}

const allDrivesNeedRoom = (isNearlyFull = false): void =>
  rig.setSpace({ noNewCopies: rig.online(), needRoom: rig.online(), isNearlyFull })

test('blobs up to the limit are full copies, and count as fully protected', async () => {
  await rig.put(bucket, 'at', bytes(LIMIT))
  await rig.put(bucket, 'above', bytes(LIMIT + 1))
  assert.deepEqual(await codes(), ['copies', '4+2'])
  const { groups } = rig.metadata
  assert.equal((await groups.belowFull({ k: 4, m: 2 }, [])).groups, 0)
  assert.equal((await groups.belowFull({ k: 3, m: 3 }, [])).groups, 2)
  await rig.metadata.tidy() // notes the sizes
  assert.deepEqual(await groups.fullCopyBytes(), { bytes: LIMIT, storedBytes: 3 * LIMIT })
  const unknown = await rig.groups.takeForUpload(newBlobId(), -1)
  unknown.release()
  assert.equal(unknown.group.k, 4, 'a body of unknown length may be large')
})

test('small blobs of one moment share a group, and a steady load or a lone client goes through many', async () => {
  const take = () => rig.groups.takeForUpload(newBlobId(), 16 * 1024)
  const groupsOf = (leases: Awaited<ReturnType<typeof take>>[]): number => {
    for (const lease of leases) lease.release()
    return new Set(leases.map(({ group }) => group.id)).size
  }
  assert.equal(groupsOf(await Promise.all(Array.from({ length: 16 }, take))), 1)
  assert.ok(groupsOf(await Promise.all(Array.from({ length: 1000 }, take))) > 4)
  const inTurn = []
  for (let i = 0; i < 20; i++) {
    inTurn.push(await take())
    inTurn.at(-1)!.release()
  }
  assert.ok(groupsOf(inTurn) > 4)
})

test('while there is space, their groups stay open, and closed ones are not re-encoded', async () => {
  await putSmall(5)
  await upkeep()
  const all = await rig.metadata.groups.list()
  assert.deepEqual(new Set(all.map(({ state }) => state)), new Set(['open']))
  for (const { id } of all) await rig.metadata.groups.close(id)
  assert.deepEqual(await run(reencode()), {})
})

test('a drive that is getting full gets no new full copies, and the others still do', async () => {
  const [full] = rig.online() as [DriveId]
  rig.setSpace({ noNewCopies: [full], needRoom: [], isNearlyFull: false })
  await putSmall(40)
  assert.deepEqual(new Set(await codes()), new Set(['copies', '4+2']))
  assert.ok((await rig.metadata.groups.onDrives([full])).every(({ fullCopies }) => !fullCopies))
})

test('when drives need room, the oldest full copies are re-encoded, and only as many as needed', async () => {
  await putSmall(30)
  allDrivesNeedRoom()
  await upkeep()
  const task = reencode(0.15 * GIB - 2 * SMALL)
  await run(task)
  const now = await codes()
  assert.deepEqual(now.slice(0, 2), ['4+2', '4+2'])
  const left = now.filter((code) => code === 'copies').length
  assert.ok(left >= 30 - 6 * 2, `${left} are left`)
  assert.deepEqual(await run(task), {}, 'the space of the old shards counts as free')
  await readSmall(30)
})

test('nodes share the work, and stop although the new shards of the others take space', async () => {
  await putSmall(90)
  allDrivesNeedRoom()
  await upkeep()
  const nodes = [HERE, 'second', 'third'] as NodeId[]
  let reencoded = 0
  const freeBytes = (): number => 0.15 * GIB - 3 * SMALL - (reencoded * SMALL) / 4
  const tasks = nodes.map((self) => reencode(0, { cluster: { ...cluster(), self, nodes: () => nodes, freeBytes } }))
  for (let before = -1; before < reencoded;) {
    before = reencoded
    for (const task of tasks) {
      await task.round({ now: '', counters: {} }, new AbortController().signal)
      reencoded = (await codes()).filter((code) => code !== 'copies').length
    }
  }
  // On average, a blob frees a quarter of its size on each drive. So 12 blobs would be just enough.
  assert.ok(reencoded >= 12 && reencoded < 70, `${reencoded} were re-encoded`)
})

test('old shards count as free space for as long as a restore may need them', async (t) => {
  await putSmall(30)
  allDrivesNeedRoom()
  await upkeep()
  const pass = clocks(t)
  const task = reencode(0.15 * GIB - SMALL, { deletedBeforeMs: () => Date.now() - 24 * HOUR_MS })
  await run(task)
  pass(24)
  assert.deepEqual(await run(task), {})
  pass(2)
  assert.ok((await run(task))['blobs']! > 0, 'their space has not come back, so more is needed')
})

test('uploads are not refused for ever if re-encoding makes no progress', async (t) => {
  await putSmall(10)
  await rig.metadata.tidy() // notes the sizes
  allDrivesNeedRoom(true)
  await upkeep()
  const pass = clocks(t)
  const { groups } = rig.thread()
  const upload = async () => (await groups.takeForUpload(newBlobId(), 2 * LIMIT)).release()
  await assert.rejects(upload(), { kind: 'InsufficientStorage' })
  pass(2)
  await assert.rejects(upload(), { kind: 'InsufficientStorage' }, 'old shards may be removed soon')
  pass(2)
  await upload()
  await reencode().round({ now: '', counters: {} }, new AbortController().signal)
  await rig.metadata.tidy()
  pass(1)
  await assert.rejects(upload(), { kind: 'InsufficientStorage' }, 're-encoding needs the space again')
})

test('the last free space is kept for re-encoding, until no full copy is left', async () => {
  await putSmall(10)
  allDrivesNeedRoom(true)
  const large = () => rig.put(bucket, 'large', bytes(2 * LIMIT))
  await assert.rejects(large(), { kind: 'InsufficientStorage', message: /full copies/ })
  await upkeep()
  const withoutRoom = reencode(0.1 * GIB)
  await run(withoutRoom)
  assert.match(withoutRoom.warnings().join(), /uploads are refused until/)
  assert.deepEqual(new Set(await codes()), new Set(['copies']), 'the reserve of the drives is not touched')
  await run(reencode(0.11 * GIB))
  assert.deepEqual(new Set(await codes()), new Set(['4+2']))
  await until('uploads are taken again', () =>
    large().then(
      () => true,
      () => false,
    ),
  )
  await readSmall(10)
})

test('large blobs of a cluster with three drives do not go among full copies', async () => {
  const { groups } = rig.metadata
  const members = rig.online().slice(0, 3)
  const copies = (await groups.openFullCopies(members))!
  const ordinary = await groups.open(1, 2, members)
  assert.deepEqual([copies.fullCopies, ordinary.fullCopies], [true, false])
  assert.equal((await groups.get(copies.id))!.state, 'sealed')
  assert.equal((await groups.openFullCopies(members))!.id, ordinary.id, 'the two do not seal each other in turns')
})

test('no group of full copies is opened while a node of an older version runs', async () => {
  const { nodes, groups } = rig.metadata
  await nodes.register({ nodeId: HERE, addrs: [], grpcAddr: '', zone: '', version: '' }, 0)
  // An older version takes its lease without the column full_copies_process_id.
  await rig.database.sql(`UPDATE nodes SET process_id = 'old', lease_until_ms = $1`, [Date.now() + 600_000])
  const lease = await rig.thread().groups.takeForUpload(newBlobId(), SMALL)
  lease.release()
  assert.equal(lease.group.k, 4)
  await nodes.releaseLease(HERE, 'old')
  assert.ok(await nodes.renewLease(HERE, 'new', 600_000, null))
  assert.equal((await groups.openFullCopies(rig.online().slice(0, 3)))?.fullCopies, true)
})

test('a thousand uploads open their groups in fewer than ten transactions', async () => {
  const { groups } = rig.thread()
  for (const [size, k] of [
    [2 * LIMIT, 4],
    [LIMIT, 1],
  ] as const) {
    await rig.database.sql('UPDATE placement_groups SET state = 1')
    await rig.database.sql(`UPDATE restore_state SET server = 'before a restart'`)
    const leases = await Promise.all(Array.from({ length: 1000 }, () => groups.takeForUpload(newBlobId(), size)))
    for (const { group, release } of leases) {
      assert.equal(group.k, k)
      release()
    }
    const { length } = await rig.database.sql('SELECT DISTINCT changed_by FROM placement_groups WHERE state = 0')
    assert.ok(length > 0 && length < 10, `${length} transactions`)
  }
})

test('a batch opens no group that needs a special case', async () => {
  const { groups, nodes } = rig.metadata
  const members = rig.online().slice(0, 3)
  const batch = { k: 1, m: 2, fullCopies: true, storageClass: 'STANDARD', memberLists: [members] }
  await nodes.register({ nodeId: HERE, addrs: [], grpcAddr: '', zone: '', version: '' }, 0)
  for (const [change, undo] of [
    [`nodes SET process_id = 'old', lease_until_ms = ${Date.now() + 600_000}`, 'nodes SET process_id = NULL'],
    ['drives SET state = 1', 'drives SET state = 0'],
    [`drives SET drain = ${EMPTY}`, 'drives SET drain = 0'],
  ]) {
    await groups.seal((await groups.openFullCopies(members))!.id)
    await rig.database.sql(`UPDATE ${change}`)
    assert.deepEqual(await groups.openMany(batch), [], change)
    await rig.database.sql(`UPDATE ${undo}`)
    assert.equal((await groups.openMany(batch)).length, 1, undo)
  }
  assert.deepEqual(await groups.openMany({ ...batch, fullCopies: false }), [], 'large blobs among full copies')
})
