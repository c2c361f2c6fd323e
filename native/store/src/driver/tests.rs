//! The store with its threads, on a drive that hangs, panics, or delays some of its threads.

use std::sync::Arc;
use std::sync::mpsc;
use std::time::Duration;

use super::DriveStore;
use super::job::Job;
use super::pool::Pool;
use super::threads::Threads;
use crate::disk::Calls;
use crate::limits::{MIN_SEGMENT_BYTES, PAGE_BYTES, READ_DEPTH};
use crate::support::{DEPLOYMENT, DRIVE, block, key, options, put_all, until};
use crate::types::{DriveState, OpenOptions, StoreError};

fn open(folder: &tempfile::TempDir, hung_after: Duration) -> (DriveStore, Arc<Calls>) {
    let options = OpenOptions {
        segment_bytes: MIN_SEGMENT_BYTES,
        hung_after,
        ..options(folder.path())
    };
    let calls = options.calls.clone();
    (DriveStore::open(options).expect("opens").0, calls)
}

fn new_drive(hung_after: Duration) -> (tempfile::TempDir, DriveStore, Arc<Calls>) {
    let folder = tempfile::tempdir().expect("a folder");
    DriveStore::create(folder.path(), DEPLOYMENT, DRIVE).expect("a drive");
    let (store, calls) = open(&folder, hung_after);
    (folder, store, calls)
}

fn assert_hangs<T: std::fmt::Debug>(result: Result<T, StoreError>) {
    assert!(
        matches!(&result, Err(StoreError::Failed(why)) if why.contains("hangs")),
        "{result:?}"
    );
}

#[tokio::test]
async fn requests_to_a_drive_that_hangs_fail_until_it_answers() {
    let (_folder, store, calls) = new_drive(Duration::from_millis(300));
    store.put(key(1), 1, block(1, 5000)).await.expect("written");
    let mut writer = store.begin(key(2), 1, None, 5000).expect("begun");
    writer.append(block(2, 5000)).await.expect("written");

    // All system calls hang, so every busy thread stops.
    let gate = calls.faults.hang(|_, _| true);
    // Requests for every thread, before the hang is detected.
    let [put, read, has, list, scrubbed, compacted] = [0, 1, 2, 3, 4, 5].map(|way| {
        let store = store.clone();
        tokio::spawn(async move {
            match way {
                0 => store.put(key(3), 1, block(3, 5000)).await,
                1 => store.read(&key(1), 1, 0, 0, 5000).await.map(drop),
                2 => store.has(&key(9)).await.map(drop),
                3 => store.list(None, 10, u64::MAX).await.map(drop),
                4 => store.scrub(None, 1 << 20).await.map(drop),
                _ => store.compact(1 << 20).await.map(drop),
            }
        })
    });
    assert_hangs(put.await.expect("joined"));
    assert_hangs(scrubbed.await.expect("joined"));
    // Answers from memory may have come before the hang.
    for answer in [read, has, list, compacted] {
        if let Err(error) = answer.await.expect("joined") {
            assert_hangs(Err::<(), _>(error));
        }
    }
    let stats = store.stats();
    assert_eq!(stats.state, DriveState::Hung);
    assert!(stats.reason.contains("does not return"), "{}", stats.reason);
    assert_hangs(store.put(key(4), 1, block(4, 5000)).await);
    assert_hangs(store.set_mark("name", "value").await);
    assert_eq!(store.mark("name"), None);
    // Dropping a writer does not wait for the drive.
    drop(writer);
    until("requests without a caller are dropped", || {
        store.0.shared.log.len() == 0 && store.0.shared.cold.len() == 0
    })
    .await;

    gate.open();
    calls.faults.clear();
    until("it answers", || store.stats().state == DriveState::Online).await;
    store.put(key(5), 1, block(5, 5000)).await.expect("written");
    assert!(store.has(&key(2)).await.expect("asked").is_none());
    store.close().await;
}

