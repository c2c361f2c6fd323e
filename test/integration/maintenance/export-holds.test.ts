/** Nothing removes the shards that an export names (rule `export-holds`), over real drives and a real Postgres. */
import assert from 'node:assert/strict'
import { after, before, beforeEach, test } from 'node:test'
import { endHoldsIfFull } from '../../../src/main/maintenance/collection/hold-limit.ts'
import { reencoding } from '../../../src/main/maintenance/moves/reencoding.ts'
import type { Databases } from '../../../src/main/metadata/transfer/connections.ts'
import { withHeldExport, type HoldOptions } from '../../../src/main/metadata/transfer/hold.ts'
import { withClient } from '../../../src/main/postgres/connection.ts'
import { migrate, MIGRATIONS } from '../../../src/main/postgres/migrate.ts'
import { randomId, type DeploymentId, type NodeId } from '../../../src/shared/ids.ts'
import type { Happening } from '../../../src/shared/journal.ts'
import { GIB } from '../../../src/shared/limits.ts'
import { openTransaction } from '../../support/metadata.ts'
import { startStorage, type StorageRig } from '../../support/storage.ts'
import { until } from '../../support/until.ts'
import { run, setStage, silent } from './stage.ts'

const DAY_MS = 86_400_000
let rig: StorageRig
let databases: Databases
before(async () => {
  rig = await startStorage(0)
  databases = { regional: rig.database.postgres.config, global: await rig.database.postgres.database('global') }
  await migrate(databases.global, MIGRATIONS.global)
  await rig.database.sql('CREATE TABLE anvil_migrations (set text, version int4, name text)')
  await rig.metadata.database.claim(randomId<DeploymentId>(), 'local')
})
beforeEach(() => rig.database.sql('TRUNCATE export_holds, gc_queue'))
after(() => rig.stop())

