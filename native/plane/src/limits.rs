//! Every limit of the shard plane, in one place.

use std::time::Duration;

// ------------------------------------------------------------------------------------------------------------ the socket

/// Requested buffer size of the UDP socket. The kernel may give less (net.core.rmem_max).
pub const SOCKET_BUFFER_BYTES: usize = 8 << 20;

/// With a smaller receive buffer, the operator is warned.
pub const LEAST_RECEIVE_BUFFER_BYTES: usize = 2 << 20;

/// The largest packet size that path MTU discovery tries. Where the network allows it (loopback, jumbo frames), this size
/// needs a quarter of the CPU of the usual 1452 bytes. It must stay below 16 KiB, or quinn-proto panics.
pub const MTU_UPPER_BOUND: u16 = 6500;

/// The packet size that every path must carry (RFC 9000 §14). quinn probes a silent path with it, and falls back to it when
/// larger packets are lost (a black hole).
pub const SMALL_PACKET_BYTES: usize = 1200;

/// How long a connection keeps to small packets after a black hole, before it tries larger ones. The time is short, because
/// small packets cost much more CPU, and heavy loss can look like a black hole.
pub const SMALL_PACKETS_FOR: Duration = Duration::from_secs(5);

/// How often a connection tests whether its path carries larger packets. A test takes about a hundred packets.
pub const MTU_SEARCH_INTERVAL: Duration = Duration::from_secs(120);

/// The most bytes in one send call that the kernel splits into packets (segmentation offload). The kernel refuses larger
/// calls, and quinn-udp would silently ignore that error.
pub const SEGMENTED_SEND_BYTES: usize = 65_000;

// ------------------------------------------------------------------------------------------------------------- the relay

/// The most remote addresses whose packets are forwarded to libp2p at the same time (socket/relay.rs). Each node that has
/// connected to this one needs an entry. The value is twice the number of peers that libp2p keeps, because in a cluster of
/// thousands, each node opens about twenty connections a second and drops most of them again. A lower limit would reject
/// healthy nodes.
pub const RELAY_ENTRIES: usize = 2048;

/// A QUIC client pads its first datagram to this size (RFC 9000 §14.1). A smaller datagram from a new address is dropped.
pub const RELAY_INITIAL_BYTES: usize = 1200;

/// The relay stops forwarding for an address that has sent no packet for this long. That is twice the idle timeout of
/// libp2p's QUIC (10 s).
pub const RELAY_IDLE: Duration = Duration::from_secs(20);

/// The largest datagram that the relay forwards from libp2p to a peer.
pub const RELAY_DATAGRAM_BYTES: usize = 9216;

// ----------------------------------------------------------------------------------------------------------- connections

/// A connection without any packet for this long is closed.
pub const IDLE_TIMEOUT: Duration = Duration::from_secs(4);

/// How often the connecting side pings an idle connection. The pings are rare, because every node has a connection to every
/// other node. A dead peer is noticed after [`IDLE_TIMEOUT`], or [`SILENCE_TIMEOUT`] after the next request.
pub const KEEP_ALIVE: Duration = Duration::from_millis(1500);

/// A connection counts as idle if it has carried no request for this long. The time is longer than [`ANSWER_TIMEOUT`], so an
/// idle connection has no pending answers.
pub const IN_USE: Duration = Duration::from_secs(21);

/// If a peer is silent for this long while its connection is in use, it counts as not answering. New requests to the peer fail at
/// once. By then, the peer has not answered four pings: a silent peer gets a ping at each check.
pub const SILENCE_TIMEOUT: Duration = Duration::from_secs(1);

/// Interval of the check for [`SILENCE_TIMEOUT`].
pub const SILENCE_CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// The time limit for connecting to a peer, including the authentication of both sides.
pub const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// The time limit for an incoming connection to authenticate. It is longer than [`CONNECT_TIMEOUT`], so that the connecting
/// side gives up first.
pub const ACCEPT_TIMEOUT: Duration = Duration::from_millis(1500);

/// Wait between two attempts to reach a peer. It doubles from the first value to the second.
pub const BACK_OFF: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(2));

/// The highest floor under a connection's congestion window (congestion.rs). Five connections with this window fill a link
/// of 300 Mbit/s. With twice as much, they overflow a switch's queue of 256 KB all the time.
pub const FLOOR_BYTES: u64 = 64 * 1024;

/// The floor grows by [`FLOOR_STEP_BYTES`] when this much was acknowledged. It shrinks if [`FLOOR_LOST_BYTES`] are lost
/// before that, which is about 6 %.
pub const FLOOR_SAMPLE_BYTES: u64 = 512 * 1024;
pub const FLOOR_LOST_BYTES: u64 = 32 * 1024;
pub const FLOOR_STEP_BYTES: u64 = 16 * 1024;

/// Most addresses tried for one peer.
pub const ADDRESSES_PER_PEER: usize = 8;

