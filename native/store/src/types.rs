//! The types of the store's interface.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anvil_codec::crc::crc32c_units;
use bytes::Bytes;
use data_encoding::HEXLOWER;

use crate::buffers::Buffers;
use crate::disk::Calls;
pub use crate::key::ShardKey;
use crate::limits;

/// One block of a shard, and the CRC-32C of each [`limits::UNIT_BYTES`] of `data`. The store trusts these CRCs, because they
/// were computed where the data was last known to be correct. It stores them masked with the block's position.
#[derive(Clone, Debug)]
pub struct Block {
    pub data: Bytes,
    pub crcs: Box<[u32]>,
}

impl Block {
    /// Computes the CRCs, for callers that have none.
    pub fn new(data: Bytes) -> Self {
        let crcs = crc32c_units(&data);
        Self { data, crcs }
    }
}

/// State of a shard in the index.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ShardState {
    pub sealed: bool,
    pub blocks: u32,
    /// Bytes of data.
    pub bytes: u64,
}

/// One shard in a listing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ShardRecord {
    pub key: ShardKey,
    /// Bytes of data.
    pub bytes: u64,
    /// When the shard was completed, or when its write began if it is incomplete. Milliseconds since 1970, by this host's
    /// clock.
    pub written_ms: u64,
    pub sealed: bool,
}

/// Why a shard cannot be read.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DamageReason {
    /// A checksum does not match.
    Crc,
    /// The segment is missing or too short.
    Missing,
    /// The drive answered with an error.
    Io,
}

#[derive(Clone, Debug)]
pub enum StoreError {
    NotFound,
    /// The shard exists but is damaged.
    Corrupt {
        key: ShardKey,
        block: u32,
        reason: DamageReason,
    },
    /// The caller's view of the placement group is outdated. The drive has seen the newer generation `current`.
    StaleGeneration {
        current: u64,
    },
    /// No space for new shards. Removals and compaction still work.
    Full,
    /// A write or an fsync failed, and the drive stays out of use until an operator checks it. Or the drive hangs.
    Failed(String),
    Io(std::sync::Arc<std::io::Error>),
    /// The index is unreadable or does not match the log. So a shard that it does not contain may still exist. The drive is
    /// out of use until it is opened again with a rebuilt index. Users of the drive see [`Self::Failed`].
    Index(String),
    /// The folder holds another drive, or a drive of another deployment.
    Mismatch(String),
    /// Another process has the drive open.
    Locked,
    Closed,
    /// A mistake of the caller, for example a block of the wrong length.
    Invalid(String),
}

pub type Result<T, E = StoreError> = std::result::Result<T, E>;

impl fmt::Display for StoreError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotFound => f.write_str("no such shard"),
            Self::Corrupt { key, block, reason } => {
                write!(f, "block {block} of shard {} of blob ", key.index)?;
                HEXLOWER.encode_display(&key.blob).fmt(f)?;
                f.write_str(match reason {
                    DamageReason::Crc => " does not match its checksum",
                    DamageReason::Missing => " is missing on the drive",
                    DamageReason::Io => " cannot be read",
                })
            }
            Self::StaleGeneration { current } => {
                write!(f, "generation too low: the drive knows {current}")
            }
            Self::Full => f.write_str("no space for new shards"),
            Self::Failed(reason) => write!(f, "drive failed: {reason}"),
            Self::Io(error) => write!(f, "{error}"),
            Self::Index(why) => write!(f, "index: {why}"),
            Self::Mismatch(text) => f.write_str(text),
            Self::Locked => f.write_str("another process has the drive open"),
            Self::Closed => f.write_str("drive is closed"),
            Self::Invalid(text) => f.write_str(text),
        }
    }
}

impl std::error::Error for StoreError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        match self {
            Self::Io(error) => Some(error.as_ref()),
            _ => None,
        }
    }
}

impl From<std::io::Error> for StoreError {
    fn from(error: std::io::Error) -> Self {
        if crate::disk::is_no_space(&error) {
            Self::Full
        } else {
            Self::Io(std::sync::Arc::new(error))
        }
    }
}

/// What lies at a path.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Probe {
    Missing,
    /// An empty folder (`lost+found` does not count).
    Empty,
    /// The folder contains something else. `found` describes it.
    Foreign {
        found: String,
    },
    Drive {
        drive: [u8; 16],
        deployment: [u8; 16],
        format_version: u32,
    },
}

