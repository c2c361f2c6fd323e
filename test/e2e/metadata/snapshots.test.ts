/** Time goes back: a state folder, a database, a drive or a whole host comes from a snapshot (rule `drive-stamps`). */
// @set safety
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, it } from 'node:test'
import { promisify } from 'node:util'
import {
  CreateBucketCommand,
  DeleteBucketLifecycleCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  PutBucketLifecycleConfigurationCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3'
import { withClient } from '../../../src/main/postgres/connection.ts'
import { wantedShards } from '../../support/accounting.ts'
import { bytes } from '../../support/bytes.ts'
import { TestCluster } from '../../support/cluster.ts'
import { NodeProcess } from '../../support/node-process.ts'
import { postgresTool, withoutPostgresTools } from '../../support/postgres-tools.ts'
import { startPostgres, type TestPostgres } from '../../support/postgres.ts'
import { cloneOf, snapshotOf } from '../../support/snapshots.ts'
import { until } from '../../support/until.ts'
import { read, sameBytes } from '../s3/objects/context.ts'
import { runNow, status, untilStatus, whileAwake } from '../../support/status.ts'
import { checksOf, untilCheck } from '../../support/verdict.ts'

const BUCKET = 'kept'
const SIZE = 20_000
const PATIENT = { timeoutMs: 90_000, everyMs: 300 }

let written = 0
async function write(node: NodeProcess, count: number, Bucket = BUCKET) {
  const s3 = node.s3({ maxAttempts: 10 })
  const keys = Array.from({ length: count }, () => ++written)
  for (const key of keys) await s3.send(new PutObjectCommand({ Bucket, Key: String(key), Body: bytes(SIZE, key) }))
  return keys
}

async function assertReadable(node: NodeProcess, keys: number[], Bucket = BUCKET) {
  const s3 = node.s3({ maxAttempts: 3 })
  for (const key of keys)
    sameBytes(await read(await s3.send(new GetObjectCommand({ Bucket, Key: String(key) }))), bytes(SIZE, key))
}

async function refusalOf(node: NodeProcess) {
  const earlier = node.log().length
  await assert.rejects(node.start(), /ended before it was ready/)
  assert.notEqual((await node.exit).code, 0)
  return node.log().slice(earlier)
}

describe('one host with the embedded Postgres', () => {
  let node: NodeProcess
  let keys: number[]
  before(async () => {
    node = await NodeProcess.started({ drives: 2, env: { ANVIL_BOOTSTRAP_BUCKETS: BUCKET } })
    keys = await write(node, 1)
    await node.stop()
  })
  after(() => node?.dispose())

  async function restore() {
    rmSync(join(node.stateDir, 'postgres'), { recursive: true })
    assert.match(
      await node.admin('metadata', 'restore'),
      /Every write, delete and change that was acknowledged is there/,
    )
    await node.start()
    await assertReadable(node, keys)
  }

  it('an older state folder does not serve, also after new writes, and the command brings everything back', async () => {
    const putBack = await snapshotOf(node.stateDir)
    await node.start()
    keys.push(...(await write(node, 20)))
    await node.stop()
    putBack()
    assert.match(await refusalOf(node), /older than its mirror[^]*anvil admin metadata restore/)
    await node.admin('tenant', 'create', '--name', 'meanwhile')
    assert.match(await refusalOf(node), /older than its mirror/)
    await restore()
  })

  it('with everything put back at once, the node serves the state of that moment', async () => {
    await node.stop()
    const all = await Promise.all([node.stateDir, ...node.drives].map(snapshotOf))
    await node.start()
    await write(node, 1)
    await node.stop()
    for (const putBack of all) putBack()
    await node.start()
    await assertReadable(node, keys)
    await untilStatus(node, 'removal runs', ({ background }) => background.removalPaused === '')
  })

  it('a database from before a restore serves if the mirror is given up, and gets a new one', async () => {
    const home = join(node.stateDir, 'postgres')
    const moment = new Date().toISOString()
    keys.push(...(await write(node, 2)))
    await node.stop()
    renameSync(home, `${home}.newer`)
    await node.admin('metadata', 'restore', '--to', moment)
    await node.start()
    await node.stop()
    rmSync(home, { recursive: true })
    renameSync(`${home}.newer`, home)
    assert.match(await refusalOf(node), /from before a restore[^]*To undo .* ANVIL_METADATA_COPIES=0/)
    node.env['ANVIL_METADATA_COPIES'] = '0'
    await node.start()
    await untilStatus(node, 'it warns', ({ health }) => /was it restored/.test(health.warnings.join()))
    await node.admin('removal', 'confirm')
    await node.stop()
    delete node.env['ANVIL_METADATA_COPIES']
    await node.start()
    keys.push(...(await write(node, 2)))
    await node.stop()
    await restore()
  })

  it('a newer drive that is mounted late stops the node, and has everything', async () => {
    const [older, newer] = node.drives as [string, string]
    if (node.running) await node.stop()
    const both = await Promise.all([node.stateDir, older].map(snapshotOf))
    await node.start()
    keys.push(...(await write(node, 5)))
    await node.stop()
    for (const putBack of both) putBack()
    renameSync(newer, `${newer}.away`)
    await node.start()
    renameSync(`${newer}.away`, newer)
    assert.equal((await node.exit).code, 1)
    rmSync(join(node.stateDir, 'postgres'), { recursive: true })
    const { stdout, stderr } = await node.anvil('admin', 'metadata', 'restore')
    assert.doesNotMatch(stdout, /Every write/)
    assert.match(stdout + stderr, /have seen changes that the restored database lacks/)
    rmSync(join(node.stateDir, 'postgres'), { recursive: true })
    node.env['ANVIL_DATA_DIRS'] = newer
    await node.admin('metadata', 'restore')
    node.env['ANVIL_DATA_DIRS'] = node.drives.join()
    await node.start()
    await assertReadable(node, keys)
  })
})

describe('a cluster', () => {
  let global: TestPostgres
  let cluster: TestCluster
  const keys: number[] = []
  before(async () => {
    global = await startPostgres()
    cluster = await TestCluster.started({
      nodes: 2,
      globalDatabaseUrl: global.url,
      env: { ANVIL_ORPHAN_AGE_SECS: '1', ANVIL_LIFECYCLE_DAY_SECS: '1', ANVIL_BOOTSTRAP_BUCKETS: BUCKET },
    })
    keys.push(...(await write(cluster.first, 10)))
  })
  after(async () => {
    await cluster?.dispose()
    await global?.stop()
  })

  const onEach = (work: (node: NodeProcess) => Promise<unknown>) => Promise.all(cluster.nodes.map(work))
  const groupIds = async () => (await cluster.sql('SELECT id FROM placement_groups')).map(({ id }) => id)
  const inGlobal = async (text: string) => (await withClient(global.config, (client) => client.query(text))).rows

  /** Lets orphan collection run a dozen times on each node. That takes longer than ANVIL_ORPHAN_AGE_SECS. */
  const collect = () =>
    onEach(async (node) => {
      const rounds = async () =>
        (await status(node)).background.tasks.find(({ name }) => name === 'orphan collection')!.rounds
      const earlier = await rounds()
      await untilStatus(node, 'orphans were looked for', async () => (await rounds()) >= earlier + 12)
    })

  async function writeIntoNewGroups(count: number) {
    const earlier = await groupIds()
    await cluster.sql('UPDATE placement_groups SET state = 2')
    const made = await write(cluster.first, count)
    return { made, groups: (await groupIds()).filter((id) => !earlier.includes(id)) }
  }

  async function untilOnlyKnownShards() {
    let counts: number[] = []
    const areEqual = async () => {
      await onEach(runNow)
      const stats = (await Promise.all(cluster.nodes.map(status))).flatMap(({ driveStats }) => driveStats)
      const wanted = await wantedShards((query) => cluster.sql(query))
      counts = [stats.reduce((sum, { shards }) => sum + shards, 0), wanted.size]
      return counts[0] === counts[1]
    }
    await until('the drives have only the shards that the rows name', areEqual, {
      ...PATIENT,
      detail: () => counts.join(),
    })
  }

  async function confirm() {
    await onEach((node) => untilStatus(node, 'removal is paused', ({ background }) => background.removalPaused !== ''))
    await cluster.first.admin('removal', 'confirm')
    await onEach((node) =>
      untilStatus(
        node,
        'removal goes on',
        ({ background, health }) => background.removalPaused === '' && !/restored/.test(health.warnings.join()),
      ),
    )
  }

  /** Writes, lets the older database take writes and deletes, and then brings the right one back. */
  async function goBackAndForth(toOlder: () => Promise<unknown>, toRight: () => Promise<unknown>) {
    keys.push(...(await write(cluster.first, 10)))
    const right = await writeIntoNewGroups(5)
    keys.push(...right.made)
    await collect()
    await toOlder()
    const older = await writeIntoNewGroups(30)
    await cluster.first.s3().send(new DeleteObjectCommand({ Bucket: BUCKET, Key: String(keys[0]) }))
    await collect()
    await assertReadable(cluster.node(1), older.made)
    await toRight()
    await collect()
    await onEach((node) => assertReadable(node, keys))
    assert.ok(older.groups.length > 0 && !older.groups.some((id) => right.groups.includes(id)), 'no id comes twice')
    assert.match((await status(cluster.first)).health.warnings.join(), /the regional database lacks changes/)
    await confirm()
    keys.push(...(await write(cluster.node(1), 2)))
  }

  it('a disk snapshot of the regional database, put back under running nodes, removes nothing', async () => {
    const swap = await cluster.postgres.snapshot()
    await goBackAndForth(swap, swap)
    await untilOnlyKnownShards()
  })

  it('the status names the data of a group that the database has lost unnoticed, until a confirmation frees it', async () => {
    const { made, groups } = await writeIntoNewGroups(1)
    await cluster.sql(`
      DELETE FROM objects WHERE key = '${made[0]}';
      DELETE FROM blobs WHERE pg_id IN (${groups.join()});
      DELETE FROM placement_groups WHERE id IN (${groups.join()})`)
    await collect()
    await untilCheck(cluster.first, 'removal-paused', /keeps data that the database has never known/)
    await cluster.first.admin('removal', 'confirm')
    await untilOnlyKnownShards()
    await onEach((node) =>
      until('the status is silent', async () => !JSON.stringify(await checksOf(node)).includes('never known'), PATIENT),
    )
  })

  it('pg_restore --clean of an older dump removes nothing', { skip: withoutPostgresTools }, async () => {
    const tool = (name: string, ...args: string[]) =>
      promisify(execFile)(postgresTool(name), ['--dbname', cluster.first.env['REGIONAL_DATABASE_URL']!, ...args], {
        cwd: cluster.first.dir,
      })
    const dump = (file: string) => tool('pg_dump', '--format=custom', '--file', file)
    const replace = async (saveAs: string, load: string) => {
      await onEach((node) => node.stop())
      await dump(saveAs)
      await tool('pg_restore', '--clean', '--single-transaction', load)
      await onEach((node) => node.start())
      await cluster.untilWhole()
    }
    await dump('older')
    await goBackAndForth(
      () => replace('right', 'older'),
      () => replace('unwanted', 'right'),
    )
  })

  it('an older global database gives no id again, and newer buckets are not collected', async () => {
    const s3 = cluster.first.s3({ maxAttempts: 3 })
    const newTenantId = async (name: string) => {
      await cluster.first.admin('tenant', 'create', '--name', name)
      return (await inGlobal(`SELECT id FROM tenants WHERE name = '${name}'`))[0].id
    }
    const swap = await global.snapshot()
    const lostTenant = await newTenantId('newer')
    for (const Bucket of ['newer', 'newest']) await s3.send(new CreateBucketCommand({ Bucket }))
    const newer = await write(cluster.first, 3, 'newer')
    await collect()
    await swap()
    await s3.send(new CreateBucketCommand({ Bucket: 'another' }))
    assert.equal((await s3.send(new ListObjectsV2Command({ Bucket: 'another' }))).KeyCount, 0)
    await untilStatus(cluster.first, 'it warns', ({ health }) => /global database lacks/.test(health.warnings.join()), {
      timeoutMs: 120_000,
    })
    assert.ok((await newTenantId('another')) > lostTenant)
    await collect()
    await swap()
    await confirm()
    await until('the newer bucket is back', () => assertReadable(cluster.first, newer, 'newer').then(() => true))
  })

  it('on an older global database, provisioning inherits no objects, and a deleted lifecycle rule does nothing', async () => {
    const s3 = cluster.first.s3({ maxAttempts: 3 })
    const Rules = [{ Status: 'Enabled' as const, Filter: {}, Expiration: { Days: 1 } }]
    await s3.send(new CreateBucketCommand({ Bucket: 'ruled' }))
    await s3.send(new PutBucketLifecycleConfigurationCommand({ Bucket: 'ruled', LifecycleConfiguration: { Rules } }))
    const swap = await global.snapshot()
    await s3.send(new DeleteBucketLifecycleCommand({ Bucket: 'ruled' }))
    await s3.send(new CreateBucketCommand({ Bucket: 'private' }))
    await write(cluster.first, 1, 'private')
    const wanted = await write(cluster.first, 3, 'ruled')
    await onEach((node) => node.stop())
    await swap()
    writeFileSync(join(cluster.first.dir, 'anvil.yml'), 'tenants: { default: { buckets: { provisioned: {} } } }')
    await cluster.first.admin('apply', 'anvil.yml')
    await onEach((node) => node.start())
    await collect()
    assert.equal((await s3.send(new ListObjectsV2Command({ Bucket: 'provisioned' }))).KeyCount, 0)
    await assertReadable(cluster.first, wanted, 'ruled')
    await confirm()
    await until(
      'the confirmed rule applies',
      async () => !(await s3.send(new ListObjectsV2Command({ Bucket: 'ruled' }))).KeyCount,
    )
  })

  it('a copy of a running host does not start, and changes nothing', async (t) => {
    const original = cluster.node(1)
    const registered = () =>
      cluster.sql('SELECT addrs, process_id, path FROM nodes JOIN drives USING (node_id) ORDER BY 1')
    const earlier = await registered()
    const clone = await cloneOf(original)
    t.after(() => clone.dispose())
    assert.match(await whileAwake([original], refusalOf(clone)), /anvil: another process runs as node .* copied/)
    assert.deepEqual(await registered(), earlier)
    await assertReadable(original, keys)
    // A service manager also starts it while the original restarts.
    await original.stop()
    assert.match(await refusalOf(clone), /is-a-copy/)
    await original.start()
  })

  it('a drive from a snapshot gets the shards that it lacks, without a read', async () => {
    const node = cluster.node(1)
    await node.kill()
    const putBack = await snapshotOf(node.drives[0]!)
    await node.start()
    assert.doesNotMatch(node.log(), /waiting for the lease/, 'a restart in the same folder does not wait')
    await cluster.untilWhole()
    const { made } = await writeIntoNewGroups(10)
    await node.stop()
    putBack()
    await node.start()
    await cluster.untilWhole()
    await untilStatus(node, 'the drive was searched', ({ background }) => {
      const { passes = 0, missing = 0 } = background.tasks.find(({ name }) => name === 'inventory')!.counters
      return passes > 0 && missing > 0
    })
    await collect()
    await whileAwake(
      cluster.nodes,
      untilStatus(node, 'it is repaired', ({ metadata }) => metadata.repairs === 0),
    )
    assert.match((await node.anvil('cluster', 'events')).stdout, /is older than the regional database/)
    await cluster.first.stop()
    await assertReadable(node, made)
  })
})
