/** One node mirrors the operator's servers through what operators do to them, and then restores them. */
// @set safety
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { readFileSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { withClient } from '../../../src/main/postgres/connection.ts'
import { clusterStatus, JoinedCluster } from '../../support/joined-cluster.ts'
import type { NodeProcess } from '../../support/node-process.ts'
import type { TestPostgres } from '../../support/postgres.ts'
import { postgresTool, withoutPostgresTools } from '../../support/postgres-tools.ts'
import { certificateAuthority } from '../../support/servers/certificates.ts'
import { runSqlFiles, startComposePostgres } from '../../support/servers/compose-postgres.ts'
import { runNow } from '../../support/status.ts'
import { until } from '../../support/until.ts'

const sql = async ({ config }: TestPostgres, text: string) =>
  (await withClient(config, (client) => client.query({ text, rowMode: 'array' }))).rows?.[0]?.[0]

async function set(server: TestPostgres, settings: Record<string, string>) {
  for (const [name, value] of Object.entries(settings)) await sql(server, `ALTER SYSTEM SET ${name} = ${value}`)
  await sql(server, 'SELECT pg_reload_conf()')
}

async function started(t: TestContext, env: Record<string, string>) {
  const cluster = await JoinedCluster.started(
    {},
    {
      REGION: 'us-east-1',
      JWT_SECRET: 'test-jwt-secret-0000',
      ANVIL_SECRET_ENCRYPTION_KEY: 'ab'.repeat(32),
      ANVIL_CLUSTER_SECRET: 'test-cluster-secret-0000',
      ...env,
    },
  )
  t.after(() => cluster.dispose())
  return { cluster, node: cluster.nodes[0]! }
}

/** Waits until the lines of the status on both databases and its warnings match. */
async function untilShown(node: NodeProcess, pattern: RegExp) {
  let shown = ''
  const matches = async () => {
    await runNow(node)
    const { metadata, warnings } = await clusterStatus(node)
    shown = `global: ${metadata!.global!.protection}\nregional: ${metadata!.regional!.protection}\n${warnings.join('\n')}`
    return pattern.test(shown)
  }
  await until(`the status says ${pattern}`, matches, {
    timeoutMs: 120_000,
    everyMs: 300,
    detail: () => `${shown}\n${node.logTail()}`,
  })
}

const MIRRORED = /^global: mirrored on 1 host.*\nregional: mirrored on 1 host/

test('two copies of one server are mirrored apart, through a new certificate, and are restored', async (t) => {
  const authority = certificateAuthority(t)
  const regional = await startComposePostgres('anvil_regional', { files: [], settings: authority.issue() })
  t.after(() => regional.stop())
  const global = await startComposePostgres('anvil_global', { copyOf: regional })
  t.after(() => global.stop())
  await runSqlFiles(regional.config, ['role.sql', 'mirror.sql'], regional.config.password!)
  const SYSTEM_ID = 'SELECT system_identifier FROM pg_control_system()'
  assert.equal(await sql(global, SYSTEM_ID), await sql(regional, SYSTEM_ID))
  const { cluster, node } = await started(t, {
    GLOBAL_DATABASE_URL: global.url,
    REGIONAL_DATABASE_URL: regional.url.replace(/\?.*/, `?sslmode=verify-ca&sslrootcert=${authority.file}`),
  })
  await untilShown(node, MIRRORED)
  // The standby cannot become the embedded Postgres then, so the restore copies its rows.
  await sql(regional, 'CREATE PUBLICATION theirs')
  await node.admin('tenant', 'create', '--name', 'in-the-global-log')

  const SENDER = `FROM pg_stat_replication WHERE state = 'streaming'`
  const present = async (certificate: Record<string, string>) => {
    await set(regional, certificate)
    await sql(regional, 'SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_replication')
  }
  await present(certificateAuthority(t).issue())
  await untilShown(node, /invalid peer certificate/)
  assert.equal(await sql(regional, `SELECT pid ${SENDER}`), undefined, 'a certificate of another CA is refused')
  await present(authority.issue())
  await untilShown(node, MIRRORED)
  await cluster.write(node)

  await cluster.untilStandbys(1)
  await Promise.all([global.kill9(), regional.kill9()])
  assert.match(await node.admin('metadata', 'restore'), /runs on the embedded Postgres of this host/)
  assert.match(await node.admin('tenant', 'list'), /in-the-global-log/)
  await cluster.verify(node)
  await cluster.write(node)
  assert.deepEqual(await node.sql('SELECT FROM pg_publication'), [])
})

test('a standby is rebuilt after damage or a snapshot, and becomes the embedded Postgres despite its names and locale', async (t) => {
  const server = await startComposePostgres('postgres', { access: 'hostssl all,replication store all scram-sha-256\n' })
  t.after(() => server.stop())
  for (const name of ['Shared', 'Objects']) {
    await sql(server, `CREATE DATABASE "${name}" OWNER anvil TEMPLATE template0 LOCALE_PROVIDER icu ICU_LOCALE 'de'`)
    await runSqlFiles({ ...server.config, database: name }, ['mirror.sql'], '')
  }
  await sql(server, `ALTER ROLE anvil RENAME TO store; ALTER ROLE store SET lock_timeout = '1h'`)
  await withClient({ ...server.config, database: 'Objects' }, (client) =>
    client.query(`CREATE TABLE words (word text PRIMARY KEY); INSERT INTO words VALUES ('a'), ('B'), ('c'), ('D')`),
  )
  const urlOf = (name: string) => server.url.replace('//anvil:', '//store:').replace('/postgres?', `/${name}?`)
  const { cluster, node } = await started(t, {
    GLOBAL_DATABASE_URL: urlOf('Shared'),
    REGIONAL_DATABASE_URL: urlOf('Objects'),
  })
  await untilShown(node, MIRRORED)
  await cluster.untilStandbys(1)
  await server.restart(['-c', 'max_connections=333'])
  await until('the standby has restarted with the new limit', () => /"isCopied":false/.test(node.log()), {
    timeoutMs: 120_000,
    detail: () => node.logTail(),
  })
  await untilShown(node, MIRRORED)

  const [{ path }] = await withClient(
    { ...server.config, database: 'Objects' },
    async (client) => (await client.query(`SELECT pg_relation_filepath('words') AS path`)).rows,
  )
  const table = join(node.stateDir, 'postgres/standby', path)
  const builds = () => node.log().split('"isCopied":true').length
  const isRebuiltAfter = async (change: () => unknown) => {
    await node.stop()
    const before = builds()
    await change()
    await node.start()
    await until('the standby is built anew', () => builds() > before, {
      timeoutMs: 120_000,
      detail: () => node.logTail(),
    })
    await cluster.untilStandbys(1)
  }
  await isRebuiltAfter(() => writeFileSync(table, readFileSync(table).fill(7, 8000)))
  let putServerBack!: () => Promise<void>
  await isRebuiltAfter(async () => {
    truncateSync(table)
    putServerBack = await server.snapshot()
    for (const drive of node.drives) execFileSync('cp', ['-a', drive, `${drive}.snapshot`])
  })
  await isRebuiltAfter(async () => {
    await putServerBack()
    for (const drive of node.drives) {
      rmSync(drive, { recursive: true })
      renameSync(`${drive}.snapshot`, drive)
    }
  })

  await cluster.write(node)
  await node.stop()
  await server.kill9()
  assert.match(await node.admin('metadata', 'restore'), /restored the metadata of 8 objects/)

  await node.start()
  await cluster.verify(node)
  await node.sql('ALTER DATABASE anvil_regional SET enable_sort = off')
  const words = await node.sql<{ word: string }>('SELECT word FROM words ORDER BY word')
  assert.equal(words.map(({ word }) => word).join(''), 'BDac', 'the index has the order of the new locale')
  assert.deepEqual(await node.sql('SHOW lock_timeout'), [{ lock_timeout: '0' }])
  await cluster.write(node)
})

test(
  'a while of lz4 leads to a new backup, and replays tell when a restore works',
  { skip: withoutPostgresTools },
  async (t) => {
    // The embedded Postgres has no lz4.
    const server = await startComposePostgres('anvil_regional', { native: postgresTool('..') })
    t.after(() => server.stop())
    await sql(server, 'CREATE DATABASE anvil_global OWNER anvil')
    const { cluster, node } = await started(t, {
      GLOBAL_DATABASE_URL: server.url.replace('anvil_regional', 'anvil_global'),
      REGIONAL_DATABASE_URL: server.url,
      ANVIL_REPLAY_CHECK_SECS: '0',
    })
    const newestBackup = () => sql(server, `SELECT backups -> 0 ->> 'storedMs' FROM mirror_roster`)
    /** The first change of a page after a checkpoint logs the whole page, compressed. */
    const logPage = (settings = '') =>
      withClient(server.config, async (client) => {
        await client.query('CHECKPOINT')
        await client.query(`${settings} UPDATE mirror_roster SET version = version`)
      })
    await untilShown(node, MIRRORED)
    const first = await newestBackup()
    await set(server, { wal_compression: 'lz4' })
    await logPage()
    await untilShown(node, /wal_compression is not off/)
    await set(server, { wal_compression: 'off' })
    await until('there is a new backup', async () => (await runNow(node), (await newestBackup()) !== first), {
      timeoutMs: 120_000,
    })
    await untilShown(node, /^global: mirrored on 1 host; no host may be lost\n/)

    // Nothing shows the setting of one session. Only a replay finds what it has written.
    await logPage('SET wal_compression = lz4;')
    await node.stop()
    node.env['ANVIL_REPLAY_CHECK_SECS'] = '5'
    await node.start()
    await untilShown(node, /has failed its last test replay.*LZ4/)
    await untilShown(node, /^global: mirrored on 1 host.*; restorable, tested 20\S+Z\n/)
    await sql(server, `CREATE TABLE packed (value text COMPRESSION lz4); ALTER TABLE packed OWNER TO anvil`)
    await sql(server, `INSERT INTO packed VALUES (repeat('x', 10000))`)
    await untilShown(node, /has failed its last test replay.*table packed has values in lz4/)
    await sql(server, 'DROP TABLE packed')
    await untilShown(node, /^global: mirrored on 1 host.*; restorable, tested/)
    await cluster.write(node)

    await Promise.all([node.kill(), server.kill9()])
    assert.match(await node.admin('metadata', 'restore'), /restored the metadata of 8 objects/)
    assert.match(await node.admin('bucket', 'list'), /joined/)
    await node.start()
    await cluster.verify(node)
    await untilShown(node, /^global: mirrored on \d of this host's drives; restorable, tested/)
  },
)
