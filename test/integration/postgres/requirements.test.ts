/** A start on an operator's Postgres names what the role or the server lacks, and the advice mends it. */
// @set safety
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { after, test, type TestContext } from 'node:test'
import { loadNodeConfig } from '../../../src/main/config/load-node-config.ts'
import { startDatabases } from '../../support/prepare-databases.ts'
import { Ledger } from '../../../src/main/metadata/commit/ledger.ts'
import { BATCH_COMMENT } from '../../../src/main/metadata/commit/programs.ts'
import { openObjectMetadata } from '../../../src/main/metadata/index.ts'
import { disconnectAll } from '../../../src/main/metadata/region/disconnect-all.ts'
import { lastValues } from '../../../src/main/metadata/transfer/export.ts'
import { clientConfigOfUrl, withClient } from '../../../src/main/postgres/connection.ts'
import { Pool } from '../../../src/main/postgres/pool.ts'
import { Session } from '../../../src/main/postgres/session.ts'
import { whileAway } from '../../../src/main/postgres/while-away.ts'
import { freePort } from '../../support/ports.ts'
import { startPostgres } from '../../support/postgres.ts'
import { until } from '../../support/until.ts'
import { quiet, stateFolder } from './rig.ts'

const port = await freePort()
const postgres = await startPostgres({
  tcp: { port, user: 'postgres', password: 'secret' },
  settings: { listen_addresses: "'127.0.0.1'" },
})
after(() => postgres.stop())

const sql = (text: string, database = 'regional') =>
  withClient({ ...postgres.config, database }, (client) => client.query(text))
const SERVER = `127.0.0.1:${port}`
const urlOf = (database: string, servers = SERVER): string => `postgres://my-store:secret@${servers}/${database}`

// The role owns no database, and its name and that of its schema need quotes.
await sql(
  `CREATE ROLE "my-store" LOGIN PASSWORD 'secret'; ALTER ROLE "my-store" SET search_path = "My Store"`,
  'postgres',
)
async function createDatabase(name: string, options = ''): Promise<void> {
  await sql(`CREATE DATABASE ${name} ${options}`, 'postgres')
  await sql('CREATE SCHEMA "My Store"; GRANT USAGE, CREATE ON SCHEMA "My Store" TO "my-store"', name)
}
for (const name of ['global', 'regional']) await createDatabase(name)

/** Prepares the databases as a start does, and returns the warnings. It fails instead of waiting for a database. */
async function start(t: TestContext, url = urlOf('regional'), initCluster = true): Promise<string> {
  const env = {
    ANVIL_STATE_DIR: stateFolder(t).path,
    GLOBAL_DATABASE_URL: urlOf('global'),
    REGIONAL_DATABASE_URL: url,
    REGION: 'local',
    JWT_SECRET: 'j'.repeat(32),
    ANVIL_CLUSTER_SECRET: 'c'.repeat(32),
    ANVIL_SECRET_ENCRYPTION_KEY: 'ab'.repeat(32),
  }
  const loaded = loadNodeConfig(env, { mayGenerate: false })
  assert.ok('config' in loaded)
  const warnings: string[] = []
  const warn = (_fields: object, message: string): void => {
    assert.doesNotMatch(message, /^waiting/)
    warnings.push(message)
  }
  await (await startDatabases(loaded.config, { initCluster, logger: { ...quiet, warn } })).stop()
  return warnings.join('\n')
}

async function refusalOf(starting: Promise<unknown>): Promise<string> {
  const error = await starting.then(
    () => assert.fail('it started'),
    (reason: Error) => reason,
  )
  assert.equal(error.name, 'AdminError', error.stack)
  return error.message
}

