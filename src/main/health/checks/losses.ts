/** The checks of what the loss of one more drive, node or zone would destroy. */
import type { PlacementPlan } from '../../placement/erasure-code.ts'
import { boundsOf, zoneOf, type PlacementDrive } from '../../placement/failure-domains.ts'
import type { LossRisk } from '../../placement/loss-risk.ts'
import type { Finding } from '../facts.ts'

export interface LossInput {
  /** The erasure code for new groups (null if no drive takes shards). It was chosen for the drives in `placeable`. */
  plan: PlacementPlan | null
  placeable: readonly PlacementDrive[]
  /** The risk of groups with data. */
  risk: LossRisk
  /** A node's name for people. */
  nameOf(nodeId: string): string
  /** Whether writes without redundancy are refused. They are by default, once the deployment has had two drives. */
  refusesUnprotected: boolean
}

const groupCount = (groups: number): string => (groups === 1 ? '1 placement group' : `${groups} placement groups`)

/** The list is empty if no single loss would cost data. */
export const lossFindings = (input: LossInput): Finding[] => [...driveLosses(input), ...domainLosses(input)]

function driveLosses({ plan, risk, refusesUnprotected }: LossInput): Finding[] {
  const found: Finding[] = []
  const add = (check: Finding['check'], text: string): void => void found.push({ check, text })
  if (risk.unreadable > 0)
    add(
      'data-unreadable',
      `objects in ${groupCount(risk.unreadable)} cannot be read now: too many of their drives are away`,
    )
  if (plan === null) add('writes-refused', 'no drive takes new shards: writes are refused')
  else if (plan.m === 0 && refusesUnprotected)
    add(
      'writes-refused',
      'only one drive takes new shards: writes are refused, ' +
        'since nothing is written without redundancy where there was some',
    )
  else if (plan.m === 0)
    add('data-not-redundant', 'new objects are kept once, without redundancy: the loss of a drive loses data')
  if (risk.nextDrive > 0)
    add(
      'data-no-spare',
      `the loss of one more drive loses data: ${groupCount(risk.nextDrive)} can spare no shard until repaired`,
    )
  // If new objects have no redundancy either, an earlier finding has already said so.
  if (plan?.m !== 0 && risk.unprotected > 0)
    add(
      'data-not-redundant',
      `the loss of a drive loses data: what lies in ${groupCount(risk.unprotected)} was written once, ` +
        'and is not re-encoded yet',
    )
  return found
}

function domainLosses({ plan, placeable, risk, nameOf }: LossInput): Finding[] {
  const { nodes, zones } = beyondBounds(plan, placeable)
  if (plan !== null && plan.m > 0 && nodes.all.size === 1)
    return [{ check: 'single-host', text: 'all drives are on one host: the loss of the host loses data' }]
  const crowded = (name: string, shards: number, elsewhere: string): string =>
    `${name} is not yet expendable: it holds up to ${shards} of ${plan!.k}+${plan!.m} shards of new ` +
    `objects, the loss of it loses data (more drives ${elsewhere} change that)`
  const needed = (name: string, groups: number): string =>
    `the loss of ${name} loses data: ${groupCount(groups)} could not be read without it`
  const ofNode = (subject: string, text: string): Finding => ({ check: 'host-needed', subject, text })
  const ofZone = (text: string): Finding => ({ check: 'zone-needed', text })
  return [
    ...[...nodes.beyond].map(([nodeId, shards]) => ofNode(nodeId, crowded(nameOf(nodeId), shards, 'on other hosts'))),
    ...Object.entries(risk.nodes)
      .filter(([nodeId]) => !nodes.beyond.has(nodeId))
      .map(([nodeId, groups]) => ofNode(nodeId, needed(nameOf(nodeId), groups))),
    ...[...zones.beyond].map(([zone, shards]) =>
      ofZone(
        zones.all.size === 1
          ? `all drives are in zone ${zone}: the loss of the zone loses data`
          : crowded(`zone ${zone}`, shards, 'in other zones'),
      ),
    ),
    ...Object.entries(risk.zones)
      .filter(([zone]) => !zones.beyond.has(zone))
      .map(([zone, groups]) => ofZone(needed(`zone ${zone}`, groups))),
  ]
}

interface Crowded {
  all: ReadonlySet<string>
  /** Nodes or zones that may hold more than m shards of a new group, each with that number of shards. */
  beyond: ReadonlyMap<string, number>
}

/** Finds the nodes and zones whose loss new groups would not survive. Zones with only one node are left out. */
function beyondBounds(
  plan: PlacementPlan | null,
  placeable: readonly PlacementDrive[],
): { nodes: Crowded; zones: Crowded } {
  const all = new Set(placeable.map((drive) => drive.nodeId))
  const named = new Set(placeable.map(zoneOf))
  if (plan === null || plan.m === 0)
    return { nodes: { all, beyond: new Map() }, zones: { all: named, beyond: new Map() } }
  const bounds = boundsOf(placeable, plan, plan.keeps)
  const several = [...new Set(placeable.map(({ zone }) => zone))].filter(
    (zone) =>
      zone !== '' && new Set(placeable.filter((drive) => drive.zone === zone).map(({ nodeId }) => nodeId)).size > 1,
  )
  const held = several.map((zone) => [zone, bounds.zone.get(zoneOf({ zone, nodeId: '' }))!] as const)
  return {
    nodes: { all, beyond: new Map([...bounds.node].filter(([, shards]) => shards > plan.m)) },
    zones: { all: named, beyond: new Map(held.filter(([, shards]) => shards > plan.m)) },
  }
}
