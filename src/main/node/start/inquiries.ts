/** A part of step 8 of a node's start: lets the node answer and ask the questions that go to all nodes. */
import { AllNodes } from '../inquiries/all-nodes.ts'
import { offerTrace, type TraceSource } from '../inquiries/trace.ts'
import type { NodeParts } from './operator-ports.ts'

export interface Inquiries {
  takeTrace: TraceSource
}

export async function offerInquiries(node: NodeParts): Promise<Inquiries> {
  const { transport, membership, registered } = node.peers
  const nodes = new AllNodes({
    transport,
    members: () => membership.members.filter(({ self, nodeId }) => self || registered.has(nodeId)),
    registered: () => registered.nodes(),
    logger: node.logger,
  })
  return {
    takeTrace: await offerTrace(nodes, node.tap, node.gateways),
  }
}
