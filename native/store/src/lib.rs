//! The store of one drive: a folder that holds shards of blobs. What it has acknowledged survives any crash.
//!
//! [`DriveStore`] is the store with its threads. [`core::Core`] is the same without threads, for tests and the simulation. Both
//! access files only through [`disk::Disk`].
//!
//! # Parts
//!
//! | module | what it does |
//! |---|---|
//! | `driver` | the threads of a drive, their queues, and the detection of hung disks |
//! | `core` | commits, reads, streams, compaction, scrubbing and recovery |
//! | `index` | the position of each shard, in redb and in memory |
//! | `format` | encoding of segments, records and checksums |
//! | `disk` | files, real and simulated |
//! | `folder` | identity and lock of the drive's folder |
//!
//! # Rules
//!
//! - What was acknowledged is found again after any crash: `simulated_drives_keep_what_they_acknowledged`.
//! - Damaged bytes are never returned: `damage_is_found_and_never_served`.
//! - A removed shard never comes back, even if the index is lost: the simulation and `index_rot.rs`.
//! - After a failed write or fsync nothing more is written: `a_failed_fsync_during_opening_keeps_the_drive_out_of_use`.
//! - Nobody waits for a hung disk: `requests_to_a_drive_that_hangs_fail_until_it_answers`.
//! - Commits never wait for background work: `commits_never_wait_for_background_work`.
//!
//! # When you change it
//!
//! - Do not access the drive while you hold the lock of the index: `the_drive_is_never_accessed_under_the_lock_of_the_index`.
//! - The log is the truth. Whatever the index contains must follow from the log (`index/apply.rs`).
//! - Run the simulation for some minutes: `ANVIL_SIM_SECONDS=300 cargo test -p anvil-store simulated`.
//! - Older drives must stay readable: a new format needs a new version number.
//!
//! # The folder, format version 1
//!
//! | name | content |
//! |---|---|
//! | `anvil-drive.json` | `format` (`anvil-drive`), `formatVersion`, `deploymentId`, `driveId` (32 hex digits each) |
//! | `lock` | locked with flock by the process that has the drive open |
//! | `failed` | exists only after a failed write or fsync and contains the reason. The drive stays closed until an operator removes it |
//! | `segments/s-XXXXXXXX.seg` | shared segment number X: the log |
//! | `segments/d-XXXXXXXXXXXXXXXX.seg` | dedicated segment with id X: the blocks of one streamed shard |
//! | `index.redb` | the index. It can be rebuilt from the segments |
//!
//! All integers are little-endian.
//!
//! # Checksums
//!
//! Each use of a segment file has a drive id, an epoch and a salt. Epochs rise over the life of the drive (the id of a dedicated
//! segment is its epoch), and the salt is random. Two kinds of checksums include these values. So bytes of another drive, of an
//! earlier use of the file, or of another offset never look valid:
//!
//! - *Header checksum*: CRC-64/NVME over drive id (16 bytes), epoch, salt, offset in the file (8 each), then the header's bytes.
//! - *Unit checksum*: CRC-32C of each 32 KiB of a block's data (the last unit may be shorter), XORed with a mask. `mix(x)` is a step
//!   of SplitMix64: add 0x9e3779b97f4a7c15, then apply its finalizer. Start with `s = 0`. For each word w of [drive id low, high,
//!   epoch, salt, blob low, high, bucket, pg, index << 32 | block] set `s = mix(s ^ w)`. The mask of unit u is the upper half of
//!   `mix(s + u + 1)`. So the store can use the CRCs of its callers and need not compute them again.
//!
//! # Segment header (one page of 4096 bytes)
//!
//! | at | bytes | |
//! |---|---|---|
//! | 0 | 4 | `ANVS` |
//! | 4 | 4 | format version |
//! | 8 | 8 | 1 shared, 2 dedicated, 3 free (a shared segment that can be reused) |
//! | 16 | 16 | drive id |
//! | 32 | 8 | epoch |
//! | 40 | 8 | salt |
//! | 48 | 8 | length of the file (shared), 0 (dedicated) |
//! | 56 | 8 | start of this use, ms since 1970 |
//! | 64 | 8 | header checksum, with 0 for epoch, salt and offset |
//! | 72 | | zeros |
//!
//! A shared segment has two copies of the header, at 0 and 4096. The one with the higher epoch, then kind, is valid. Its records
//! start at 8192. It is 4 to 64 MiB long and gets reused. The unused part of a new one reads as zeros. A dedicated segment has
//! one header, and blocks from 4096 on.
//!
//! # Record
//!
//! | at | bytes | |
//! |---|---|---|
//! | 0 | 4 | `ANVR` |
//! | 4 | 2 | version of the record, 1 |
//! | 6 | 1 | kind: 1 Shard, 2 Sealed, 3 Tombstone, 4 Generation, 5 Mark, 6 Block |
//! | 7 | 1 | shard index |
//! | 8 | 8 | bucket |
//! | 16 | 16 | blob |
//! | 32 | 8 | placement group |
//! | 40 | 8 | generation of the placement group |
//! | 48 | 8 | lsn: number of the operation, kept when compaction moves the record |
//! | 56 | 8 | batch: first lsn of the group commit that wrote this copy |
//! | 64 | 8 | time of the write (for a shard: of the seal), ms since 1970 |
//! | 72 | 4 | block number; Sealed: number of blocks |
//! | 76 | 4 | bytes of data; Sealed: length of all blocks except the last |
//! | 80 | 8 | Tombstone: epoch of the segment with the removed record; Sealed: id of the dedicated segment |
//! | 88 | 8 | Sealed: salt of the dedicated segment |
//! | 96 | 8 | epoch of the segment that the record was moved from, 0 if none |
//! | 104 | 8 | Sealed: bytes of all blocks |
//! | 112 | 4 | length of the tail |
//! | 116 | 4 | zeros |
//! | 120 | 8 | header checksum over bytes 0..120 and the tail |
//! | 128 | | tail: masked unit checksums (4 bytes each); Mark: length of the name (4), name, value |
//!
//! The data of a Shard starts at the next multiple of 64 after its header, and the next record at the next multiple of 64 after
//! the data. A group commit starts and ends at a multiple of 4096, so no write touches a page with acknowledged bytes. In a
//! dedicated segment, block n starts at `4096 + n * stride`. Its header and its data each start on a page. The stride is the size
//! of a block of full length.
//!
//! # The log
//!
//! The records of the shared segments, in order of (epoch, offset), are the log. A group commit is one write and one fdatasync. A
//! streamed shard is first made durable in its own file (fdatasync, then fsync of the folder). Then a Sealed record makes it
//! visible. The next start removes dedicated files without a Sealed record. A Shard or Sealed record replaces an older one with the
//! same key. A Tombstone removes a record with a lower lsn. A Generation record holds the highest generation of a placement group.
//!
//! **Direct writes.** Large blocks ([`limits::DIRECT_BYTES`]), the WAL, and small shards beyond
//! [`limits::CACHED_BYTES_PER_SECOND`] are written with O_DIRECT, if the file system allows it.
//! The bytes on the drive are the same either way, and so are the syncs. A block that starts on a page of memory is written from
//! where it is into its dedicated segment. All other bytes are copied into whole pages first (`disk/aligned.rs`). Reads always use
//! the page cache.
//!
//! **Recovery** applies the records after the position of the last checkpoint. It searches for headers in steps of 64 bytes, so a
//! damaged header hides only one record. A crash may have torn the last batch. So its records whose data does not match are
//! dropped, and their headers are overwritten with zeros. In earlier batches such records were acknowledged, and count as damaged.
//! Damage in the last batch before a crash therefore looks like a torn write.
//!
//! **The index file** is verified at each open: all pages are read and compared with their checksums. If one does not match, the
//! index is rebuilt from the segments before it is used. Each pass of scrubbing starts with the same check. If the index turns out
//! to be damaged while the drive is open, its file is removed, and the drive is out of use until it is opened again.
//!
//! **Freeing a segment** takes four steps: live records are written again, a checkpoint is made, the header is durably marked as
//! free, and the file is reused once nobody reads it. A tombstone is kept while the segment of the record that it removes exists. A
//! segment with newer copies of records of another segment (moved or replaced) is not freed before that one. So a removed shard
//! never comes back, not even when the index is rebuilt.
//!
//! **Failure**: after a failed write or fsync nothing more is written to the drive, except the reason to the file `failed`. ENOSPC
//! and EDQUOT are not failures: the segment is truncated after its last acknowledged record, and new shards are refused until there
//! is space.

#[cfg(test)]
extern crate self as anvil_store;

pub mod buffers;
pub mod core;
pub mod disk;
mod driver;
mod folder;
pub mod format;
#[cfg(test)]
mod fuzz;
mod index;
mod key;
pub mod limits;
pub mod scheduling;
#[cfg(test)]
mod simulation;
mod stats;
#[cfg(test)]
#[path = "../tests/support/mod.rs"]
mod support;
mod types;

pub use disk::Calls;
pub use driver::{DriveStore, ShardWriter};
pub use types::*;
