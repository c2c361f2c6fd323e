//! The store without threads: each call works on the calling thread. One thread at a time commits, because [`Core::commit`]
//! takes the log's lock. Reads continue meanwhile.

mod batch;
mod checkpoint;
mod commit;
mod compact;
mod failure;
mod files;
mod list;
mod lookup;
mod plan;
mod read;
mod recover;
mod reserve;
mod rollover;
mod scan;
mod scrub;
mod stream;

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use parking_lot::{Mutex, RwLock};

use crate::buffers::Buffers;
use crate::disk::Disk;
use crate::format::checksum::SegmentUse;
use crate::format::identity::Identity;
use crate::format::segment::SHARED_START;
use crate::index::Index;
use crate::stats::Counters;
use crate::types::{DriveState, Result, Stats};

pub use failure::FAILED_FILE;
pub use files::SEGMENTS_DIR;
pub use plan::{Op, SealedStream};
pub use read::Cached;
pub use stream::{EndedStream, Stream};

/// Settings of the core.
#[derive(Clone, Debug)]
pub struct CoreOptions {
    pub reserve_bytes: u64,
    /// See [`crate::OpenOptions::open_files`].
    pub open_files: usize,
    pub segment_bytes: u64,
    /// See [`crate::OpenOptions::first_segment_bytes`].
    pub first_segment_bytes: u64,
    pub index_cache_bytes: usize,
    /// Blocks of at least this size are written past the page cache.
    pub direct_bytes: usize,
    pub buffers: Arc<Buffers>,
}

pub struct Core {
    disk: Arc<dyn Disk>,
    identity: Identity,
    options: CoreOptions,
    index: RwLock<Index>,
    log: Mutex<rollover::Log>,
    /// For each file of the log that is shorter than `segment_bytes`, by its slot: the bytes that it lacks.
    short_segments: Mutex<HashMap<u64, u64>>,
    files: files::Files,
    streams: Mutex<HashMap<u64, stream::OpenStream>>,
    /// The next id for a segment file. Ids of shared segments are called epochs. Both kinds of segment use this one counter.
    next_epoch: AtomicU64,
    failure: Mutex<Option<failure::Failure>>,
    index_lost: AtomicBool,
    folder_gone: AtomicBool,
    full: AtomicBool,
    space: Mutex<reserve::FreeSpace>,
    dir: files::DirSync,
    /// Locked while a checkpoint is written or the whole index is read.
    checkpointing: Mutex<checkpoint::Pause>,
    compaction: Mutex<compact::Progress>,
    stats: Counters,
}

impl Core {
    pub fn identity(&self) -> Identity {
        self.identity
    }

    pub fn disk(&self) -> &dyn Disk {
        self.disk.as_ref()
    }

    fn place(&self, epoch: u64, salt: u64) -> SegmentUse {
        SegmentUse {
            drive: self.identity.drive,
            epoch,
            salt,
        }
    }

    pub fn generation(&self, pg: u64) -> u64 {
        self.index.read().generation(pg)
    }

    pub fn mark(&self, name: &str) -> Option<String> {
        self.index
            .read()
            .marks
            .get(name)
            .map(|mark| mark.value.clone())
    }

    /// All statistics except the queue depth.
    pub fn stats(&self) -> Stats {
        let mut stats = self.stats.snapshot();
        stats.drive = self.identity.drive;
        let space = self.known_space();
        (stats.total_bytes, stats.free_bytes) = (space.total, space.free);
        // A commit holds this lock while it waits for the drive. The last count is used then.
        if let Some(log) = self.log.try_lock() {
            let idle = usize::from(log.spare.is_some()) + log.free.len() + log.retired.len();
            self.stats.idle_segments.store(idle as u64, Relaxed);
        }
        let (segments, used) = {
            let index = self.index.read();
            let segments = index.segments.len() as u64;
            stats.live_bytes = index.live_bytes + index.dedicated_bytes;
            stats.dead_bytes = index.used_bytes - segments * SHARED_START - index.live_bytes;
            stats.shards = index.shards;
            (segments, index.used_bytes)
        };
        let files = segments + self.stats.idle_segments.load(Relaxed);
        let lacking: u64 = self.short_segments.lock().values().sum();
        stats.ahead_bytes = (files * self.options.segment_bytes).saturating_sub(lacking + used);
        if let Some(out) = self.out() {
            (stats.state, stats.reason) = out;
        } else if self.is_full() {
            stats.state = DriveState::Full;
        }
        stats
    }

    /// Checks the index's running sums against its segments.
    #[cfg(test)]
    pub fn assert_sums(&self) {
        let index = self.index.read();
        let segments = index.segments.values();
        let sums = segments.fold((0, 0), |sum, one| (sum.0 + one.used, sum.1 + one.live));
        assert_eq!((index.used_bytes, index.live_bytes), sums);
    }

    /// Closes the files that were kept for reading, and have not been read for a while.
    pub fn close_unused_files(&self) {
        self.files.close_unused(self.disk.now_ms());
    }

    /// Writes a checkpoint and closes the index. After that nothing is written to the drive, since another process may open
    /// it while this value still exists.
    pub fn close(&self) -> Result<()> {
        let flushed = self.check_working().and_then(|()| {
            self.remove_unused_files();
            self.checkpoint()
        });
        let database = self.index.write().close();
        drop(database);
        flushed
    }
}

#[cfg(test)]
mod tests;
