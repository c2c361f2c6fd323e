/**
 * Nodes of earlier versions see only the first drives of each node (gossip/record-codec.ts). So a node creates no
 * further drive while such a node is in the region, and warns if one comes later.
 */
import { DRIVES_SEEN_BY_ALL } from '../../shared/limits.ts'
import type { NodeRecord } from '../metadata/contract.ts'
import type { Member } from './membership/contract.ts'

type Peer = Pick<Member, 'nodeId' | 'version' | 'maxDrives' | 'state'>

/**
 * Says why this node may create no drive beyond DRIVES_SEEN_BY_ALL, or returns '' if it may. Stopped nodes count too,
 * because they may start again as they are.
 * @param others the other registered nodes
 * @param members what gossip knows of them. Of the rest, only those with this node's `version` are known to see all drives
 */
export function whyNoFurtherDrives(
  others: readonly Pick<NodeRecord, 'nodeId' | 'version'>[],
  members: readonly Peer[],
  version: string,
): string {
  const records = new Map(members.map((member) => [member.nodeId, member]))
  const earlier = others.find((node) => {
    const record = records.get(node.nodeId)
    return record === undefined ? node.version !== version : record.maxDrives === undefined
  })
  if (earlier === undefined) return ''
  return (
    `node ${earlier.nodeId} (version ${earlier.version}) may see only ${DRIVES_SEEN_BY_ALL} drives of each node. ` +
    'Upgrade and start that node, or remove it'
  )
}

/** Returns a line for each running node that does not see all of this node's `drives`. */
export const unseenDrives = (drives: number, members: readonly Peer[]): string[] =>
  drives <= DRIVES_SEEN_BY_ALL
    ? []
    : members
        .filter(({ state, maxDrives }) => (state === 'alive' || state === 'suspect') && maxDrives === undefined)
        .map(
          ({ nodeId, version }) =>
            `node ${nodeId} (version ${version}) sees at most ${DRIVES_SEEN_BY_ALL} of this node's ${drives} drives`,
        )
