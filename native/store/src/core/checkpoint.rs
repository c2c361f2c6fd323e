//! Background work: writes the index to the drive, so that recovery stays short, and removes unused segment files.

use std::sync::atomic::Ordering::Relaxed;

use super::Core;
use super::files::FileId;
use crate::index::{INDEX_FILE, Index, check_file};
use crate::limits::{CHECKPOINT_PAUSE_FACTOR, FREE_SEGMENTS, RAN_OUT_MS, RECENT_ENTRIES};
use crate::types::{Result, StoreError};

/// The back-off after a checkpoint of the index has failed on a full drive. From `since_ms` on, no checkpoint starts for
/// `ms`.
#[derive(Default)]
pub struct Pause {
    since_ms: u64,
    ms: u64,
}

impl Core {
    /// Whether the index has so many changes in memory that they should be written to the drive now (a checkpoint).
    pub fn wants_checkpoint(&self) -> bool {
        self.index.read().pending() >= RECENT_ENTRIES
    }

    pub fn has_changes(&self) -> bool {
        self.index.read().pending() > 0
    }

    /// Writes the changes of the index to the drive. They are durable when this returns.
    pub fn checkpoint(&self) -> Result<()> {
        self.checkpoint_alone(&mut self.checkpointing.lock())
    }

    /// Like [`Self::checkpoint`], but does nothing while another thread writes a checkpoint or verifies the index. That can
    /// take minutes, and the calling thread must stay free to prepare segment files for new writes.
    pub fn checkpoint_unless_busy(&self) -> Result<()> {
        let alone = self.checkpointing.try_lock();
        alone.map_or(Ok(()), |mut pause| self.checkpoint_alone(&mut pause))
    }

    fn checkpoint_alone(&self, pause: &mut Pause) -> Result<()> {
        self.check_working()?;
        let begun_ms = self.disk.now_ms();
        if begun_ms.abs_diff(pause.since_ms) < pause.ms {
            return Err(StoreError::Full);
        }
        let written = self.write_checkpoint();
        if matches!(written, Err(StoreError::Full)) {
            tracing::warn!("not enough space on the drive to write its index");
            self.space_ran_out();
            let now_ms = self.disk.now_ms();
            let took_ms = now_ms.saturating_sub(begun_ms);
            *pause = Pause {
                since_ms: now_ms,
                ms: RAN_OUT_MS.max(took_ms * CHECKPOINT_PAUSE_FACTOR),
            };
        }
        written
    }

    fn write_checkpoint(&self) -> Result<()> {
        if self.index.read().read_only {
            self.reopen_index()?;
        }
        let checkpoint = self.index.write().begin_checkpoint();
        let error = match checkpoint.write() {
            Ok(table) => {
                self.index.write().end_checkpoint(&checkpoint, table);
                self.measure_index();
                return Ok(());
            }
            Err(error) => error,
        };
        self.index.write().abandon_checkpoint(checkpoint);
        if !matches!(error, StoreError::Full) {
            // Take the drive out of use. After a failed fsync, some written bytes may be lost. A later fsync could succeed
            // anyway, and the index file would then be damaged without any sign of it.
            return Err(self.index_failed(error));
        }
        self.reopen_index()?;
        Err(error)
    }

    /// Notes the size of the index file, so that the statistics need not access the drive.
    pub fn measure_index(&self) {
        let file = self.index.read().file.clone();
        match file.len() {
            Ok(bytes) => self.stats.index_bytes.store(bytes, Relaxed),
            Err(error) => tracing::debug!(%error, "cannot measure the index file"),
        }
    }

    /// Reopens the index file, which reads all of it. This is needed after a write error, because redb (the index's
    /// database) then refuses all work. Nothing is lost, because the log still has every change. Fails with Full if the
    /// drive is too full to open the file for writing.
    fn reopen_index(&self) -> Result<()> {
        let file = self.disk.open(INDEX_FILE).map_err(StoreError::from);
        let fresh = file
            .and_then(|file| Index::open(file, self.options.index_cache_bytes))
            .map_err(|error| self.index_failed(error))?;
        let read_only = fresh.read_only;
        let old = self.index.write().continue_with(fresh);
        drop(old);
        if read_only {
            return Err(StoreError::Full);
        }
        Ok(())
    }

    /// Verifies the whole index on the drive. Other work continues meanwhile, except checkpoints.
    pub fn check_index_file(&self) -> Result<()> {
        let _quiet = self.checkpointing.lock();
        self.check_working()?;
        let (file, checkpoints) = {
            let index = self.index.read();
            (index.file.clone(), index.checkpoints)
        };
        self.index_answer(check_file(file, checkpoints))
    }

    /// Handles an error of the index. An unreadable index can be rebuilt. After a failed write or fsync the drive stays out
    /// of use.
    pub(super) fn index_failed(&self, error: StoreError) -> StoreError {
        match error {
            StoreError::Index(why) => self.index_lost(&why),
            StoreError::Io(error) => self.fail("index", &error),
            error => self.fail("index", &std::io::Error::other(error)),
        }
    }

    /// Removes the segment files of deleted shards, and free segments beyond the number to keep.
    pub fn remove_unused_files(&self) {
        if self.check_working().is_err() {
            return;
        }
        let unlinks = std::mem::take(&mut self.index.write().unlinks);
        // Keep one free segment file even if space is short. Deletions are written to the log too, so they need a segment
        // even when the file system is completely full.
        let kept = if self.is_short_of_space() {
            1
        } else {
            FREE_SEGMENTS
        };
        let surplus = {
            let free = &mut self.log.lock().free;
            free.split_off(free.len().min(kept))
        };
        for slot in &surplus {
            self.short_segments.lock().remove(slot);
        }
        let surplus = surplus.into_iter().map(FileId::Shared);
        for file in unlinks.into_iter().map(FileId::Dedicated).chain(surplus) {
            match self.disk.remove(&file.path()) {
                Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                    tracing::warn!(%error, path = file.path(), "cannot remove a segment");
                }
                _ => {}
            }
            // Close the cached handle only after the file is removed. Otherwise a reader could reopen the file in between,
            // and the open handle would keep its space in use.
            self.files.forget(file);
        }
    }
}