#[tokio::test]
async fn a_drive_closed_while_it_hangs_is_unlocked_when_it_answers() {
    let (folder, store, calls) = new_drive(Duration::from_millis(300));
    store.put(key(1), 1, block(1, 5000)).await.expect("written");
    let gate = calls.faults.hang(|_, _| true);
    store.close().await;
    assert!(matches!(
        DriveStore::open(options(folder.path())),
        Err(StoreError::Locked)
    ));
    gate.open();
    until("it is unlocked", || {
        store.0.shared.lock.lock().is_none() && store.0.threads.try_lock().is_some()
    })
    .await;
    drop(store);
    let (store, _) = open(&folder, Duration::from_secs(60));
    store.read(&key(1), 1, 0, 0, 5000).await.expect("read");
}

#[tokio::test]
async fn a_panic_takes_the_drive_out_of_use_until_it_is_opened_again() {
    // The panic hits the thread that commits, one that streams, and the one that keeps the index up to date.
    for (call, thread) in [
        ("write", "anvil-log"),
        ("write", "anvil-write"),
        ("statvfs", "anvil-flush"),
    ] {
        let (folder, store, calls) = new_drive(Duration::from_secs(60));
        store.put(key(1), 1, block(1, 5000)).await.expect("written");
        calls.faults.inject(move |name, _| {
            let current = std::thread::current();
            let here = current.name().is_some_and(|name| name.starts_with(thread));
            assert!(name != call || !here, "a mistake in the program");
            Ok(())
        });
        let refused = match thread {
            "anvil-log" => store.put(key(2), 1, block(2, 5000)).await.err(),
            "anvil-write" => {
                let mut writer = store.begin(key(2), 1, None, 5000).expect("begun");
                writer.append(block(2, 5000)).await.err()
            }
            _ => None,
        };
        if let Some(refused) = refused {
            assert!(matches!(refused, StoreError::Failed(_)), "{refused}");
        }
        until("it is out", || store.stats().state == DriveState::Failed).await;
        let reason = store.stats().reason;
        assert!(reason.contains("a mistake in the program"), "{reason}");
        assert!(store.can_reopen());
        let refused = store.put(key(3), 1, block(3, 5000)).await;
        assert!(matches!(refused, Err(StoreError::Failed(_))), "{refused:?}");
        calls.faults.clear();
        store.close().await;
        let (store, _) = open(&folder, Duration::from_secs(60));
        store.read(&key(1), 1, 0, 0, 5000).await.expect("read");
        assert!(store.has(&key(3)).await.expect("asked").is_none());
    }
}

/// On ZFS, fallocate truncates a file that a write has made longer during the call.
#[tokio::test]
async fn no_block_of_a_shard_is_written_while_its_file_is_allocated() {
    let (_folder, store, calls) = new_drive(Duration::from_secs(60));
    let gate = calls
        .faults
        .hang(|call, path| call == "fallocate" && path.contains("/d-"));
    let mut writer = store.begin(key(1), 1, Some(8), 5000).expect("begun");
    let first = tokio::spawn(writer.append(block(0, 5000)));
    until("the allocation hangs", || gate.is_reached()).await;
    let mut second = tokio::spawn(writer.append(block(1, 5000)));
    let early = tokio::time::timeout(Duration::from_millis(200), &mut second).await;
    gate.open();
    assert!(early.is_err(), "the second block did not wait");
    for append in [first, second] {
        append.await.expect("ended").expect("appended");
    }
}

