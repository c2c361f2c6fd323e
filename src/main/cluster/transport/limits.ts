/**
 * The limits of messages between nodes, apart from the shards themselves (native/plane/src/limits.rs). Units stand last
 * in the names.
 */

/** Version of the protocol between nodes. The version before is understood, too. */
export const PROTOCOL_VERSION = 1
export const OLDEST_PROTOCOL_VERSION = Math.max(1, PROTOCOL_VERSION - 1)

/** One gossip packet. */
export const MAX_PACKET_BYTES = 64 * 1024
/** The most packets that wait for one peer. New ones replace the oldest. */
export const MAX_WAITING_PACKETS = 64
/** The size of a request or an answer. A table of some ten thousand members fits. */
export const MAX_REQUEST_BYTES = 4 * 1024 * 1024
export const MAX_HANDSHAKE_BYTES = 2048

/** QUIC handshake with an address: its second and third try go out after 1 and 3 seconds. */
export const DIAL_TIMEOUT_MS = 6_000
/** After this time, the next address of a peer is tried beside the first. */
export const DIAL_STAGGER_MS = 300
export const MAX_DIALLED_ADDRESSES = 8
/** The time for each message of the handshake. */
export const HANDSHAKE_STEP_MS = 5_000
/** From an incoming connection to its proof. */
export const PROOF_TIMEOUT_MS = 12_000
export const REQUEST_TIMEOUT_MS = 5_000
/** A peer that sends nothing for this time is disconnected. Keep-alives are sent three times as often. */
export const IDLE_TIMEOUT_MS = 10_000
export const KEEP_ALIVE_MS = 3_000
/** The pause after a failed dial. It grows from the first value to the second. */
export const REDIAL_FIRST_MS = 500
export const REDIAL_MOST_MS = 15_000

/**
 * Handshakes that a listener does at the same time: as many as the relay lets begin (UNPROVEN in
 * native/plane/src/limits.rs).
 */
export const PARALLEL_HANDSHAKES = 256
/**
 * Nodes in one question to the database about who is registered. Whoever knows the cluster secret can ask for any
 * number of them.
 */
export const MAX_NODES_PER_QUESTION = 1_000
/** Pause between two such questions, so that nobody can keep the database busy with them. */
export const REGISTRATION_PAUSE_MS = 100
/** How long a new peer waits for the answer. It must be within HANDSHAKE_STEP_MS. */
export const REGISTRATION_TIMEOUT_MS = 3_000
/** Incoming connections that have not proven themselves yet. */
export const MAX_UNPROVEN_CONNECTIONS = 128
/** At this number, libp2p itself refuses new connections. The limits below should take effect earlier. */
export const MAX_CONNECTIONS = 4096
/** How many peers a node keeps connections to. It talks to some dozen random ones in a second. */
export const KEPT_PEERS = 512
/** How long further connections stay after their last use. */
export const UNUSED_PEER_MS = 10_000
export const PART_EVERY_MS = 1_000
/** Connections of one peer: each side may have dialled, and an old process may still be there. */
export const MAX_CONNECTIONS_PER_PEER = 4
/** If two connections have crossed, one of them is closed after this time. */
export const SURPLUS_CONNECTION_MS = 20_000
/** How many requests of one peer are answered at the same time. */
export const MAX_REQUESTS_PER_PEER = 16

/**
 * Clocks that differ by more than this are reported as a problem. It does no harm: leases and versions use the
 * database's clock.
 */
export const MAX_CLOCK_DIFFERENCE_MS = 5_000
