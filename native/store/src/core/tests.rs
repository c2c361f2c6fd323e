//! Cases that the simulation does not reach: two operations in one batch, errors of single calls, exact sizes.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};

use super::{Cached, Core, CoreOptions, FAILED_FILE, Op};
use crate::buffers::Buffers;
use crate::disk::sim::SimDisk;
use crate::disk::{Calls, Disk, Watched};
use crate::format::identity::Identity;
use crate::format::record::{Header, Kind};
use crate::index::INDEX_FILE;
use crate::limits::{METADATA_BUCKET, METADATA_GROUP, MIN_SEGMENT_BYTES};
use crate::support::{block, key};
use crate::types::{DriveState, Result, ShardKey, StoreError};

fn open(disk: impl Disk) -> Result<Core> {
    open_with_reserve(disk, 0)
}

fn open_with_reserve(disk: impl Disk, reserve_bytes: u64) -> Result<Core> {
    let options = CoreOptions {
        open_files: usize::MAX,
        reserve_bytes,
        segment_bytes: MIN_SEGMENT_BYTES,
        first_segment_bytes: MIN_SEGMENT_BYTES,
        index_cache_bytes: crate::limits::INDEX_CACHE_BYTES,
        direct_bytes: 4096,
        buffers: Buffers::new(1 << 20),
    };
    let identity = Identity::new([1; 16], [2; 16]);
    Core::open(Arc::new(disk), identity, options).map(|(core, _)| core)
}

fn new_core() -> Core {
    open(SimDisk::new(1)).expect("opens")
}

fn commit(core: &Core, ops: &[Op]) {
    for answer in core.commit(ops) {
        answer.expect("carried out");
    }
}

fn compact(core: &Core) {
    let step = || core.compact(1 << 20, &|moves| core.commit(&moves));
    while step().expect("compacted").more {}
}

fn put(number: u64, len: usize) -> Op {
    Op::Put {
        key: key(number),
        generation: 1,
        block: block(number, len),
    }
}

fn delete(number: u64) -> Op {
    Op::Delete {
        keys: vec![(key(number), 1)],
    }
}

#[test]
fn a_removal_and_the_seal_of_the_same_shard_in_one_batch() {
    let core = new_core();
    let stream = core.begin_stream(key(1), 1, Some(2), 4096).expect("begun");
    let block = block(1, 4096);
    core.append(&stream, 0, &block).expect("written");
    let sealed = core.sync_stream(&stream, 1, 4096).expect("durable");
    let seal = Op::Seal {
        generation: 1,
        stream: sealed,
    };
    let answers = core.commit(&[delete(1), seal]);
    assert!(matches!(
        answers.as_slice(),
        [Ok(()), Err(StoreError::NotFound)]
    ));
    assert!(core.entry_of(&key(1)).is_none());
    core.clean_up(core.end_stream(&stream));
}

#[test]
fn a_full_drive_takes_the_log_of_the_metadata_also_in_new_segments() {
    let core = open_with_reserve(SimDisk::new(1), u64::MAX).expect("opens");
    for number in 0..10 {
        let mut record = put(number, MIN_SEGMENT_BYTES as usize / 4);
        if let Op::Put { key, .. } = &mut record {
            (key.bucket, key.pg) = (METADATA_BUCKET, METADATA_GROUP);
        }
        commit(&core, &[record]);
    }
    let refused = core.commit(&[put(10, 10)]);
    assert!(matches!(refused.as_slice(), [Err(StoreError::Full)]));
}

#[test]
fn backups_of_the_metadata_may_use_half_of_the_reserve() {
    let free = SimDisk::new(1).space().expect("known").free;
    let takes = |reserve_bytes, bucket| {
        let core = open_with_reserve(SimDisk::new(1), reserve_bytes).expect("opens");
        let key = ShardKey { bucket, ..key(1) };
        let stream = core.begin_stream(key, 1, Some(1), 4096);
        stream.is_ok_and(|stream| core.append(&stream, 0, &block(1, 4096)).is_ok())
    };
    assert!(takes(free / 2, 7));
    assert!(!takes(free + 1, 7));
    assert!(takes(free + 1, METADATA_BUCKET));
    assert!(!takes(2 * free, METADATA_BUCKET));
}

/// The new active segment is empty, so it looks as if it could be freed.
#[test]
fn compaction_does_not_free_the_active_segment() {
    let core = new_core();
    commit(&core, &[put(1, 1000)]);
    let active = core.index.read().active;
    core.roll(&mut core.log.lock(), None).expect("rolled over");
    let next = core.index.read().active;
    assert!(next > active);
    commit(&core, &[delete(1)]);
    compact(&core);
    assert!(core.index.read().segments.contains_key(&next));
    commit(&core, &[put(2, 1000)]);
    core.read(&key(2), 1, 0, 0, 1000).expect("read");
}

