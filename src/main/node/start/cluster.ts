/** Step 4 of a node's start: opens the drives and the port for peers, takes the node's lease, and joins the cluster. */
import { driveShare } from '../../config/drive-share.ts'
import { databaseOf } from '../../../shared/ids.ts'
import type { Logger } from '../../../shared/logger.ts'
import { OwnRemoval } from '../../cluster/transport/contract.ts'
import { removedNode } from '../removed-node.ts'
import { watchClasses, type ClassWatch } from '../../cluster/class-watch.ts'
import { LocalDrives } from '../../cluster/drives/local-drives.ts'
import { RegionWatch } from '../../cluster/region-watch.ts'
import { Slowness } from '../../cluster/slowness.ts'
import { whyNoFurtherDrives } from '../../cluster/unseen-drives.ts'
import { remembered } from '../../tasks/remembered.ts'
import { noteAddresses, noteDrives, noteMembers } from '../happenings.ts'
import { NodeLease, type NodeLeaseOptions } from '../lease.ts'
import { followNodes } from './known-nodes.ts'
import { joinPeers, type PeerPort, type Peers } from '../peers.ts'
import { untilLeaseIsFree } from '../snapshots/earlier-processes.ts'
import { newerMirrorRefusal } from '../../mirror/newer-mirror.ts'
import { NodeStamps } from '../snapshots/node-stamps.ts'
import { StartError } from '../start-error.ts'
import type { RegionalStorage } from '../threads/runtime.ts'
import { FULL_VERSION } from '../version.ts'
import type { NodeProcess } from './process.ts'
import type { NodeStation } from './station.ts'
import type { NodeStorage } from './storage.ts'

/** Drives that wait for an upgrade of other nodes ask the database this often. */
const NODES_TTL_MS = 3000

export interface NodeCluster {
  /** The node's id and address, for messages. */
  name: string
  watch: RegionWatch
  /** The drives of this node. */
  drives: LocalDrives
  /** They do not advance yet: `serve` in node.ts starts them. */
  stamps: NodeStamps
  peers: Peers
  classes: ClassWatch
  slowness: Slowness
  /** The lease that shows that this node is running. This one is in the region's first database (number 0). */
  lease: NodeLease
  /**
   * Returns which reads and uploads are running on this node. Each lease renewal stores this in the database, so that
   * other nodes do not remove data that is in use.
   */
  report: NodeLeaseOptions['report']
  leaseIn: LeaseFactory
}

/** Makes the node's lease in a database of the region. The caller starts it. */
type LeaseFactory = (
  database: number,
  storage: RegionalStorage,
  report: NodeLeaseOptions['report'],
  logger: Logger,
) => NodeLease

export async function joinCluster(node: NodeProcess, station: NodeStation, stored: NodeStorage): Promise<NodeCluster> {
  const { config, logger, parts, identity, nodeId, processId, native, state } = node
  const { databases, storage, journal, hear, retrying } = stored
  // A copy of a node with the embedded Postgres has its own database, and so its own lease.
  if (station.mirrorParts.place.embedded === null)
    await retrying(() => untilLeaseIsFree({ ...node, metadata: storage.metadata, stateDir: config.stateDir }))
  // This refuses the database of another deployment, before the drives get to see it.
  if (station.mirrorParts.node.cluster.content !== null) await station.peerPort(databases.deploymentId)
  const watch = watchRegion(node, stored)
  const { drives, stamps } = await openDrives(node, station, stored, watch)

  const peerOptions = { config, identity, processId, deploymentId: databases.deploymentId, plane: native, logger }
  const peerPort = await station.peerPort(databases.deploymentId)
  const { addresses } = peerPort
  const report: NodeLeaseOptions['report'] = async () =>
    state.gateways?.report() ?? { oldestReadMs: null, inUse: new Set() }
  const leaseIn = leaseFactory(node, stored, peerPort, watch, stamps)
  const lease = parts.add('lease', leaseIn(0, storage, report, logger), (part) => part.stop())
  const isKnown = (await retrying(() => storage.metadata.nodes.registrations([nodeId], 0))).registered.length > 0
  await retrying(() => lease.start())
  addresses.on('change', () => lease.renewNow())
  noteAddresses(nodeId, addresses, journal)
  const name = `node ${nodeId} (${addresses.addrs[0]})`
  const inZone = config.zone === '' ? '' : ` in zone ${config.zone}`
  journal.note({
    kind: isKnown ? 'node-started' : 'node-joined',
    details: { version: FULL_VERSION, zone: config.zone },
    text: `${name} ${isKnown ? 'has started' : 'is new in the region'}, with version ${FULL_VERSION}${inZone}`,
  })

  const peers = parts.add(
    'peers',
    await joinPeers({ ...peerOptions, port: peerPort, local: drives, metadata: storage.metadata, news: watch }),
    (part) => part.close(),
  )
  // A removed node is cut off from the embedded Postgres, so its lease cannot tell it. Only the database's host counts,
  // because the other nodes may hear later that a removal was undone.
  peers.transport.on('problem', (peer, refusal) => {
    const { host } = station.mirrorParts.place
    if (refusal instanceof OwnRemoval && host !== null && peer.endsWith(host))
      node.fail(removedNode(nodeId, config.stateDir))
  })
  const classes = parts.add(
    'storage classes',
    watchClasses({
      metadata: storage.metadata,
      drives: peers.drives,
      news: watch,
      nodes: () => node.nodes().length,
      logger,
    }),
    (part) => Promise.resolve(part.stop()),
  )
  await retrying(() => classes.refresh())
  state.peers = peers
  const known = await retrying(() => followNodes(station.mirrorParts, peers, databases.deploymentId))
  parts.add('list of nodes', known, (part) => Promise.resolve(part.stop()))
  const { membership } = peers
  membership.on('event', (event) => (event.kind === 'region' ? watch.hear(event.key) : hear(event)))
  // A node that has died or left may have been running a background task. `watch.changed()` wakes this node's tasks, so
  // that they can take over that work.
  membership.on('state', (member) => {
    if (member.state === 'dead' || member.state === 'left') watch.changed()
  })
  peers.drives.on('change', () => watch.changed())
  noteMembers(membership, journal)
  const slowness = new Slowness({
    drives: () => native.driveStats(),
    links: () => native.planeStats(),
    members: () => membership.members,
    calls: station.mirrorParts.node.calls,
  })
  return { name, watch, drives, stamps, peers, classes, slowness, lease, report, leaseIn }
}

