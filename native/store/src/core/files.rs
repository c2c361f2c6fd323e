//! Segment files: their names, the open ones, and those that are being read.

use std::collections::HashMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::disk::{Disk, File};
use crate::limits::{CACHED_FILES, FILE_IDLE_MS};

pub const SEGMENTS_DIR: &str = "segments";

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum FileId {
    /// A segment of the log, which holds many shards. The number is the file's "slot". When the file is reused, it keeps its
    /// slot and gets a new id (epoch).
    Shared(u64),
    /// A file that holds the blocks of one large shard. The number is its id, which is never reused.
    Dedicated(u64),
}

impl FileId {
    pub fn path(self) -> String {
        match self {
            Self::Shared(slot) => format!("{SEGMENTS_DIR}/s-{slot:08x}.seg"),
            Self::Dedicated(id) => format!("{SEGMENTS_DIR}/d-{id:016x}.seg"),
        }
    }

    pub fn parse(name: &str) -> Option<Self> {
        let number = |text: &str| u64::from_str_radix(text, 16).ok();
        let stem = name.strip_suffix(".seg")?;
        match stem.split_at_checked(2)? {
            ("s-", slot) => number(slot).map(Self::Shared),
            ("d-", id) => number(id).map(Self::Dedicated),
            _ => None,
        }
    }
}

/// An open file and the time of its last use.
type Open = (Arc<dyn File>, u64);

/// Caches open segment files, and closes the least recently used one when there are too many. It also counts the running
/// reads of each segment (`pins`), so that a segment is not reused while it is being read.
pub struct Files {
    disk: Arc<dyn Disk>,
    open: Mutex<HashMap<FileId, Open>>,
    max_cached: usize,
    /// One permit for each unfinished shard that may keep its file open.
    stream_permits: Arc<Semaphore>,
    clock: AtomicU64,
    /// When unused files were last closed: in milliseconds, and by `clock`.
    swept: Mutex<(u64, u64)>,
    pins: Mutex<HashMap<u64, u32>>,
}

impl Files {
    /// The cache gets at most half of `open_files`, and unfinished shards get the rest.
    pub fn new(disk: Arc<dyn Disk>, open_files: usize) -> Self {
        let max_cached = (open_files / 2).clamp(1, CACHED_FILES);
        let streams = open_files.saturating_sub(max_cached);
        Self {
            disk,
            open: Mutex::default(),
            max_cached,
            stream_permits: Arc::new(Semaphore::new(streams.min(Semaphore::MAX_PERMITS))),
            clock: AtomicU64::new(0),
            swept: Mutex::default(),
            pins: Mutex::default(),
        }
    }

    pub fn file(&self, id: FileId) -> io::Result<Arc<dyn File>> {
        let now = self.clock.fetch_add(1, Relaxed);
        if let Some((file, used)) = self.open.lock().get_mut(&id) {
            *used = now;
            return Ok(file.clone());
        }
        let file = self.disk.open(&id.path())?;
        let mut open = self.open.lock();
        if open.len() >= self.max_cached {
            let oldest = open
                .iter()
                .min_by_key(|(_, (_, used))| *used)
                .map(|(id, _)| *id);
            oldest.and_then(|id| open.remove(&id));
        }
        open.insert(id, (file.clone(), now));
        Ok(file)
    }

    /// Every [`FILE_IDLE_MS`], closes the files that have not been used since the last time.
    pub fn close_unused(&self, now_ms: u64) {
        let since = {
            let mut swept = self.swept.lock();
            if now_ms.abs_diff(swept.0) < FILE_IDLE_MS {
                return;
            }
            std::mem::replace(&mut *swept, (now_ms, self.clock.load(Relaxed))).1
        };
        let mut open = self.open.lock();
        let unused: Vec<_> = open.extract_if(|_, (_, used)| *used < since).collect();
        // Closing a file may wait for the disk, so release the lock first.
        drop(open);
        drop(unused);
    }

    /// Allows one unfinished shard to keep its file open. Returns `None` if too many do so already.
    pub fn stream_permit(&self) -> Option<OwnedSemaphorePermit> {
        self.stream_permits.clone().try_acquire_owned().ok()
    }

    pub fn forget(&self, id: FileId) {
        self.open.lock().remove(&id);
    }

    /// Keeps a segment file from being reused until the returned value is dropped. Call it while the index still lists the
    /// segment.
    pub fn pin(&self, epoch: u64) -> Pin<'_> {
        *self.pins.lock().entry(epoch).or_default() += 1;
        Pin { files: self, epoch }
    }

    pub fn is_pinned(&self, epoch: u64) -> bool {
        self.pins.lock().contains_key(&epoch)
    }
}

pub struct Pin<'a> {
    files: &'a Files,
    epoch: u64,
}

impl Drop for Pin<'_> {
    fn drop(&mut self) {
        let mut pins = self.files.pins.lock();
        match pins.get_mut(&self.epoch) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(pins.remove(&self.epoch)),
        }
    }
}

/// Makes the names of new files durable. One fsync of the folder covers all files that were created before it.
#[derive(Default)]
pub struct DirSync {
    created: AtomicU64,
    synced: Mutex<u64>,
}

impl DirSync {
    /// Registers a new file. Its name is durable after `sync` with the returned number.
    pub fn created(&self) -> u64 {
        self.created.fetch_add(1, Relaxed) + 1
    }

    pub fn sync(&self, disk: &dyn Disk, number: u64) -> io::Result<()> {
        let mut synced = self.synced.lock();
        if *synced < number {
            let upto = self.created.load(Relaxed);
            disk.sync_dir(SEGMENTS_DIR)?;
            *synced = upto;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::sim::SimDisk;

    #[test]
    fn only_files_that_nobody_reads_are_closed() {
        let disk = Arc::new(SimDisk::new(1));
        let [read, unread] = [FileId::Shared(1), FileId::Dedicated(2)];
        let files = Files::new(disk.clone(), 100);
        for id in [read, unread] {
            disk.create(&id.path()).expect("created");
            files.file(id).expect("opened");
        }
        let open_after = |now_ms| {
            files.close_unused(now_ms);
            [read, unread].map(|id| files.open.lock().contains_key(&id))
        };
        assert_eq!(open_after(FILE_IDLE_MS), [true, true]);
        files.file(read).expect("open");
        assert_eq!(open_after(2 * FILE_IDLE_MS - 1), [true, true]);
        assert_eq!(open_after(2 * FILE_IDLE_MS), [true, false]);
        assert_eq!(open_after(3 * FILE_IDLE_MS), [false, false]);
    }
}