for (const [privilege, outcome] of [
  ['TEMPORARY ON DATABASE regional', 'refuses'],
  ['CREATE ON SCHEMA "My Store"', 'refuses'],
  ['USAGE ON LANGUAGE plpgsql', 'refuses'],
  ['SELECT ON pg_stat_activity', 'refuses'],
  ['EXECUTE ON FUNCTION pg_current_wal_lsn', 'refuses'],
  ['EXECUTE ON FUNCTION pg_walfile_name', 'refuses'],
  ['EXECUTE ON FUNCTION pg_control_checkpoint', 'refuses'],
  ['EXECUTE ON FUNCTION pg_advisory_xact_lock(int8)', 'refuses'],
  ['EXECUTE ON FUNCTION pg_advisory_xact_lock(int4, int4)', 'warns'],
  ['EXECUTE ON FUNCTION pg_control_system', 'warns'],
  ['EXECUTE ON FUNCTION pg_current_wal_insert_lsn', 'warns'],
  ['EXECUTE ON FUNCTION pg_terminate_backend', 'warns'],
  ['EXECUTE ON FUNCTION pg_database_size(name)', 'warns'],
  ['SELECT ON pg_stat_replication', 'warns'],
  ['SELECT ON pg_replication_slots', 'warns'],
]) {
  test(`without ${privilege}, a start ${outcome} and names the GRANT`, async (t) => {
    const grant = `GRANT ${privilege} TO "my-store"`
    await sql(`REVOKE ${privilege} FROM PUBLIC, "my-store"`)
    t.after(() => sql(grant))
    const said = await (outcome === 'refuses' ? refusalOf(start(t)) : start(t))
    assert.deepEqual(said.match(/GRANT .*/g), [grant])
  })
}

test('with these privileges, only the settings of the server cause warnings', async (t) => {
  await sql('ALTER DATABASE regional SET track_activities = off')
  t.after(() => sql('ALTER DATABASE regional RESET track_activities'))
  const warnings = await start(t)
  assert.doesNotMatch(warnings, /GRANT/)
  assert.match(warnings, /global: fsync is off.*regional: fsync is off.*track_activities is off/s)
})

test('a node that joins is checked too, and a running node names a privilege that it has lost', async (t) => {
  await start(t)
  await sql('REVOKE SELECT ON pg_stat_activity FROM PUBLIC, "my-store"')
  t.after(() => sql('GRANT SELECT ON pg_stat_activity TO PUBLIC'))
  assert.match(await refusalOf(start(t, urlOf('regional'), false)), /GRANT SELECT/)
  await assert.rejects(
    openObjectMetadata({ connection: clientConfigOfUrl(urlOf('regional')), logger: quiet }),
    /lacks a privilege/,
  )
})

test('a server that refuses pg_current_wal_lsn() to everybody is explained, also among several', async (t) => {
  await createDatabase('managed')
  await sql(
    `ALTER FUNCTION pg_current_wal_lsn RENAME TO hidden;
     CREATE FUNCTION pg_catalog.pg_current_wal_lsn() RETURNS pg_lsn LANGUAGE plpgsql
     AS $$ BEGIN RAISE object_not_in_prerequisite_state USING MESSAGE = 'wal_level must be logical'; END $$`,
    'managed',
  )
  for (const servers of [SERVER, `${SERVER},${SERVER}`])
    assert.match(
      await refusalOf(start(t, urlOf('managed', servers))),
      /pg_current_wal_lsn.*failover.*wal_level must be/,
    )
})

test('a new database with another encoding, without PL/pgSQL or without a schema is refused', async (t) => {
  await createDatabase('latin', "TEMPLATE template0 ENCODING LATIN1 LOCALE_PROVIDER libc LOCALE 'C'")
  await sql('DROP EXTENSION plpgsql', 'latin')
  assert.match(await refusalOf(start(t, urlOf('latin'))), /encoding is LATIN1.*UTF8.*CREATE EXTENSION plpgsql/s)
  assert.match(await refusalOf(start(t, urlOf('postgres'))), /search_path/)
})

test('a URL without the password is refused', async (t) => {
  assert.match(await refusalOf(start(t, urlOf('regional').replace(':secret', ''))), /asks for a password/)
})

