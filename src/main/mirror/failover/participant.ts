/** What each node does for the candidate of a failover (rule `one-term`). */
import { AdminError } from '../../../shared/admin-error.ts'
import type { DriveId } from '../../../shared/ids.ts'
import type { LogPlace } from '../../../shared/native/wal.ts'
import { callKind } from '../../cluster/calls.ts'
import type { Place } from '../../config/metadata-place.ts'
import type { MirrorParts } from '../host.ts'
import { TIMELINE_MARK } from '../restore/participant.ts'
import type { Heartbeats } from './heartbeats.ts'
import { fenceRefusal, type Standing } from './rules.ts'

export interface NodeView extends Standing {
  /** For how long the node has not heard from the primary. */
  silentMs: number
  /** The highest timeline that a restore has used on its drives. */
  usedTimeline: number
  /** Whether it is trying to take the database over. */
  isCandidate: boolean
}

interface FenceRequest {
  replaced: Place
  term: number
  /** The candidate has the log up to here. */
  has: LogPlace
}

export interface FencedHost {
  /** The end of the candidate's timeline on the drives, and those of later timelines. */
  ends: LogPlace[]
  /** The open drives, each with its stamp of the regional database (rule `drive-stamps`). */
  stamps: Record<DriveId, string | null>
  grantedAgoMs: number
}

export const VIEW = callKind<null, NodeView>('failover/view', 2000)
export const FENCE = callKind<FenceRequest, FencedHost>('failover/fence', 10_000)

const REFUSALS = {
  outdated: 'it knows another place of the metadata',
  locked: 'a restore has locked it',
  overruled: 'another failover has fenced it',
}

export function takePartInFailovers(parts: MirrorParts, heartbeats: Heartbeats, isCandidate: () => boolean): void {
  const { node, place, logs } = parts
  const { calls, cluster, native, drives, logger } = node
  const standing = (): Standing => ({ place: place.current, fence: cluster.fence, lockedBy: cluster.lockedBy })
  calls.handle(VIEW, () => ({
    ...standing(),
    silentMs: heartbeats.silentMs,
    usedTimeline: Math.max(0, ...drives.readable().map((id) => Number(native.driveMark(id, TIMELINE_MARK)))),
    isCandidate: isCandidate(),
  }))
  calls.handle(FENCE, async ({ replaced, term, has }, from) => {
    const fence = { epoch: replaced.epoch, term, by: from }
    const refusal = fenceRefusal(standing(), replaced, fence)
    if (refusal !== null) throw new AdminError(`node ${node.nodeId} refuses, because ${REFUSALS[refusal]}`)
    if (cluster.fence?.term !== term) logger.warn({ by: from, term }, 'a failover of the database has begun')
    cluster.update({ fence })
    await logs.regional.receiver.stop()
    const ends = await native.listWal({ ...has, position: 0 })
    const stamps = Object.fromEntries(drives.readable().map((id) => [id, native.driveMark(id, 'stamp-0')]))
    return { ends, stamps, grantedAgoMs: heartbeats.grantedAgoMs }
  })
}