#[test]
fn an_entry_that_names_the_record_of_another_shard_is_damage_of_the_index_and_of_no_shard() {
    let core = new_core();
    for answer in core.commit(&[put(1, 1000), put(3, 1000)]) {
        answer.expect("written");
    }
    let there = core.entry_of(&key(1)).expect("there");
    let mut header = Header::new(Kind::Shard, key(2));
    (header.lsn, header.data_len) = (there.lsn, 1000);
    let applied = core.index.write().apply(&header, &[], there.log);
    applied.expect("the index says so now");
    let read = core.read(&key(2), 1, 0, 0, 1000);
    assert!(matches!(read, Err(StoreError::Failed(_))), "{read:?}");
    assert!(core.can_reopen());
    assert_eq!(core.stats.snapshot().crc_errors, 0);
    // The damaged index is no longer used.
    assert!(core.read(&key(3), 1, 0, 0, 1000).is_err());
    assert!(core.has(&key(4)).is_err());
}

#[test]
fn announced_blocks_that_never_come_take_no_space_from_others() {
    let core = new_core();
    let block = block(1, 4096);
    // With header and padding a block takes 8 KiB, so each stream announces 128 GiB. The disk has 512 GiB.
    let announced = Some(1 << 24);
    let streams: Vec<_> = (0..100)
        .map(|number| {
            let stream = core.begin_stream(key(number), 1, announced, 4096);
            let stream = stream.expect("each of them would fit");
            core.append(&stream, 0, &block).expect("written");
            stream
        })
        .collect();
    let more = core.append(&streams[0], 1, &block);
    more.expect("the room that there was is still there");
}

#[test]
fn a_read_from_the_disk_goes_on_after_the_bytes_that_were_cached() {
    const LEN: u32 = 200_000;
    let core = new_core();
    let stream = core
        .begin_stream(key(1), 1, Some(2), LEN as usize)
        .expect("begun");
    let blocks = [0, 1].map(|seed| block(seed, LEN as usize));
    for (number, block) in (0..).zip(&blocks) {
        core.append(&stream, number, block).expect("written");
    }
    let stream = core
        .sync_stream(&stream, 2, 2 * u64::from(LEN))
        .expect("synced");
    commit(
        &core,
        &[Op::Seal {
            generation: 1,
            stream,
        }],
    );
    for (number, offset) in [(0, 0), (1, 0), (1, 100_000)] {
        let len = LEN - offset;
        let Ok(Cached::Missed(prefix @ Some(_))) =
            core.read_cached(&key(1), 1, number, offset, len)
        else {
            panic!("no prefix of block {number} at {offset}");
        };
        let read = core.read_rest(&key(1), 1, number, offset, len, prefix);
        assert!(read.expect("read") == blocks[number as usize].data[offset as usize..]);
    }
}

/// Another attempt would find bytes in the page cache that the drive has lost.
#[test]
fn a_failed_fsync_during_opening_keeps_the_drive_out_of_use() {
    let mut failed = 0;
    for without_index in [false, true] {
        for syncs in 0.. {
            let disk = SimDisk::new(syncs);
            let core = open(disk.clone()).expect("opens");
            for number in 0..20 {
                commit(&core, &[put(number, 5000)]);
            }
            disk.crash_after(0);
            drop(core);
            disk.kill();
            if without_index {
                disk.remove(INDEX_FILE).expect("removed");
            }
            disk.fail_sync_after(syncs);
            let Err(error) = open(disk.clone()) else {
                break;
            };
            assert!(matches!(error, StoreError::Failed(_)), "{syncs}: {error}");
            let again = open(disk.clone());
            assert!(matches!(again, Err(StoreError::Failed(_))), "{syncs}");
            disk.remove(FAILED_FILE).expect("the word of it");
            failed += 1;
        }
    }
    assert!(failed > 4, "{failed} syncs");
}

fn over_quota(call: &str) -> std::io::Result<()> {
    match call {
        "create" | "write" | "fallocate" => Err(std::io::Error::from_raw_os_error(libc::EDQUOT)),
        _ => Ok(()),
    }
}

