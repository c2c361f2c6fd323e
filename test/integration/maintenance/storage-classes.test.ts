/** What repair, drains, re-encoding and rebalancing do under storage classes, over real drives and a real Postgres. */
import assert from 'node:assert/strict'
import { after, afterEach, before, test } from 'node:test'
import { definitionObstacle, listClasses } from '../../../src/main/admin/classes.ts'
import type { Bucket } from '../../../src/main/directory/contract.ts'
import { shardMoves } from '../../../src/main/maintenance/moves/moves.ts'
import { reencoding } from '../../../src/main/maintenance/moves/reencoding.ts'
import { balancePlan } from '../../../src/main/placement/balance.ts'
import type { DriveId, NodeId } from '../../../src/shared/ids.ts'
import { bytes } from '../../support/bytes.ts'
import type { StorageRig } from '../../support/storage.ts'
import { closeGroups, clusterOf, FAST, placesOf, put, startMixed, WIDE } from './mixed-drives.ts'
import { run, silent } from './stage.ts'

let rig: StorageRig
let bucket: Bucket
const objects = new Map<string, Buffer>()
before(async () => {
  rig = await startMixed()
  bucket = await rig.bucket()
})
afterEach(async () => {
  for (const [key, data] of objects) assert.deepEqual(await rig.get(bucket, key), data, key)
})
after(() => rig.stop())

async function write(name: string, storageClass = 'STANDARD', size = 200_000) {
  for (let i = 0; i < 4; i++) {
    objects.set(`${name}${i}`, bytes(size, objects.size))
    await put(rig, bucket, `${name}${i}`, objects.get(`${name}${i}`)!, { storageClass })
  }
}
const places = async (name: string) =>
  [...new Set((await Promise.all([0, 1, 2, 3].map((i) => placesOf(rig, bucket, `${name}${i}`)))).flat())].sort()

/** Returns how many shards were moved, and how many blobs re-encoded. */
async function settle() {
  await closeGroups(rig)
  const options = { ...rig, cluster: clusterOf(rig), logger: silent, delayMs: 0 }
  const { blobs = 0 } = await run(reencoding(options))
  const { shards = 0 } = await run(shardMoves({ ...options, moved() {} }))
  await closeGroups(rig)
  return { shards, blobs }
}
const OLD_BYTES = 8 * 200_000 + 4 * 10_000
const NOTHING = { shards: 0, blobs: 0 }
const standard = async () => (await listClasses(rig)).find(({ name }) => name === 'STANDARD')!
const ofKind = (wanted: string) =>
  rig.placeable().flatMap(({ driveId, kind }) => (kind === wanted ? (driveId as DriveId) : []))
async function lose(driveId: DriveId) {
  await rig.closeDrive(driveId)
  await rig.metadata.drives.setState(driveId, 'lost')
}

test('without a class, objects of any class use all drives, and nothing moves', async () => {
  await write('plain')
  await write('labelled', 'STANDARD_IA')
  await write('tiny', 'STANDARD', 10_000)
  assert.ok([...(await places('plain')), ...(await places('labelled'))].includes('STANDARD 4+2 hdd and ssd'))
  assert.deepEqual(await settle(), NOTHING)
})

test('a wider code is for new objects, and old ones get it only on request', async () => {
  await rig.setClass('STANDARD', { code: WIDE.code })
  await write('wide')
  await write('small', 'STANDARD', 20_000)
  assert.deepEqual(await settle(), NOTHING)
  assert.ok((await places('wide')).every((place) => place.includes('8+3')))
  assert.ok((await places('small')).every((place) => place.includes('1+3')))
  const { sinceMs, oldBytes, movingBytes } = await standard()
  assert.deepEqual([oldBytes, movingBytes], [OLD_BYTES, 0])
  const floor = { name: 'STANDARD', code: WIDE.code, sinceMs, oldCode: FAST.code }
  assert.equal((await rig.metadata.groups.belowFull(FAST.code, [], [floor])).blobs, 0)
  assert.equal((await rig.metadata.groups.belowFull(FAST.code, [], [{ ...floor, sinceMs: 0 }])).blobs, 12)

  await rig.setClass('STANDARD', { code: WIDE.code }, true)
  assert.equal((await standard()).movingBytes, OLD_BYTES)
  assert.deepEqual(await settle(), { shards: 0, blobs: 12 })
  assert.ok((await places('tiny')).every((place) => place.includes('1+3')))
  assert.partialDeepStrictEqual(await standard(), { oldBytes: 0, movingBytes: 0 })
})

