/** Computes how well the mirror protects one server. Pure. */
import type { NodeId } from '../../../shared/ids.ts'
import type { PlacementDrive } from '../../placement/erasure-code.ts'
import { lossesSurvived } from '../../placement/losses-survived.ts'
import type { StoredBackup } from '../backups/stored-backups.ts'
import { parseSetting } from './quorum.ts'
import type { ServerState } from './roster.ts'

export interface ProtectionInput {
  state: ServerState
  isLive(nodeId: NodeId): boolean
  /** The server's newest backup. */
  newest: StoredBackup | undefined
  /** How many receivers have the list of backups on their drives. */
  listedBy: number
  /** The drives of the region that can be read. */
  drives: readonly PlacementDrive[]
}

export interface Protection {
  /** The members that confirm commits, and have the whole log since the newest backup. */
  holders: NodeId[]
  /** How many hosts may be lost, the server's among them. */
  mayFail: number
  /** How many hosts the shards of new objects may lose. */
  wanted: number
  /** What keeps `mayFail` below `wanted` or leaves no holder, or ''. */
  limit: string
}

export function protectionOf({ state, isLive, newest, listedBy, drives }: ProtectionInput): Protection {
  const { roster, reports, timeline } = state
  const wanted = Math.max(0, roster.wanted_quorum - 1)
  if (newest?.start.timeline !== timeline) {
    const limit = `there is no backup yet${newest === undefined ? '' : ' since the last failover or restore'}`
    return { holders: [], mayFail: 0, wanted, limit }
  }
  if (newest.defect !== undefined) return { holders: [], mayFail: 0, wanted, limit: newest.defect }
  const holders = roster.members.filter((nodeId) => {
    const report = reports[nodeId]
    return isLive(nodeId) && report?.timeline === timeline && (report.since ?? Infinity) <= newest.start.position
  })
  const backupSurvives = newest.blobs.map(({ group: { k, members } }) => {
    const there = drives.filter(({ driveId }) => members.includes(driveId))
    return lossesSurvived(k, there)?.nodes ?? 0
  })
  const limits: [mayFail: number, reason: string][] = [
    [(parseSetting(state.setting)?.quorum ?? 0) - 1, 'too few hosts confirm its commits'],
    [holders.length - 1, 'too few hosts have its log since the newest backup'],
    [listedBy - 1, 'too few hosts list its backups yet'],
    [Math.min(...backupSurvives), 'its newest backup is on too few hosts'],
  ]
  const [least, reason] = limits.reduce((one, other) => (other[0] < one[0] ? other : one))
  const mayFail = Math.max(0, least)
  return { holders, mayFail, wanted, limit: mayFail < wanted || holders.length === 0 ? reason : '' }
}

/** Whether a new backup would add protection, because too few receivers have the log since `newest`. */
export function lacksHolders(
  { roster, reports }: ServerState,
  isLive: ProtectionInput['isLive'],
  newest: StoredBackup,
): boolean {
  const live = roster.members.filter(isLive)
  const late = live.filter((nodeId) => (reports[nodeId]?.since ?? 0) > newest.start.position)
  return roster.invited.length === 0 && live.length - late.length < Math.min(roster.wanted_quorum, live.length)
}
