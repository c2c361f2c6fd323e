//! Reads shards and verifies every byte.

use std::io;

use anvil_codec::crc::crc32c;
use bytes::Bytes;

use super::Core;
use super::files::FileId;
use super::stream::block_data_offset;
use crate::buffers::{self, Buffer};
use crate::disk::{File, read_exact_at};
use crate::format::checksum::{Masks, SegmentUse};
use crate::format::record::{HEADER_BYTES, Header, Kind, block_stride, checksums_len};
use crate::format::segment::DEDICATED_START;
use crate::index::entry::Entry;
use crate::limits::UNIT_BYTES;
use crate::stats::add;
use crate::types::{DamageReason, Result, ShardKey, StoreError};

/// If the requested range starts within this distance of its record's header, one system call reads both.
const READ_THROUGH_BYTES: u64 = 64 * 1024;

/// Position of a block on the drive.
struct BlockLocation {
    file: FileId,
    place: SegmentUse,
    offset: u64,
    data_offset: u64,
    kind: Kind,
}

/// The first bytes of a read, which the page cache had. With them, the read from the disk need not copy them again. Only
/// the files of large shards have this, because their bytes never change.
pub struct CachedPrefix {
    file: FileId,
    /// The offset and the length of the whole read.
    range: (u64, usize),
    buffer: Buffer,
    filled: usize,
}

/// The result of [`Core::read_cached`].
pub enum Cached {
    All(Bytes),
    Missed(Option<CachedPrefix>),
}

/// Where a read may take its bytes from.
enum Access {
    CacheOnly,
    Disk(Option<CachedPrefix>),
}

/// Why a read failed.
enum ReadFailure {
    Damaged(DamageReason),
    /// The caller wanted only cached data, and the bytes are not in the page cache.
    NotCached(Option<CachedPrefix>),
    /// The position holds a valid record of another shard.
    OtherRecord,
    /// Too many files are open. The shard may be intact.
    OutOfFiles(std::io::Error),
}

/// Offsets and lengths of a record, for tests that damage it.
#[cfg(test)]
pub struct RecordSite {
    pub path: String,
    pub dedicated: bool,
    pub header: (u64, u64),
    pub data: (u64, u64),
}

impl Core {
    /// Reads and verifies bytes `[offset, offset + len)` of one block. If `generation` is higher than the one that the drive
    /// knows for the placement group, the caller must first commit it with [`super::Op::Generation`].
    pub fn read(
        &self,
        key: &ShardKey,
        generation: u64,
        block: u32,
        offset: u32,
        len: u32,
    ) -> Result<Bytes> {
        self.read_rest(key, generation, block, offset, len, None)
    }

    /// Like `read`, after `read_cached` has missed.
    pub fn read_rest(
        &self,
        key: &ShardKey,
        generation: u64,
        block: u32,
        offset: u32,
        len: u32,
        prefix: Option<CachedPrefix>,
    ) -> Result<Bytes> {
        match self.try_read(key, generation, block, offset, len, Access::Disk(prefix))? {
            Cached::All(bytes) => Ok(bytes),
            Cached::Missed(_) => unreachable!("a read that waits gives all or an error"),
        }
    }

    /// Like `read`, but gives up if the shard's bytes are not all in the page cache. Looking the shard up in the index,
    /// and opening its file, may still wait for the disk.
    pub fn read_cached(
        &self,
        key: &ShardKey,
        generation: u64,
        block: u32,
        offset: u32,
        len: u32,
    ) -> Result<Cached> {
        self.try_read(key, generation, block, offset, len, Access::CacheOnly)
    }

