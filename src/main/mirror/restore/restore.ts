/**
 * Restores lost databases from the mirror, on one host or across a cluster. It needs no database. The result is the
 * embedded Postgres of this node, or data folders for the operator's servers. README.md has the steps.
 */
import { appendFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { AdminError } from '../../../shared/admin-error.ts'
import type { NodeId } from '../../../shared/ids.ts'
import type { KnownCluster } from '../../cluster/known-cluster.ts'
import type { Place } from '../../config/metadata-place.ts'
import { withClient } from '../../postgres/connection.ts'
import { hasDatabase } from '../../postgres/embedded/data-folder.ts'
import { postgresLayout } from '../../postgres/embedded/layout.ts'
import type { ScratchServer } from '../../postgres/embedded/scratch-server.ts'
import { removeUnfinishedFolders } from '../../postgres/embedded/unfinished-folders.ts'
import { originOf, type StoredBackup } from '../backups/stored-backups.ts'
import type { MirrorParts } from '../host.ts'
import { receiverName } from '../log/quorum.ts'
import { removeIncoming } from '../place/incoming.ts'
import { DATABASE_MARK, wasSettled } from '../place/settled.ts'
import { switchOver, type PrimaryFence } from '../place/switchover.ts'
import type { RestoreStandby } from '../standby/restore-standby.ts'
import { forgetStopped, wasDatabaseMovedAway } from '../standby/standby-folder.ts'
import { isOnlyDatabase, leaseWaitMs, mayBegin, type Attendance } from './fencing.ts'
import { RestoreHosts } from './hosts.ts'
import { matchRowsToDrives, type Matched, type MatchOptions, type RecoveredServers } from './match-rows.ts'
import { keepRestoreEvent } from './restore-event.ts'
import {
  asDataFolders,
  asEmbedded,
  databasesLeftOut,
  requireEmptyFolder,
  requireFitsEmbedded,
  type Result,
  type Written,
} from './results.ts'
import { makeWritable, recoverServers } from './servers.ts'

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
  standby: RestoreStandby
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
  const { node, place } = context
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
    await context.standby.takeBack()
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
  removeIncoming(stateDir, hosts.place.epoch)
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
  let missing: NodeId[] = []
  const locks: PrimaryFence = {
    requireCurrent() {
      if (node.cluster.content !== null && node.cluster.lockedBy !== node.nodeId)
        throw new AdminError('another restore has brought the metadata back meanwhile')
    },
    leaseLeftMs: () => leaseWaitMs(attendanceOf(hosts, missing), context.leaseMs, hosts.silentMs),
  }
  const { matched, leftOut, written, told } = await switchOver(context, locks, {
    async catchUp() {
      const servers = await recoverServers(context, options, scratch)
      missing = await missingNodes(context, request, hosts, servers)
      if (request.dataFolders === null) await requireFitsEmbedded(servers, node.config.region)
      return servers
    },
    promote: (servers) =>
      promote(context, request, options, { servers, missing, scratch }).catch((error: unknown) => {
        if (servers.regional.standby !== undefined)
          warn('the standby of this host is used up. Run the restore again: it then unpacks a backup')
        throw error
      }),
  })
  await written.install()
  // The next restore on this host must not take the same stop for the operator's wish again.
  forgetStopped(stateDir)
  const { isWhole, untilMs } = matched
  const downSinceMs = request.untilMs === null ? untilMs : beganMs
  keepRestoreEvent(stateDir, { by: node.nodeId, askedMs: request.untilMs, missing, isWhole, untilMs, downSinceMs })
  await told
  return {
    ...matched,
    missingHosts: missing.map((nodeId) => node.calls.nameOf(nodeId)),
    otherHosts: hosts.present.size - 1,
    unreadableFile,
    folders: written.folders,
    leftOut,
  }
}

/** Makes the recovered servers match the drives, and turns them into the result. @throws AdminError */
async function promote(
  context: RestoreContext,
  { dataFolders, missingAreOff }: RestoreRequest,
  options: MatchOptions,
  recovered: Pick<Result, 'servers' | 'missing' | 'scratch'>,
): Promise<{ next: Place | null; matched: Matched; leftOut: string; written: Written }> {
  const { nodeId, cluster } = context.node
  const { hosts, progress, native } = options
  const { servers, missing } = recovered
  const { regional, global } = servers
  const receivers = dataFolders === null ? regional.roster.members.filter((one) => hosts.present.has(one)) : []
  const slots = receivers.map((one) => receiverName(one, nodeId))
  const fork = (await regional.standby?.promote(regional.timeline, slots)) ?? null
  if (fork !== null) await makeWritable(regional)
  progress.now = 'comparing the database with the drives'
  const isSettled = await wasSettled(
    { regional: regional.config('regional'), global: global?.config('global') ?? null },
    hosts.drives.map((driveId) => native.driveMark(driveId, DATABASE_MARK)),
    regional.timeline - regional.replayed.at(-1)!,
  )
  const matched = await matchRowsToDrives(options, servers)
  // Only the roster at the very end of the whole log says which hosts the server waits for.
  if (!matched.isWhole && !missingAreOff && !isOnlyDatabase(attendanceOf(hosts, missing), regional.roster))
    throw cannotRuleOut(context, missing)
  const leftOut = await databasesLeftOut(servers)
  const place = cluster.content === null ? null : nextPlace(hosts.place, servers, dataFolders === null ? nodeId : null)
  const isContinued = fork !== null && matched.isWhole && isOnDrives(regional.backup, hosts.drives)
  const result: Result = {
    ...recovered,
    place,
    progress,
    isConfirmed: isSettled && matched.isWhole,
    continuation: isContinued ? { fork, receivers } : null,
  }
  const written = dataFolders === null ? await asEmbedded(context, result) : await asDataFolders(dataFolders, result)
  progress.now = 'waiting until no missing host can serve from the old database'
  return { next: written.place, matched, leftOut, written }
}

const attendanceOf = ({ place, present, rosters }: RestoreHosts, missing: readonly NodeId[]): Attendance => ({
  place,
  present,
  rosters,
  missing,
})

const isOnDrives = ({ blobs }: StoredBackup, drives: readonly string[]): boolean =>
  blobs.every(({ group }) => group.members.filter((driveId) => drives.includes(driveId)).length >= group.k)

/** @param host null if the result is for the operator's servers */
function nextPlace(replaced: Place, { regional, global }: RecoveredServers, host: NodeId | null): Place {
  const { term: _, ...before } = replaced
  const own = [regional, global].flatMap((one) => (one && originOf(one.backup).own ? originOf(one.backup).log : []))
  return {
    ...before,
    epoch: nextEpoch(Math.max(before.epoch, regional.roster.epoch)),
    turn: 0,
    host,
    urls: host === null ? before.urls : null,
    replacedLogs: [...new Set([...before.replacedLogs, ...own])],
    // The forks are those of an embedded Postgres.
    ...(own.length === 0 ? {} : { forks: [] }),
  }
}

/** It follows the clock, because a missing host may hold the result of an earlier restore that no other host knows. */
const nextEpoch = (last: number): number => Math.max(last + 1, Math.floor((Date.now() - Date.UTC(2026, 0, 1)) / 1000))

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