/** @param meanwhile runs after the snapshot, before anything is read */
const exported = (options: Partial<HoldOptions> = {}, meanwhile = async () => {}, of = databases) =>
  withHeldExport(of, '1.2.3', { keepMs: DAY_MS, ...options }, async (_, stream) => {
    await meanwhile()
    let last = ''
    for await (const chunk of stream) last = chunk.toString()
    assert.match(last, /^\{"end":true/)
  })
const holds = async () => (await rig.database.sql<[number]>('SELECT until_ms::float8 FROM export_holds')).flat()
const expire = () => rig.database.sql('UPDATE export_holds SET until_ms = since_ms')

test('a deletion that began before the hold and commits after the snapshot is kept, until the time has passed', async () => {
  await setStage(rig, 1)
  const deletion = await openTransaction(
    rig.database,
    'UPDATE blobs SET refs = 0',
    'INSERT INTO gc_queue (bucket_id, blob_id, deleted_ms, dropped_by) SELECT bucket_id, blob_id, 1, pg_current_xact_id() FROM blobs',
  )
  const { untilMs } = await exported({}, () => deletion.end('COMMIT'))
  assert.deepEqual(await holds(), [untilMs])
  assert.deepEqual(await rig.metadata.garbage.list(10), [])
  await expire()
  assert.equal((await rig.metadata.garbage.list(10)).length, 1)
})

test('the old copy of a move stays for an export from before the move, not for one after it', async () => {
  const stage = await setStage(rig, 1)
  const [old, away] = [stage.group.members[0]!, 'away' as NodeId]
  await exported()
  await stage.ofNode(old, away, 'ended')
  await rig.closeDrive(old)
  await rig.addDrive()
  assert.equal((await run(stage.moves('mover', [away])))['members replaced'], 1)
  await rig.openDrive(old)
  await run(stage.orphans())
  assert.equal((await stage.shardsOn(old)).length, 1)
  await expire()
  await exported()
  await run(stage.orphans())
  assert.deepEqual(await stage.shardsOn(old), [])
})

test('the old shards of a re-encoded blob stay, also when their group is deleted', async () => {
  const stage = await setStage(rig, 1)
  const { native, metadata, groups } = rig
  const oldShards = async () =>
    (await Promise.all(stage.group.members.map(stage.shardsOn))).flat().filter(({ pgId }) => pgId === stage.group.id)
  await exported()
  for (let i = 0; i < 3; i++) await rig.addDrive()
  await run(reencoding({ native, metadata, groups, cluster: stage.cluster('coder', []), logger: silent, delayMs: 0 }))
  const identity = await metadata.database.identity()
  assert.deepEqual(await metadata.deletedGroups.deleteEmpty([stage.group.id], identity), [stage.group.id])
  await run(stage.orphans())
  assert.equal((await oldShards()).length, 3)

  // Two days later, the suspects are still known. So a newer export does not hold them again.
  await rig.database.sql(`UPDATE export_holds SET since_ms = since_ms - ${2 * DAY_MS}`)
  await rig.database.sql(`UPDATE condemned SET condemned_ms = condemned_ms - ${2 * DAY_MS}`)
  await run(stage.orphans())
  assert.equal((await oldShards()).length, 3)
  await expire()
  await exported()
  await run(stage.orphans())
  assert.deepEqual(await oldShards(), [])
})

test('a nearly full drive ends all holds, an event says so, and so does a running export', async () => {
  const events: Happening[] = []
  const withDrive = (state: string, freeBytes: number) =>
    endHoldsIfFull({
      metadata: rig.metadata,
      journal: { note: (event) => void events.push(event) },
      announcedDrives: () => [{ driveId: randomId(), state, totalBytes: 100 * GIB, freeBytes }],
    })
  await exported()
  await withDrive('online', 10 * GIB)
  await withDrive('drained', 0)
  assert.equal((await holds()).length, 1)
  const running = await exported({}, () => withDrive('online', 6 * GIB))
  assert.match(running.untilMs === null ? running.why : '', /nearly full/)
  assert.deepEqual(await holds(), [])
  await withDrive('full', 0)
  assert.deepEqual(
    events.map(({ kind, details }) => [kind, details?.['exports']]),
    [['export-holds-ended', 2]],
  )
})

test('a running export has only a lease, which it renews; one that fails leaves nothing', async () => {
  const failing = exported({ leaseMs: 600 }, async () => {
    const [first] = await holds()
    assert.ok(first! < Date.now() + DAY_MS / 2)
    await until('it is renewed', async () => (await holds())[0]! > first!)
    throw new Error('the disk is full')
  })
  await assert.rejects(failing, /the disk is full/)
  assert.deepEqual(await holds(), [])
})

test('a running node of an earlier version is named', async () => {
  const nodeId = 'earlier' as NodeId
  await rig.metadata.nodes.register({ nodeId, addrs: [], grpcAddr: '', zone: '', version: '' }, 0)
  await rig.metadata.nodes.renewLease(nodeId, 'process', 600_000, null)
  assert.partialDeepStrictEqual(await exported(), { ignoredBy: [] })
  assert.deepEqual(await rig.metadata.nodes.ofEarlierVersions(), [])
  await rig.database.sql(`UPDATE nodes SET process_id = 'next process'`)
  assert.partialDeepStrictEqual(await exported(), { ignoredBy: [nodeId] })
})

test('a read-only database and an older schema are exported without a hold', async () => {
  const readOnly = { ...databases.regional, options: '-c default_transaction_read_only=on' }
  assert.deepEqual(await exported({}, undefined, { ...databases, regional: readOnly }), {
    untilMs: null,
    why: 'the regional database is read-only',
  })
  const older = await rig.database.postgres.database('older')
  await migrate(older, MIGRATIONS.regional, undefined, 34)
  await withClient(older, (client) =>
    client.query(`UPDATE regional_marker SET deployment_id = gen_random_uuid(), region = 'local'`),
  )
  assert.match(JSON.stringify(await exported({}, undefined, { ...databases, regional: older })), /older schema/)
})