/// A quota limits the drive like the end of the disk does, but free space does not show it.
#[test]
fn a_drive_over_its_quota_is_full_and_not_failed() {
    let (disk, calls) = (SimDisk::new(1), Arc::new(Calls::default()));
    let core = open(Watched::new(Arc::new(disk.clone()), calls.clone())).expect("opens");
    commit(&core, &[put(1, 5000)]);
    calls.faults.inject(|call, _| over_quota(call));
    for round in 0..3 {
        // First the index, then a shard in the log, then a shard with its own file.
        let refused = match round {
            0 => core.checkpoint().expect_err("no room"),
            1 => core.commit(&[put(2, 5000)]).remove(0).expect_err("no room"),
            _ => {
                disk.pass_time(60_000);
                core.update_free_space();
                let stream = core.begin_stream(key(3), 1, None, 100).expect("begun");
                let block = block(1, 100);
                let refused = core.append(&stream, 0, &block);
                core.clean_up(core.end_stream(&stream));
                refused.expect_err("no room")
            }
        };
        assert!(matches!(refused, StoreError::Full), "{refused}");
        assert_eq!(core.stats().state, DriveState::Full);
        core.read(&key(1), 1, 0, 0, 5000).expect("read");
    }
    // Its shards can be read, even after it is opened without space and with changes that the index does not have yet.
    core.close().expect_err("no room");
    drop(core);
    let core = open(Watched::new(Arc::new(disk.clone()), calls.clone())).expect("opens");
    core.read(&key(1), 1, 0, 0, 5000).expect("read");
    assert_eq!(core.stats().state, DriveState::Full);
    // Refuses new shards for a while, even if the file system reports free space.
    disk.pass_time(1000);
    core.update_free_space();
    assert_eq!(core.stats().state, DriveState::Full);
    calls.faults.clear();
    disk.pass_time(60_000);
    core.update_free_space();
    assert_eq!(core.stats().state, DriveState::Online);
    commit(&core, &[put(2, 5000)]);
    core.checkpoint().expect("written");
}

/// The last record of a segment may fill it exactly, leave a little space, or go to the next segment.
#[test]
fn a_record_may_end_anywhere_near_the_end_of_its_segment() {
    for len in 11_000..13_000 {
        if len % 64 > 2 && len % 64 < 62 {
            continue;
        }
        let disk = SimDisk::new(1);
        let core = open(disk.clone()).expect("opens");
        let ops: Vec<Op> = (0..5).map(|number| put(number, len)).collect();
        for op in &ops {
            commit(&core, std::slice::from_ref(op));
        }
        disk.crash_after(0);
        drop(core);
        disk.crash(len as u64);
        let core = open(disk).expect("opens");
        for number in 0..5 {
            let read = core.read(&key(number), 1, 0, 0, len as u32).expect("read");
            assert_eq!(read, block(number, len).data);
        }
    }
}

/// New files and their names in a folder that was empty are durable before the write is acknowledged.
#[test]
fn the_first_shards_of_a_new_drive_survive_a_loss_of_power() {
    for seed in 0..200 {
        let disk = SimDisk::new(seed);
        let core = open(disk.clone()).expect("opens");
        let len = 5000;
        let first = if seed % 2 == 0 {
            commit(&core, &[put(1, len)]);
            None
        } else {
            let stream = core.begin_stream(key(1), 1, Some(1), len).expect("begun");
            let block = block(1, len);
            core.append(&stream, 0, &block).expect("written");
            let stream_sealed = core.sync_stream(&stream, 1, len as u64).expect("durable");
            let generation = 1;
            commit(
                &core,
                &[Op::Seal {
                    generation,
                    stream: stream_sealed,
                }],
            );
            Some(stream)
        };
        disk.crash_after(0);
        drop((core, first));
        disk.crash(seed);
        let core = open(disk).expect("opens");
        let read = core.read(&key(1), 1, 0, 0, len as u32).expect("read");
        assert_eq!(read, block(1, len).data);
    }
}

#[test]
fn a_full_drive_does_not_read_its_index_again_and_again() {
    let (disk, calls) = (SimDisk::new(1), Arc::new(Calls::default()));
    let core = open(Watched::new(Arc::new(disk.clone()), calls.clone())).expect("opens");
    let reads = Arc::new(AtomicUsize::new(0));
    let counted = reads.clone();
    calls.faults.inject(move |call, path| {
        counted.fetch_add(usize::from((call, path) == ("read", INDEX_FILE)), Relaxed);
        over_quota(call)
    });
    core.checkpoint().expect_err("no space");
    let first = reads.load(Relaxed);
    assert!(first > 0);
    for _ in 0..100 {
        core.checkpoint().expect_err("no space");
    }
    assert_eq!(reads.load(Relaxed), first);
    calls.faults.clear();
    disk.pass_time(60_000);
    core.checkpoint().expect("written");
}

