/** Keeps the list of nodes in the state folder (cluster/known-cluster.ts) up to date, while the node runs. */
import type { DeploymentId, NodeId } from '../../../shared/ids.ts'
import type { MirrorParts } from '../../mirror/host.ts'
import type { Peers } from '../peers.ts'

/** The pause before a write of the list, for each node in it. */
const PAUSE_MS_PER_NODE = 5
const RETRY_MS = 5000

/** @throws AnvilError MetadataUnavailable */
export async function followNodes(
  { node, news, place }: MirrorParts,
  { membership, registered }: Peers,
  deploymentId: DeploymentId,
): Promise<{ stop(): void }> {
  const { cluster, nodeId: self, logger } = node
  const listed = await registered.nodes()
  /** What is not written yet: the addresses of each node, or null if it was removed. */
  const changes = new Map<NodeId, readonly string[] | null>(listed.map(({ nodeId, addrs }) => [nodeId, addrs]))
  /** The version of each record that was taken. A node may have told newer addresses than gossip has (PlaceNews). */
  const taken = new Map<NodeId, number>()
  let timer: NodeJS.Timeout | undefined
  let isStopped = false
  const write = (): void => {
    timer = undefined
    if (isStopped) return
    for (const { nodeId, state, addrs, incarnation } of membership.members) {
      if (state !== 'alive' || !registered.has(nodeId) || taken.get(nodeId) === incarnation) continue
      taken.set(nodeId, incarnation)
      changes.set(nodeId, addrs)
    }
    changes.delete(self)
    try {
      if (changes.size > 0) cluster.begin(deploymentId)
      cluster.setNodes(Object.fromEntries(changes))
      changes.clear()
      const hasPeer = membership.members.some(({ nodeId, state }) => nodeId !== self && state === 'alive')
      if (hasPeer && place.host !== null) cluster.update({ region: node.config.region })
    } catch (error) {
      logger.warn({ err: error }, 'the list of the other nodes could not be written to the state folder')
      timer = setTimeout(write, RETRY_MS).unref()
    }
  }
  const schedule = (): void => {
    timer ??= setTimeout(write, membership.members.length * PAUSE_MS_PER_NODE).unref()
  }
  membership.on('change', schedule)
  membership.on('state', ({ nodeId, state }, before) => {
    if (state === 'alive' && before !== 'suspect') news.returned(nodeId)
  })
  registered.on('change', (nodeId, isRegistered) => {
    if (!isRegistered) changes.set(nodeId, null)
    taken.delete(nodeId)
    schedule()
  })
  // This looks up the nodes that were removed while this one was off.
  for (const nodeId of cluster.nodeIds) registered.has(nodeId)
  write()
  return { stop: () => void (isStopped = true) }
}