/// Stops background work at each of its system calls, and checks that others can write, read and delete meanwhile.
#[tokio::test]
async fn commits_never_wait_for_background_work() {
    let (_folder, store, calls) = new_drive(Duration::from_secs(60));
    put_all(&store, 0..40, 1, 5000).await;
    let removed: Vec<_> = (0..40)
        .filter(|number| number % 4 != 0)
        .map(|number| (key(number), 1))
        .collect();
    store.delete(&removed).await.expect("removed");

    let (waiting, waits) = mpsc::channel();
    let waiting = parking_lot::Mutex::new(waiting);
    calls.faults.inject(move |call, path| {
        if std::thread::current().name() == Some("anvil-idle") {
            let (go_on, goes_on) = mpsc::channel::<()>();
            let told = waiting.lock().send((format!("{call} {path}"), go_on));
            if told.is_ok() {
                let _ = goes_on.recv();
            }
        }
        Ok(())
    });
    let idle = tokio::spawn({
        let store = store.clone();
        async move {
            let mut freed = 0;
            // Stop after three segments. If the host's disk is nearly full, compaction is eager and never runs out of work:
            // each of its system calls lets this test write another shard, whose padding counts as dead space.
            while freed < 3 * MIN_SEGMENT_BYTES {
                let step = store.compact(20_000).await.expect("compacted");
                freed += step.freed_bytes;
                if !step.more {
                    break;
                }
            }
            store.scrub(None, 1 << 20).await.expect("scrubbed");
            freed
        }
    });
    let (mut number, mut stops) = (1000, Vec::new());
    while !idle.is_finished() {
        let Ok((call, go_on)) = waits.try_recv() else {
            tokio::time::sleep(Duration::from_micros(100)).await;
            continue;
        };
        number += 1;
        let work = async {
            store.put(key(number), 1, block(number, 3000)).await?;
            store.read(&key(number), 1, 0, 0, 3000).await?;
            // A key that does not exist. Deleting the new shard would give compaction more to do each time.
            store.delete(&[(key(number + 1_000_000), 1)]).await?;
            store.has(&key(0)).await
        };
        let done = tokio::time::timeout(Duration::from_secs(30), work).await;
        done.unwrap_or_else(|_| panic!("commits wait for: {call}"))
            .expect("done");
        stops.push(call);
        drop(go_on);
    }
    assert!(idle.await.expect("joined") > 0, "nothing was freed");
    for call in ["read segments", "read index", "write segments", "fdatasync"] {
        let met = stops.iter().any(|stop| stop.starts_with(call));
        assert!(met, "never waited for: {call}");
    }
}

/// The caller may keep a handle after closing. The database writes to its file when it is dropped.
#[tokio::test]
async fn nothing_is_written_to_a_drive_after_it_was_closed() {
    let (folder, store, calls) = new_drive(Duration::from_secs(60));
    store.put(key(1), 1, block(1, 5000)).await.expect("written");
    store.close().await;
    let (written, writes) = mpsc::channel();
    let written = parking_lot::Mutex::new(written);
    calls.faults.inject(move |call, path| {
        let _ = written.lock().send(format!("{call} {path}"));
        Ok(())
    });
    store.stats();
    drop(store);
    let all: Vec<String> = writes.try_iter().collect();
    assert_eq!(all, Vec::<String>::new());
    open(&folder, Duration::from_secs(60));
}

#[tokio::test]
async fn shards_that_end_on_a_border_are_whole_after_a_restart() {
    let page = PAGE_BYTES as usize;
    let unit = crate::limits::UNIT_BYTES;
    let borders = [page, unit, 2 * unit, MIN_SEGMENT_BYTES as usize / 4];
    let sizes: Vec<usize> = borders
        .iter()
        .flat_map(|border| [border - 1, *border, border + 1])
        .collect();
    let (folder, store, _) = new_drive(Duration::from_secs(60));
    for (number, size) in (0..).zip(&sizes) {
        let put = store.put(key(number), 1, block(number, *size));
        put.await.expect("written");
        // The same size in blocks of a page; the last block is full, shorter or one byte long.
        let mut writer = store
            .begin(key(100 + number), 1, None, page)
            .expect("begun");
        for from in (0..*size).step_by(page) {
            let appended = writer.append(block(number, page.min(size - from)));
            appended.await.expect("written");
        }
        writer.seal().await.expect("sealed");
    }
    store.close().await;
    for rebuilt in [false, true] {
        if rebuilt {
            std::fs::remove_file(folder.path().join("index.redb")).expect("removed");
        }
        let (store, _) = open(&folder, Duration::from_secs(60));
        for (number, size) in (0..).zip(&sizes) {
            let whole = store.read(&key(number), 1, 0, 0, *size as u32).await;
            assert_eq!(whole.expect("read"), block(number, *size).data, "{size}");
            let last = store.read(&key(number), 1, 0, *size as u32 - 1, 1).await;
            assert_eq!(last.expect("read").len(), 1);
            let beyond = store.read(&key(number), 1, 0, *size as u32, 1).await;
            assert!(matches!(beyond, Err(StoreError::Invalid(_))));
            for (at, from) in (0..).zip((0..*size).step_by(page)) {
                let len = page.min(size - from);
                let read = store.read(&key(100 + number), 1, at, 0, len as u32);
                assert_eq!(read.await.expect("read"), block(number, len).data);
            }
        }
        store.close().await;
    }
}

