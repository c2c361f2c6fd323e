//! Manages the files of the drive's log (the "shared segments"): the one that is being written, the one that is prepared to
//! follow it, and free ones that can be reused.

use std::io::IoSlice;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use super::Core;
use super::files::FileId;
use crate::buffers::HUGE_PAGE_BYTES;
use crate::disk::{File, is_no_space};
use crate::format::checksum::SegmentUse;
use crate::format::segment::{SHARED_START, SegmentHeader, SegmentKind};
use crate::index::SharedSegment;
use crate::limits::{CACHED_BYTES_PER_SECOND, COMMIT_ZEROING_MS, PAGE_BYTES, ZEROED_BELOW_BYTES};
use crate::types::{Result, ShardKey, StoreError};

/// The state that commits need to write to the log.
#[derive(Default)]
pub struct Log {
    pub active: Option<Active>,
    /// A segment that was prepared in advance. It takes over when the active segment is full.
    pub spare: Option<Active>,
    /// The file numbers (slots) of segments that can be reused.
    pub free: Vec<u64>,
    /// Segments that were freed but cannot be reused yet, because a read may still be running. Each is (epoch, file number).
    pub retired: Vec<(u64, u64)>,
    pub next_slot: u64,
    pub next_lsn: u64,
    /// Moving average of the batch size.
    pub mean_batch_bytes: u64,
    /// The current second (since 1970), and how many bytes of small shards were offered to the page cache in that second.
    cached: (u64, u64),
}

impl Log {
    /// Whether a batch of small shards may be written through the page cache. Returns false once the bytes of this second
    /// exceed the limit. The batch is then written with direct I/O.
    pub fn may_cache(&mut self, bytes: u64, now_ms: u64) -> bool {
        let second = now_ms / 1000;
        let before = if self.cached.0 == second {
            self.cached.1
        } else {
            0
        };
        self.cached = (second, before + bytes);
        before < CACHED_BYTES_PER_SECOND
    }
}

#[derive(Clone)]
pub struct Active {
    pub place: SegmentUse,
    pub slot: u64,
    pub file: Arc<dyn File>,
    /// A second handle of the file, for direct I/O. It is `None` until the first direct write opens it.
    pub direct: Option<Arc<dyn File>>,
    /// Offset of the next batch.
    pub tail: u64,
    pub size: u64,
}

impl Active {
    /// The handle for direct writes. `None` if the file system refuses them.
    pub fn direct(&mut self) -> Option<Arc<dyn File>> {
        if self.direct.is_none() {
            self.direct = self.file.direct();
        }
        self.direct.clone()
    }
}

impl Core {
    /// Prepares the next segment in advance. Called in the background.
    pub fn prepare_spare(&self) -> Result<()> {
        self.check_working()?;
        let needed = {
            let log = self.log.lock();
            // Do not use the drive's reserved space for a spare segment. That space is kept for deletions and compaction,
            // which create a segment only when they need it.
            let room = !log.free.is_empty() || self.has_room_for(self.next_size(&log));
            room && log.spare.is_none()
                && log
                    .active
                    .as_ref()
                    .is_none_or(|active| active.tail >= active.size / 4)
        };
        if !needed {
            return Ok(());
        }
        // Prepare the file without the log's lock, because filling it with zeros takes long. If a commit needs a new segment
        // meanwhile, it creates its own, and this one goes to the list of free segments.
        let ((slot, known), size, zeroing_ms) = {
            let mut log = self.log.lock();
            (
                self.take_slot(&mut log),
                self.next_size(&log),
                self.zeroing_ms(&log, u64::MAX),
            )
        };
        match self.format_segment(slot, known, size, zeroing_ms) {
            Ok(spare) => {
                let mut log = self.log.lock();
                let newest = log.active.as_ref().map_or(0, |active| active.place.epoch);
                if log.spare.is_none() && newest < spare.place.epoch {
                    log.spare = Some(spare);
                } else {
                    log.free.push(slot);
                }
                Ok(())
            }
            Err(error) => {
                self.log.lock().free.extend(known.then_some(slot));
                Err(error)
            }
        }
    }