/** @throws StartError if a drive has newer metadata than the embedded Postgres */
async function openDrives(
  node: NodeProcess,
  { mirrorParts: { place, logs }, earlyDrives }: NodeStation,
  { databases, storage, journal, retrying }: NodeStorage,
  watch: RegionWatch,
): Promise<Pick<NodeCluster, 'drives' | 'stamps'>> {
  const { config, logger, parts, nodeId, native } = node
  const nodes = (): number => node.nodes().length
  const stamps = new NodeStamps({
    native,
    storage,
    logger,
    journal,
    nodes,
    isEmbedded: databases.isEmbedded,
    drives: () => drives.readable,
    walPosition: () =>
      (logs.regional.receiver.status()?.position ?? 0) + (logs.global.receiver.status()?.position ?? 0),
  })
  const registeredNodes = remembered(NODES_TTL_MS, () => storage.metadata.nodes.list())
  const refusals: Error[] = []
  const drives: LocalDrives = parts.add(
    'drives',
    new LocalDrives({
      news: watch,
      native,
      metadata: storage.metadata,
      logger,
      stateDir: config.stateDir,
      paths: config.dataDirs,
      share: (paths) => driveShare({ ...config, dataDirs: [...paths] }),
      async whyNoFurtherDrives() {
        const others = (await registeredNodes()).filter((other) => other.nodeId !== nodeId)
        return whyNoFurtherDrives(others, node.state.peers?.membership.members ?? [], FULL_VERSION)
      },
      deploymentId: databases.deploymentId,
      nodeId,
      early: earlyDrives,
      async admit(driveId) {
        if (place.embedded === null) return
        const lines = await newerMirrorRefusal(node, stamps.of(0), driveId)
        if (lines === null) return
        const refusal = new StartError(lines)
        refusals.push(refusal)
        node.fail(refusal)
        throw new Error('it has newer metadata than the state folder')
      },
    }),
    (part) => part.stop(),
  )
  node.state.drives = drives
  noteDrives(drives, journal)
  await retrying(() => drives.start())
  if (refusals[0] !== undefined) throw refusals[0]
  return { drives, stamps }
}

function watchRegion({ logger, parts, nodeId, state, nodes }: NodeProcess, { storage }: NodeStorage): RegionWatch {
  return parts.add(
    'region watch',
    new RegionWatch({
      databases: () => [...storage.databases.values()].map(({ metadata: own }) => own),
      self: nodeId,
      nodes,
      drives: () => state.peers?.drives.reachable.length ?? 0,
      tell: (key) => state.peers?.membership.broadcast({ kind: 'region', key }),
      logger,
    }),
    (part) => Promise.resolve(part.stop()),
  )
}

function leaseFactory(
  { config, nodeId, processId, gate, nodes, state, fail }: NodeProcess,
  { journal }: NodeStorage,
  { addresses }: PeerPort,
  watch: RegionWatch,
  stamps: NodeStamps,
): LeaseFactory {
  return (database, { metadata, groups }, report, logger) =>
    new NodeLease({
      metadata,
      logger,
      stateDir: config.stateDir,
      node: {
        nodeId,
        get addrs() {
          return addresses.addrs
        },
        get grpcAddr() {
          return addresses.grpcAddr
        },
        zone: config.zone,
        version: FULL_VERSION,
        hostName: config.hostName,
      },
      processId,
      report: async () => {
        // Garbage collection waits for a renewal of each node. So in a restored database, it removes no newly deleted
        // data before all nodes have compared their stamps.
        await stamps.of(database).check()
        const { oldestReadMs, inUse } = await report()
        return { oldestReadMs, inUse: new Set([...inUse].filter((pgId) => databaseOf(pgId) === database)) }
      },
      wanted: () => groups.wanted(),
      nodes: () => nodes().length,
      quiet: () => watch.quiet,
      onRenewed: database === 0 ? (leftMs) => gate.leaseRenewed(leftMs) : undefined,
      // Any group may have been closed without this node hearing of it.
      onLapsed: () => {
        groups.leave()
        state.gateways?.sealed()
      },
      onLost: (why) => {
        journal.note({ kind: 'node-stopped', text: `node ${nodeId} has lost its lease: ${why.message}` })
        fail(why)
      },
    })
}
