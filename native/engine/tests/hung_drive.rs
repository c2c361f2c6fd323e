//! One drive of a node hangs: its system calls never return. The other drives, and work on all drives, go on.

mod support;

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant};

use anvil_engine::{Engine, Kind, Limits, ReadOptions, UploadOptions};
use anvil_store::{Calls, DriveState, OpenOptions};
use support::{blob_id, body, drive_id, engine, group, limits, source};

const DEPLOYMENT: [u8; 16] = [0xdd; 16];
const HUNG: usize = 2;

fn options(base: &Path, index: usize) -> OpenOptions {
    OpenOptions {
        segment_bytes: 16 << 20,
        hung_after: Duration::from_millis(500),
        ..OpenOptions::new(base.join(index.to_string()), DEPLOYMENT)
    }
}

/// Six drives, and the system calls of the one that will hang.
async fn start(base: &Path) -> (Arc<Engine>, Arc<Calls>) {
    let engine = engine(24 << 20, limits());
    let mut calls = Arc::default();
    for index in 0..6 {
        let options = options(base, index);
        let created = engine
            .drives
            .create(options.path.clone(), DEPLOYMENT, drive_id(index));
        created.await.unwrap();
        if index == HUNG {
            calls = options.calls.clone();
        }
        engine.drives.open(options).await.unwrap();
    }
    engine.registry.set_pg(group(4, 2)).unwrap();
    (engine, calls)
}

async fn until(what: &str, is_so: impl AsyncFn() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while !is_so().await {
        assert!(Instant::now() < deadline, "never: {what}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[test]
fn reads_writes_and_upkeep_go_on_while_one_drive_hangs() {
    let base = tempfile::tempdir().unwrap();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(async {
        let (engine, calls) = start(base.path()).await;
        let sent = body(1_500_000, 1);
        let put = support::put(
            &engine,
            UploadOptions::new(1, blob_id(1), 1),
            &sent,
            100_000,
        );
        let first = put.await.unwrap();
        let gate = calls.faults.hang(|_, _| true);

        // More at once than there are blocking threads.
        let mut puts = Vec::new();
        for number in 2..50 {
            let (engine, sent) = (engine.clone(), sent[..90_000].to_vec());
            puts.push(tokio::spawn(async move {
                let options = UploadOptions::new(1, blob_id(number), 1);
                support::put(&engine, options, &sent, 100_000).await
            }));
        }
        for put in puts {
            let missing = put.await.unwrap().unwrap().missing;
            assert!(missing.iter().all(|index| *index == HUNG), "{missing:?}");
        }
        let all = ReadOptions {
            source: source(blob_id(1), &first, None),
            offset: 0,
            length: first.size,
        };
        assert_eq!(engine.read_all(all).await.unwrap(), sent);

        let state_of = |index: usize| {
            let stats = engine.drives.stats().into_iter();
            let mut stats = stats.filter(|(_, stats)| stats.drive == drive_id(index));
            stats.next().unwrap().1.state
        };
        until("it is shown", async || state_of(HUNG) == DriveState::Hung).await;
        for index in 0..6 {
            let drive = drive_id(index);
            let scrubbed = engine.drives.scrub(drive, None, 1 << 20).await;
            let asked = engine.drives.has_shards(&drive, Vec::new()).await;
            let compacted = engine.drives.store(&drive).unwrap().compact(1 << 20).await;
            let hangs = index == HUNG;
            assert_eq!(
                (scrubbed.is_err(), asked.is_err(), compacted.is_err()),
                (hangs, hangs, hangs),
                "drive {index}"
            );
        }

        gate.open();
        calls.faults.clear();
        until("it is back", async || state_of(HUNG) == DriveState::Online).await;
        let options = UploadOptions::new(1, blob_id(60), 1);
        let put = support::put(&engine, options, &sent, 100_000).await;
        assert!(put.unwrap().missing.is_empty());

        // Closing does not wait for it either.
        let gate = calls.faults.hang(|_, _| true);
        for index in 0..6 {
            engine.drives.close(drive_id(index)).await;
        }
        gate.open();
    });
}

#[test]
fn a_disk_that_hangs_while_it_is_opened_is_asked_once() {
    let base = tempfile::tempdir().unwrap();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(async {
        let (engine, _) = start(base.path()).await;
        for index in 0..6 {
            engine.drives.close(drive_id(index)).await;
        }
        let hanging = options(base.path(), HUNG);
        let gate = hanging.calls.faults.hang(|call, _| call == "list");
        let opened = engine.drives.open(hanging).await.unwrap_err();
        assert_eq!(opened.kind, Kind::DriveFailed);
        assert!(opened.text.contains("hangs"), "{opened}");
        for _ in 0..100 {
            let again = engine.drives.open(options(base.path(), HUNG)).await;
            assert_eq!(again.unwrap_err().kind, Kind::DriveFailed);
        }
        engine.drives.open(options(base.path(), 0)).await.unwrap();
        gate.open();
        until("it opens", async || {
            engine.drives.open(options(base.path(), HUNG)).await.is_ok()
        })
        .await;
    });
}

/// The drive's commit thread prepares a segment with many slow calls, and the shards wait behind them.
#[test]
fn a_drive_that_is_only_busy_gets_its_shards() {
    for bytes in [90_000, 1_500_000] {
        let base = tempfile::tempdir().unwrap();
        let engine = engine(24 << 20, Limits::default());
        let commit_writes = Arc::new(AtomicUsize::new(0));
        engine.handle().block_on(async {
            for index in 0..6 {
                let options = OpenOptions {
                    segment_bytes: if index == HUNG { 64 << 20 } else { 1 << 20 },
                    first_segment_bytes: 64 << 20,
                    ..OpenOptions::new(base.path().join(index.to_string()), DEPLOYMENT)
                };
                let path = options.path.clone();
                let created = engine.drives.create(path, DEPLOYMENT, drive_id(index));
                created.await.unwrap();
                if index == HUNG {
                    let commit_writes = commit_writes.clone();
                    options.calls.faults.inject(move |call, path| {
                        if path.contains("/s-") {
                            std::thread::sleep(Duration::from_millis(200));
                        }
                        if call == "write" && std::thread::current().name() == Some("anvil-log") {
                            commit_writes.fetch_add(1, Relaxed);
                        }
                        Ok(())
                    });
                }
                engine.drives.open(options).await.unwrap();
            }
            engine.registry.set_pg(group(4, 2)).unwrap();
            let mut options = UploadOptions::new(1, blob_id(1), 1);
            options.content_length = Some(bytes as u64);
            let put = support::put(&engine, options, &body(bytes, 1), 100_000).await;
            assert_eq!(put.unwrap().missing, [0usize; 0], "{bytes} bytes");
            let writes = commit_writes.load(Relaxed);
            assert!(
                (1..10).contains(&writes),
                "{writes} writes; the zeros of a whole segment take 32"
            );
        });
    }
}