    fn try_read(
        &self,
        key: &ShardKey,
        generation: u64,
        block: u32,
        offset: u32,
        len: u32,
        mut access: Access,
    ) -> Result<Cached> {
        loop {
            let current = self.generation(key.pg);
            if generation < current {
                return Err(StoreError::StaleGeneration { current });
            }
            let entry = self.lookup(key)?.ok_or(StoreError::NotFound)?;
            // Compaction may have moved the shard and freed its segment since the lookup. The read then fails, and the check
            // below finds the new entry and retries.
            let (site, _pin) = {
                let index = self.index.read();
                let salt = index
                    .segments
                    .get(&entry.log.epoch)
                    .map(|shared| (shared.salt, shared.slot));
                (
                    self.site(&entry, block, salt),
                    self.files.pin(entry.log.epoch),
                )
            };
            let end = u64::from(offset) + u64::from(len);
            if block >= entry.blocks || end > u64::from(entry.block_len(block)) {
                return Err(StoreError::Invalid(format!(
                    "bytes {offset}..{end} of block {block} of a shard of {} blocks",
                    entry.blocks
                )));
            }
            let result = match site {
                Some(site) => {
                    self.read_site(key, &entry, block, &site, offset..offset + len, &mut access)
                }
                None => Err(ReadFailure::Damaged(DamageReason::Missing)),
            };
            match result {
                Ok(bytes) => {
                    add(&self.stats.reads, 1);
                    add(&self.stats.read_bytes, u64::from(len));
                    return Ok(Cached::All(bytes));
                }
                Err(ReadFailure::NotCached(prefix)) => return Ok(Cached::Missed(prefix)),
                Err(ReadFailure::OutOfFiles(error)) => return Err(error.into()),
                // The shard was moved, replaced or removed meanwhile, so this is no damage.
                Err(_) if self.lookup(key)? != Some(entry) => {}
                // A header's checksum covers its position, so this record is where it belongs. Therefore the index entry is
                // wrong.
                Err(ReadFailure::OtherRecord) => {
                    return Err(self.index_lost("an entry names the record of another shard"));
                }
                Err(ReadFailure::Damaged(reason)) => {
                    let counter = if reason == DamageReason::Io {
                        &self.stats.io_errors
                    } else {
                        &self.stats.crc_errors
                    };
                    add(counter, 1);
                    return Err(StoreError::Corrupt {
                        key: *key,
                        block,
                        reason,
                    });
                }
            }
        }
    }

    #[cfg(test)]
    pub fn entry_of(&self, key: &ShardKey) -> Option<Entry> {
        self.index
            .read()
            .lookup(key)
            .expect("the index is readable")
    }

    /// Position of the record with the first block.
    #[cfg(test)]
    pub fn data_of(&self, key: &ShardKey) -> Option<RecordSite> {
        let entry = self.entry_of(key)?;
        let salt = self
            .index
            .read()
            .segments
            .get(&entry.log.epoch)
            .map(|shared| (shared.salt, shared.slot));
        let site = self.site(&entry, 0, salt)?;
        let len = entry.block_len(0);
        Some(RecordSite {
            path: site.file.path(),
            dedicated: entry.dedicated.is_some(),
            header: (
                site.offset,
                (HEADER_BYTES + checksums_len(len as usize)) as u64,
            ),
            data: (site.offset + site.data_offset, u64::from(len)),
        })
    }

    fn site(&self, entry: &Entry, block: u32, shared: Option<(u64, u64)>) -> Option<BlockLocation> {
        if let Some(dedicated) = entry.dedicated {
            return Some(BlockLocation {
                file: FileId::Dedicated(dedicated.id),
                place: self.place(dedicated.id, dedicated.salt),
                offset: DEDICATED_START + block_stride(entry.block_bytes) * u64::from(block),
                data_offset: block_data_offset(entry.block_bytes),
                kind: Kind::Block,
            });
        }
        let (salt, slot) = shared?;
        let mut header = Header::new(
            Kind::Shard,
            ShardKey {
                bucket: 0,
                blob: [0; 16],
                pg: 0,
                index: 0,
            },
        );
        header.tail_len = checksums_len(entry.bytes as usize) as u32;
        Some(BlockLocation {
            file: FileId::Shared(slot),
            place: self.place(entry.log.epoch, salt),
            offset: u64::from(entry.log.offset),
            data_offset: header.data_offset(),
            kind: Kind::Shard,
        })
    }

