/** The operator's own servers: their mirror, their restore, and the move to other servers. */
// @set safety
import assert from 'node:assert/strict'
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { readPlace } from '../../../src/main/config/metadata-place.ts'
import { clientConfigOfUrl, withClient } from '../../../src/main/postgres/connection.ts'
import { migrate, MIGRATIONS } from '../../../src/main/postgres/migrate.ts'
import { blockWith } from '../../support/console/pages.ts'
import { clusterStatus, JoinedCluster } from '../../support/joined-cluster.ts'
import type { NodeProcess } from '../../support/node-process.ts'
import { play } from '../../support/play.ts'
import type { TestPostgres } from '../../support/postgres.ts'
import { runSqlFiles, startComposePostgres } from '../../support/servers/compose-postgres.ts'
import { until } from '../../support/until.ts'

const SECRETS = {
  REGION: 'us-east-1',
  JWT_SECRET: 'test-jwt-secret-0000',
  ANVIL_SECRET_ENCRYPTION_KEY: 'ab'.repeat(32),
  ANVIL_CLUSTER_SECRET: 'test-cluster-secret-0000',
}

const SYSTEM_ID = 'SELECT system_identifier::text AS id FROM pg_control_system()'

async function startServers(t: TestContext, files?: string[]) {
  const [global, regional] = await Promise.all(
    ['anvil_global', 'anvil_regional'].map((name) => startComposePostgres(name, { files })),
  )
  t.after(() => Promise.all([global!.stop(), regional!.stop()]))
  return { global: global!, regional: regional! }
}

const shown = async (server: TestPostgres, query: string) =>
  (await withClient(server.config, (client) => client.query({ text: query, rowMode: 'array' }))).rows.flat()

