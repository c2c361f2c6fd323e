/** Turns recovered servers into the result of a restore: the embedded Postgres, or data folders for the operator. */
import { execFile } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { ClientConfig } from 'pg'
import { AdminError } from '../../../shared/admin-error.ts'
import type { NodeId } from '../../../shared/ids.ts'
import type { Fork, Place } from '../../config/metadata-place.ts'
import type { Side } from '../../metadata/transfer/tables.ts'
import { withClient } from '../../postgres/connection.ts'
import { installDatabase, shutdownPosition } from '../../postgres/embedded/data-folder.ts'
import { ScratchServer } from '../../postgres/embedded/scratch-server.ts'
import { DATABASE_USER } from '../../postgres/embedded/settings.ts'
import { createDatabases, EMBEDDED_DATABASES } from '../../postgres/embedded/supervisor.ts'
import { syncFolder } from '../../secrets/private-file.ts'
import { originOf } from '../backups/stored-backups.ts'
import type { Roster } from '../log/roster.ts'
import { changeRoster, readRoster } from '../log/roster-table.ts'
import { logOfSystem } from '../log/server-facts.ts'
import { copyMetadata, whyNotOneRegion } from '../place/copy.ts'
import { stageDatabase, stopAsPrimary } from '../place/incoming.ts'
import { confirmDatabase } from '../place/settled.ts'
import { convertToEmbedded, whyNotConvertible } from './conversion.ts'
import type { RecoveredServers } from './match-rows.ts'
import type { RestoreContext } from './restore.ts'

export interface Result {
  servers: RecoveredServers
  /** The nodes that do not take part. */
  missing: readonly NodeId[]
  /** The new place, or null on a host without a cluster. */
  place: Place | null
  /** Set if the newest backup and the log after it lead up to the promoted standby. The receivers have slots there. */
  continuation: { fork: Fork; receivers: NodeId[] } | null
  /** Whether removal may go on without an operator. */
  isConfirmed: boolean
  /** The servers that the caller removes at the end. */
  scratch: ScratchServer[]
  progress: { now: string }
}

export interface Written {
  folders: string[]
  place: Place | null
  /** Puts the result where it is used. Call it when the place is stored, because nothing may run on the result before. */
  install(): Promise<void>
}

const run = promisify(execFile)

/** @throws AdminError if the deployment has more than the embedded Postgres of one region can hold */
export async function requireFitsEmbedded({ global }: RecoveredServers, region: string): Promise<void> {
  const refuse = (why: string): never => {
    throw new AdminError(`${why}, so the embedded Postgres cannot take over. Use --data-folders`)
  }
  if (global === null) return refuse('this region does not mirror the global database')
  if (originOf(global.backup).own === null) return
  const why = await whyNotOneRegion(global.config('global'), region)
  if (why !== '') refuse(why)
}

/** Names the databases of the region that were not recovered, or returns ''. */
export async function databasesLeftOut({ global }: RecoveredServers): Promise<string> {
  if (global === null) return 'the global database, nor any further regional ones'
  const { rowCount } = await withClient(global.config('global'), (client) =>
    client.query('SELECT FROM regional_databases WHERE number > 0'),
  )
  return rowCount === 0 ? '' : 'the further regional databases'
}

export async function asEmbedded(context: RestoreContext, result: Result): Promise<Written> {
  const { node } = context
  const { stateDir } = node.config
  const { servers } = result
  const { rows: leases } = await withClient(servers.regional.config('regional'), (client) =>
    client.query<{ node_id: NodeId; process_id: string | null }>('SELECT node_id, process_id FROM nodes'),
  )
  const holders = leases
    .filter((row) => result.missing.includes(row.node_id))
    .map((row) => [row.node_id, row.process_id])
  const { server, log, isConverted } = await embeddedServer(context, result)
  const regional = { ...server.config(EMBEDDED_DATABASES.regional), user: DATABASE_USER }
  // The restored rows say that nodes hold leases, but the processes that held them end with this restore. A missing
  // host has not given its lease back, so that one only expires.
  await withClient(regional, (client) =>
    client.query(
      `UPDATE nodes SET process_id = $2::json ->> node_id,
         lease_until_ms = CASE WHEN $1 THEN (extract(epoch FROM now()) * 1000)::int8 ELSE 0 END;`,
      [node.cluster.content !== null, JSON.stringify(Object.fromEntries(holders))],
    ),
  )
  await withClient(regional, (client) => client.query('DELETE FROM leases'))
  const continuation = isConverted ? result.continuation : null
  await beginEpoch(regional, 'regional', result, { log_id: log, invited: continuation?.receivers ?? [] })
  await stopAsPrimary(server, isConverted ? () => '' : withoutStandbyNames)
  if (result.place === null)
    return { folders: [], place: null, install: () => installDatabase(stateDir, server.folder) }
  const converted = { position: shutdownPosition(server.folder)!, atMs: Date.now() }
  const place = continuation === null ? result.place : { ...result.place, forks: [{ ...continuation.fork, converted }] }
  stageDatabase(stateDir, server, place)
  // The node installs the database at its next start.
  return { folders: [], place, install: () => Promise.resolve() }
}

