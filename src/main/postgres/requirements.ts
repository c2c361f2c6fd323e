/**
 * Checks what Anvil needs of an operator's Postgres, and says how to provide what is missing. Without these checks, a
 * node would be ready and then fail at its first write. docs/operate/postgres.md lists the same needs.
 */
import type { Client, ClientConfig } from 'pg'
import { AdminError } from '../../shared/admin-error.ts'
import type { Logger } from '../../shared/logger.ts'
import { describe, isUnavailable, sqlState, withClient } from './connection.ts'

/** Returns what is wrong and how to mend it, or null. */
type Check = (client: Client) => Promise<string | null>

const INSUFFICIENT_PRIVILEGE = '42501'

const SCHEMA = finding(`SELECT format(
  'the search_path (%s) has no schema that the role may use. Set it, or run: GRANT USAGE ON SCHEMA public TO %I',
  current_setting('search_path'), current_user) WHERE current_schema() IS NULL`)

const CREATE = finding(`SELECT format('the role may not create tables. Run: GRANT CREATE ON SCHEMA %I TO %I',
  current_schema(), current_user) WHERE NOT has_schema_privilege(current_schema(), 'CREATE')`)

const ENCODING = finding(`SELECT format('the encoding is %s. Create the database with ENCODING UTF8 TEMPLATE template0',
  getdatabaseencoding()) WHERE getdatabaseencoding() <> 'UTF8'`)

const PLPGSQL = finding(`SELECT CASE
  WHEN NOT EXISTS (SELECT FROM pg_language WHERE lanname = 'plpgsql')
    THEN 'PL/pgSQL is not installed. Run: CREATE EXTENSION plpgsql'
  WHEN NOT has_language_privilege('plpgsql', 'USAGE')
    THEN format('the role may not use PL/pgSQL. Run: GRANT USAGE ON LANGUAGE plpgsql TO %I', current_user) END`)

const TEMPORARY = finding(`SELECT format(
  'the role may not create temporary functions, which commit all writes. Run: GRANT TEMPORARY ON DATABASE %I TO %I',
  current_database(), current_user) WHERE NOT has_database_privilege(current_database(), 'TEMPORARY')`)

const FSYNC = finding(`SELECT 'fsync is off, so a power cut can lose acknowledged writes. Set fsync = on'
  WHERE current_setting('fsync') = 'off'`)

const ACTIVITIES = finding(`SELECT
  'track_activities is off, so Anvil cannot free the locks of a stalled node. Set track_activities = on'
  WHERE current_setting('track_activities') = 'off'`)

/** A node cannot write objects without these. */
const NEEDED_IN_REGION = [
  TEMPORARY,
  PLPGSQL,
  view('pg_stat_activity', 'find out whether an interrupted commit has happened'),
  call('pg_current_wal_lsn', '', 'notice a failover'),
  call('pg_walfile_name', "'0/1'", 'notice a failover'),
  call('pg_control_checkpoint', '', 'notice a failover'),
  call('pg_postmaster_start_time', '', 'notice a restore'),
  probe('pg_advisory_xact_lock((SELECT NULL::int8))', 'EXECUTE ON FUNCTION pg_advisory_xact_lock(int8)', 'place data'),
]

/** Without these, a node serves clients, but some of its other work fails. */
const ADVISED_IN_REGION = [
  FSYNC,
  ACTIVITIES,
  call('pg_control_system', '', 'remove deleted data'),
  call('pg_current_wal_insert_lsn', '', 'remove deleted data'),
  view('pg_stat_replication', 'remove deleted data'),
  view('pg_replication_slots', 'remove deleted data'),
  call('pg_last_wal_receive_lsn', '', 'remove deleted data after a failover'),
  // The process id is null, so nothing is ended. With a constant, the planner would drop the call and its check.
  call('pg_terminate_backend', '(SELECT NULL::int4)', 'end an interrupted commit'),
  probe(
    'pg_advisory_xact_lock(0, (SELECT NULL::int4))',
    'EXECUTE ON FUNCTION pg_advisory_xact_lock(int4, int4)',
    'write versions',
  ),
  probe('pg_database_size((SELECT NULL::name))', 'EXECUTE ON FUNCTION pg_database_size(name)', 'show the size'),
]

/** @throws AdminError if the role has no schema. The database would look empty then, whatever it holds. */
export const requireSchema = (client: Client, config: ClientConfig): Promise<void> => refuse(client, config, [SCHEMA])

/** @throws AdminError if the role cannot apply migrations */
export async function requireMigratable(client: Client, config: ClientConfig): Promise<void> {
  const { rowCount } = await client.query(`SELECT WHERE to_regclass('anvil_migrations') IS NULL`)
  const isNew = rowCount === 1
  await refuse(client, config, isNew ? [CREATE, ENCODING, PLPGSQL] : [CREATE])
}

/**
 * Checks a migrated database before nodes use it.
 * @param logger gets a warning for each flaw with which a node still serves clients
 * @throws AdminError with a line for each other flaw
 */
export function checkDatabase(config: ClientConfig, kind: 'global' | 'regional', logger?: Logger): Promise<void> {
  return withClient(config, async (client) => {
    if (kind === 'regional') await refuse(client, config, NEEDED_IN_REGION)
    for (const line of await flaws(client, config, kind === 'regional' ? ADVISED_IN_REGION : [FSYNC]))
      logger?.warn({}, line)
  })
}

async function refuse(client: Client, config: ClientConfig, checks: readonly Check[]): Promise<void> {
  const lines = await flaws(client, config, checks)
  if (lines.length > 0) throw new AdminError(lines.join('\n'))
}

async function flaws(client: Client, config: ClientConfig, checks: readonly Check[]): Promise<string[]> {
  const lines: string[] = []
  for (const check of checks) {
    const flaw = await check(client)
    if (flaw !== null) lines.push(`the database ${describe(config)}: ${flaw}`)
  }
  return lines
}

/** @param text a query that returns the message, or nothing */
function finding(text: string): Check {
  return async (client) => {
    try {
      return (await client.query<[string | null]>({ text, rowMode: 'array' })).rows[0]?.[0] ?? null
    } catch (error) {
      // Some servers hide catalogs that only these checks read. That is no reason to refuse the server.
      if (sqlState(error) === INSUFFICIENT_PRIVILEGE) return null
      throw error
    }
  }
}

function view(name: string, purpose: string): Check {
  return probe(name, `SELECT ON ${name}`, purpose)
}

function call(name: string, args: string, purpose: string): Check {
  return probe(`${name}(${args})`, `EXECUTE ON FUNCTION ${name}`, purpose)
}

/** Really uses a view or a function, because a managed service may refuse it whatever the privileges say. */
function probe(source: string, privilege: string, purpose: string): Check {
  return async (client) => {
    try {
      await client.query(`SELECT FROM ${source} WHERE NOT pg_is_in_recovery() LIMIT 1`)
      return null
    } catch (error) {
      if (sqlState(error) === null || isUnavailable(error)) throw error
      const need = `Anvil needs ${source.split('(')[0]} to ${purpose}`
      if (sqlState(error) !== INSUFFICIENT_PRIVILEGE)
        return `${need}, but the server refuses it: ${(error as Error).message} (docs/operate/postgres.md)`
      const { rows } = await client.query<{ role: string }>('SELECT quote_ident(current_user) AS role')
      return `${need}. Run: GRANT ${privilege} TO ${rows[0]!.role}`
    }
  }
}
