/** Decides whether a recovered server has every commit that was acknowledged. Pure. */
import type { DriveId, NodeId } from '../../../shared/ids.ts'
import { stopsServer } from '../log/quorum.ts'
import { setsOf, type Roster } from '../log/roster.ts'

export interface HostEvidence {
  nodeId: NodeId
  /** How many of its drives take part in the restore, and how many that the database knows do not. */
  present: number
  missing: number
  /** Whether its drives hold anything of this log. */
  hasLog: boolean
}

export function evidenceOf(
  nodeId: NodeId,
  known: readonly { driveId: DriveId; nodeId: NodeId }[],
  present: readonly DriveId[],
): Omit<HostEvidence, 'hasLog'> {
  const missing = known.filter((drive) => drive.nodeId === nodeId && !present.includes(drive.driveId)).length
  return { nodeId, present: present.length, missing }
}

/**
 * Whether a host still has the last commit that it has confirmed. It wrote each one to `copies` drives, so fewer than
 * that may be missing. And as many must be there: with fewer, all of them could have been away while the others wrote.
 */
export const hasItsEnd = ({ present, missing }: Pick<HostEvidence, 'present' | 'missing'>, copies: number): boolean =>
  missing < copies && present >= copies

/** Whether each commit was confirmed by a host that still has it (rule `mirror-quorum`). */
export function isWitnessed(roster: Roster, hosts: readonly HostEvidence[]): boolean {
  const witnesses = hosts.filter(
    (host) => host.hasLog && hasItsEnd(host, Math.min(roster.drives_per_host, host.present + host.missing)),
  )
  return setsOf(roster).every((members) => stopsServer(new Set(witnesses.map(({ nodeId }) => nodeId)), members))
}
