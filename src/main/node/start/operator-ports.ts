/** Step 8 of a node's start: opens gRPC and the metrics port, and completes the routes of the admin socket. */
import { STANDARD } from '../../../shared/s3/storage-classes.ts'
import type { TraceRequest } from '../../../shared/trace/lines.ts'
import { nextEvents } from '../../grpc/event-pages.ts'
import { hasDatabase } from '../../health/probes.ts'
import { Inviter } from '../../joining/inviter.ts'
import { storedLogBytes } from '../../mirror/log/stored-bytes.ts'
import { openGrpc, openMetrics } from '../addresses.ts'
import { statusOfAll, type DatabaseWork } from '../background-work.ts'
import { clusterStatusSource } from '../cluster-status.ts'
import { DriveChanges } from '../drives/drive-changes.ts'
import { nodeMetrics } from '../metrics.ts'
import { codeText, nodeHealth } from '../node-health.ts'
import { RegionTraffic } from '../region-traffic.ts'
import { RegionSpace } from '../space/region-space.ts'
import { hostSpace } from '../space/host-space.ts'
import { COMMIT, VERSION } from '../version.ts'
import type { NodeBackground } from './background.ts'
import type { NodeCluster } from './cluster.ts'
import type { NodeGateways } from './gateways.ts'
import type { NodeCondition } from './health.ts'
import { offerInquiries } from './inquiries.ts'
import type { NodeProcess } from './process.ts'
import type { NodeStation } from './station.ts'
import type { NodeStorage } from './storage.ts'

/** Everything that the earlier steps of the start have made. */
export type NodeParts = NodeProcess &
  NodeStation &
  NodeStorage &
  NodeCluster &
  NodeCondition &
  NodeGateways &
  NodeBackground

interface DriveChange {
  path: string
  /** Who runs the command. */
  by: string
}

export interface OperatorPorts {
  traffic: RegionTraffic
  inviter: Inviter
  status: ReturnType<typeof clusterStatusSource>
}

export async function openOperatorPorts(
  node: NodeParts,
  shared: Readonly<Record<string, string>>,
): Promise<OperatorPorts> {
  const { config, logger, parts, storage, peers, gateways } = node
  const { membership, transport } = peers
  const traffic = parts.add(
    'traffic',
    new RegionTraffic({
      transport,
      logger,
      others: () =>
        membership.members.filter(({ self, state }) => !self && state === 'alive').map(({ nodeId: other }) => other),
      // Add the traffic of the main thread. If there are no gateway threads, `gateways` already includes it.
      counts: async () => [
        ...(await gateways.traffic()),
        ...(config.gatewayThreads === 0 ? [] : [storage.metrics.traffic()]),
      ],
    }),
    (part) => part.stop(),
  )
  await traffic.start()
  node.state.traffic = traffic
  const space = regionSpace(node)
  const status = statusSource(node, space)
  node.state.status = status
  const metrics = metricsSource(node, space)
  node.state.inquiries = await offerInquiries(node, metrics)
  await openGrpc(config, node.grpc)
  parts.add('metrics', await openMetrics(config, metrics, logger), (part) => part.close())
  const inviter = new Inviter({
    ...node.mirrorParts,
    deploymentId: node.databases.deploymentId,
    shared,
    get addrs() {
      return membership.self.addrs
    },
    transport,
    metadata: storage.metadata,
    note: (happening) => node.journal.note(happening),
  })
  await inviter.start()
  delete node.adminRoutes['*']
  Object.assign(node.adminRoutes, adminRoutes(node, status, inviter))
  return { traffic, status, inviter }
}

function statusSource(node: NodeParts, space: RegionSpace): OperatorPorts['status'] {
  const { config, databases, storage, region, health } = node
  const status = clusterStatusSource({
    deploymentId: databases.deploymentId,
    region: config.region,
    embedded: databases.isEmbedded,
    health,
    mirror: node.mirror,
    refusal: () => node.gate.refusal(),
    metadata: region,
    globalHealth: () => storage.directory.health(),
    repairDelayMs: config.repairDelayMs,
    betterCode: () => storage.groups.slots.of(STANDARD).betterCode,
    packetBytes: () => node.native.planeStats().flatMap(({ connections, mtu }) => (connections > 0 ? [mtu] : [])),
  })
  return async () => {
    const [rest, figures] = await Promise.all([status(), space.figures()])
    const { names } = health
    return { ...rest, space: figures && { ...figures, missingNodes: figures.missingNodes.map((id) => names.node(id)) } }
  }
}

function regionSpace({ native, drives, mirrorParts, mirror, region, peers, logger }: NodeParts): RegionSpace {
  return new RegionSpace({
    calls: mirrorParts.node.calls,
    own: () => hostSpace(drives.all, native.driveStats(), storedLogBytes(mirrorParts.logs)),
    members: () => peers.membership.members,
    metadata: region,
    restorableSinceMs: () => mirror.restorableSinceMs(),
    logger,
  })
}

