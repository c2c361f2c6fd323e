//! Writes large shards block by block. Such a write is called a stream, and gets a file of its own (a "dedicated segment").
//! At the end, the file is made durable. Then a `Sealed` record in the drive's log makes the shard visible.

use std::io::IoSlice;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use parking_lot::Mutex;
use tokio::sync::OwnedSemaphorePermit;

use super::Core;
use super::files::FileId;
use super::plan::{SealedStream, check_writer};
use crate::disk::File;
use crate::format::checksum::{Masks, SegmentUse};
use crate::format::record::{Header, Kind, block_stride, checksums_len};
use crate::format::segment::{DEDICATED_START, SegmentHeader, SegmentKind};
use crate::limits::{FOLIO_BYTES, MAX_BLOCK_BYTES, MAX_SHARD_BLOCKS, PAGE_BYTES, UNIT_BYTES};
use crate::stats::add;
use crate::types::{Block, Result, ShardKey, StoreError};

/// A shard that is being written, as listings and removals see it.
#[derive(Clone, Copy, Debug)]
pub struct OpenStream {
    pub key: ShardKey,
    pub written_ms: u64,
    pub blocks: u32,
    pub bytes: u64,
    /// The shard was deleted while it was being written: it must not be sealed.
    pub removed: bool,
    /// True while the log record that completes the shard is being committed. Until then, the file must not be removed.
    pub sealing: bool,
    /// The writer was dropped while `sealing` was true. That commit must then remove the file if it fails.
    pub dropped: bool,
}

/// A shard that is being written. Ends with [`Core::end_stream`].
pub struct Stream {
    pub key: ShardKey,
    pub generation: u64,
    pub block_bytes: u32,
    pub id: u64,
    place: SegmentUse,
    written_ms: u64,
    blocks_hint: u32,
    /// The length of the file for which disk space has been reserved.
    reserved_bytes: Mutex<u64>,
    file: Mutex<StreamFile>,
}

#[derive(Default)]
struct StreamFile {
    /// The number from `DirSync::created`, once the file exists.
    created: Option<u64>,
    /// The open file, if the drive's budget of open files has room for it.
    kept: Option<(Arc<dyn File>, OwnedSemaphorePermit)>,
}

/// The leftovers of a finished or aborted shard write. Pass them to `clean_up` on an I/O thread, because closing the file
/// may block.
pub struct EndedStream {
    id: u64,
    file: StreamFile,
    /// True if the log record that completes the shard is still being committed. That commit then keeps or removes the file.
    sealing: bool,
}

impl Core {
    /// Registers a new shard. Does not write to the drive yet.
    pub fn begin_stream(
        &self,
        key: ShardKey,
        generation: u64,
        blocks_hint: Option<u32>,
        block_bytes: usize,
    ) -> Result<Stream> {
        self.check_working()?;
        if block_bytes == 0 || block_bytes > MAX_BLOCK_BYTES {
            return Err(StoreError::Invalid(format!(
                "invalid block size: {block_bytes} bytes"
            )));
        }
        check_writer(generation, self.generation(key.pg))?;
        let blocks_hint = blocks_hint.unwrap_or(1).clamp(1, MAX_SHARD_BLOCKS);
        self.check_room(
            &key,
            block_stride(block_bytes as u32) * u64::from(blocks_hint),
        )?;
        let id = self.next_epoch.fetch_add(1, Relaxed);
        let written_ms = self.disk.now_ms();
        self.streams.lock().insert(
            id,
            OpenStream {
                key,
                written_ms,
                blocks: 0,
                bytes: 0,
                removed: false,
                sealing: false,
                dropped: false,
            },
        );
        let place = self.place(id, self.disk.random());
        Ok(Stream {
            key,
            generation,
            block_bytes: block_bytes as u32,
            id,
            place,
            written_ms,
            blocks_hint,
            reserved_bytes: Mutex::default(),
            file: Mutex::default(),
        })
    }

    /// Writes one block. Blocks can be written in any order and from any thread. They are not durable yet.
    pub fn append(&self, stream: &Stream, number: u32, block: &Block) -> Result<()> {
        self.check_working()?;
        check_block(block, stream.block_bytes as usize)?;
        if number >= MAX_SHARD_BLOCKS {
            return Err(StoreError::Invalid("too many blocks".into()));
        }
        self.make_room(stream, number)?;
        let bytes = self.change_file(stream, "writing a block", |file| {
            write_block(file, stream, number, block)
        })?;
        add(&self.stats.writes, 1);
        add(&self.stats.written_bytes, bytes);
        if let Some(open) = self.streams.lock().get_mut(&stream.id) {
            open.blocks += 1;
            open.bytes += block.data.len() as u64;
        }
        Ok(())
    }

