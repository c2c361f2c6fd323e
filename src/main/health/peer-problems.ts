/** Relates the problems that connections have reported to the nodes of the region. Pure. */
import type { NodeId } from '../../shared/ids.ts'
import type { PeerProblem } from '../cluster/membership/contract.ts'
import type { HealthFacts } from './facts.ts'

/** The kinds of problems in which the other node is reachable, but is not accepted as a member. */
const REFUSALS = new Set<PeerProblem['kind']>([
  'wrong-secret',
  'wrong-deployment',
  'wrong-region',
  'unregistered',
  'removed',
  'duplicate-node',
  'protocol',
])

export const isRefusal = ({ kind }: PeerProblem): boolean => REFUSALS.has(kind)

/** Whether a problem was reported under the id of this node, or under one of its addresses. */
export const isAbout = (
  { peer }: PeerProblem,
  { nodeId, addrs }: { nodeId: NodeId; addrs: readonly string[] },
): boolean => peer === nodeId || peer.endsWith(`/p2p/${nodeId}`) || addrs.includes(peer)

/** Leaves out failed dials that say nothing any more: the node answers by now, or it was removed. */
export function currentProblems({
  problems,
  nodes,
  answers,
}: Pick<HealthFacts, 'problems' | 'nodes' | 'answers'>): PeerProblem[] {
  return problems.filter((problem) => {
    if (problem.kind !== 'unreachable' || nodes.length === 0) return true
    const about = nodes.filter((node) => isAbout(problem, node))
    if (about.length > 0) return !about.some(({ nodeId }) => answers(nodeId))
    return problem.peer.startsWith('/') && !problem.peer.includes('/p2p/')
  })
}