/// Most addresses tried for one host name.
pub const ADDRESSES_PER_NAME: usize = 4;

/// The most connections that may be in their handshake, not yet authenticated, at one time. It is also the most new
/// connections per second. So each connection has at least a second to authenticate, which is as long as the connecting side
/// waits. A handshake costs about 0.2 ms of CPU.
///
/// Known node addresses and unknown addresses are counted separately, and so are connections for shards and for libp2p. Keep
/// the value equal to PARALLEL_HANDSHAKES in src/main/cluster/transport/limits.ts.
pub const UNPROVEN: usize = 256;

/// Like [`UNPROVEN`], but for a single source: one known node address, or one network (/24, /56) of unknown addresses.
pub const UNPROVEN_SOURCE: usize = 128;

/// Most node addresses that are remembered.
pub const KNOWN_ADDRESSES: usize = 16_384;

/// How long a connection from an authenticated node waits for that node to be admitted to the cluster. This process may
/// learn of a new node's registration a moment after the node has connected.
pub const REGISTRATION_TIMEOUT: Duration = Duration::from_millis(700);

/// Most connections from one node. A further one closes the oldest.
pub const CONNECTIONS_PER_PEER: usize = 4;

/// Most streams of one peer. A slow upload keeps one open until it ends. Their memory is limited by
/// [`CONNECTION_WINDOW_BYTES`] and [`ReceiveLimits`].
pub const STREAMS_PER_PEER: u32 = 8192;

// -------------------------------------------------------------------------------------------------------------- requests

/// Largest frame, without the data that follows it.
pub const FRAME_BYTES: usize = 256 * 1024;

/// Largest block in a write, and largest range in a read.
pub const DATA_BYTES: usize = 16 << 20;

/// The largest frame that is accepted before the peer has authenticated.
pub const HELLO_BYTES: usize = 4096;

/// Longest text of an error.
pub const TEXT_BYTES: usize = 512;

/// Most shards in one `Delete` or `Has` frame. Longer lists take several frames on the same stream.
pub const MAX_BATCH_SHARDS: usize = 4096;

/// Single-block shards up to this size are sent on one shared QUIC stream per drive. Each larger shard gets its own stream.
pub const COALESCED_BYTES: usize = 256 * 1024;

/// Most unacknowledged bytes to one drive of a peer.
pub const DRIVE_CREDIT_BYTES: usize = 16 << 20;

/// The most single-block shards that may be on their way to one remote drive, not yet acknowledged.
pub const DRIVE_PUTS: usize = 2048;

/// Most blocks of one shard that the receiver writes to the drive at once.
pub const APPENDS_AT_A_TIME: usize = 4;

/// A stream is reset if no byte arrives for this long in the middle of a frame or block.
pub const FRAME_TIMEOUT: Duration = Duration::from_secs(10);

/// Time limit for an answer.
pub const ANSWER_TIMEOUT: Duration = Duration::from_secs(20);

/// Answers to reads are sent in the order of their requests, but an answer is put back by one millisecond for each this many
/// bytes. So small answers overtake large ones, but only for that long.
pub const ANSWER_BYTES_PER_MS: u32 = 4096;

/// Requests that take a drive longer than this are logged by its node.
pub const SLOW_ACCESS: Duration = Duration::from_secs(1);

/// A connection for calls and tunnels stays open for this long after its last use.
pub const DIRECT_LINK_KEPT: Duration = Duration::from_secs(10);

/// The buffer of a tunnel, for each direction.
pub const TUNNEL_BUFFER_BYTES: usize = 64 * 1024;

// ---------------------------------------------------------------------------------------------------- receiver's memory

/// Memory limits for received blocks and for answers: in total, per peer and per drive. Above them, streams are not read,
/// and QUIC's flow control stops the sender.
#[derive(Clone, Copy, Debug)]
pub struct ReceiveLimits {
    pub total_bytes: usize,
    pub peer_bytes: usize,
    pub drive_bytes: usize,
}

impl ReceiveLimits {
    /// Derives the limits from the engine's memory limit. The total is a quarter of it, but from 64 MiB to 1 GiB.
    pub fn of_memory(limit_bytes: u64) -> ReceiveLimits {
        let total = (limit_bytes / 4).clamp(64 << 20, 1 << 30) as usize;
        ReceiveLimits {
            total_bytes: total,
            peer_bytes: total / 2,
            drive_bytes: total / 4,
        }
    }
}

/// QUIC's flow-control window for a connection: the most bytes that a peer may send before this node reads them. It is
/// large, so that the unread streams of a few slow drives do not block the streams of other drives.
pub const CONNECTION_WINDOW_BYTES: u32 = 128 << 20;

/// The flow-control window of a connection whose peer has not authenticated yet.
pub const UNPROVEN_WINDOW_BYTES: u32 = 16 * 1024;
