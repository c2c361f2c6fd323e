/** Tests a restore: replays a backup and this node's copy of the log in a scratch server, and removes the result. */
import { statfsSync } from 'node:fs'
import { AdminError } from '../../../shared/admin-error.ts'
import { formatBytes } from '../../../shared/amounts.ts'
import { bytesOf } from '../../../shared/file-systems.ts'
import { MIB } from '../../../shared/limits.ts'
import { nativeErrorKind } from '../../../shared/native.ts'
import { SIDES } from '../../metadata/transfer/tables.ts'
import { withClient } from '../../postgres/connection.ts'
import { ScratchServer } from '../../postgres/embedded/scratch-server.ts'
import type { MirrorHost } from '../host.ts'
import { caughtUp } from '../log/receiver.ts'
import { flushedPosition, rosterTable, withCommit } from '../log/roster-table.ts'
import type { ServerWatch } from '../log/server-watch.ts'
import { lsnText } from '../log/timelines.ts'
import { databaseOf, startRecovery, writeLog } from './recovery-folder.ts'
import { originOf, readStoredBackup, type StoredBackup } from './stored-backups.ts'

export type ReplaySource = Pick<ServerWatch, 'side' | 'server' | 'receiver'>

/** The state folder's disk must have twice the room that the replay takes, and this much more. */
const SPARE_BYTES = 512 * MIB
/** The result is thrown away, and must not take memory from the node or flushes from its database. */
const FRUGAL = { fsync: 'off', shared_buffers: '16MB', max_connections: '10' }
/** The line of Postgres' log that says why it has ended. Connections that it refuses meanwhile are FATAL, too. */
const FATAL = /(?:FATAL|PANIC): +(?! |the database system )(.*)/

/**
 * Replays up to a commit that it makes itself.
 * @returns why a restore would fail, or ''
 * @throws Error if the replay cannot be tried, which says nothing about the mirror
 */
export async function replay(
  node: MirrorHost,
  source: ReplaySource,
  backup: StoredBackup,
  signal: AbortSignal,
): Promise<string> {
  const { config, native } = node
  const target = await flushedPosition(source.server)
  requireRoom(config.stateDir, backup.bytes + target - backup.start.position)
  // Postgres stops at the first record behind the target, so there must be one. A row lock is logged.
  await withCommit(source.server, (client) => client.query(`SELECT FROM ${rosterTable(source.side)} FOR KEY SHARE`))
  const end = await caughtUp(source.server, source.receiver)
  const server = new ScratchServer(config.stateDir)
  try {
    await server.unpack(readStoredBackup(native, backup), signal)
    const stored = await writeLog(server, backup, (from) => {
      signal.throwIfAborted()
      return from.position < end ? native.readWal(from) : Promise.resolve(Buffer.alloc(0))
    })
    if (stored < end) return 'the drives lack a part of the log since the newest backup'
    await startRecovery(server, backup, { ...FRUGAL, recovery_target_lsn: lsnText(target) }, signal)
    return await unreadableRows(server, backup)
  } catch (error) {
    return failureOf(error)
  } finally {
    await server.remove()
  }
}

/** For each of Anvil's tables, a statement that finds a value in lz4. Only an operator's server can write one. */
const LZ4_QUERIES = `SELECT relname AS name, format('SELECT FROM %I WHERE %s LIMIT 1', relname,
    string_agg(format('pg_column_compression(%I) = %L', attname, 'lz4'), ' OR ')) AS query
  FROM pg_class AS c JOIN pg_attribute ON attrelid = c.oid
  WHERE relkind = 'r' AND relnamespace = to_regnamespace(quote_ident(current_schema()))
    AND has_table_privilege(c.oid, 'SELECT') AND attnum > 0 AND NOT attisdropped AND attstorage IN ('x', 'm')
  GROUP BY relname`

/** A replay decompresses no value, but a restore does when it copies the rows. Returns the problem, or ''. */
async function unreadableRows(server: ScratchServer, backup: StoredBackup): Promise<string> {
  const { holds, own } = originOf(backup)
  for (const side of holds === 'both' ? SIDES : [holds]) {
    const table = await withClient(server.config(databaseOf(backup, side)), async (client) => {
      const tables = own === null ? [] : (await client.query<{ name: string; query: string }>(LZ4_QUERIES)).rows
      for (const { name, query } of tables) if ((await client.query(query)).rowCount === 1) return name
      return null
    })
    if (table !== null)
      return `the table ${table} has values in lz4 (default_toast_compression), which a restore cannot read`
  }
  return ''
}

function requireRoom(stateDir: string, bytes: number): void {
  const neededBytes = 2 * bytes + SPARE_BYTES
  if (bytesOf(statfsSync(stateDir)).freeBytes < neededBytes)
    throw new Error(`a test replay of the mirror needs ${formatBytes(neededBytes)} of free space in ${stateDir}`)
}

/** @throws the error, unless it comes from the backup's shards, its compression, or Postgres */
function failureOf(error: unknown): string {
  const { message, code } = error as NodeJS.ErrnoException
  if (error instanceof AdminError) return FATAL.exec(message)?.[1] ?? message.split('\n')[0]!
  if (nativeErrorKind(error) !== null || String(code).startsWith('Z')) return `the backup cannot be read: ${message}`
  throw error
}
