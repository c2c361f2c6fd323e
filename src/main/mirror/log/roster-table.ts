/** Reads and changes the mirror's rows in a database: the roster, and what the receivers report. */
import type { ClientBase, ClientConfig } from 'pg'
import type { NodeId } from '../../../shared/ids.ts'
import type { Side } from '../../metadata/transfer/tables.ts'
import { DatabaseClient } from '../../postgres/client.ts'
import { withClient } from '../../postgres/connection.ts'
import type { StoredBackup } from '../backups/stored-backups.ts'
import type { Report, Roster, ServerState } from './roster.ts'

export const SERVER_START = 'extract(epoch FROM pg_postmaster_start_time())::text'
export const SERVER_TIMELINE = `('x' || substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8))::bit(32)::int4`
export const SETTINGS_LOADED = 'extract(epoch FROM pg_conf_load_time())::text'

const prefixOf = (side: Side): string => (side === 'global' ? 'global_' : '')
export const rosterTable = (side: Side): string => `${prefixOf(side)}mirror_roster`
const reportsTable = (side: Side): string => `${prefixOf(side)}mirror_receivers`

export async function readRoster(client: ClientBase, side: Side): Promise<Roster> {
  const { rows } = await client.query<{ roster: Roster }>(
    `SELECT to_jsonb(r) - 'backups' AS roster FROM ${rosterTable(side)} AS r`,
  )
  return rows[0]!.roster
}

export async function readState(client: ClientBase, side: Side, knownDigest: string): Promise<ServerState> {
  const standbys = (position: string, state: string): string => `(
    SELECT coalesce(json_object_agg(application_name, ${position} - '0/0'), '{}')
    FROM pg_stat_replication WHERE state = '${state}' AND ${position} IS NOT NULL)`
  const { rows } = await client.query<ServerState>({
    name: 'mirror state',
    values: [knownDigest],
    text: `SELECT to_jsonb(r) - 'backups' AS roster, md5(backups::text) AS "backupsDigest",
        CASE WHEN md5(backups::text) <> $1 THEN backups END AS backups,
        (SELECT coalesce(json_object_agg(node_id, to_jsonb(one) - 'node_id'), '{}') FROM ${reportsTable(side)} AS one) AS reports,
        current_setting('synchronous_standby_names') AS setting,
        current_setting('default_transaction_read_only')::bool AS "isReadOnly",
        ${SERVER_START} AS "serverStart", ${SETTINGS_LOADED} AS "settingsLoaded",
        ${SERVER_TIMELINE} AS timeline,
        (pg_current_wal_flush_lsn() - '0/0')::float8 AS flushed,
        ${standbys('flush_lsn', 'streaming')} AS streaming, ${standbys('sent_lsn', 'catchup')} AS "catchingUp",
        ${standbys('replay_lsn', 'streaming')} AS replayed,
        ARRAY(SELECT slot_name::text FROM pg_replication_slots) AS slots
      FROM ${rosterTable(side)} AS r`,
  })
  return rows[0]!
}

/** Whether a process of the server is waiting for the disk to take its log. */
export async function isWritingLog(client: ClientBase): Promise<boolean> {
  const { rowCount } = await client.query({
    name: 'is writing the log',
    text: `SELECT FROM pg_stat_get_activity(NULL) WHERE wait_event IN ('WalWrite', 'WalSync', 'WalInitWrite', 'WalInitSync')`,
  })
  return rowCount !== 0
}

/** The end of the server's log. */
export async function flushedPosition(server: ClientConfig): Promise<number> {
  const { rows } = await withClient(server, (client) =>
    client.query<{ position: number }>(`SELECT (pg_current_wal_flush_lsn() - '0/0')::float8 AS position`),
  )
  return rows[0]!.position
}

/** Changes the roster if it still has this version, and forgets the reports of nodes that are not in it. */
export async function changeRoster(
  client: ClientBase,
  side: Side,
  version: number,
  change: Partial<Roster>,
): Promise<boolean> {
  const assignments = Object.keys(change).map((column, i) => `, ${column} = $${i + 2}`)
  const { rowCount } = await client.query(
    `WITH changed AS (
       UPDATE ${rosterTable(side)} SET version = version + 1${assignments.join('')} WHERE version = $1
       RETURNING members || invited AS nodes
     ), forgotten AS (
       DELETE FROM ${reportsTable(side)} USING changed WHERE node_id <> ALL (nodes)
     ) SELECT FROM changed`,
    [version, ...Object.values(change)],
  )
  return rowCount === 1
}

export async function writeReport(client: ClientBase, side: Side, nodeId: NodeId, report: Report): Promise<void> {
  await client.query(
    `INSERT INTO ${reportsTable(side)} VALUES ($1, $2, $3, $4, $5) ON CONFLICT (node_id)
     DO UPDATE SET timeline = $2, since = $3, backups = $4, is_leaving = $5`,
    [nodeId, report.timeline, report.since, report.backups, report.is_leaving],
  )
}

/** Replaces the list of backups if it still has this digest. Returns the new digest, or null. */
export async function writeBackups(
  client: ClientBase,
  digest: string,
  backups: readonly StoredBackup[],
): Promise<string | null> {
  const { rows } = await client.query<{ digest: string }>(
    'UPDATE mirror_roster SET backups = $2 WHERE md5(backups::text) = $1 RETURNING md5(backups::text) AS digest',
    [digest, JSON.stringify(backups)],
  )
  return rows[0]?.digest ?? null
}

const COMMIT_TIMEOUT_MS = 8000

/**
 * Runs statements that commit, on a connection of their own, because a commit can wait for a dead receiver.
 * @throws Error unless the receivers have confirmed them
 */
export async function withCommit<T>(config: ClientConfig, work: (client: ClientBase) => Promise<T>): Promise<T> {
  const client = new DatabaseClient(config)
  const timer = setTimeout(() => client.connection.stream.destroy(), COMMIT_TIMEOUT_MS)
  try {
    await client.connect()
    // The roster must also change in a database that a move has made read-only, or its commits could wait for ever.
    await client.query('SET synchronous_commit = on; SET default_transaction_read_only = off')
    return await client.replicated(() => work(client))
  } finally {
    await client.end()
    clearTimeout(timer)
  }
}