    /// Switches the log to a new segment file. `shard` is set if the segment is needed to store that shard. A new file must
    /// then not use the drive's reserved space.
    pub(super) fn roll(&self, log: &mut Log, shard: Option<&ShardKey>) -> Result<()> {
        self.release_retired(log);
        let size = self.next_size(log);
        if let Some(key) = shard
            && log.spare.is_none()
            && log.free.is_empty()
        {
            self.admit(key, size)?;
        }
        log.active = None;
        let next = match log.spare.take() {
            Some(spare) => spare,
            None => {
                let (slot, known) = self.take_slot(log);
                let zeroing_ms = self.zeroing_ms(log, COMMIT_ZEROING_MS);
                self.format_segment(slot, known, size, zeroing_ms)
                    .inspect_err(|_| log.free.extend(known.then_some(slot)))?
            }
        };
        let shared = SharedSegment {
            slot: next.slot,
            salt: next.place.salt,
            used: SHARED_START,
            ..SharedSegment::default()
        };
        {
            let mut index = self.index.write();
            index.add_segment(next.place.epoch, shared);
            index.active = next.place.epoch;
        }
        log.active = Some(next);
        Ok(())
    }

    /// The size of the next segment: twice that of the active one, within the limits.
    fn next_size(&self, log: &Log) -> u64 {
        let last = log.active.as_ref().map_or(0, |active| active.size);
        (2 * last)
            .next_power_of_two()
            .clamp(self.least_size(), self.options.segment_bytes)
    }

    fn least_size(&self) -> u64 {
        self.options
            .first_segment_bytes
            .min(self.options.segment_bytes)
    }

    fn has_room_for(&self, bytes: u64) -> bool {
        self.known_space().free >= self.options.reserve_bytes.saturating_add(bytes)
    }

    /// Records the length of a file of the log, for the statistics.
    pub(super) fn note_length(&self, slot: u64, len: u64) {
        let mut short = self.short_segments.lock();
        match self.options.segment_bytes.saturating_sub(len) {
            0 => short.remove(&slot),
            lacking => short.insert(slot, lacking),
        };
    }

    /// Chooses the file number (slot) for a new segment. The flag is true if a free file with this number already exists.
    fn take_slot(&self, log: &mut Log) -> (u64, bool) {
        if let Some(slot) = log.free.pop() {
            return (slot, true);
        }
        log.next_slot += 1;
        (log.next_slot - 1, false)
    }

    /// How long to fill a new file with zeros: `most_ms`, or not at all. With small batches an fdatasync then takes half the
    /// time. With large batches zeroing costs more than it saves.
    fn zeroing_ms(&self, log: &Log, most_ms: u64) -> u64 {
        let small_bytes = ZEROED_BELOW_BYTES.min(self.options.segment_bytes / 16);
        if log.mean_batch_bytes < small_bytes {
            most_ms
        } else {
            0
        }
    }

    /// Prepares a file as a new segment of the log, by durably writing a header with a new id (epoch). `known` is true if
    /// the file already exists. Otherwise it is first created, its space is allocated, and it is filled with zeros for up
    /// to `zeroing_ms`.
    fn format_segment(&self, slot: u64, known: bool, size: u64, zeroing_ms: u64) -> Result<Active> {
        let id = FileId::Shared(slot);
        let made = self.try_format_segment(id, known, size, zeroing_ms);
        made.map(|(header, file)| {
            self.note_length(slot, header.size);
            Active {
                place: header.place,
                slot,
                file,
                direct: None,
                tail: SHARED_START,
                size: header.size,
            }
        })
        .map_err(|error| {
            if !known {
                self.files.forget(id);
                let _ = self.disk.remove(&id.path());
            }
            self.write_failed("preparing a segment", &error)
        })
    }

