//! The interface of a drive. Local drives implement it, and so do drives of other nodes.

use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;

pub use anvil_store::{Block, ShardKey};

use crate::request::RequestId;

/// Why an operation on a drive failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShardError {
    NotFound,
    /// The data does not match its checksum.
    Corrupt,
    /// The caller's view of the placement group is outdated. The drive has seen the newer generation `current`.
    Stale {
        current: u64,
    },
    Full,
    /// The drive is out of use until an operator checks it.
    Failed(String),
    Io(String),
    /// The drive is not open in the process that was asked.
    Closed,
    /// No progress for too long.
    Stalled,
    /// The drive's node does not answer, or refuses the connection.
    Unreachable(String),
}

impl fmt::Display for ShardError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ShardError::NotFound => write!(f, "no such shard"),
            ShardError::Corrupt => write!(f, "checksum mismatch"),
            ShardError::Stale { current } => write!(f, "the drive knows generation {current}"),
            ShardError::Full => write!(f, "drive full"),
            ShardError::Failed(why) => write!(f, "drive failed: {why}"),
            ShardError::Io(why) => write!(f, "I/O error: {why}"),
            ShardError::Closed => write!(f, "drive not open"),
            ShardError::Stalled => write!(f, "no progress"),
            ShardError::Unreachable(why) => write!(f, "node unreachable: {why}"),
        }
    }
}

impl std::error::Error for ShardError {}

pub type ShardResult<T> = Result<T, ShardError>;
/// The future of an operation on a drive. Dropping the future does not necessarily cancel the operation.
pub type Operation<T> = Pin<Box<dyn Future<Output = ShardResult<T>> + Send + 'static>>;

/// A drive that holds shards.
pub trait ShardTarget: Send + Sync {
    /// Starts a shard of several blocks. All have `block_bytes`, except that the last may be shorter. `blocks_hint` is their
    /// number, if known.
    fn begin(
        &self,
        key: ShardKey,
        generation: u64,
        blocks_hint: Option<u32>,
        block_bytes: usize,
    ) -> ShardResult<Box<dyn ShardSink>>;

    /// Writes a shard of one block. It is durable when the operation resolves.
    fn put(&self, key: ShardKey, generation: u64, block: Block) -> Operation<()>;

    /// Reads and verifies bytes `offset..offset + len` of one block.
    fn read(
        &self,
        key: ShardKey,
        generation: u64,
        block: u32,
        offset: u32,
        len: u32,
    ) -> Operation<Bytes>;

    /// Durably removes shards. Each key comes with the generation of its placement group, as the caller knows it. A shard
    /// that does not exist is no error.
    fn delete(&self, shards: Vec<(ShardKey, u64)>) -> Operation<()>;

    /// For each shard, whether the drive holds it completely. Checks the index, and the file of a large shard, but does not
    /// read the data.
    fn has(&self, shards: Vec<ShardKey>) -> Operation<Vec<bool>>;

    /// The last time at which the drive is known to have worked, for any write. It tells a busy drive from one that hangs.
    /// `None` if that is unknown.
    fn last_progress(&self) -> Option<Instant> {
        None
    }

    /// Returns a handle of this drive that sends the request's id with each operation, so that a remote node can log the id.
    /// Returns `None` if the drive has no use for the id; the caller then keeps using `self`.
    fn for_request(&self, _request: &RequestId) -> Option<Arc<dyn ShardTarget>> {
        None
    }

    /// The id of the node that has the drive, or `None` if the drive is on this node.
    fn node(&self) -> Option<String> {
        None
    }

    /// Whether the drive belongs to this process. Such drives answer fastest.
    fn is_local(&self) -> bool {
        true
    }
}

/// A shard that is being written block by block. `seal` completes it. If it is dropped before that, the shard is removed.
pub trait ShardSink: Send {
    /// Writes the next block. Resolves when the block's memory is no longer needed. The block is not durable yet.
    fn append(&mut self, block: Block) -> Operation<()>;
    /// Makes the shard durable and visible.
    fn seal(self: Box<Self>) -> Operation<()>;
    fn abort(self: Box<Self>);
}