/** Returns a running server with both databases, under the names and the role of the embedded Postgres. */
async function embeddedServer(
  { node, version }: RestoreContext,
  { servers: { regional, global }, scratch, progress }: Result,
): Promise<{ server: ScratchServer; log: number; isConverted: boolean }> {
  const { standby, backup } = regional
  const { own, log } = originOf(backup)
  if (own === null) return { server: regional.server, log, isConverted: false }
  // A failed test replay may have found values that the embedded Postgres cannot read. Only a copy notices those.
  if (standby !== undefined && !backup.replay?.failure && (await whyNotConvertible(standby)) === '') {
    progress.now = 'making the standby the embedded Postgres'
    await convertToEmbedded(standby, global === regional ? null : global!.config('global'), version)
    return { server: regional.server, log, isConverted: true }
  }
  progress.now = 'copying the rows into the embedded Postgres'
  const server = new ScratchServer(node.config.stateDir)
  scratch.push(server)
  await server.create()
  await server.start()
  await createDatabases(server.config('postgres'))
  const from = { regional: regional.config('regional'), global: global!.config('global') }
  const to = { regional: server.config(EMBEDDED_DATABASES.regional), global: server.config(EMBEDDED_DATABASES.global) }
  await copyMetadata(from, to, version, progress)
  const { rows } = await withClient(to.regional, (client) =>
    client.query<{ id: string }>('SELECT system_identifier::text AS id FROM pg_control_system()'),
  )
  return { server, log: logOfSystem(rows[0]!.id), isConverted: false }
}

/** @throws AdminError */
export function requireEmptyFolder(folder: string, host: NodeId | null): void {
  if (host !== null)
    throw new AdminError('--data-folders is for your own Postgres servers, and this cluster uses the embedded one')
  try {
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    if (readdirSync(folder).length === 0) return
  } catch (error) {
    throw new AdminError(`--data-folders cannot be used: ${(error as Error).message}`)
  }
  throw new AdminError(`--data-folders is ${folder}, must be an empty folder`)
}

export async function asDataFolders(folder: string, result: Result): Promise<Written> {
  const { regional, global } = result.servers
  const all = [...new Set([regional, global ?? regional])].map((recovered) => {
    const { holds } = originOf(recovered.backup)
    const path = join(folder, holds)
    return {
      recovered,
      side: holds === 'global' ? holds : ('regional' as const),
      path,
      unfinished: `${path}.unfinished`,
    }
  })
  for (const { recovered, side, unfinished } of all) {
    await beginEpoch(recovered.config(side), side, result, { log_id: 0, invited: [] })
    await stopAsPrimary(recovered.server, withoutStandbyNames)
    result.progress.now = `writing ${unfinished}`
    // The folder may be on another file system.
    await run('mv', ['-T', recovered.server.folder, unfinished])
    await run('sync', ['--file-system', unfinished])
  }
  return {
    folders: all.map(({ path }) => path),
    place: result.place,
    install() {
      for (const { path, unfinished } of all) if (!existsSync(path)) renameSync(unfinished, path)
      syncFolder(folder)
      return Promise.resolve()
    },
  }
}

/** Empties the roster, because no host has the log of the new timeline yet. */
async function beginEpoch(
  config: ClientConfig,
  side: Side,
  { place, servers, isConfirmed }: Result,
  fields: Pick<Roster, 'log_id' | 'invited'>,
): Promise<void> {
  const { epoch } = place ?? servers.regional.roster
  await withClient(config, async (client) => {
    const { version } = await readRoster(client, side)
    await changeRoster(client, side, version, { ...fields, epoch, members: [], previous: null })
  })
  if (isConfirmed && side === 'regional') await confirmDatabase(config)
}

const withoutStandbyNames = (settings: string): string => settings.replace(/^synchronous_standby_names = .*\n/m, '')
