/** A part of step 8 of a node's start: lets the node answer and ask the questions that go to all nodes. */
import type { ClusterSource } from '../../api/routes/index.ts'
import { statusOfAll } from '../background-work.ts'
import { AllNodes } from '../inquiries/all-nodes.ts'
import { offerReport, recentEvents, type Report, type ReportParts } from '../inquiries/report.ts'
import { offerScrubbing } from '../inquiries/scrubbing.ts'
import { software } from '../inquiries/software.ts'
import { offerTrace, type TraceSource } from '../inquiries/trace.ts'
import type { NodeParts } from './operator-ports.ts'

export interface Inquiries {
  takeTrace: TraceSource
  report: () => Promise<Report>
  scrubbing: ClusterSource['scrubbing']
}

/** @param metrics returns the node's metrics in Prometheus' text format */
export async function offerInquiries(node: NodeParts, metrics: () => Promise<string>): Promise<Inquiries> {
  const { transport, membership, registered } = node.peers
  const nodes = new AllNodes({
    transport,
    members: () => membership.members.filter(({ self, nodeId }) => self || registered.has(nodeId)),
    registered: () => registered.nodes(),
    names: () => node.health.names,
    logger: node.logger,
  })
  return {
    takeTrace: await offerTrace(nodes, node.tap, node.gateways),
    scrubbing: await offerScrubbing(nodes, node.native, node.config.scrubPeriodMs),
    report: await offerReport(nodes, {
      node: reportOfNode(node, metrics),
      region: { status: () => node.state.status!(), events: () => recentEvents(node.storage.metadata) },
    }),
  }
}

const reportOfNode = (node: NodeParts, metrics: () => Promise<string>): ReportParts => ({
  versions: software,
  kernels: () => node.native.features(),
  uptimeSeconds: () => Math.round(process.uptime()),
  settings: () => node.harmlessSettings,
  health: () => node.health.now().verdict,
  peerProblems: () => node.peers.membership.problems,
  drives: () => node.drives.all,
  driveStats: () => node.native.driveStats(),
  metadataCopies: () => node.mirror.status(),
  background: () => statusOfAll(node.further.work),
  unwrittenEvents: () => node.journal.unwritten,
  metrics: async () => (await metrics()).split('\n').filter((line) => line !== '' && !line.startsWith('#')),
})
