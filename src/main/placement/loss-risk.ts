/** Computes which placement groups would lose data if one more drive, node or zone failed. Pure. */
import type { PlacementDrive } from './failure-domains.ts'

/** A placement group with data in it. */
export interface GroupAtStake {
  k: number
  m: number
  members: readonly string[]
}

/** A drive whose shards can be read now. */
export type ReadableDrive = Pick<PlacementDrive, 'driveId' | 'nodeId' | 'zone'>

/** How many groups are in danger. A group counts only in the first field that applies to it. */
export interface LossRisk {
  /** Groups with fewer than k readable shards. */
  unreadable: number
  /** Readable groups without parity. */
  unprotected: number
  /** Groups with parity that have only k readable shards left. No further drive may fail. */
  nextDrive: number
  /** For each node id: how many groups could not be read without that node. */
  nodes: Record<string, number>
  /** For each named zone: how many groups could not be read without that zone. */
  zones: Record<string, number>
}

export const placesOf = (readable: readonly ReadableDrive[]): Map<string, ReadableDrive> =>
  new Map(readable.map((drive) => [drive.driveId, drive]))

/**
 * The risk of one group, or null if it is in no danger. A member that cannot be read now counts as lost.
 * @param places readable drives by their ids
 */
export function riskOf(
  { k, m, members }: GroupAtStake,
  places: ReadonlyMap<string, ReadableDrive>,
): Partial<LossRisk> | null {
  const there = members.flatMap((driveId) => places.get(driveId) ?? [])
  const spare = there.length - k
  if (spare < 0) return { unreadable: 1 }
  if (spare === 0) return m === 0 ? { unprotected: 1 } : { nextDrive: 1 }
  const nodes = indispensable(
    there.map(({ nodeId }) => nodeId),
    spare,
  )
  if (nodes !== null) return { nodes }
  const zones = indispensable(
    there.flatMap(({ zone }) => (zone === '' ? [] : zone)),
    spare,
  )
  return zones === null ? null : { zones }
}

/**
 * Finds the nodes or zones that hold more shards than the group can lose, or returns null if there are none. The result
 * maps each of them to 1, because `LossRisk` counts groups and this is one group.
 * @param instances the node or zone of each shard
 */
function indispensable(instances: readonly string[], spare: number): Record<string, number> | null {
  const found = instances.filter((one) => instances.filter((other) => other === one).length > spare)
  return found.length === 0 ? null : Object.fromEntries(found.map((one) => [one, 1]))
}

/** Adds up the risks of several groups, or the sums that several nodes have reported. */
export function sumOfRisks(risks: readonly Partial<LossRisk>[]): LossRisk {
  const total = (reason: 'unreadable' | 'unprotected' | 'nextDrive'): number =>
    risks.reduce((sum, risk) => sum + (risk[reason] ?? 0), 0)
  const totals = (domain: 'nodes' | 'zones'): Record<string, number> => {
    const sums = new Map<string, number>()
    for (const risk of risks)
      for (const [name, groups] of Object.entries(risk[domain] ?? {})) sums.set(name, (sums.get(name) ?? 0) + groups)
    return Object.fromEntries(sums)
  }
  return {
    unreadable: total('unreadable'),
    unprotected: total('unprotected'),
    nextDrive: total('nextDrive'),
    nodes: totals('nodes'),
    zones: totals('zones'),
  }
}