test('a role that changes to another one sees and ends its connections', async (t) => {
  await sql(`CREATE ROLE lent LOGIN PASSWORD 'secret' IN ROLE "my-store";
    ALTER ROLE lent SET role = "my-store"; ALTER ROLE lent SET search_path = "My Store"`)
  const url = urlOf('regional').replace('my-store', 'lent')
  assert.doesNotMatch(await start(t, url), /role/)
  const config = clientConfigOfUrl(url)
  const timeouts = {
    statementTimeoutMs: 0,
    lockTimeoutMs: 0,
    answerTimeoutMs: 60_000,
    connectTimeoutMs: 60_000,
    waitMs: 60_000,
  }
  const pool = new Pool({
    config,
    logger: quiet,
    pipeline: false,
    setup: '',
    size: 1,
    idleMs: 60_000,
    onConnect() {},
    ...timeouts,
  })
  t.after(() => pool.close())
  const open = () => Session.open({ config, logger: quiet, pipeline: false, setup: '', ...timeouts })
  const [idle, interrupted] = [await open(), await open()]
  assert.deepEqual(await new Ledger(pool).settle(randomUUID(), interrupted.backend), { committed: false })
  await until('the connection of an interrupted commit is ended', () => interrupted.broken)
  await idle.query('BEGIN')
  await idle.query(`${BATCH_COMMENT} SELECT`)
  await until('a stalled batch is ended', () => new Ledger(pool).endStalledBatches(pool, 0).then(() => idle.broken))
  const reader = await open()
  await until('all connections are ended', () => disconnectAll(pool))
  await assert.rejects(reader.query('SELECT'), /connection to Postgres lost/)

  // The move of a bucket must not take the connections of a node with another login for ended.
  await sql(`CREATE ROLE rotated LOGIN PASSWORD 'secret' IN ROLE "my-store"`)
  await withClient(clientConfigOfUrl(url.replace('lent', 'rotated')), () =>
    assert.rejects(disconnectAll(pool), /cannot end the connections of the role rotated/),
  )
})

test('the wait for several servers gives the reason of each', async () => {
  const servers = `127.0.0.1:${await freePort()},127.0.0.1:${await freePort()}`
  const stop = new AbortController()
  const logger = { ...quiet, warn: (fields: object) => stop.abort(JSON.stringify(fields)) }
  const connect = () => withClient(clientConfigOfUrl(urlOf('regional', servers)), async () => {})
  await assert.rejects(whileAway({ what: 'regional', isAway: () => true, logger, signal: stop.signal }, connect))
  assert.match(String(stop.signal.reason), /ECONNREFUSED.*ECONNREFUSED/)
})

test('an export finds the sequences in a schema whose name needs quotes', async (t) => {
  await start(t)
  assert.notDeepEqual(
    await withClient(clientConfigOfUrl(urlOf('regional')), (client) => lastValues(client, 'regional')),
    {},
  )
})

test('the server does not end sessions that are idle or have had an error', async () => {
  await sql(`ALTER ROLE "my-store" SET idle_session_timeout = '1h'; ALTER ROLE "my-store" SET exit_on_error = on`)
  await withClient(clientConfigOfUrl(urlOf('regional')), async (client) => {
    await assert.rejects(client.query('SELECT 1 / 0'))
    assert.deepEqual((await client.query('SHOW idle_session_timeout')).rows, [{ idle_session_timeout: '0' }])
  })
})

test('a publication FOR ALL TABLES leaves every table changeable', async (t) => {
  for (const database of ['global', 'regional']) await sql('CREATE PUBLICATION everything FOR ALL TABLES', database)
  assert.doesNotMatch(await start(t), /publication/)
  for (const database of ['global', 'regional']) {
    const { rows } = await sql(
      `SELECT format('%I.%I', schemaname, tablename) AS name FROM pg_publication_tables`,
      database,
    )
    assert.ok(rows.length > 20, database)
    // Postgres checks the replica identity before it looks for rows.
    const deletions = rows.map(({ name }) => `DELETE FROM ${name} WHERE false`)
    await sql(`SET search_path = "My Store"; ${deletions.join(';')}`, database)
  }
})