/// Commits, reads and the main thread wait for the index's lock, and a drive may hang at any call.
#[test]
fn the_drive_is_never_accessed_under_the_lock_of_the_index() {
    let (disk, calls) = (SimDisk::new(1), Arc::new(Calls::default()));
    let core = open(Watched::new(Arc::new(disk.clone()), calls.clone())).expect("opens");
    let core = Arc::new(core);
    let all: Vec<Op> = (0..500).map(|number| put(number, 10)).collect();
    commit(&core, &all);
    let (due, full) = (Arc::<AtomicBool>::default(), Arc::<AtomicBool>::default());
    let (is_due, is_full, watched) = (due.clone(), full.clone(), Arc::downgrade(&core));
    calls.faults.inject(move |call, path| {
        let core = watched.upgrade().expect("open");
        assert!(core.index.try_write().is_some(), "{call} of {path}");
        if call == "write" && is_due.swap(false, Relaxed) {
            core.checkpoint().expect("written");
        }
        if is_full.load(Relaxed) {
            return over_quota(call);
        }
        Ok(())
    });
    // A checkpoint starts and ends during the first write of each commit.
    for number in 0..10 {
        due.store(true, Relaxed);
        commit(&core, &[delete(number * 50), put(number * 50 + 1, 20)]);
        assert!(!due.load(Relaxed));
    }
    compact(&core);
    // The index is opened again, first for reading only.
    full.store(true, Relaxed);
    core.checkpoint().expect_err("no space");
    full.store(false, Relaxed);
    disk.pass_time(60_000);
    core.checkpoint().expect("written");
    calls.faults.clear();
}

#[test]
fn a_drive_that_is_short_of_space_compacts_segments_with_few_dead_bytes() {
    let core = new_core();
    let puts: Vec<Op> = (0..30).map(|number| put(number, 5000)).collect();
    commit(&core, &puts);
    commit(
        &core,
        &[Op::Delete {
            keys: vec![(key(0), 1), (key(1), 1)],
        }],
    );
    let moved = || {
        core.compact(1 << 20, &|moves| core.commit(&moves))
            .expect("compacted")
            .moved_bytes
    };
    assert_eq!(moved(), 0);
    core.space_ran_out();
    assert!(moved() > 0);
}

#[test]
fn too_many_open_files_fail_no_drive_and_damage_no_shard() {
    let calls = Arc::new(Calls::default());
    let core = open(Watched::new(Arc::new(SimDisk::new(1)), calls.clone())).expect("opens");
    commit(&core, &[put(1, 5000)]);
    calls.faults.inject(|call, _| match call {
        "open" | "create" => Err(std::io::Error::from_raw_os_error(libc::EMFILE)),
        _ => Ok(()),
    });
    let stream = core.begin_stream(key(2), 1, None, 100).expect("begun");
    let written = core.append(&stream, 0, &block(2, 100));
    assert!(matches!(written, Err(StoreError::Io(_))));
    let read = core.read(&key(1), 1, 0, 0, 5000);
    assert!(matches!(read, Err(StoreError::Io(_))));
    calls.faults.clear();
    assert_eq!(core.stats().state, DriveState::Online);
    core.read(&key(1), 1, 0, 0, 5000).expect("read");
}

#[test]
fn a_shard_whose_file_cannot_stay_open_is_synced_with_each_block() {
    let disk = SimDisk::new(1);
    let mut core = open(disk.clone()).expect("opens");
    core.files = super::files::Files::new(core.disk.clone(), 0);
    let stream = core.begin_stream(key(1), 1, Some(2), 4096).expect("begun");
    for number in 0..2 {
        core.append(&stream, number, &block(1, 4096))
            .expect("written");
    }
    let stream = core.sync_stream(&stream, 2, 8192).expect("durable");
    commit(
        &core,
        &[Op::Seal {
            generation: 1,
            stream,
        }],
    );
    disk.crash(1);
    let restarted = open(disk).expect("opens");
    for number in 0..2 {
        let read = restarted.read(&key(1), 1, number, 0, 4096).expect("read");
        assert_eq!(read, block(1, 4096).data);
    }

    let disk = SimDisk::new(2);
    let mut core = open(disk.clone()).expect("opens");
    core.files = super::files::Files::new(core.disk.clone(), 0);
    let stream = core.begin_stream(key(2), 1, None, 4096).expect("begun");
    disk.fail_sync_after(0);
    let written = core.append(&stream, 0, &block(2, 4096));
    assert!(matches!(written, Err(StoreError::Failed(_))));
}