    /// Reserves disk space up to block `number`, and some more ([`Stream::room_for`]).
    ///
    /// The lock is held during the allocation, so that no write extends the file meanwhile. On ZFS, fallocate would cut such
    /// a write off again.
    fn make_room(&self, stream: &Stream, number: u32) -> Result<()> {
        let mut reserved = stream.reserved_bytes.lock();
        let needed = stream.offset_of(number + 1);
        if needed <= *reserved {
            return Ok(());
        }
        let room = stream.room_for(needed);
        self.admit(&stream.key, room - *reserved)?;
        if room > needed {
            self.change_file(stream, "writing a block", |file| allocate(file, room))?;
        }
        *reserved = room;
        Ok(())
    }

    /// Makes the blocks durable. The shard becomes visible with a commit of [`super::Op::Seal`] that contains the returned
    /// value. `blocks` and `bytes` are the totals of the shard.
    pub fn sync_stream(&self, stream: &Stream, blocks: u32, bytes: u64) -> Result<SealedStream> {
        self.check_working()?;
        if blocks == 0 {
            self.change_file(stream, "writing a header", |file| {
                file.write_at(&[IoSlice::new(&stream.file_header())], 0)
            })?;
        }
        self.free_unused_space(stream, blocks, bytes)?;
        let synced = self.stream_file(stream).and_then(|(file, _)| {
            self.timed_sync(file.as_ref())?;
            let number = stream.file.lock().created.unwrap_or(0);
            self.dir.sync(self.disk.as_ref(), number)?;
            Ok(file)
        });
        let file =
            synced.map_err(|error| self.fail_unless_out_of_files("fsync of a shard", &error))?;
        self.check_still_linked(file.as_ref())?;
        Ok(SealedStream {
            key: stream.key,
            id: stream.id,
            salt: stream.place.salt,
            blocks,
            block_bytes: stream.block_bytes,
            bytes,
        })
    }

    /// Truncates the shard's file to its real length. More space may have been allocated in advance than the shard has used.
    fn free_unused_space(&self, stream: &Stream, blocks: u32, bytes: u64) -> Result<()> {
        let Some(last) = blocks.checked_sub(1) else {
            return Ok(());
        };
        let last_bytes = bytes.saturating_sub(u64::from(last) * u64::from(stream.block_bytes));
        let end = stream.offset_of(last)
            + block_data_offset(stream.block_bytes)
            + last_bytes.next_multiple_of(PAGE_BYTES);
        if end >= *stream.reserved_bytes.lock() {
            return Ok(());
        }
        self.change_file(stream, "truncating a shard", |file| file.set_len(end))
    }

    /// Ends a stream, sealed or not. Does not access the drive; [`Self::clean_up`] does the rest.
    pub fn end_stream(&self, stream: &Stream) -> EndedStream {
        let mut streams = self.streams.lock();
        let sealing = match streams.get_mut(&stream.id) {
            Some(open) if open.sealing => {
                open.dropped = true;
                true
            }
            _ => {
                streams.remove(&stream.id);
                false
            }
        };
        EndedStream {
            id: stream.id,
            file: std::mem::take(&mut *stream.file.lock()),
            sealing,
        }
    }

    /// Removes the stream's file if the shard was not sealed.
    pub fn clean_up(&self, ended: EndedStream) {
        if ended.file.created.is_some() && !ended.sealing {
            self.remove_unless_sealed(ended.id);
        }
    }

    /// Call this when the commit that completes a large shard has ended, successfully or not. If the writer was dropped
    /// meanwhile, this cleans up in its place.
    pub(super) fn seal_ended(&self, id: u64) {
        let dropped = {
            let mut streams = self.streams.lock();
            match streams.get_mut(&id) {
                Some(open) if open.dropped => streams.remove(&id).is_some(),
                Some(open) => {
                    open.sealing = false;
                    false
                }
                None => false,
            }
        };
        if dropped {
            self.remove_unless_sealed(id);
        }
    }

    fn remove_unless_sealed(&self, id: u64) {
        let needed = self.holds_dedicated(id);
        if !needed.unwrap_or(true) && self.check_working().is_ok() {
            let path = FileId::Dedicated(id).path();
            if let Err(error) = self.disk.remove(&path) {
                tracing::warn!(%error, path, "cannot remove an aborted shard");
            }
        }
    }

    /// Runs `change` on the stream's file. A file that cannot stay open is synced before it is closed, because the kernel may
    /// forget a failed write-back of a closed file.
    fn change_file<T>(
        &self,
        stream: &Stream,
        what: &str,
        change: impl FnOnce(&dyn File) -> std::io::Result<T>,
    ) -> Result<T> {
        let failed = |error| self.write_failed(what, &error);
        let (file, stays_open) = self.stream_file(stream).map_err(failed)?;
        let changed = change(file.as_ref()).map_err(failed)?;
        if !stays_open {
            self.timed_sync(file.as_ref())
                .map_err(|error| self.fail("fsync of a shard", &error))?;
        }
        Ok(changed)
    }

