/**
 * Keeps a node from running after `anvil admin node remove` has removed it. The error message says how to use the host
 * again.
 */
import { join } from 'node:path'
import type { NodeId } from '../../shared/ids.ts'
import { command } from '../../shared/text/command.ts'
import type { MetadataPart } from '../metadata/contract.ts'
import { StartError } from './start-error.ts'

/** Checks that no operator has removed this node. @throws StartError if one has */
export async function requireNotRemoved(
  metadata: MetadataPart<{ nodes: 'registrations' }>,
  nodeId: NodeId,
  stateDir: string,
): Promise<void> {
  if ((await metadata.nodes.registrations([nodeId], 0)).removed.includes(nodeId)) throw removedNode(nodeId, stateDir)
}

export const removedNode = (nodeId: NodeId, stateDir: string): StartError =>
  new StartError([
    `node ${nodeId} was removed from the cluster. If that was a mistake, ` +
      `run ${command`anvil admin node remove --undo ${nodeId}`} on a host of the cluster. To use this host as a new node, ` +
      `delete ${join(stateDir, 'node.key')} and ${join(stateDir, 'drives.json')} ` +
      'and empty its data folders, then start it',
  ])
