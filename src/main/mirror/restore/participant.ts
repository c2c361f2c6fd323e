/** What each node does for a restore, which runs on one of them (rule `one-database`). */
import { AdminError } from '../../../shared/admin-error.ts'
import type { DriveId, NodeId } from '../../../shared/ids.ts'
import type { Native } from '../../../shared/native.ts'
import type { LogPlace } from '../../../shared/native/wal.ts'
import { callKind } from '../../cluster/calls.ts'
import type { Place } from '../../config/metadata-place.ts'
import { describe, withClient } from '../../postgres/connection.ts'
import { hasDatabase } from '../../postgres/embedded/data-folder.ts'
import { BACKUPS_MARK, GAP_MARK } from '../backups/stored-backups.ts'
import type { MirrorParts } from '../host.ts'
import { READ_LOG } from '../log/host-logs.ts'
import { DATABASE_MARK } from '../place/settled.ts'
import { lockRefusal } from './fencing.ts'

/** The mark on each drive with the highest Postgres timeline that a restore has used. None may be used twice. */
export const TIMELINE_MARK = 'metadata-timeline'
const MARKS = [BACKUPS_MARK, GAP_MARK, TIMELINE_MARK, DATABASE_MARK, 'stamp-0', 'stamp-global']

export interface HostState {
  place: Place
  lockedBy: NodeId | null
  nodes: Record<NodeId, string[]>
  rosters: NodeId[][]
  /** A database that is not lost, as this node sees it, or ''. */
  running: string
  /** Whether a lock stops the embedded Postgres of this node. Earlier versions do not say it. */
  stopsDatabase?: boolean
  /** The open drives, with the marks that a restore reads. */
  drives: Record<DriveId, Record<string, string | null>>
}

export interface LockedHost {
  drives: HostState['drives']
  /** The end of each timeline of each log on the drives. */
  ends: LogPlace[]
  /** How long ago the node has last confirmed a commit, at least. */
  silentMs: number
  /** The last term for which a failover has fenced the node. */
  fencedTerm?: number
}

type ShardPage = Awaited<ReturnType<Native['listShards']>>

const DRIVES_MS = 120_000
export const DESCRIBE = callKind<null, HostState>('restore/describe', 10_000)
/** The input is the place that the restore replaces. */
export const LOCK = callKind<Place, LockedHost>('restore/lock', DRIVES_MS)
/** The input is the node whose lock ends. */
export const UNLOCK = callKind<NodeId, void>('restore/unlock', 30_000)
/** The output has a line for each drive that failed. */
export const NOTE_TIMELINE = callKind<number, string[]>('restore/timeline', DRIVES_MS)
export const LIST_SHARDS = callKind<Parameters<Native['listShards']>, ShardPage>('restore/shards', DRIVES_MS)

const CONNECT_MS = 2000

export function takePartInRestores(parts: MirrorParts): void {
  const { node, place, logs } = parts
  const { calls, cluster, native, drives, logger } = node
  const marks = (): HostState['drives'] =>
    Object.fromEntries(
      drives.readable().map((id) => [id, Object.fromEntries(MARKS.map((name) => [name, native.driveMark(id, name)]))]),
    )
  calls.handle(DESCRIBE, async () => ({
    place: place.current,
    lockedBy: cluster.lockedBy,
    nodes: cluster.content?.nodes ?? {},
    rosters: Object.values(cluster.content?.rosters ?? {}).flat(),
    running: await runningDatabase(parts),
    stopsDatabase: true,
    drives: marks(),
  }))
  calls.handle(LOCK, async (replaced, from) => {
    const { lockedBy } = cluster
    const refusal = lockRefusal({ place: place.current, lockedBy }, replaced, from)
    if (refusal === 'outdated')
      throw new AdminError('a failover, a handover or another restore has brought the metadata back meanwhile')
    if (refusal === 'locked') throw new AdminError(lockedText(calls.nameOf(lockedBy!)))
    cluster.update({ lockedBy: from })
    if (from !== node.nodeId) logger.warn({ by: from }, 'a restore of the metadata has begun: this node waits for it')
    await logs.each((watch) => watch.fence())
    await place.followLock()
    const ends = await native.listWal()
    return { drives: marks(), ends, silentMs: logs.regional.receiver.silentMs, fencedTerm: cluster.fence?.term ?? 0 }
  })
  calls.handle(UNLOCK, async (holder) => {
    if (cluster.lockedBy === holder) cluster.update({ lockedBy: null })
    await place.followLock()
  })
  calls.handle(READ_LOG, (from) => native.readWal(from))
  calls.handle(LIST_SHARDS, (args) => native.listShards(...args))
  calls.handle(NOTE_TIMELINE, async (timeline) => {
    const noted = drives.readable().map((driveId) =>
      native.setDriveMark(driveId, TIMELINE_MARK, String(timeline)).then(
        () => [],
        (error: Error) => [`drive ${driveId} cannot be marked: ${error.message}`],
      ),
    )
    return (await Promise.all(noted)).flat()
  })
}

export const lockedText = (holder: string): string =>
  `another restore has begun on ${holder}. Wait for it, or run it there again if it has ended early`

async function runningDatabase({ node, place }: MirrorParts): Promise<string> {
  const { nodeId, config } = node
  const embedded = `node ${place.host} runs the database`
  if (place.host === nodeId) return place.embedded !== null || hasDatabase(config.stateDir) ? embedded : ''
  for (const server of [place.servers.regional, ...(place.host === null ? [place.servers.global] : [])]) {
    const timeouts = { connectionTimeoutMillis: CONNECT_MS, query_timeout: CONNECT_MS }
    const answers = await withClient({ ...server, ...timeouts }, (client) =>
      client.query(`SELECT WHERE to_regclass('anvil_migrations') IS NOT NULL`),
    ).then(
      ({ rowCount }) => rowCount === 1,
      () => false,
    )
    if (answers) return place.host === null ? `the database ${describe(server)} answers` : embedded
  }
  return ''
}
