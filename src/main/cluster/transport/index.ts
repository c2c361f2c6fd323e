/**
 * Transport: authenticated messages between the nodes of a region, with libp2p over QUIC.
 *
 * A connection becomes a peer when both sides have proven ANVIL_CLUSTER_SECRET (handshake.ts). Then there are two ways
 * to talk: packets, which may be lost (packet-sender.ts), and requests with an answer (requests.ts). contract.ts has
 * both.
 *
 * Rules:
 * - Before the proof, nothing is accepted but the handshake and a request to join (test/integration/transport/transport.test.ts).
 * - A proof is valid for one connection, one role and one pair of nodes (handshake.test.ts).
 * - A slow peer costs a bounded number of waiting packets (transport.test.ts).
 *
 * All bounds are in limits.ts. The handshake has a version: a node must understand the version before its own, because
 * nodes are updated one by one.
 */
export { startTransport, type TransportOptions } from './transport.ts'