#[derive(Clone, Debug)]
pub struct OpenOptions {
    pub path: PathBuf,
    pub deployment: [u8; 16],
    /// The drive that must lie at `path`; `None` accepts any drive of the deployment.
    pub drive: Option<[u8; 16]>,
    /// Free space that shards must leave in the file system.
    pub reserve_bytes: u64,
    /// Most segment files that stay open between two calls, for reads and unfinished shards together. @default no limit
    pub open_files: usize,
    /// The size to which the segment files of the log grow. @default [`limits::SEGMENT_BYTES`]
    pub segment_bytes: u64,
    /// The size of the first one, unless `segment_bytes` is less. @default [`limits::FIRST_SEGMENT_BYTES`]
    pub first_segment_bytes: u64,
    /// Most memory for pages of the index file. @default [`limits::INDEX_CACHE_BYTES`]
    pub index_cache_bytes: usize,
    /// Most threads that read from the page cache. @default [`limits::IO_THREADS`]
    pub io_threads: usize,
    /// Parallel reads that miss the page cache. @default [`limits::READ_DEPTH`]
    pub read_depth: usize,
    /// The buffer pool for reads and direct writes. @default a pool that keeps nothing
    pub buffers: Arc<Buffers>,
    /// The drive counts as hung when a system call takes longer. @default [`limits::HUNG_AFTER`]
    pub hung_after: Duration,
    /// Records the running system calls of the drive, also while it is being opened.
    pub calls: Arc<Calls>,
}

impl OpenOptions {
    pub fn new(path: impl Into<PathBuf>, deployment: [u8; 16]) -> Self {
        Self {
            path: path.into(),
            deployment,
            drive: None,
            reserve_bytes: 0,
            open_files: usize::MAX,
            segment_bytes: limits::SEGMENT_BYTES,
            first_segment_bytes: limits::FIRST_SEGMENT_BYTES,
            index_cache_bytes: limits::INDEX_CACHE_BYTES,
            io_threads: limits::IO_THREADS,
            read_depth: limits::READ_DEPTH,
            buffers: Buffers::new(0),
            hung_after: limits::HUNG_AFTER,
            calls: Arc::default(),
        }
    }
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct OpenReport {
    pub drive: [u8; 16],
    pub format_version: u32,
    /// The name of the I/O method, for the log. For a real drive, it is `pwrite`.
    pub io: &'static str,
    /// Records replayed from the log since the last checkpoint of the index.
    pub recovered_records: u64,
    pub recovery_ms: u64,
    /// The index was missing or damaged and has been rebuilt from the segments.
    pub index_rebuilt: bool,
    /// The number of incomplete shards, left over from before the restart, whose files were removed.
    pub dropped_unsealed: u64,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum DriveState {
    #[default]
    Online,
    /// The drive has no space for new shards. Reads and deletions still work.
    Full,
    /// A system call does not return. The drive is online again when the call returns.
    Hung,
    /// Out of use until it is opened again, or until an operator has checked it.
    Failed,
    /// Out of use because its folder has disappeared.
    Gone,
}

#[derive(Clone, Debug, Default)]
pub struct Stats {
    pub drive: [u8; 16],
    pub state: DriveState,
    /// Why the drive is hung, failed or gone.
    pub reason: String,
    pub total_bytes: u64,
    pub free_bytes: u64,
    /// Bytes of live records (headers and padding included), and bytes that compaction will free.
    pub live_bytes: u64,
    pub dead_bytes: u64,
    /// Bytes of segment files that hold no records yet.
    pub ahead_bytes: u64,
    /// Size of the index file at its last checkpoint.
    pub index_bytes: u64,
    pub shards: u64,
    pub writes: u64,
    pub written_bytes: u64,
    pub reads: u64,
    pub read_bytes: u64,
    pub fsyncs: u64,
    pub fsync_p50_ms: f64,
    pub fsync_p99_ms: f64,
    /// See [`Calls::work`].
    pub busy: Duration,
    pub accesses: u64,
    pub io_errors: u64,
    pub crc_errors: u64,
    /// Operations that wait for the log or for an I/O thread.
    pub queue_depth: u64,
}

#[derive(Clone, Debug, Default)]
pub struct ScrubStep {
    pub bytes: u64,
    pub shards: u64,
    pub damaged: Vec<(ShardKey, DamageReason)>,
    /// Pass this to the next call of `scrub` to continue. It is `None` when all shards have been checked.
    pub cursor: Option<Vec<u8>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct CompactStep {
    /// Bytes of moved records, and of segments that were freed.
    pub moved_bytes: u64,
    pub freed_bytes: u64,
    /// False when nothing is worth compacting now.
    pub more: bool,
}
