//! Every limit of the drive store, in one place.

use std::time::Duration;

pub use anvil_codec::UNIT_BYTES;

/// The reserved bucket id under which Postgres's WAL and backups are stored (SYSTEM_BUCKET in src/shared/ids.ts), and the
/// reserved placement group of the WAL. These shards may use the space that objects must leave free (`core/reserve.rs`).
pub const METADATA_BUCKET: u64 = 0;
pub const METADATA_GROUP: u64 = 0;

/// Batches of the log, and the parts of a dedicated segment, start at multiples of this. So no write touches a page with
/// acknowledged bytes.
pub const PAGE_BYTES: u64 = 4096;

/// The largest unit (folio) of Linux's page cache. If a folio lies in two separate extents, ext4 reads it in requests of 4 KiB,
/// which takes a slow drive seconds. Each allocation may begin a new extent, so files grow by multiples of this.
pub const FOLIO_BYTES: u64 = 2 << 20;

/// Records within a batch start at multiples of this.
pub const RECORD_ALIGN_BYTES: u64 = 64;

/// Default size of a shared segment. 64 MiB is zeroed in less than a second, holds about a thousand shards of 64 KiB, and
/// limits what a start has to scan and what compaction has to move. A drive of 10 TB has 160 thousand segments.
pub const SEGMENT_BYTES: u64 = 64 * 1024 * 1024;

/// Default size of a drive's first shared segment. Each further one is twice as large, up to [`SEGMENT_BYTES`]. So a drive
/// that gets few writes allocates little.
pub const FIRST_SEGMENT_BYTES: u64 = 4 * 1024 * 1024;
// Each operation must fit into an empty segment. The largest is a `delete`, with at most 256 bytes for each key.
const _: () = assert!(MAX_DELETE_KEYS as u64 * 256 + 3 * PAGE_BYTES <= FIRST_SEGMENT_BYTES);

/// Smallest segment that may be configured (simulation uses small ones).
pub const MIN_SEGMENT_BYTES: u64 = 64 * 1024;

/// Largest segment: offsets within a shared segment are 32-bit.
pub const MAX_SEGMENT_BYTES: u64 = 1 << 31;

/// A single-block shard up to this size is appended to the drive's log. Any other shard gets a file of its own, which takes
/// three syncs instead of one. The value is 1 MiB, plus a page for the authentication tags of encryption.
pub const SHARED_SHARD_BYTES: usize = 1024 * 1024 + 4096;

/// Blocks of at least this size are written with direct I/O. Writing them through the page cache would take ten times the
/// CPU. Smaller blocks go through the cache, so that their first read need not wait for the disk. The value is just above
/// the size of an encrypted block of 128 KiB.
pub const DIRECT_BYTES: usize = 132 * 1024;

/// How many bytes of small shards a drive writes through the page cache per second. The rest is written with direct I/O.
///
/// A spinning disk can hardly write more than this, so its new shards stay cached. A fast drive could push everything else
/// out of the cache, and it reads quickly even without the cache.
pub const CACHED_BYTES_PER_SECOND: u64 = 4 << 20;

/// Largest block.
pub const MAX_BLOCK_BYTES: usize = 64 * 1024 * 1024;

/// The most blocks that one shard may have.
pub const MAX_SHARD_BLOCKS: u32 = 1 << 24;

/// Most keys of one `delete`. Their tombstones must fit into one segment.
pub const MAX_DELETE_KEYS: usize = 10_000;

/// The size limits for the name and the value of a "mark", which is a small named value that is stored on the drive.
pub const MAX_MARK_NAME_BYTES: usize = 256;
pub const MAX_MARK_VALUE_BYTES: usize = 16 * 1024;

/// A new shared segment is filled with zeros in advance if batches are smaller than this on average. Without zeros, batches
/// of 1 MiB are a third faster (zeroing included), but batches of 64 KiB take twice as long.
pub const ZEROED_BELOW_BYTES: u64 = 256 * 1024;

