//! The shard plane: reads and writes shards on the drives of other nodes over QUIC. It also owns the node's only UDP port for
//! peers, which it shares with libp2p.
//!
//! # Parts
//!
//! | module | what it does |
//! |---|---|
//! | `plane` | [`Plane`], the entry point: peers and their drives |
//! | `client` | connections to peers. Their drives become [`ShardTarget`](anvil_engine::target::ShardTarget)s of the engine |
//! | `serve` | serves the drives of this process to peers |
//! | `socket` | the UDP socket, large sends, and the relay to the libp2p listener |
//! | `congestion` | how many bytes a connection may have in flight |
//! | `proof`, `tls`, `identity` | authentication of both sides |
//! | `wire`, `stream` | frames, and their transport over QUIC streams |
//! | [`limits`] | all limits |
//!
//! # Rules
//!
//! - Only registered nodes that know the cluster secret can access shards: `trust.rs`.
//! - Data that does not match its checksum is rejected: `a_block_that_is_not_what_its_checksum_says_is_refused_by_the_receiver`.
//! - An aborted write leaves nothing: `what_is_given_up_or_cut_off_in_the_middle_leaves_nothing`.
//! - A silent peer fails reads within a second: `a_peer_that_falls_silent_fails_reads_soon_and_requests_at_once`.
//! - A slow drive uses limited memory and does not delay others: `a_slow_drive_holds_bounded_memory_and_holds_up_nobody_else`.
//! - Unauthenticated clients cannot keep peers out: `strangers_who_prove_nothing_keep_no_peer_out`.
//!
//! # When you change it
//!
//! Nodes are upgraded one after the other. So a node must understand the protocol of the version before (`wire::OLDEST_VERSION`).
//!
//! # The port
//!
//! Every connection id of the plane starts with the bytes `a7 6e 76 4c`: the dialler's first destination id, and all ids that both
//! sides issue. Datagrams with these bytes go to quinn, all others to the relay. The relay opens an entry, with a loopback socket of
//! its own, for each address that sends a QUIC Initial of at least 1200 bytes. `unproven.rs` limits their number and rate.
//!
//! # The connection
//!
//! QUIC version 1, TLS 1.3, ALPN `anvil-shards`. Both sides present their libp2p identity key (Ed25519) as a raw public key
//! (RFC 7250). The dialler accepts only the key of the expected peer id. A connection carries only requests of its dialler, so two
//! nodes use one connection in each direction. First, a QUIC Retry validates the dialler's address. On the first bidirectional
//! stream the dialler sends `Hello`, the listener answers `Welcome` or `Refused`, and both end the stream. Until then the listener
//! allows only that stream and 16 KiB. Knowing the secret is not enough: the listener welcomes only admitted nodes
//! ([`Plane::set_admitted`]), and closes the connections of nodes that are no longer admitted.
//!
//! A proof is the HMAC-SHA256, keyed with the cluster secret, of
//! `"anvil shard plane proof 1" | role (0 dialler, 1 listener) | exporter | dialler's key | listener's key | deployment | region |
//! process`. Each text has its length (u32) in front. The exporter is 32 bytes of TLS exporter output for the label
//! `EXPORTER-anvil-shard-plane` and no context. The process is that of the side that makes the proof. A node proves the first of its
//! secrets and accepts any of them.
//!
//! While a connection is in use, the dialler pings a silent peer every 200 ms. After a second of silence the peer is reported as not
//! answering: reads from it fail, new requests fail at once, and the dialler connects again, with back-off. A connection that has
//! carried no request for 21 s is not in use, and gets a ping every 1.5 s. Without any datagram for 4 s, a connection is closed.
//!
//! # Frames
//!
//! A frame is a length (u32, of the rest, at most 256 KiB) and a body: a kind (u8) and fields. Integers are little-endian.
//! Texts are a length (u32, at most 512) and UTF-8. Lists are a count (u32, at most 4096) and items. A key is bucket (u64), blob
//! (16 bytes), placement group (u64) and index (u8). Sums are the length of the data after the frame (u32, at most 16 MiB) and its
//! CRC-32C (u32) for each 32 KiB. A result is a code (u8): 0 done, 1 not found, 2 corrupt, 3 stale (with the generation that the
//! drive knows, u64), 4 full, 5 drive failed (text), 6 I/O error (text), 7 not open, 8 stalled, 9 unreachable (text).
//!
//! | kind | frame | fields |
//! |---|---|---|
//! | 1 | Hello | version (u16), oldest supported version (u16), deployment, region, process, proof (32 bytes) |
//! | 2 | Welcome | version to use (u16), process, proof |
//! | 3 | Refused | 1 version, 2 deployment, 3 region, 4 secret, 5 not registered (u8) |
//! | 16 | Begin | drive (16 bytes), key, generation (u64), number of blocks (u32, all ones: unknown), bytes of a block (u32) |
//! | 17 | Block | sums; then the data |
//! | 18 | Seal | |
//! | 19 | Puts | drive |
//! | 20 | Put | number (u64), key, generation, sums; then the data |
//! | 21 | Read | drive, key, generation, block (u32), offset (u32), length (u32) |
//! | 22 | Delete | drive, list of key and generation |
//! | 23 | Has | drive, list of keys |
//! | 24 | Request | text of 1 to 64 visible ASCII characters (since version 2); for a traced request, then ` TRACE-SPAN` (since version 3) |
//! | 25 | Call | length (u32); then the data (since version 4) |
//! | 26 | Tunnel | (since version 4) |
//! | 32 | Done | result |
//! | 33 | PutDone | number, result |
//! | 34 | Bytes | length (u32), CRC-32C of all (u32); then the data |
//! | 35 | Held | list of 0 or 1 (u8) |
//!
//! # Requests
//!
//! Each request has a bidirectional stream of its own. Its first frame says what it is:
//!
//! - `Begin`, then `Block`s, then `Seal` and the end of the stream: writes one shard. The listener sends `Done` for each block, in
//!   order, when it was written, and one for the seal, when the shard is durable. After a `Done` with an error nothing follows. If
//!   the stream is reset or ends without a seal, or the connection is lost, the shard is removed.
//! - `Puts`, then any number of `Put`s: writes shards of one block. Each is durable when its `PutDone` arrives, in any order. Small
//!   shards for one drive share a stream.
//! - `Read`: answered with `Bytes`, or `Done` with an error.
//! - `Delete`s and `Has`es, one after the other: answered with `Done` for each `Delete` and `Held` for each `Has`, or `Done` with an
//!   error.
//! - `Call`: a message for the node's JavaScript, answered with `Bytes`, or `Done` with an error.
//! - `Tunnel`: answered with `Done`. Without an error, the rest of the stream is a connection to the node's embedded Postgres.
//!
//! Calls and tunnels have a connection of their own. It needs neither gossip nor a database, and does not wait behind shards.
//!
//! A `Request` before a `Begin`, `Read` or `Put` contains the id of the client's request. The receiver logs it when the operation
//! fails or is slow. It is not sent to peers with version 1. If the client's request is traced, the frame also has the trace id and the
//! id of the span that the operation is part of, as 32 and 16 hex digits.
//!
//! The receiver verifies data before it uses it. A drive refuses generations below the highest that it knows, so late writes and
//! removals of a mover have no effect (rule `generations`). A node serves only its own drives and never forwards a request.
//!
//! # Back-pressure
//!
//! The receiver reads the data of a frame only when it fits the limits for the drive, the peer and the process. Until then the
//! stream stops, and flow control stops the sender. A sender has at most 16 MiB of unacknowledged data per drive. So the stopped
//! streams of one drive leave enough of the connection's window for the others.

#[cfg(test)]
extern crate self as anvil_plane;

mod client;
mod congestion;
mod identity;
mod known_addresses;
pub mod limits;
mod local_node;
mod plane;
mod proof;
mod serve;
mod socket;
mod stream;
#[cfg(test)]
#[path = "../tests/support/mod.rs"]
mod support;
mod tls;
mod unproven;
mod wire;

pub use identity::{Identity, NodeId};
pub use plane::{PeerInfo, PeerState, PeerStats, Plane, PlaneOptions};
pub use serve::{CallHandler, Services, StrangerListener};
