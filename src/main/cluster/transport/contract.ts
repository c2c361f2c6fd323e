/**
 * The interface for authenticated messages between the nodes of one region. A node becomes a peer after it has proven
 * that it knows the cluster secret, and is found registered in the database. Until then, only its handshake messages
 * and a request to join are accepted.
 */
import type { NodeId } from '../../../shared/ids.ts'

export type RefusalKind =
  | 'unreachable'
  | 'wrong-secret'
  | 'wrong-deployment'
  | 'wrong-region'
  | 'unregistered'
  | 'removed'
  | 'clock'
  | 'duplicate-node'
  | 'own-address'
  | 'protocol'

/** Why a peer is unreachable or was rejected. */
export class PeerRefusal extends Error {
  override readonly name = 'PeerRefusal'
  readonly kind: RefusalKind

  constructor(kind: RefusalKind, text: string, options?: ErrorOptions) {
    super(text, options)
    this.kind = kind
  }
}

/** A peer refuses this node, because an operator has removed this node. */
export class OwnRemoval extends PeerRefusal {}

/** A peer that has proven that it knows the cluster secret. */
export interface PeerIdentity {
  nodeId: NodeId
  /** A random id that is new with each start of the peer. */
  processId: string
  /** The protocol version that both sides use. */
  protocolVersion: number
  /** How far the peer's wall clock is ahead of ours. Network delay makes this uncertain by about `uncertaintyMs`. */
  clockAheadMs: number
  uncertaintyMs: number
}

/** The limits on how many peer connections a node keeps open. */
export interface ConnectionBounds {
  /**
   * How many peers stay connected. Beyond that, the least recently used connections are closed, and opened again when
   * there is something to send.
   */
  kept: number
  /**
   * If there are more than `kept` connections, a connection is closed after it was unused for this long. With more than
   * twice `kept` connections, the time is a tenth of this.
   */
  unusedMs: number
}

export interface TransportStats {
  /** How many peers have an open, authenticated connection. */
  peers: number
  sentBytes: number
  receivedBytes: number
  sentPackets: number
  receivedPackets: number
  /** Packets that were dropped because the peer was slow or absent. */
  droppedPackets: number
  requests: number
  failedRequests: number
  dials: number
  failedDials: number
  /** How many unused connections were closed because this node had too many connections. */
  partings: number
}

/** Answers a request from an authenticated peer. If the handler throws, the peer gets the error's message. */
export type RequestHandler = (from: NodeId, body: Uint8Array) => Promise<Uint8Array> | Uint8Array

export interface RequestOptions {
  /** How long to wait for the answer. @default 5000 */
  timeoutMs?: number
  signal?: AbortSignal
}

export interface TransportEvents {
  /** A gossip packet. The receiver owns the buffer. */
  packet: [from: NodeId, bytes: Uint8Array]
  /** A peer has completed the handshake. This is emitted for each new connection, not only for the first. */
  connected: [peer: PeerIdentity]
  /**
   * A peer has connected to this node and completed the handshake. The Rust addon relays such connections to libp2p
   * over loopback, and `port` is the source port there. The addon needs the port to keep relaying this connection
   * during a flood of packets from unknown addresses.
   */
  inbound: [port: number]
  /**
   * The last connection to a peer has closed. The peer may still be healthy: either side closes unused connections when
   * it has too many.
   */
  disconnected: [nodeId: NodeId]
  /** A peer is unreachable or was rejected. `peer` is its multiaddr or node id. */
  problem: [peer: string, refusal: PeerRefusal]
  /** mDNS has found these addresses of possible peers. The transport does not dial them by itself. */
  discovered: [addrs: string[]]
}

export interface Transport {
  readonly nodeId: NodeId
  /**
   * Where libp2p listens. The Rust addon relays the traffic from the public port to two listeners: `knownPort` gets the
   * packets from the addresses of known nodes, and `port` gets all others. So a flood from unknown addresses cannot
   * block known nodes.
   */
  readonly listening: { host: string; port: number; knownPort: number }
  readonly peers: ReadonlyMap<NodeId, PeerIdentity>
  isConnected(nodeId: NodeId): boolean
  /**
   * Dials an address, or uses the existing connection. Resolves when the peer has completed the handshake.
   * @throws PeerRefusal
   */
  connect(addr: string, signal?: AbortSignal): Promise<PeerIdentity>
  /** Sets the addresses of a node, the best one first. With null, it forgets the node. */
  setAddrs(nodeId: NodeId, addrs: readonly string[] | null): void
  /** Closes all connections to a node, for example because it was removed from the cluster. */
  cut(nodeId: NodeId): void
  /**
   * Connects to a node in advance, so that the first message need not wait. A failure does not throw, but emits a
   * `problem` event.
   */
  open(nodeId: NodeId): void
  /**
   * Sends a packet, which may be lost. Connects if necessary. If the peer is slow, the oldest waiting packets are
   * dropped.
   */
  send(nodeId: NodeId, packet: Uint8Array): void
  /**
   * Sends a request, and resolves with the answer.
   * @throws PeerRefusal if the peer is unreachable or was rejected, Error if the request fails or times out
   */
  request(nodeId: NodeId, protocol: string, body: Uint8Array, options?: RequestOptions): Promise<Uint8Array>
  /** Registers the handler for a kind of request. `protocol` is a short name, the same on both sides. */
  handle(protocol: string, handler: RequestHandler): Promise<void>
  /** Registers the handler for hosts that do not know the cluster secret yet (guests.ts). Anybody can call it. */
  handleGuests(handler: RequestHandler): Promise<void>
  /** Checks that a node or a guest answers at one of these addresses. @throws PeerRefusal */
  reach(nodeId: NodeId, addrs: readonly string[]): Promise<void>
  stats(): TransportStats
  on<E extends keyof TransportEvents>(event: E, listener: (...args: TransportEvents[E]) => void): this
  off<E extends keyof TransportEvents>(event: E, listener: (...args: TransportEvents[E]) => void): this
  close(): Promise<void>
}
