/** The checks of the stored objects. */
import { formatBytes, formatCount } from '../../../shared/amounts.ts'
import type { NodeRecord } from '../../metadata/contract.ts'
import { sumOfRisks } from '../../placement/loss-risk.ts'
import { isInMaintenance, isInUse, type Finding, type HealthFacts } from '../facts.ts'
import { lossFindings } from './losses.ts'
import { nodeText } from './nodes.ts'

const REBOOT_MS = 10 * 60_000

export function dataFindings(facts: HealthFacts): Finding[] {
  const { code, placeable, refusesUnprotected, figure } = facts
  const { destroyed, unreadable, withoutSpare, waiting, risk: ofBlobs } = figure.damage
  const risk = sumOfRisks([facts.risk, { nodes: ofBlobs.nodes, zones: ofBlobs.zones }])
  const addrs = new Map<string, readonly string[]>(facts.nodes.map((node) => [node.nodeId, node.addrs]))
  const nameOf = (nodeId: string): string => nodeText({ nodeId, addrs: addrs.get(nodeId) ?? [] })
  const found = lossFindings({ plan: code, placeable, risk, refusesUnprotected, nameOf })
  const ofGroups = found.find(({ check }) => check === 'data-no-spare')
  const add = (check: Finding['check'], blobs: number, text: string): void => {
    if (blobs > 0) found.push({ check, text: `${formatCount(blobs, 'object or part', 'objects or parts')} ${text}` })
  }
  add('data-damaged', destroyed, 'cannot be read: too many shards are damaged or missing')
  add('data-unreadable', unreadable, 'cannot be read now: some shards are damaged, and others are on absent drives')
  add('data-no-spare', withoutSpare, 'can spare no shard until repaired')
  add('data-degraded', waiting, 'in the queue for the repair of a shard')
  if (figure.incomplete > 0 && !isPlanned(facts))
    found.push({
      check: 'data-degraded',
      text:
        `drives of ${formatCount(figure.incomplete, 'placement group')} are away, ` +
        `and ${formatBytes(figure.bytes)} are below full redundancy`,
    })
  if (!isReboot(facts)) return found
  // The operator has chosen to do without these spare shards. Damaged shards stay critical.
  return found.map((one) => (one === ofGroups ? { ...one, check: 'data-degraded' } : one))
}

/** Whether all absent drives are on hosts that are in maintenance, or that an operator has just stopped. */
function isReboot({ nodes, figure }: HealthFacts): boolean {
  const isExpected = (node: NodeRecord): boolean =>
    (node.lease !== 'held' && isInMaintenance(node)) || (node.lease === 'released' && node.awayMs < REBOOT_MS)
  const expected = new Set(nodes.filter(isExpected).map(({ nodeId }) => nodeId))
  const missed = figure.absent.filter(isInUse)
  return expected.size > 0 && figure.lostDrives.length === 0 && missed.every(({ nodeId }) => expected.has(nodeId))
}

/** Whether only hosts in maintenance are missing. */
export function isPlanned({ nodes, figure }: HealthFacts): boolean {
  const planned = new Set(nodes.filter(isInMaintenance).map(({ nodeId }) => nodeId))
  const missed = figure.absent.filter(isInUse)
  return planned.size > 0 && figure.lostDrives.length === 0 && missed.every(({ nodeId }) => planned.has(nodeId))
}
