/** The maintenance of a host: a time in which its data is not rebuilt elsewhere, although the host is away. */
import { AdminError } from '../../shared/admin-error.ts'
import { formatAge } from '../../shared/amounts.ts'
import type { NodeId } from '../../shared/ids.ts'
import type { NodeRecord } from '../metadata/contract.ts'
import { noteOperator } from './journal.ts'
import type { OperatedRegion } from './region.ts'

type Region = Pick<OperatedRegion, 'metadata' | 'by'>

/** Objects have fewer shards all that time. A host that is away for longer should be drained. */
const MAX_MAINTENANCE_MS = 7 * 86_400_000

/**
 * Begins a maintenance, or sets a new end for it. Returns lines for the operator.
 * @param requireStoppable throws if the host must not be stopped. It runs when the maintenance is stored, so that of two
 * operators who ask for different hosts at the same time, at least one sees the other
 * @throws AdminError
 */
export async function beginMaintenance(
  region: Region,
  nodeId: NodeId,
  forMs: number,
  requireStoppable: () => Promise<void>,
): Promise<string[]> {
  const { nodes } = region.metadata
  if (forMs < 1000 || forMs > MAX_MAINTENANCE_MS)
    throw new AdminError('a maintenance lasts from 1 s to 7 d. For a longer time, drain the host')
  const all = await nodes.list()
  const { maintenanceLeftMs } = nodeIn(all, nodeId)
  await nodes.setMaintenance(nodeId, forMs)
  try {
    if (maintenanceLeftMs === 0) await requireStoppable()
  } catch (error) {
    await nodes.setMaintenance(nodeId, 0)
    throw error
  }
  const text = `node ${nodeId} is in maintenance for ${formatAge(forMs)}: its data is not rebuilt while it is away`
  await noteOperator(region, { kind: 'maintenance-begun', text, details: { node: nodeId, ms: forMs } })
  const earlier = all.filter((node) => node.hostName === '' && node.lease === 'held' && node.nodeId !== nodeId)
  if (earlier.length === 0) return [text]
  return [text, 'But nodes of an earlier version still run. They rebuild it after ANVIL_REPAIR_DELAY_SECS.']
}

/** Returns a line for the operator. @throws AdminError */
export async function endMaintenance(region: Region, nodeId: NodeId): Promise<string> {
  const { nodes } = region.metadata
  const { maintenanceLeftMs, lease } = nodeIn(await nodes.list(), nodeId)
  if (maintenanceLeftMs === 0) return `node ${nodeId} is not in maintenance`
  await nodes.setMaintenance(nodeId, 0)
  const text = `the maintenance of node ${nodeId} has ended`
  await noteOperator(region, { kind: 'maintenance-ended', text, details: { node: nodeId } })
  return lease === 'held' ? text : `${text}. It does not run, so its data will be rebuilt`
}

function nodeIn(all: readonly NodeRecord[], nodeId: NodeId): NodeRecord {
  const node = all.find((one) => one.nodeId === nodeId)
  if (node === undefined) throw new AdminError(`node ${nodeId} was removed`)
  return node
}