test('a rewrite brings old objects to the kind, and to a narrower code', async () => {
  await rig.setClass('STANDARD', FAST)
  await rig.setClass('STANDARD_IA', { ...WIDE, smallOnSsd: true })
  await write('cool', 'STANDARD_IA')
  await write('cool and small', 'STANDARD_IA', 20_000)
  assert.deepEqual(await settle(), NOTHING)
  await rig.setClass('STANDARD', FAST, true)
  assert.equal((await settle()).blobs, 12)
  assert.deepEqual([await places('plain'), await places('small')], [['STANDARD 4+2 ssd'], ['STANDARD 1+3 ssd']])
  assert.deepEqual(
    [await places('cool'), await places('cool and small')],
    [['STANDARD_IA 8+3 hdd'], ['STANDARD_IA 1+3 ssd']],
  )
  assert.deepEqual(await settle(), NOTHING)
})

test('the shards of a lost disk go to other disks', async () => {
  await lose(ofKind('hdd')[0]!)
  assert.equal((await settle()).blobs, 0)
  assert.deepEqual(await places('cool'), ['STANDARD_IA 8+3 hdd'])
})

test('with too few SSDs, protection comes first, and the shards return to a new SSD', async () => {
  await lose(ofKind('ssd')[0]!)
  await write('meanwhile')
  await settle()
  assert.deepEqual(
    [await places('plain'), await places('meanwhile')],
    [['STANDARD 4+2 hdd and ssd'], ['STANDARD 3+2 ssd']],
  )
  assert.deepEqual(await places('cool and small'), ['STANDARD_IA 1+3 ssd'])
  assert.deepEqual(await settle(), NOTHING)
  await rig.addDrive('ssd')
  assert.deepEqual(await settle(), { shards: 12, blobs: 4 })
  assert.deepEqual([await places('plain'), await places('meanwhile')], [['STANDARD 4+2 ssd'], ['STANDARD 4+2 ssd']])
})

test('a drain and a rebalancing keep the kind', async () => {
  const drained = ofKind('ssd')[0]!
  await Promise.all([rig.addDrive('ssd'), rig.addDrive('hdd')])
  const known = new Map(rig.placeable().map((drive) => [drive.driveId, drive]))
  const crossing = async (byKind: boolean) => {
    const { moves } = await balancePlan(rig.metadata.groups, rig.placeable(), known, { byKind })
    assert.ok(moves.length > 0)
    return moves.filter(({ from, to }) => known.get(from)!.kind !== known.get(to)!.kind).length
  }
  assert.equal(await crossing(true), 0)
  assert.ok((await crossing(false)) > 0)

  await rig.metadata.drives.drain(drained, false)
  rig.withhold(drained)
  assert.equal((await settle()).blobs, 0)
  assert.deepEqual(await rig.metadata.drives.groupsOn(drained), [])
  assert.deepEqual([await places('plain'), await places('small')], [['STANDARD 4+2 ssd'], ['STANDARD 1+3 ssd']])
  await lose(drained)
})

test('the data of a removed class stays where it is', async () => {
  await rig.setClass('STANDARD_IA')
  await write('later', 'STANDARD_IA')
  assert.deepEqual(await settle(), NOTHING)
  assert.deepEqual([await places('cool'), await places('later')], [['STANDARD_IA 8+3 hdd'], ['STANDARD 4+2 ssd']])
})

test('a narrow code stays when its class is changed or removed', async () => {
  await rig.setClass('ONEZONE_IA', { kind: 'hdd', code: { k: 2, m: 2 } })
  await write('narrow', 'ONEZONE_IA')
  await rig.setClass('ONEZONE_IA', WIDE)
  assert.deepEqual(await settle(), NOTHING)
  await rig.setClass('ONEZONE_IA')
  assert.deepEqual(await settle(), NOTHING)
  assert.equal((await rig.metadata.groups.belowFull(FAST.code, [])).blobs, 0)
})

test('no class is defined while a node of an earlier version runs', async () => {
  const region = { metadata: rig.metadata, erasureCode: 'auto', by: 'test' } as const
  const obstacle = () => definitionObstacle(region, 'STANDARD_IA', { ...WIDE, smallOnSsd: false })
  const nodeId = 'old' as NodeId
  await rig.metadata.nodes.register({ nodeId, addrs: [], grpcAddr: '', zone: '', version: '' }, 0)
  await rig.metadata.nodes.renewLease(nodeId, 'process', 60_000, null)
  assert.equal(await obstacle(), '')
  await rig.database.sql('UPDATE nodes SET classes_process_id = NULL')
  assert.match(await obstacle(), /Upgrade old first/)
})