/// A commit that finds no prepared segment fills its own with zeros for at most this long. All writes wait meanwhile.
pub const COMMIT_ZEROING_MS: u64 = 250;

/// Most bytes of one group commit. The rest waits for the next.
pub const MAX_BATCH_BYTES: usize = 16 * 1024 * 1024;

/// Most bytes that wait in the queues of a drive. After that, `put` and `append` wait.
pub const QUEUE_BYTES: usize = 64 * 1024 * 1024;

/// Most operations that wait for the log.
pub const QUEUE_OPS: usize = 4096;

/// When the index has this many changes in memory, a background thread writes them to the index file (a checkpoint).
pub const RECENT_ENTRIES: usize = 32 * 1024;

/// The index's changes are written to its file after this time, even if there are only a few.
pub const RECENT_AGE_MS: u64 = 5_000;

/// Default cache of the index. Very small in tests, so that their small indexes are read from the drive.
pub const INDEX_CACHE_BYTES: usize = if cfg!(test) { 4096 } else { 32 << 20 };

/// The cache size of the second database handle that is opened to verify the index file.
pub const INDEX_CHECK_CACHE_BYTES: usize = 4 * 1024 * 1024;

/// Most open files kept for reading.
pub const CACHED_FILES: usize = 256;

/// A file that was kept for reading is closed when it has not been used for this long, or at most twice as long.
pub const FILE_IDLE_MS: u64 = 30_000;

/// Free shared segments that are kept for reuse. Others are deleted.
pub const FREE_SEGMENTS: usize = 4;

/// Compaction empties a segment of the log when at least this percentage of its used bytes is deleted or replaced data.
pub const COMPACT_DEAD_PERCENT: u64 = 50;

/// Below this percentage of free space, a drive keeps only one free segment file, and compacts more eagerly.
pub const SHORT_OF_SPACE_PERCENT: u64 = 20;

/// Even on a nearly full drive, a segment is compacted only if at least this percentage of it can be freed. The padding
/// between batches counts towards it.
pub const MIN_COMPACT_DEAD_PERCENT: u64 = 5;

/// A thread that reads shards or writes streamed ones ends after this long without work. Starting one takes well
/// under a millisecond.
pub const THREAD_IDLE: Duration = Duration::from_secs(2);

/// Most threads per drive that read from the page cache.
pub const IO_THREADS: usize = 4;

/// Most threads per drive that write streamed shards. A direct write waits for the drive, so that many are in flight.
pub const WRITE_DEPTH: usize = 4;

/// Most threads per drive for reads that miss the page cache. Sixteen give twice the throughput of four. If they also
/// served reads from the page cache, that would drop by half.
pub const READ_DEPTH: usize = 16;

/// When the speed of a drive is measured, this many bytes count as one access. A spinning disk transfers them in about the
/// time of one seek.
pub const ACCESS_BYTES: usize = 1024 * 1024;

/// A drive counts as hung when one system call takes longer than this. The limit is high, because an fdatasync of much data
/// may take many seconds on a slow disk. An upload waits just as long for a stalled drive that it cannot do without.
pub const HUNG_AFTER: Duration = Duration::from_secs(30);

/// Replaces [`HUNG_AFTER`] while the drive is being closed. Giving up early is safe then, because all acknowledged data is
/// already durable.
pub const HUNG_CLOSING_AFTER: Duration = Duration::from_secs(5);

/// How long the free space of the file system is cached.
pub const SPACE_CACHE_MS: u64 = 500;

/// After a write found no space, the drive refuses new shards for this long, even if the file system reports free space.
pub const RAN_OUT_MS: u64 = 10_000;

/// After a checkpoint has failed on a full drive, the wait before the next attempt is this many times the duration of the
/// failed one. Attempts are expensive, because each reads the whole index.
pub const CHECKPOINT_PAUSE_FACTOR: u64 = 10;