function metricsSource(node: NodeParts, space: RegionSpace): () => Promise<string> {
  const { config, native, storage, workers, drives, peers, redundancy, gateways, further, health } = node
  const { membership, transport } = peers
  return nodeMetrics({
    version: VERSION,
    commit: COMMIT,
    health: () => ({ verdict: health.now().verdict, isReady: health.probes.ready.ok }),
    engine: () => native.stats(),
    drives: () => native.driveStats(),
    paths: () => drives.all,
    ownDrives: () => drives.all,
    classes: async () =>
      node.view().classes?.length && node.nodes().toSorted()[0] === node.nodeId
        ? ((await space.figures())?.classes ?? [])
        : [],
    peers: () => native.planeStats(),
    // Leave out nodes that an operator has removed. Gossip remembers them for a day, and they would show up as missing
    // nodes.
    members: () => membership.members.filter((member) => member.self || peers.registered.has(member.nodeId)),
    control: () => ({ transport: transport.stats(), health: membership.health }),
    // Add the metrics of the main thread. If there are no gateway threads, `gateways` already includes them.
    threads: async () =>
      config.gatewayThreads === 0
        ? gateways.metrics()
        : [...(await gateways.metrics()), await storage.metrics.values()],
    risk: () => redundancy.risk,
    redundancy: () => redundancy.last,
    background: () => statusOfAll(further.work),
    poolQueue: () => workers.pool.queueSize,
    databases: () => ({
      global: storage.directory.health().state === 'ok',
      ...Object.fromEntries(
        [...storage.databases].map(([number, { metadata: own }]) => [
          number === 0 ? 'regional' : `regional-${number}`,
          own.health().state === 'ok',
        ]),
      ),
    }),
  })
}

function adminRoutes(node: NodeParts, status: OperatorPorts['status'], inviter: Inviter) {
  const { native, storage, region, drives, peers, health, mirror, further } = node
  const { membership, drives: cluster } = peers
  /** Runs `work` for every database, even if it fails for one of them. Throws the first error. */
  const all = async (work: (part: DatabaseWork) => Promise<void> | void): Promise<void> => {
    const done = await Promise.allSettled([...further.work.values()].map(async (part) => work(part)))
    for (const one of done) if (one.status === 'rejected') throw one.reason
  }
  const driveChanges = new DriveChanges({ ...node, isServing: () => node.state.isServing && !node.state.draining })
  return {
    'GET /status': async () => ({
      ...(await nodeHealth(health, region, () => drives.all)),
      drives: drives.all,
      cluster: {
        code: codeText(storage.groups.code),
        placeable: cluster.view().drives.length,
        members: membership.members.map(({ nodeId, state, addrs, processId }) => ({ nodeId, state, addrs, processId })),
        problems: membership.problems,
      },
      slowness: node.slowness.look(),
      driveStats: native.driveStats(),
      engine: native.stats(),
      background: statusOfAll(further.work),
      metadataCopies: mirror.status(),
    }),
    // An `anvil admin` command calls this after changing users, buckets or classes. `refresh` reads the changes, and tells all
    // nodes of the region.
    'POST /directory-changed': async () =>
      void (await Promise.all([storage.directory.refresh(), node.classes.refresh()])),
    'POST /metadata/export': () => mirror.storeBackup(),
    'POST /drives/add': (_: unknown, request: unknown) => driveChanges.add((request as DriveChange).path),
    'POST /drives/remove': (_: unknown, request: unknown) =>
      driveChanges.remove((request as DriveChange).path, (request as DriveChange).by),
    'POST /scrub': () => all((part) => part.scrubNow()),
    'POST /run-now': () => all((part) => part.runNow()),
    'POST /removal/confirm': () => all((part) => part.confirmRemoval()),
    'GET /cluster': status,
    'POST /trace': (_: unknown, request: unknown) => node.state.inquiries!.takeTrace(request as TraceRequest),
    'GET /report': () => node.state.inquiries!.report(),
    'GET /ready': () => ({
      isReady: node.state.isServing && health.probes.ready.ok && hasDatabase(health.now().facts),
    }),
    'GET /may-stop': (query: URLSearchParams) => node.stops.ask(query.get('node') ?? ''),
    'POST /invitations': (_: unknown, wanted: unknown) => inviter.invite(wanted as Parameters<Inviter['invite']>[0]),
    'GET /events': (query: URLSearchParams) =>
      nextEvents(storage.metadata, {
        youngerThanMs: Number(query.get('younger')),
        afterId: Number(query.get('after')),
      }),
  }
}
