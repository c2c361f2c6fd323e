/**
 * Restores lost databases from the mirror, on one host or across a cluster. It needs no database. The result is the
 * embedded Postgres of this node, or data folders for the operator's servers. README.md has the steps.
 */
import { appendFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { AdminError } from '../../../shared/admin-error.ts'
import type { DriveId, NodeId } from '../../../shared/ids.ts'
import type { Native } from '../../../shared/native.ts'
import type { KnownCluster } from '../../cluster/known-cluster.ts'
import type { Place } from '../../config/metadata-place.ts'
import type { Side } from '../../metadata/transfer/tables.ts'
import { withClient } from '../../postgres/connection.ts'
import { hasDatabase, installDatabase } from '../../postgres/embedded/data-folder.ts'
import { postgresLayout } from '../../postgres/embedded/layout.ts'
import type { ScratchServer } from '../../postgres/embedded/scratch-server.ts'
import { removeUnfinishedFolders } from '../../postgres/embedded/unfinished-folders.ts'
import { migrate, MIGRATIONS } from '../../postgres/migrate.ts'
import { isOfGlobal, originOf, storedBackups, storedBackupsOf, type StoredBackup } from '../backups/stored-backups.ts'
import type { MirrorParts } from '../host.ts'
import { readRoster } from '../log/roster-table.ts'
import { incomingFolder } from '../place/incoming.ts'
import { DATABASE_MARK, wasSettled } from '../place/settled.ts'
import { forgetStopped, makeRoomForRestore, wasDatabaseMovedAway } from '../standby/standby-folder.ts'
import { isOnlyDatabase, leaseWaitMs, mayBegin } from './fencing.ts'
import { RestoreHosts } from './hosts.ts'
import { matchRowsToDrives, type Matched, type MatchOptions, type RecoveredServers } from './match-rows.ts'
import { NothingLater, recover, type Recovered } from './recovery.ts'
import { keepRestoreEvent } from './restore-event.ts'
import { asDataFolders, asEmbedded, databasesLeftOut, requireEmptyFolder, requireFitsEmbedded } from './results.ts'

export interface RestoreRequest {
  /** The moment to restore, in milliseconds. With null, all changes are restored. */
  untilMs: number | null
  /** The operator's statement that the hosts which do not answer are off. */
  missingAreOff: boolean
  /** An empty folder for the data folders of the operator's servers. With null, the result is an embedded Postgres. */
  dataFolders: string | null
}

export interface RestoreProgress {
  now: string
  /** Why a backup or a drive cannot be used. */
  warnings: string[]
}

export interface Restored extends Matched {
  /** The names of the hosts that did not take part, and the number of the others. */
  missingHosts: string[]
  otherHosts: number
  /** The file that lists the objects which cannot be read. */
  unreadableFile: string
  folders: string[]
  /** The databases that the mirror does not have, or ''. */
  leftOut: string
}

export interface RestoreContext extends MirrorParts {
  /** How long a node of this cluster may serve after the last renewal of its lease. */
  leaseMs: number
  version: string
}

/** Each line is `bucket/key` as a JSON string. */
const UNREADABLE_FILE = 'unreadable-objects.txt'

/**
 * Runs a restore. When it resolves, this node has stored the new place, and has told the others.
 * @throws AdminError; the hosts then go on as before
 */
export async function restoreMetadata(
  context: RestoreContext,
  request: RestoreRequest,
  progress: RestoreProgress,
): Promise<Restored> {
  const { node, place, news } = context
  const { stateDir } = node.config
  const hasOwn = place.embedded !== null || (place.host === node.nodeId && hasDatabase(stateDir))
  // A failover or a handover may have brought the database to a node whose restore had ended early.
  if (hasOwn && node.cluster.nodeIds.length > 0) await (await RestoreHosts.find(node)).unlock()
  if (place.embedded !== null)
    throw new AdminError(
      `a node is running on the database in ${stateDir}/postgres, so it is not lost: stop the node first`,
    )
  if (hasOwn)
    throw new AdminError(
      `there is a database in ${stateDir}/postgres: move that folder away first, ` +
        'and keep it until you have seen that everything is there',
    )
  if (request.dataFolders !== null) requireEmptyFolder(request.dataFolders, place.host)
  progress.now = 'asking the hosts'
  const hosts = await RestoreHosts.find(node)
  if (hosts.place.host === null) requireMirrored(node.cluster)
  const servers: ScratchServer[] = []
  try {
    await lockHosts(context, request, hosts)
    return await restoreLocked(context, request, progress, hosts, servers)
  } catch (error) {
    if (place.current.epoch <= hosts.place.epoch) await hosts.unlock()
    throw error
  } finally {
    for (const server of servers) await server.remove()
    if (place.current.epoch > hosts.place.epoch) await news.exchange()
  }
}

/** The drives may still hold a mirror from long ago, which must not replace the operator's servers. @throws AdminError */
export function requireMirrored({ content }: KnownCluster): void {
  if (content?.isMirrored !== true)
    throw new AdminError(
      'the metadata is on your own Postgres servers, and this host knows no mirror of them: ' +
        'restore their backup, or use `anvil admin metadata import`',
    )
}

async function lockHosts(context: RestoreContext, request: RestoreRequest, hosts: RestoreHosts): Promise<void> {
  if (request.missingAreOff) await hosts.unlockMissing()
  else hosts.requireNoOtherRestore()
  const isHandedOver = hosts.stopsDatabase && wasDatabaseMovedAway(context.node.config.stateDir)
  if (hosts.running !== '' && !isHandedOver)
    throw new AdminError(
      `${hosts.running}, so it is not lost, and nodes can start as usual. To replace it all the same, stop it first` +
        (hosts.hadStaleLocks ? '. The hosts that an earlier restore had stopped go on' : ''),
    )
  // Refuse before anything is stopped, if no host remembers a roster that would do.
  if (!request.missingAreOff && !mayBegin(hosts, request.untilMs === null)) throw cannotRuleOut(context, hosts.missing)
  await hosts.lock()
}

async function restoreLocked(
  context: RestoreContext,
  request: RestoreRequest,
  progress: RestoreProgress,
  hosts: RestoreHosts,
  scratch: ScratchServer[],
): Promise<Restored> {
  const { node } = context
  const { stateDir } = node.config
  const unreadableFile = join(stateDir, UNREADABLE_FILE)
  rmSync(unreadableFile, { force: true }) // An earlier restore may have left this file.
  const beganMs = Date.now()
  await removeUnfinishedFolders(postgresLayout(stateDir))
  await makeRoomForRestore(stateDir)
  const warn = (line: string): void => void progress.warnings.push(line)
  const options: MatchOptions = {
    stateDir,
    hosts,
    progress,
    warn,
    native: await hosts.reachDrives(warn),
    until: request.untilMs === null ? null : new Date(request.untilMs),
    unreadable: (names) =>
      appendFileSync(unreadableFile, names.map((name) => `${JSON.stringify(name)}\n`).join(''), { mode: 0o600 }),
  }
  const servers = await recoverServers(options, scratch)
  const missing = await missingNodes(context, request, hosts, servers)
  const attendance = { place: hosts.place, present: hosts.present, rosters: hosts.rosters, missing }
  if (request.dataFolders === null) await requireFitsEmbedded(servers, node.config.region)
  progress.now = 'comparing the database with the drives'
  const { regional, global } = servers
  const isSettled = await wasSettled(
    { regional: regional.config('regional'), global: global?.config('global') ?? null },
    hosts.drives.map((driveId) => options.native.driveMark(driveId, DATABASE_MARK)),
    regional.timeline - regional.replayed.at(-1)!,
  )
  const matched = await matchRowsToDrives(options, servers)
  // Only the roster at the very end of the whole log says which hosts the server waits for.
  if (!matched.isWhole && !request.missingAreOff && !isOnlyDatabase(attendance, regional.roster))
    throw cannotRuleOut(context, missing)
  const isCluster = node.cluster.content !== null
  const { epoch: before } = servers.regional.roster
  const epoch = isCluster ? nextEpoch(Math.max(hosts.place.epoch, before)) : before
  const leftOut = await databasesLeftOut(servers)
  const result = { servers, missing, epoch, isConfirmed: isSettled && matched.isWhole, scratch, progress }
  const written =
    request.dataFolders === null ? await asEmbedded(context, result) : await asDataFolders(request.dataFolders, result)

  progress.now = 'waiting until no missing host can serve from the old database'
  await sleep(leaseWaitMs(attendance, context.leaseMs, hosts.silentMs))
  const own = [servers.regional, servers.global].flatMap((one) =>
    one && originOf(one.backup).own ? originOf(one.backup).log : [],
  )
  const { term: _, ...lasting } = hosts.place
  const next: Place = {
    ...lasting,
    epoch,
    turn: 0,
    host: request.dataFolders === null ? node.nodeId : null,
    urls: request.dataFolders === null ? null : hosts.place.urls,
    replacedLogs: [...new Set([...hosts.place.replacedLogs, ...own])],
  }
  if (isCluster) await written.publish(incomingFolder(stateDir, next), () => requireKept(context, next))
  else await installDatabase(stateDir, scratch.at(-1)!.folder)
  // The next restore on this host must not take the same stop for the operator's wish again.
  forgetStopped(stateDir)
  const { isWhole, untilMs } = matched
  const downSinceMs = request.untilMs === null ? untilMs : beganMs
  keepRestoreEvent(stateDir, { by: node.nodeId, askedMs: request.untilMs, missing, isWhole, untilMs, downSinceMs })
  return {
    ...matched,
    missingHosts: missing.map((nodeId) => node.calls.nameOf(nodeId)),
    otherHosts: hosts.present.size - 1,
    unreadableFile,
    folders: written.folders,
    leftOut,
  }
}

/** It follows the clock, because a missing host may hold the result of an earlier restore that no other host knows. */
const nextEpoch = (last: number): number => Math.max(last + 1, Math.floor((Date.now() - Date.UTC(2026, 0, 1)) / 1000))

function requireKept({ node, place }: RestoreContext, next: Place): void {
  if (node.cluster.lockedBy !== node.nodeId || !place.keep(next))
    throw new AdminError('another restore has brought the metadata back meanwhile')
}

async function recoverServers(options: MatchOptions, scratch: ScratchServer[]): Promise<RecoveredServers> {
  const { native, hosts, warn } = options
  const backups = storedBackups(
    native,
    hosts.drives.filter((driveId) => isReadable(native, driveId, warn)),
  )
  const open = async (
    side: Side,
    from: StoredBackup[],
    until = options.until,
  ): Promise<RecoveredServers['regional']> => {
    const recovered = await recover({ ...options, until }, from)
    if (recovered === null)
      throw new AdminError(
        `no backup of the ${side === 'global' ? 'global database' : 'metadata'} that can be read was found on the drives: ` +
          (backups.length === 0 && hosts.drives.length === 1
            ? 'a node whose only drive is on the disk of its state folder keeps no mirror. If that was so, only an export ' +
              '(`anvil admin metadata import`) or a copy of the state folder helps. Otherwise, are drives missing?'
            : 'are drives missing?'),
      )
    scratch.push(recovered.server)
    await prepare(recovered)
    return { ...recovered, roster: await withClient(recovered.config(side), (client) => readRoster(client, side)) }
  }
  const regional = await open(
    'regional',
    backups.filter((one) => !isOfGlobal(one)),
  )
  if (regional.roster.moved_to !== null)
    throw new AdminError(
      `the metadata has moved to ${regional.roster.moved_to}: restore those servers with their own tools`,
    )
  const ofGlobal = backups.filter(isOfGlobal)
  if (originOf(regional.backup).holds === 'both') return { regional, global: regional }
  if (ofGlobal.length === 0) return { regional, global: null }
  const global = await open('global', ofGlobal).catch((error: unknown) => {
    if (error instanceof NothingLater) return open('global', ofGlobal, null)
    throw error
  })
  return { regional, global }
}

/** Lets the databases take writes again after a move that was cut off, and brings an embedded one to this version. */
async function prepare({ backup, config }: Recovered): Promise<void> {
  const { holds, own } = originOf(backup)
  for (const side of holds === 'both' ? (['global', 'regional'] as const) : [holds]) {
    await withClient(config(side), async (client) => {
      const { rowCount } = await client.query(`SELECT WHERE current_setting('default_transaction_read_only')::bool`)
      if (rowCount === 0) return
      await client.query('SET default_transaction_read_only = off')
      await client.query(
        `ALTER DATABASE ${client.escapeIdentifier(client.database!)} RESET default_transaction_read_only`,
      )
    })
    if (own === null) await migrate(config(side), MIGRATIONS[side])
  }
}

/** The nodes that do not take part. @throws AdminError if they cannot be asked */
async function missingNodes(
  context: RestoreContext,
  request: RestoreRequest,
  hosts: RestoreHosts,
  { regional }: RecoveredServers,
): Promise<NodeId[]> {
  const { rows } = await withClient(regional.config('regional'), (client) =>
    client.query<{ node_id: NodeId }>('SELECT node_id FROM nodes WHERE removed_ms IS NULL'),
  )
  const registered = rows.map((row) => row.node_id)
  if (context.node.cluster.content === null) {
    if (registered.length <= 1 || request.missingAreOff) return []
    throw new AdminError(
      'this host belongs to a cluster, but its state folder does not know the other hosts. ' +
        'Run the restore on one of them. Or stop them all, and add --missing-hosts-are-off',
    )
  }
  return [...new Set([...hosts.missing, ...registered])].filter((nodeId) => !hosts.present.has(nodeId))
}

const cannotRuleOut = ({ node }: RestoreContext, missing: readonly NodeId[]): AdminError =>
  new AdminError(
    `these hosts do not answer, and may still run with the old database: ` +
      `${missing.map((nodeId) => node.calls.nameOf(nodeId)).join(', ')}. Start those that you can. ` +
      'Make sure that the others are off, and add --missing-hosts-are-off',
  )

function isReadable(native: Native, driveId: DriveId, warn: (line: string) => void): boolean {
  try {
    storedBackupsOf(native, driveId)
    return true
  } catch (error) {
    warn(`the list of backups on drive ${driveId} cannot be read: ${(error as Error).message}`)
    return false
  }
}