test('servers are mirrored once that is allowed, and are restored into an embedded Postgres, which moves on', async (t) => {
  const { global, regional } = await startServers(t, ['role.sql'])
  const urls = { GLOBAL_DATABASE_URL: global.url, REGIONAL_DATABASE_URL: regional.url }
  const cluster = await JoinedCluster.started({}, { ...SECRETS, ...urls })
  t.after(() => cluster.dispose())
  await cluster.grow(2)
  assert.match(
    (await cluster.nodes[0]!.anvil('cluster', 'status')).stdout,
    /both: no mirror and no synchronous standby/,
  )
  assert.deepEqual(await shown(regional, 'SELECT slot_name FROM pg_replication_slots'), [])

  for (const server of [global, regional]) await runSqlFiles(server.config, ['mirror.sql'], '')
  await cluster.untilProtected(1)
  for (const server of [global, regional])
    assert.match(
      (await shown(server, 'SHOW synchronous_standby_names'))[0],
      /^ANY [23] \(anvil_\w+, anvil_\w+, anvil_\w+\)$/,
    )

  const [b, c] = (await cluster.standbys(2)) as [NodeProcess, NodeProcess]
  const a = cluster.nodes.find((node) => node !== b && node !== c)!
  assert.match((await a.anvil('cluster', 'status')).stdout, /restore` on node .* or node .*, where a standby is ready/)
  const [id] = await shown(regional, SYSTEM_ID)
  await a.admin('tenant', 'create', '--name', 'in-the-global-log')
  const load = cluster.load(() => [b, c])
  await until('writes are acknowledged', () => load.requests.length > 10)
  await Promise.all([global.kill9(), regional.kill9()])
  const stopped = load.stop()
  assert.match(
    await play([blockWith('docs/operate/losses.md', 'restore  ')], { node: b }),
    /acknowledged is there[^]*embedded Postgres of this host/,
  )
  await stopped
  await c.untilReady()
  await a.untilReady()
  await b.admin('background', '--run')
  assert.doesNotMatch(await b.admin('background'), /removal confirm/)
  // At this moment, only the backup of the lost regional server exists. The log after it has the global rows.
  const moment = new Date(readPlace(b.stateDir)!.place.forks![0]!.converted!.atMs).toISOString()
  await b.stop()
  rmSync(join(b.stateDir, 'postgres'), { recursive: true })
  assert.match(await b.admin('metadata', 'restore', '--to', moment), /restored the metadata of/)
  await b.start()
  await Promise.all([a.untilReady(), c.untilReady()])
  await b.admin('removal', 'confirm')
  assert.match(await c.admin('tenant', 'list'), /in-the-global-log/)
  await cluster.write(c)
  await cluster.verify(b)
  assert.deepEqual(await b.sql(SYSTEM_ID), [{ id }], 'the standby has become the database')

  const next = await startServers(t, ['role.sql'])
  Object.assign(c.env, { NEW_GLOBAL_DATABASE_URL: next.global.url, NEW_REGIONAL_DATABASE_URL: next.regional.url })
  await migrate(clientConfigOfUrl(next.regional.url), MIGRATIONS.regional)
  await withClient(next.regional.config, async (client) => {
    await client.query('BEGIN; LOCK TABLE objects')
    const cutOff = c.anvil('admin', 'metadata', 'move')
    await until(
      'the copy waits',
      async () => (await shown(next.regional, 'SELECT 1 FROM pg_locks WHERE NOT granted')).length > 0,
    )
    await c.kill()
    assert.equal((await cutOff).code, 1)
  })
  assert.match((await b.anvil('admin', 'tenant', 'create', '--name', 'spoiler')).stderr, /move --cancel/)
  await play([blockWith('docs/operate/automatic-failover.md', '--cancel')], { node: b })
  await c.start()
  await cluster.write(b)

  const moving = cluster.load(() => [b, c])
  assert.match(await c.admin('metadata', 'move'), /The nodes use the new servers/)
  await Promise.all([a.untilReady(), b.untilReady()])
  await moving.stop()
  assert.equal(b.postmasterPid(), null)
  await cluster.write(b)
  await cluster.verify(c)
  assert.equal((await clusterStatus(b)).metadata!.regional!.embedded, false)
  await b.admin('background', '--run')
  assert.doesNotMatch(await b.admin('background'), /removal confirm/)

  await runSqlFiles(next.regional.config, ['mirror.sql'], '')
  const isMirrored = async () => (await clusterStatus(b)).metadata!.regional!.hostsMayFail > 0
  await until('the new regional server is mirrored', isMirrored, { timeoutMs: 120_000, everyMs: 500 })
  await Promise.all([next.global.kill9(), next.regional.kill9()])
  assert.match(
    await b.admin('metadata', 'restore', '--data-folders', 'restored'),
    /acknowledged is there\.\nThat does not include the global database/,
  )
})

test('a receiver that dies is replaced, an import goes through, and a restore writes data folders', async (t) => {
  const { global, regional } = await startServers(t)
  const urls = { GLOBAL_DATABASE_URL: global.url, REGIONAL_DATABASE_URL: regional.url }
  const cluster = await JoinedCluster.started({}, { ...SECRETS, ...urls, ANVIL_METADATA_COPIES: '2' })
  t.after(() => cluster.dispose())
  await cluster.grow(3)
  await cluster.untilProtected(1)
  const members = async () => (await shown(regional, 'SELECT unnest(members) FROM mirror_roster')) as string[]
  await until('three nodes receive the log', async () => (await members()).length === 3)
  const [deadId] = await members()
  const ids = await Promise.all(cluster.nodes.map(async (node) => (await clusterStatus(node)).nodeId))
  const dead = cluster.nodes[ids.indexOf(deadId!)]!
  await dead.kill()
  await until(
    'the fourth node has taken its place',
    async () => String(await members()) === String(ids.filter((id) => id !== deadId).toSorted()),
  )
  await until(
    'its slot is dropped',
    async () => (await shown(regional, 'SELECT 1 FROM pg_replication_slots')).length === 3,
  )
  await dead.start()

  const b = cluster.nodes[ids.indexOf((await members())[0]!)]!
  await b.admin('metadata', 'export', '--to', 'all.export')
  for (const server of [global, regional])
    for (const sql of ['DROP SCHEMA public CASCADE', 'CREATE SCHEMA public AUTHORIZATION anvil'])
      await shown(server, sql)
  await b.admin('metadata', 'import', '--from', 'all.export')
  await Promise.all(cluster.nodes.map((node) => node.untilReady()))
  await cluster.untilProtected(1)
  await cluster.write(b)
  await until('this node keeps a standby', async () => (await cluster.standbys(2)).includes(b))
  const loggedBefore = b.log().length
  await Promise.all([global.kill9(), regional.kill9()])
  const folder = join(b.dir, 'restored')
  assert.match(
    await play([blockWith('docs/operate/losses.md', '--data-folders')], {
      node: b,
      standIns: [['/mnt/restored', folder]],
    }),
    /acknowledged is there/,
  )
  assert.doesNotMatch(
    b.log().slice(loggedBefore),
    /does not answer node=\w+ reason=\\"closed\\"/,
    'the restore keeps the connections over which it reads the backup',
  )
  assert.deepEqual(readdirSync(folder), ['global', 'regional'])
  await Promise.all([global.restartOn(join(folder, 'global')), regional.restartOn(join(folder, 'regional'))])
  await Promise.all(cluster.nodes.map((node) => node.untilReady()))
  await cluster.write(b)
  await cluster.verify(b)
  await cluster.untilProtected(1)

  await shown(regional, `ALTER SYSTEM SET synchronous_standby_names = 'theirs'`)
  await shown(regional, 'SELECT pg_reload_conf()')
  await until(
    'the nodes drop their slots from a server that the operator has taken over',
    async () => (await shown(regional, 'SELECT 1 FROM pg_replication_slots')).length === 0,
    { timeoutMs: 120_000 },
  )
  // A server does not shut down while it waits for a standby that is not there.
  await shown(regional, 'ALTER SYSTEM RESET synchronous_standby_names')
  await shown(regional, 'SELECT pg_reload_conf()')
})
