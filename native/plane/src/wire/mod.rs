//! Encodes and decodes the frames of the protocol, without I/O. The documentation of the crate describes them.
//!
//! A frame is a length (u32, of the rest) and a body: its kind (u8), then its fields. Integers are little-endian. Texts and
//! lists start with their length or count (u32). Bulk data is not part of a frame: it follows the frame, which contains its
//! length.

mod decode;
mod encode;
#[cfg(test)]
mod tests;

use std::fmt;

use anvil_engine::RequestId;
use anvil_engine::id::Id128;
use anvil_engine::target::{ShardError, ShardKey};

pub(crate) use decode::body_len;

use crate::proof::Proof;

/// The current protocol version, and the oldest one that is still supported.
pub(crate) const VERSION: u16 = 4;
pub(crate) const OLDEST_VERSION: u16 = 1;
/// First version with [`Frame::Request`].
pub(crate) const REQUEST_VERSION: u16 = 2;
/// First version whose [`Frame::Request`] may name the span of a traced request.
pub(crate) const TRACE_VERSION: u16 = 3;
/// First version with [`Frame::Call`] and [`Frame::Tunnel`].
pub(crate) const DIRECT_VERSION: u16 = 4;

/// Why the listener rejects a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    Version = 1,
    Deployment = 2,
    Region = 3,
    Secret = 4,
    Unregistered = 5,
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Refusal::Version => "it speaks another version of the shard plane",
            Refusal::Deployment => "it belongs to another deployment",
            Refusal::Region => "it belongs to another region",
            Refusal::Secret => "wrong cluster secret",
            Refusal::Unregistered => "this node is not registered there",
        })
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Frame {
    // Frames that set up a connection.
    Hello {
        version: u16,
        oldest: u16,
        deployment: String,
        region: String,
        process: String,
        proof: Proof,
    },
    Welcome {
        /// The version to use on this connection.
        version: u16,
        process: String,
        proof: Proof,
    },
    Refused(Refusal),

    // Frames of requests.
    /// Id of the client's request that the next frame belongs to.
    Request(RequestId),
    Begin {
        drive: Id128,
        key: ShardKey,
        generation: u64,
        blocks: Option<u32>,
        block_bytes: u32,
    },
    /// The next block of the shard that `Begin` has started. The block's data follows the frame.
    Block(Sums),
    Seal,
    /// Starts a stream of single-block shards for this drive. Each shard follows as a [`Frame::Put`].
    Puts {
        drive: Id128,
    },
    /// Writes a shard of one block. The block's data follows the frame.
    Put {
        number: u64,
        key: ShardKey,
        generation: u64,
        sums: Sums,
    },
    Read {
        drive: Id128,
        key: ShardKey,
        generation: u64,
        block: u32,
        offset: u32,
        len: u32,
    },
    Delete {
        drive: Id128,
        shards: Vec<(ShardKey, u64)>,
    },
    Has {
        drive: Id128,
        shards: Vec<ShardKey>,
    },
    /// A message for the node itself. `len` bytes follow. It is answered with [`Frame::Bytes`].
    Call {
        len: u32,
    },
    /// Asks for a connection to the node's Postgres. After a `Done` without an error, the stream carries its bytes.
    Tunnel,

    // Frames of answers.
    Done(Result<(), ShardError>),
    /// The answer to the put with this number.
    PutDone(u64, Result<(), ShardError>),
    /// The answer to a read. `len` bytes with this CRC-32C follow.
    Bytes {
        len: u32,
        crc: u32,
    },
    Held(Vec<bool>),
}

/// Length of a block and the CRC-32C of each of its units of 32 KiB.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Sums {
    pub(crate) len: u32,
    pub(crate) crcs: Box<[u32]>,
}

/// Why bytes are not a valid frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Malformed {
    TooLong(usize),
    /// The length of the body does not match its fields.
    Length,
    Kind(u8),
    /// A field has an invalid value.
    Value(&'static str),
}

impl fmt::Display for Malformed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Malformed::TooLong(bytes) => write!(f, "a frame of {bytes} bytes"),
            Malformed::Length => f.write_str("the length of a frame does not match its fields"),
            Malformed::Kind(kind) => write!(f, "a frame of unknown kind {kind}"),
            Malformed::Value(what) => write!(f, "a frame with an invalid {what}"),
        }
    }
}

/// The kinds of frames.
mod kind {
    pub(super) const HELLO: u8 = 1;
    pub(super) const WELCOME: u8 = 2;
    pub(super) const REFUSED: u8 = 3;
    pub(super) const BEGIN: u8 = 16;
    pub(super) const BLOCK: u8 = 17;
    pub(super) const SEAL: u8 = 18;
    pub(super) const PUTS: u8 = 19;
    pub(super) const PUT: u8 = 20;
    pub(super) const READ: u8 = 21;
    pub(super) const DELETE: u8 = 22;
    pub(super) const HAS: u8 = 23;
    pub(super) const REQUEST: u8 = 24;
    pub(super) const CALL: u8 = 25;
    pub(super) const TUNNEL: u8 = 26;
    pub(super) const DONE: u8 = 32;
    pub(super) const PUT_DONE: u8 = 33;
    pub(super) const BYTES: u8 = 34;
    pub(super) const HELD: u8 = 35;
}

/// The value that `Begin` has as its number of blocks if that number is not known yet.
const UNKNOWN: u32 = u32::MAX;