#[tokio::test]
async fn a_drive_is_unlocked_when_one_of_its_threads_does_not_start() {
    let (folder, store, _) = new_drive(Duration::from_secs(60));
    store.close().await;
    let options = options(folder.path());
    options
        .calls
        .faults
        .inject(|call, name| match (call, name) {
            ("clone", "anvil-flush") => Err(std::io::Error::from_raw_os_error(libc::EAGAIN)),
            _ => Ok(()),
        });
    assert!(matches!(DriveStore::open(options), Err(StoreError::Io(_))));
    open(&folder, Duration::from_secs(60));
}

fn pool_threads(store: &DriveStore) -> usize {
    store.0.shared.pools().map(Pool::threads).iter().sum()
}

#[tokio::test]
async fn threads_start_with_the_work_and_a_hung_drive_blocks_only_its_own() {
    let (_folder, store, calls) = new_drive(Duration::from_secs(60));
    let (_other_folder, other, _) = new_drive(Duration::from_secs(60));
    for store in [&store, &other] {
        let mut writer = store.begin(key(1), 1, None, 5000).expect("begun");
        assert_eq!(pool_threads(store), 0);
        writer.append(block(1, 5000)).await.expect("written");
        writer.seal().await.expect("sealed");
    }
    let gate = calls.faults.hang(|_, _| true);
    let asking: Vec<_> = (0..3 * READ_DEPTH)
        .map(|_| tokio::spawn(store.has(&key(1))))
        .collect();
    let cold = &store.0.shared.cold;
    until("all threads hang", || {
        cold.len() == 2 * READ_DEPTH && cold.threads() == READ_DEPTH
    })
    .await;
    assert!(other.has(&key(1)).await.expect("asked").is_some());
    gate.open();
    for answer in asking {
        assert!(answer.await.expect("joined").expect("asked").is_some());
    }
    // A trickle of requests must not keep all threads alive.
    let trickle = tokio::spawn({
        let store = store.clone();
        async move {
            while store.0.shared.cold.threads() > 2 {
                store.has(&key(1)).await.expect("asked");
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        }
    });
    until("most threads have ended", || trickle.is_finished()).await;
    trickle.await.expect("joined");
    until("all have ended", || {
        pool_threads(&store) + pool_threads(&other) == 0
    })
    .await;
    store.read(&key(1), 1, 0, 0, 5000).await.expect("read");
}

#[tokio::test]
async fn jobs_run_although_the_host_refuses_their_thread() {
    let (_folder, store, _) = new_drive(Duration::from_secs(60));
    let threads = Threads {
        // No host has the memory for this stack.
        builder: || std::thread::Builder::new().stack_size(1 << 60),
        ..Threads::writing()
    };
    let pool = Pool::new(&store.0.shared.core, threads);
    let push = || {
        let (job, answer) = Job::new(|_| Ok(7), ());
        pool.push(job).expect("queued");
        answer
    };
    let first = push();
    assert_eq!((pool.threads(), pool.len()), (0, 1));
    pool.run_stranded();
    let last = push();
    pool.close();
    pool.join();
    for mut answer in [first, last] {
        assert_eq!(answer.try_recv().expect("answered").expect("done"), 7);
    }
}