    /// Opens or creates the stream's file. The flag is true if the file stays open until the stream ends.
    fn stream_file(&self, stream: &Stream) -> std::io::Result<(Arc<dyn File>, bool)> {
        let mut slot = stream.file.lock();
        if let Some((file, _)) = &slot.kept {
            return Ok((file.clone(), true));
        }
        let path = FileId::Dedicated(stream.id).path();
        let mut file = match slot.created {
            Some(_) => self.disk.open(&path)?,
            None => self.disk.create(&path)?,
        };
        if stream.block_bytes as usize >= self.options.direct_bytes {
            file = file.direct().unwrap_or(file);
        }
        slot.kept = self
            .files
            .stream_permit()
            .map(|permit| (file.clone(), permit));
        if slot.created.is_none() {
            slot.created = Some(self.dir.created());
        }
        Ok((file, slot.kept.is_some()))
    }

    pub(super) fn timed_sync(&self, file: &dyn File) -> std::io::Result<()> {
        let start = std::time::Instant::now();
        let result = file.sync();
        self.stats.fsync.record(start.elapsed());
        add(&self.stats.fsyncs, 1);
        result
    }
}

impl Stream {
    /// The page before the first block.
    fn file_header(&self) -> Vec<u8> {
        let header = SegmentHeader {
            kind: SegmentKind::Dedicated,
            place: self.place,
            size: 0,
            created_ms: self.written_ms,
        };
        header.encode()
    }

    /// Where the record of a block begins in the file.
    fn offset_of(&self, block: u32) -> u64 {
        DEDICATED_START + block_stride(self.block_bytes) * u64::from(block)
    }

    /// How long to make the file when it needs `needed` bytes. The result is at most twice that, so a client that announces
    /// much and sends little cannot take much space from others. Within the file, allocations end at multiples of
    /// [`FOLIO_BYTES`].
    fn room_for(&self, needed: u64) -> u64 {
        let (announced, most) = (self.offset_of(self.blocks_hint), needed * 2);
        if (needed..=most).contains(&announced) {
            announced
        } else if most < FOLIO_BYTES {
            announced.clamp(needed, most)
        } else if announced > most {
            most / FOLIO_BYTES * FOLIO_BYTES
        } else {
            needed.next_multiple_of(FOLIO_BYTES)
        }
    }
}

/// Allocates the first `bytes` of a file in advance, and ignores file systems that cannot do that. Direct writes into
/// allocated space can run in parallel, while writes that extend the file run one at a time.
fn allocate(file: &dyn File, bytes: u64) -> std::io::Result<()> {
    match file.allocate(bytes) {
        Err(error) if crate::disk::is_no_space(&error) => Err(error),
        _ => Ok(()),
    }
}

fn write_block(
    file: &dyn File,
    stream: &Stream,
    number: u32,
    block: &Block,
) -> std::io::Result<u64> {
    let offset = stream.offset_of(number);
    let mut header = Header::new(Kind::Block, stream.key);
    header.generation = stream.generation;
    header.written_ms = stream.written_ms;
    header.block = number;
    header.data_len = block.data.len() as u32;
    header.tail_len = checksums_len(block.data.len()) as u32;
    let tail = mask(&stream.place, &stream.key, number, &block.crcs);
    let mut head = Vec::with_capacity(PAGE_BYTES as usize);
    header.encode(&stream.place, offset, &tail, &mut head);
    // Pad the header to the same length for every block, also for a shorter last block. So the data always starts at the
    // same offset within its record.
    let data_offset = block_data_offset(stream.block_bytes);
    head.resize(data_offset as usize, 0);
    let padding = vec![
        0u8;
        (block.data.len() as u64).next_multiple_of(PAGE_BYTES) as usize
            - block.data.len()
    ];
    // The file's header goes with the first block. That saves a write, and the header gets no extent of its own.
    let file_header = match number {
        0 => stream.file_header(),
        _ => Vec::new(),
    };
    file.write_at(
        &[
            IoSlice::new(&file_header),
            IoSlice::new(&head),
            IoSlice::new(&block.data),
            IoSlice::new(&padding),
        ],
        offset - file_header.len() as u64,
    )?;
    Ok(data_offset + (block.data.len() + padding.len()) as u64)
}

/// Offset of the data within a block's record, in a segment with blocks of `block_bytes`.
pub fn block_data_offset(block_bytes: u32) -> u64 {
    block_stride(block_bytes) - u64::from(block_bytes).next_multiple_of(PAGE_BYTES)
}

/// Encodes a block's CRCs for storage. Each is XORed with a mask that depends on the segment, the shard and the block, so
/// that data in the wrong place fails its checksum.
pub fn mask(place: &SegmentUse, key: &ShardKey, block: u32, crcs: &[u32]) -> Vec<u8> {
    let masks = Masks::new(place, key, block);
    crcs.iter()
        .enumerate()
        .flat_map(|(unit, crc)| (crc ^ masks.of(unit)).to_le_bytes())
        .collect()
}

pub fn check_block(block: &Block, max_bytes: usize) -> Result<()> {
    let len = block.data.len();
    if len > max_bytes {
        return Err(StoreError::Invalid(format!(
            "a block of {len} bytes is larger than the allowed {max_bytes}"
        )));
    }
    if block.crcs.len() != len.div_ceil(UNIT_BYTES) {
        return Err(StoreError::Invalid(format!(
            "{} checksums for a block of {len} bytes",
            block.crcs.len()
        )));
    }
    Ok(())
}
