/**
 * Turns the standby of an operator's server into the embedded Postgres, without a copy of the regional rows. The server
 * gets the role, the database names and the locale of the embedded Postgres. All of that goes into its log.
 */
import type { Client, ClientConfig } from 'pg'
import { withExport } from '../../metadata/transfer/export.ts'
import { loadMetadata } from '../../metadata/transfer/load.ts'
import { SIDES, type Side } from '../../metadata/transfer/tables.ts'
import { withClient } from '../../postgres/connection.ts'
import { DATABASE_USER } from '../../postgres/embedded/settings.ts'
import { EMBEDDED_DATABASES } from '../../postgres/embedded/supervisor.ts'
import { migrate, MIGRATIONS } from '../../postgres/migrate.ts'
import type { ReplayingStandby } from '../standby/replaying-standby.ts'

type Standby = Pick<ReplayingStandby, 'postgres' | 'origin' | 'superuser'>

/** $1 has the names that no database may have yet. The embedded Postgres lacks the libraries of most extensions. */
const OBSTACLE = `SELECT CASE
    WHEN NOT current_setting('data_checksums')::bool THEN 'the server has no data checksums'
    WHEN EXISTS (SELECT FROM pg_database WHERE pg_encoding_to_char(encoding) <> 'UTF8') THEN 'a database is not in UTF8'
    WHEN NOT EXISTS (SELECT FROM pg_database WHERE datname = 'template1' AND datallowconn) THEN 'template1 is closed'
    WHEN current_schema() <> 'public' OR to_regnamespace('${DATABASE_USER}') IS NOT NULL
      THEN 'Anvil has another schema than public'
    WHEN EXISTS (SELECT FROM pg_publication) OR EXISTS (SELECT subname FROM pg_subscription)
      THEN 'the server has logical replication'
    WHEN EXISTS (SELECT FROM pg_event_trigger) THEN 'the server has event triggers'
    WHEN EXISTS (SELECT FROM pg_attribute WHERE attcompression = 'l') THEN 'a column is compressed with lz4'
    ELSE coalesce(
      (SELECT 'the name ' || min(datname) || ' is taken' FROM pg_database WHERE datname = ANY ($1)),
      (SELECT 'the server has the extension ' || min(extname) FROM pg_extension
       WHERE extname NOT IN ('plpgsql', 'pg_stat_statements')),
      '')
  END AS obstacle`

/** Postgres has no command for this. These are the values that `initdb` gives the embedded Postgres. */
const SET_LOCALE = `UPDATE pg_database SET datlocprovider = 'b', datlocale = 'C.UTF-8', daticurules = NULL,
    datcollversion = '1', datcollate = 'C', datctype = 'C'
  RETURNING datname, (old.datlocprovider = 'b' OR old.datlocprovider = 'c' AND old.datcollate IN ('C', 'POSIX')) AS "sortedByBytes"`

/** The indexes whose order depends on the locale. Those of objects and blobs are not among them. */
const LOCALE_INDEXES = `SELECT indexrelid::regclass::text AS name FROM pg_index JOIN pg_class AS c ON c.oid = indrelid
  WHERE 'default'::regcollation::oid = ANY (indcollation) AND relpersistence <> 't'`

/** Says why the server's rows must be copied instead, or returns ''. */
export async function whyNotConvertible(standby: Standby): Promise<string> {
  const names = namesOf(standby)
  if (names.get('global') === names.get('regional')) return 'one database holds the global and the regional tables'
  const newNames = SIDES.map((side) => EMBEDDED_DATABASES[side]).filter((name, at) => name !== names.get(SIDES[at]!))
  for (const name of names.values()) {
    const { rows } = await withClient(standby.postgres.config(name), (client) =>
      client.query<{ obstacle: string }>(OBSTACLE, [newNames]),
    )
    if (rows[0]!.obstacle !== '') return rows[0]!.obstacle
  }
  return ''
}

/**
 * The standby must be promoted, and nobody may be connected to it.
 * @param global the global database, if another server has it. Its rows are copied
 */
export async function convertToEmbedded(standby: Standby, global: ClientConfig | null, version: string): Promise<void> {
  const configOf = (database: string, user: string = DATABASE_USER): ClientConfig => ({
    ...standby.postgres.config(database),
    user,
  })
  const resorted = await withClient(configOf('template1', standby.superuser), (client) =>
    convertCatalog(client, namesOf(standby)),
  )
  const to = { regional: configOf(EMBEDDED_DATABASES.regional), global: configOf(EMBEDDED_DATABASES.global) }
  for (const side of SIDES) if (resorted.includes(EMBEDDED_DATABASES[side])) await withClient(to[side], rebuildIndexes)
  if (global !== null) {
    const options = { check: () => Promise.resolve(), isGlobalOnly: true }
    await withExport({ ...to, global }, version, (_, bytes) => loadMetadata(to, bytes, options), undefined, ['global'])
  }
  for (const side of SIDES) await migrate(to[side], MIGRATIONS[side])
}

/** Anvil's databases on the server. */
function namesOf({ origin: { holds, own } }: Standby): Map<Side, string> {
  return new Map((holds === 'both' ? SIDES : [holds]).map((side) => [side, own!.databases[side]]))
}

/** Returns the databases whose texts sort in another order from now on. */
async function convertCatalog(client: Client, names: ReadonlyMap<Side, string>): Promise<string[]> {
  await client.query('SET default_transaction_read_only = off; SET statement_timeout = 0')
  const { rowCount } = await client.query('SELECT FROM pg_roles WHERE rolname = $1', [DATABASE_USER])
  await client.query(`${rowCount === 0 ? 'CREATE' : 'ALTER'} ROLE ${DATABASE_USER} SUPERUSER LOGIN REPLICATION`)
  await client.query('DELETE FROM pg_db_role_setting')
  for (const [side, name] of names)
    if (name !== EMBEDDED_DATABASES[side])
      await client.query(`ALTER DATABASE ${client.escapeIdentifier(name)} RENAME TO ${EMBEDDED_DATABASES[side]}`)
  const { rows } = await client.query<{ datname: string; sortedByBytes: boolean }>(SET_LOCALE)
  for (const name of ['postgres', EMBEDDED_DATABASES.global])
    if (!rows.some(({ datname }) => datname === name)) await client.query(`CREATE DATABASE ${name} TEMPLATE template0`)
  await client.query('ALTER DATABASE postgres ALLOW_CONNECTIONS true')
  return rows.filter(({ sortedByBytes }) => !sortedByBytes).map(({ datname }) => datname)
}

async function rebuildIndexes(client: Client): Promise<void> {
  for (const { name } of (await client.query<{ name: string }>(LOCALE_INDEXES)).rows)
    await client.query(`REINDEX INDEX ${name}`)
}