    fn read_site(
        &self,
        key: &ShardKey,
        entry: &Entry,
        block: u32,
        site: &BlockLocation,
        range: std::ops::Range<u32>,
        access: &mut Access,
    ) -> Result<Bytes, ReadFailure> {
        let (offset, len) = (range.start, range.end - range.start);
        let file =
            self.files.file(site.file).map_err(|error| {
                match crate::disk::is_out_of_files(&error) {
                    true => ReadFailure::OutOfFiles(error),
                    false => ReadFailure::Damaged(damage_of(&error)),
                }
            })?;
        let block_len = entry.block_len(block) as usize;
        let head_len = HEADER_BYTES + checksums_len(block_len);
        let first = offset as usize / UNIT_BYTES;
        let from = first * UNIT_BYTES;
        let to = (offset as usize + len as usize)
            .next_multiple_of(UNIT_BYTES)
            .min(block_len)
            .max(from);
        let mut fill =
            |bytes: usize, at: u64| self.fill(file.as_ref(), site.file, (at, bytes), access);

        let data_at = site.data_offset as usize;
        let (head, data) = if from as u64 <= READ_THROUGH_BYTES {
            // Linux reads ahead at once only if a read begins at the start of a file. So a read of the whole first block
            // includes the file's header.
            let begins_download = block == 0 && entry.blocks > 1 && len as usize == block_len;
            let before = if begins_download { site.offset } else { 0 };
            let buffer = fill(before as usize + data_at + to, site.offset - before)?;
            let buffer = buffer.slice(before as usize..);
            (buffer.slice(..head_len), buffer.slice(data_at + from..))
        } else {
            let at = site.offset + site.data_offset + from as u64;
            (fill(head_len, site.offset)?, fill(to - from, at)?)
        };

        let (header, crcs) = Header::decode(&site.place, site.offset, &head)
            .ok_or(ReadFailure::Damaged(DamageReason::Crc))?;
        if header.kind != site.kind
            || header.key != *key
            || header.block != block
            || header.data_len as usize != block_len
        {
            return Err(ReadFailure::OtherRecord);
        }
        let wanted = &crcs[first * 4..];
        if !units_match(&Masks::new(&site.place, key, block), first, &data, wanted) {
            return Err(ReadFailure::Damaged(DamageReason::Crc));
        }
        let start = offset as usize - from;
        Ok(data.slice(start..start + len as usize))
    }

    /// Reads a range of a file, which is given as offset and length.
    fn fill(
        &self,
        file: &dyn File,
        id: FileId,
        range: (u64, usize),
        access: &mut Access,
    ) -> Result<Bytes, ReadFailure> {
        let (at, bytes) = range;
        let damaged = |error| ReadFailure::Damaged(damage_of(&error));
        let new_buffer = || self.options.buffers.take(buffers::size(bytes));
        let Access::Disk(prefix) = access else {
            let mut buffer = new_buffer();
            let filled = file
                .read_cached_at(&mut buffer[..bytes], at)
                .map_err(damaged)?;
            if filled == bytes {
                return Ok(buffer.into_bytes(bytes));
            }
            let prefix = CachedPrefix {
                file: id,
                range,
                buffer,
                filled,
            };
            let is_kept = filled > 0 && matches!(id, FileId::Dedicated(_));
            return Err(ReadFailure::NotCached(is_kept.then_some(prefix)));
        };
        let prefix = prefix.take_if(|prefix| (prefix.file, prefix.range) == (id, range));
        let (mut buffer, filled) = prefix.map_or_else(
            || (new_buffer(), 0),
            |prefix| (prefix.buffer, prefix.filled),
        );
        read_exact_at(file, &mut buffer[filled..bytes], at + filled as u64).map_err(damaged)?;
        Ok(buffer.into_bytes(bytes))
    }
}

/// Whether `data` matches its stored checksums. There is one checksum for each unit of 32 KiB. `data` and `crcs` both begin
/// at unit number `first` of the block.
pub fn units_match(masks: &Masks, first: usize, data: &[u8], crcs: &[u8]) -> bool {
    let units = data.chunks(UNIT_BYTES).enumerate();
    crcs.len() >= checksums_len(data.len())
        && units.zip(crcs.chunks_exact(4)).all(|((at, unit), stored)| {
            let stored = u32::from_le_bytes(stored.try_into().expect("four bytes"));
            crc32c(unit) ^ masks.of(first + at) == stored
        })
}

fn damage_of(error: &io::Error) -> DamageReason {
    match error.kind() {
        io::ErrorKind::NotFound | io::ErrorKind::UnexpectedEof => DamageReason::Missing,
        _ => DamageReason::Io,
    }
}
