/** The checks of nodes, and of the links between them. */
import { formatAge, formatCount } from '../../../shared/amounts.ts'
import type { NodeId } from '../../../shared/ids.ts'
import type { NodeRecord } from '../../metadata/contract.ts'
import { isInMaintenance, isInUse, type Finding, type HealthFacts } from '../facts.ts'
import { currentProblems, isAbout, isRefusal } from '../peer-problems.ts'
import { hasDatabase } from '../probes.ts'

/** A node that reaches the database renews its lease long before so little of it is left. */
const LATE_LEASE_MS = 10_000
/** The nodes of a version are named if there are at most so many. */
const NAMED_NODES = 5

export function nodeFindings(facts: HealthFacts): Finding[] {
  const ofPeers = peerFindings(facts)
  const refused = new Set(ofPeers.filter(({ check }) => check === 'node-refused').map(({ subject }) => subject))
  const watched = facts.nodes.filter((node) => !isInMaintenance(node) && !refused.has(node.nodeId))
  return [
    ...ofPeers,
    ...absences(facts, watched),
    ...brokenLinks(facts, watched),
    ...facts.nodes.filter(isInMaintenance).map((node) => maintenance(facts, node)),
    ...versions(facts),
  ]
}

/** The nodes that hold a lease, but do not answer this one. */
export const unreachedOf = ({ nodes, silent }: Pick<HealthFacts, 'nodes' | 'silent'>): NodeId[] =>
  nodes.filter(({ nodeId, lease }) => lease === 'held' && silent.has(nodeId)).map(({ nodeId }) => nodeId)

/** A node's id and address, for messages. */
export function nodeText({ nodeId, addrs }: { nodeId: string; addrs: readonly string[] }): string {
  const [, , host] = addrs[0]?.split('/') ?? []
  return host === undefined ? `node ${nodeId}` : `node ${nodeId} (${host})`
}

function absences(facts: HealthFacts, watched: readonly NodeRecord[]): Finding[] {
  const { self, silent, reports, members, drives } = facts
  const states = new Map(members.map(({ nodeId, state }) => [nodeId, state]))
  const needed = new Set(drives.filter(isInUse).map(({ nodeId }) => nodeId))
  return watched.flatMap((node): Finding[] => {
    const { nodeId, lease, leaseLeftMs } = node
    if (nodeId === self || reports.has(nodeId)) return []
    const state = states.get(nodeId)
    if (!silent.has(nodeId)) {
      // While this node's own queries fail, it does not see the leases being renewed.
      const isLate = state === 'alive' && lease !== 'released' && leaseLeftMs < LATE_LEASE_MS && hasDatabase(facts)
      return isLate
        ? [{ check: 'database-away', subject: nodeId, text: `${nodeText(node)} does not renew its lease` }]
        : []
    }
    const isStopped = state === 'left' || lease === 'released'
    if (isStopped && !needed.has(nodeId)) return []
    const how = isStopped ? 'is stopped' : state === 'dead' ? 'is dead' : 'does not answer'
    return [{ check: 'node-down', subject: nodeId, text: `${nodeText(node)} ${how}` }]
  })
}

/** Finds the nodes that are known to run, and that other nodes do not reach. */
function brokenLinks(facts: HealthFacts, watched: readonly NodeRecord[]): Finding[] {
  const { self, silent, reports } = facts
  const running = watched.filter(({ nodeId }) => nodeId === self || reports.has(nodeId) || facts.answers(nodeId))
  const own = unreachedOf(facts)
  const reporters = new Map<NodeId, NodeId[]>(running.map(({ nodeId }) => [nodeId, []]))
  for (const [from, { unreached }] of [[self, { unreached: own }] as const, ...reports])
    if (reporters.has(from)) for (const nodeId of unreached) reporters.get(nodeId)?.push(from)
  const missedBy = running.map((node) => ({ node, by: reporters.get(node.nodeId)! }))
  const isolated = new Set(missedBy.filter(({ by }) => by.length === running.length - 1).map(({ node }) => node.nodeId))
  const found = missedBy.flatMap(({ node: { nodeId, addrs }, by }): Finding[] => {
    const finding = { check: 'node-unreachable', subject: nodeId } as const
    if (by.length > 0 && isolated.has(nodeId)) {
      const setting = nodeId === self ? facts.addressFixedBy : reports.get(nodeId)?.addressFixedBy
      const fixed = setting == null ? '' : `, which its ${setting} sets`
      return [{ ...finding, text: `node ${nodeId} runs, but nobody reaches it at ${addrs.join(' ')}${fixed}` }]
    }
    const others = by.filter((one) => !isolated.has(one))
    if (others.length === 0) return []
    return [{ ...finding, text: `${nodeText({ nodeId, addrs })} runs, but is not reached by ${listed(others)}` }]
  })
  // Without the database, this node cannot know whether the others run.
  if (!hasDatabase(facts) && own.length > 0 && facts.nodes.every(({ nodeId }) => nodeId === self || silent.has(nodeId)))
    found.push({ check: 'node-unreachable', subject: self, text: `node ${self} reaches no other node` })
  return found
}

function peerFindings(facts: HealthFacts): Finding[] {
  return currentProblems(facts).flatMap((problem): Finding[] => {
    const node = facts.nodes.find((one) => isAbout(problem, one))
    if (node === undefined) return [{ check: 'peer-problem', text: `${problem.peer}: ${problem.text}` }]
    const finding = { subject: node.nodeId, text: `${nodeText(node)} ${problem.text}` }
    if (problem.kind === 'clock') return [{ ...finding, check: 'clock-skew' }]
    const isShutOut = node.lease === 'held' && (problem.kind === 'duplicate-node' || !facts.answers(node.nodeId))
    return isRefusal(problem) && isShutOut ? [{ ...finding, check: 'node-refused' }] : []
  })
}

const maintenance = ({ silent }: HealthFacts, { nodeId, maintenanceLeftMs }: NodeRecord): Finding => ({
  check: 'node-maintenance',
  subject: nodeId,
  text: `node ${nodeId} is in maintenance for ${formatAge(maintenanceLeftMs)} more, and ${silent.has(nodeId) ? 'is away' : 'runs'}`,
})

function versions({ nodes }: HealthFacts): Finding[] {
  const byVersion = Map.groupBy(
    nodes.filter(({ lease }) => lease === 'held'),
    ({ version }) => version,
  )
  if (byVersion.size < 2) return []
  return [...byVersion].map(([version, some]) => ({
    check: 'versions-differ',
    text: `version ${version} runs on ${formatCount(some.length, 'node')}: ${listed(some.map(({ nodeId }) => nodeId))}`,
  }))
}

const listed = (nodeIds: readonly NodeId[]): string =>
  nodeIds.slice(0, NAMED_NODES).join(', ') +
  (nodeIds.length > NAMED_NODES ? ` and ${nodeIds.length - NAMED_NODES} more` : '')
