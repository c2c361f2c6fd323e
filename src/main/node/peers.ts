/**
 * Makes this node a member of its cluster: opens the UDP port for peers, and starts the transport, membership and the
 * view of all drives.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { DeploymentId, NodeId } from '../../shared/ids.ts'
import { MAX_DRIVES_PER_NODE } from '../../shared/limits.ts'
import type { NativePlane } from '../../shared/native/plane.ts'
import { announcementOf, ClusterDrives } from '../cluster/cluster-drives.ts'
import type { Config } from '../config/contract.ts'
import type { LocalDrives } from '../cluster/drives/local-drives.ts'
import { createMembership } from '../cluster/membership/index.ts'
import type { Membership } from '../cluster/membership/contract.ts'
import { RegisteredNodes, type RegisteredNodesOptions } from '../cluster/membership/registered-nodes.ts'
import type { MetadataPart } from '../metadata/contract.ts'
import type { Logger } from '../../shared/logger.ts'
import { OwnAddresses } from './own-addresses.ts'
import { StartError } from './start-error.ts'
import type { Transport } from '../cluster/transport/contract.ts'
import type { NodeIdentity } from '../cluster/transport/identity.ts'
import { startTransport } from '../cluster/transport/index.ts'
import { FULL_VERSION } from './version.ts'

/** How long a starting node waits for the other running nodes to answer. */
const PEER_WAIT_MS = 3000
const POLL_MS = 20

/** The open UDP port for peers. Opening it does not yet make this node known to the others. */
export interface PeerPort {
  addresses: OwnAddresses
  bound: { host: string; port: number }
  close(): Promise<void>
}

export interface PeerPortOptions {
  config: Config
  identity: NodeIdentity
  /**
   * The random id of this process. It lets the database and the peers tell a restarted node from its previous process.
   */
  processId: string
  deploymentId: DeploymentId
  plane: NativePlane
  logger: Logger
}

/**
 * Opens the UDP port QUIC_BIND_ADDR, on which the Rust addon exchanges shards with other nodes.
 * @throws StartError if the address is taken
 */
export async function openPeerPort(options: PeerPortOptions): Promise<PeerPort> {
  const { config, identity, processId, deploymentId, plane } = options
  const [host, port] = hostAndPort(config.quicBindAddr)
  let bound
  try {
    bound = await plane.startPlane({
      host,
      port,
      identitySeed: identity.seed,
      nodeId: identity.nodeId,
      processId,
      deploymentId,
      region: config.region,
      clusterSecrets: config.clusterSecrets,
    })
  } catch (error) {
    throw new StartError([
      `QUIC_BIND_ADDR is ${config.quicBindAddr}, ` +
        `must be an address that this node can listen on alone: ${(error as Error).message}`,
    ])
  }
  const addresses = new OwnAddresses(config, bound.port, options.logger)
  return {
    bound,
    addresses,
    close() {
      addresses.stop()
      return plane.stopPlane()
    },
  }
}

export interface Peers {
  membership: Membership
  drives: ClusterDrives
  transport: Transport
  /** The nodes that are registered in the database. A removed node is not. */
  registered: RegisteredNodes
  /**
   * Waits until all other running nodes answer, but for at most PEER_WAIT_MS. This node cannot use the drives of a node
   * that has not answered yet.
   */
  waitForOthers(): Promise<void>
  /** Tells the other nodes that this node leaves. Running requests continue. */
  leave(): Promise<void>
  close(): Promise<void>
}

export interface PeersOptions extends PeerPortOptions {
  port: PeerPort
  local: LocalDrives
  metadata: MetadataPart<{ nodes: 'list' | 'registrations' }>
  news: RegisteredNodesOptions['news']
}

/** Joins the cluster. From now on, the other nodes see this one. */
export async function joinPeers(options: PeersOptions): Promise<Peers> {
  const { config, identity, processId, deploymentId, plane, logger, port, local, metadata, news } = options
  const { region, zone, clusterSecrets, bootstrapAddrs } = config
  const { addresses } = port
  const registered = new RegisteredNodes({ metadata, news, logger })
  const transport = await startTransport({
    identity,
    processId,
    deploymentId,
    region,
    clusterSecrets,
    refusal: (nodeId) => registered.refusal(nodeId),
    listen: { host: '127.0.0.1', port: 0 },
    get publicAddrs() {
      return addresses.addrs
    },
    mdns: config.mdns ? {} : null,
    logger,
  })
  registered.on('change', (nodeId, isRegistered) => {
    plane.setAdmitted(nodeId, isRegistered)
    if (isRegistered) return
    logger.warn({ node: nodeId }, `node ${nodeId} was removed from the cluster: its connections are closed`)
    transport.cut(nodeId)
  })
  plane.setStrangerListener((nodeId) => registered.has(nodeId as NodeId))
  transport.on('inbound', (seenAtPort) => plane.setRelayedProven(seenAtPort))
  let membership: Membership
  try {
    plane.setPlaneRelay(transport.listening.port, transport.listening.knownPort)
    membership = await createMembership({
      identity,
      transport,
      bootstrapAddrs,
      logger,
      record: {
        processId,
        region,
        zone,
        addrs: addresses.addrs,
        grpcAddr: addresses.grpcAddr,
        version: FULL_VERSION,
        startedMs: Date.now(),
        drives: announcementOf(local.all),
        maxDrives: MAX_DRIVES_PER_NODE,
      },
      knownNodes: () => registered.nodes(),
    })
  } catch (error) {
    registered.stop()
    await transport.close()
    throw error
  }
  const announce = (): void => membership.announceAddresses(addresses.addrs, addresses.grpcAddr)
  addresses.on('change', announce)
  // They may have changed while membership was starting.
  if (membership.self.addrs.join() !== addresses.addrs.join()) announce()
  const drives = new ClusterDrives({ nodeId: identity.nodeId, zone, local, membership, registered, plane, logger })
  return {
    membership,
    drives,
    transport,
    registered,
    async waitForOthers() {
      const deadlineMs = performance.now() + PEER_WAIT_MS
      // Wait for the nodes that hold a lease in the database, because those should be running. One of them may have
      // died a moment ago, so wait only until the deadline.
      const others = (await registered.nodes()).filter(
        (node) => node.lease === 'held' && node.nodeId !== identity.nodeId,
      )
      const missing = () => others.filter(({ nodeId }) => !drives.answers(nodeId))
      while (missing().length > 0 && performance.now() < deadlineMs) await sleep(POLL_MS)
      for (const { nodeId, addrs } of missing())
        logger.warn({ node: nodeId, addrs }, `node ${nodeId} has a lease in the database and does not answer`)
    },
    leave: () => membership.leave(),
    async close() {
      addresses.off('change', announce)
      await membership.leave()
      drives.stop()
      registered.stop()
      plane.setPlaneRelay(0, 0)
      await transport.close()
    },
  }
}

/** The host and port in `/ip4/HOST/udp/PORT/quic-v1`. */
export function hostAndPort(bindAddr: string): [host: string, port: number] {
  const [, , host = '', , port] = bindAddr.split('/')
  return [host, Number(port)]
}