    fn try_format_segment(
        &self,
        id: FileId,
        known: bool,
        mut size: u64,
        mut zeroing_ms: u64,
    ) -> std::io::Result<(SegmentHeader, Arc<dyn File>)> {
        let file = if known {
            self.files.file(id)?
        } else {
            self.disk.create(&id.path())?
        };
        let mut len = file.len()?;
        // Use all of a file that exists. Do not make it longer on a full drive, because deletions depend on it there.
        if known && (len > size || !self.has_room_for(size)) {
            size = (len - len % PAGE_BYTES).clamp(self.least_size(), self.options.segment_bytes);
        }
        if len < size {
            match file.allocate(size) {
                Ok(()) if zeroing_ms == 0 => len = size,
                Ok(()) => {}
                Err(error) if is_no_space(&error) => return Err(error),
                // On this file system, only the zeros give the file its size.
                Err(_) => zeroing_ms = u64::MAX,
            }
        }
        // Take the zeros from the buffer pool, whose buffers are page-aligned. A direct write would have to copy other
        // memory. A huge page is contiguous, so the kernel need not split a write of it into small requests.
        let mut zeros = self.options.buffers.take(HUGE_PAGE_BYTES);
        zeros.fill(0);
        let direct =
            (len < size && len.is_multiple_of(PAGE_BYTES) && size.is_multiple_of(PAGE_BYTES))
                .then(|| file.direct())
                .flatten();
        let zeroing = direct.as_ref().unwrap_or(&file);
        let started_ms = self.disk.now_ms();
        while len < size && self.disk.now_ms().abs_diff(started_ms) < zeroing_ms {
            let part = (size - len).min(zeros.len() as u64);
            zeroing.write_at(&[IoSlice::new(&zeros[..part as usize])], len)?;
            len += part;
        }
        let place = self.place(self.next_epoch.fetch_add(1, Relaxed), self.disk.random());
        let header = SegmentHeader {
            kind: SegmentKind::Shared,
            place,
            size,
            created_ms: self.disk.now_ms(),
        };
        self.write_segment_header(file.as_ref(), &header)?;
        if !known {
            self.disk.sync_dir(super::SEGMENTS_DIR)?;
        }
        Ok((header, file))
    }

    /// Writes a segment's header twice, to the first two pages of its file. Both copies are durable when this returns.
    pub(super) fn write_segment_header(
        &self,
        file: &dyn File,
        header: &SegmentHeader,
    ) -> std::io::Result<()> {
        let page = header.encode();
        file.write_at(&[IoSlice::new(&page), IoSlice::new(&page)], 0)?;
        self.timed_sync(file)
    }

    /// Durably marks a segment as free. Its file is reused once no read is running on it. Call this only after a checkpoint,
    /// so that the index file no longer points into the segment.
    pub(super) fn free_segment(&self, epoch: u64) -> Result<u64> {
        let Some(shared) = self.index.read().segments.get(&epoch).cloned() else {
            return Ok(0);
        };
        let lacking = self.short_segments.lock().get(&shared.slot).copied();
        let size = self.options.segment_bytes - lacking.unwrap_or(0);
        let freed = || -> std::io::Result<()> {
            let file = self.files.file(FileId::Shared(shared.slot))?;
            let header = SegmentHeader {
                kind: SegmentKind::Free,
                place: self.place(epoch, shared.salt),
                size,
                created_ms: self.disk.now_ms(),
            };
            self.write_segment_header(file.as_ref(), &header)
        };
        match freed() {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
                // The file is missing, so there is nothing to reuse.
                self.short_segments.lock().remove(&shared.slot);
                self.index.write().remove_segment(epoch);
                return Ok(0);
            }
            freed => freed.map_err(|error| self.write_failed("freeing a segment", &error))?,
        }
        self.index.write().remove_segment(epoch);
        let mut log = self.log.lock();
        log.retired.push((epoch, shared.slot));
        self.release_retired(&mut log);
        Ok(size)
    }

    /// Moves freed segments to the list of reusable ones, if no read is running on them any more.
    pub(super) fn release_retired(&self, log: &mut Log) {
        let (pinned, idle): (Vec<_>, Vec<_>) = std::mem::take(&mut log.retired)
            .into_iter()
            .partition(|(epoch, _)| self.files.is_pinned(*epoch));
        log.retired = pinned;
        log.free.extend(idle.into_iter().map(|(_, slot)| slot));
    }

    /// Truncates the active segment after a write that found no space, so that nothing of that write stays.
    pub(super) fn cut_active(&self, log: &mut Log) -> Result<(), StoreError> {
        let Some(active) = log.active.take() else {
            return Ok(());
        };
        self.note_length(active.slot, active.tail);
        active
            .file
            .set_len(active.tail)
            .and_then(|()| active.file.sync())
            .map_err(|error| self.fail("truncating a segment", &error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_second_has_its_share_of_the_page_cache() {
        let mut log = Log::default();
        let half = CACHED_BYTES_PER_SECOND / 2;
        let cached = [1000, 1400, 1800, 1999, 2000].map(|now_ms| log.may_cache(half, now_ms));
        assert_eq!(cached, [true, true, false, false, true]);
    }
}
