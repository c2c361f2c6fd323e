/** The limits of messages between nodes. The limits of shard traffic are in native/plane/src/limits.rs. */

/** The version of the protocol between nodes. A node also understands the previous version. */
export const PROTOCOL_VERSION = 1
export const OLDEST_PROTOCOL_VERSION = Math.max(1, PROTOCOL_VERSION - 1)

/** The maximum size of one gossip packet. */
export const MAX_PACKET_BYTES = 64 * 1024
/** The maximum number of packets queued for one peer. New packets replace the oldest. */
export const MAX_WAITING_PACKETS = 64
/** The maximum size of a request or an answer. It is enough for a list of about 10,000 members. */
export const MAX_REQUEST_BYTES = 4 * 1024 * 1024
export const MAX_HANDSHAKE_BYTES = 2048

/** The timeout of the QUIC handshake with one address. It leaves time for QUIC's retries after 1 and 3 seconds. */
export const DIAL_TIMEOUT_MS = 6_000
/** If a peer has several addresses, the dial of each address starts this long after the previous one. */
export const DIAL_STAGGER_MS = 300
export const MAX_DIALLED_ADDRESSES = 8
/** The timeout for each message of the handshake. */
export const HANDSHAKE_STEP_MS = 5_000
/** How long an incoming connection has to prove that it knows the cluster secret. */
export const PROOF_TIMEOUT_MS = 12_000
export const REQUEST_TIMEOUT_MS = 5_000
/** A peer that sends nothing for this time is disconnected. Keep-alives are sent three times as often. */
export const IDLE_TIMEOUT_MS = 10_000
export const KEEP_ALIVE_MS = 3_000
/** The back-off after a failed dial. */
export const REDIAL_PAUSES = { firstMs: 500, longestMs: 15_000, jitter: [0.5, 1] } as const

/**
 * How many QUIC handshakes a listener runs in parallel. The Rust addon, which relays the traffic to the listener, has
 * the same limit (UNPROVEN in native/plane/src/limits.rs).
 */
export const PARALLEL_HANDSHAKES = 256
/**
 * How many node ids one database query may check for registration. Without a limit, anybody with the cluster secret
 * could cause any number of lookups.
 */
export const MAX_NODES_PER_QUERY = 1_000
/**
 * The pause between two database queries that check whether nodes are registered. It keeps peers from overloading the
 * database.
 */
export const REGISTRATION_PAUSE_MS = 100
/** How long a new peer waits for the lookup of its registration. It must be less than HANDSHAKE_STEP_MS. */
export const REGISTRATION_TIMEOUT_MS = 3_000
/** The maximum number of incoming connections that have not proven the cluster secret yet. */
export const MAX_UNPROVEN_CONNECTIONS = 128
/** The number of connections at which libp2p refuses new ones. Normally, KEPT_PEERS keeps the number far below this. */
export const MAX_CONNECTIONS = 4096
/** How many peers a node keeps connections to. Gossip contacts a few dozen random peers per second. */
export const KEPT_PEERS = 512
/** When more than KEPT_PEERS peers are connected, a connection is closed after it was unused for this long. */
export const UNUSED_PEER_MS = 10_000
export const PART_EVERY_MS = 1_000
/**
 * The maximum number of connections to one peer. There can be several: both sides may have dialled at once, and
 * connections from before the peer's restart may still be open.
 */
export const MAX_CONNECTIONS_PER_PEER = 4
/** If two nodes have dialled each other at once, they have two connections. The extra one is closed after this time. */
export const SURPLUS_CONNECTION_MS = 20_000
/** How many requests of one peer are answered at the same time. */
export const MAX_REQUESTS_PER_PEER = 16

/**
 * Clocks that differ by more than this are reported as a problem. The difference does not endanger data, because leases
 * and versions use the database's clock.
 */
export const MAX_CLOCK_DIFFERENCE_MS = 5_000

/** Anybody can send the request with which a host joins. These bound its size, and how many are answered at once. */
export const MAX_GUEST_REQUEST_BYTES = 8 * 1024
export const MAX_GUEST_REQUESTS = 16
