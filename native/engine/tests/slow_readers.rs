//! Readers that pause or read slowly: how much memory they hold, and how much the drives read for them.

mod support;

use std::sync::Arc;
use std::time::Duration;

use anvil_engine::target::ShardError;
use anvil_engine::{BlobSource, Engine, Kind, Read, ReadOptions, UploadOptions};
use support::{Cluster, blob_id, body, drive_id, engine, group, limits, source};

const KIB: usize = 1024;
const SIZE: usize = 9_000_000;
const KEY: [u8; 32] = [5; 32];

/// A blob with stripes of 4 MiB, as a node with much memory writes it.
fn cluster_with_blob(encrypted: bool) -> (Cluster, Vec<u8>, BlobSource) {
    let cluster = Cluster::new(4, 2, 8 << 30);
    let sent = body(SIZE, 3);
    let key = encrypted.then_some(KEY);
    let mut options = UploadOptions::new(1, blob_id(1), 1);
    options.data_key = key;
    options.content_length = Some(SIZE as u64);
    let result = cluster.put(options, &sent, 256 * KIB).unwrap();
    assert_eq!(result.stripe_bytes, 4 << 20);
    (cluster, sent, source(blob_id(1), &result, key))
}

/// A node with little memory and the same drives.
fn small_node(cluster: &Cluster, memory_limit_bytes: u64) -> Arc<Engine> {
    let node = engine(memory_limit_bytes, limits());
    for (index, drive) in cluster.drives.iter().enumerate() {
        node.registry
            .add_target(drive_id(index), Arc::new(drive.clone()));
    }
    node.registry.set_pg(group(4, 2)).unwrap();
    node
}

fn open(node: &Arc<Engine>, blob: &BlobSource) -> anvil_engine::Result<Arc<Read>> {
    let all = ReadOptions {
        source: blob.clone(),
        offset: 0,
        length: blob.size,
    };
    node.read(node.open_read(all)?)
}

/// Consumes at most `bytes`; returns them. Empty at the end.
async fn take(read: &Read, bytes: usize) -> Vec<u8> {
    let ready = read.ready().await.unwrap();
    let mut taken = vec![0; bytes.min(ready)];
    assert_eq!(read.copy(&mut taken), taken.len());
    read.consume(taken.len());
    taken
}

/// Cancelled fetches free their memory a moment later.
async fn all_memory_free(node: &Engine) {
    while node.stats().memory_used_bytes > 0 {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

#[test]
fn a_released_read_costs_no_memory_and_goes_on_where_its_reader_was() {
    for (encrypted, lost) in [(false, false), (true, false), (false, true), (true, true)] {
        let (cluster, sent, blob) = cluster_with_blob(encrypted);
        if lost {
            cluster.drives[0].fail(Some(ShardError::NotFound));
            cluster.drives[2].fail(Some(ShardError::Corrupt));
        }
        let node = small_node(&cluster, 64 << 20);
        let read = open(&node, &blob).unwrap();
        node.handle().block_on(async {
            let mut got = Vec::new();
            for step in 0.. {
                let taken = take(&read, 1 + step * 7_919 % 300_000).await;
                if taken.is_empty() {
                    break;
                }
                got.extend(taken);
                if step % 3 == 0 {
                    // The reader may consume bytes that it copied before the release.
                    let mut kept = vec![0; 5000];
                    let copied = read.copy(&mut kept);
                    read.release();
                    all_memory_free(&node).await;
                    got.extend_from_slice(&kept[..copied]);
                    read.consume(copied);
                }
            }
            assert!(got == sent, "encrypted {encrypted}, lost {lost}");
        });
    }
}

#[test]
fn a_read_that_is_released_just_before_the_end_of_a_stripe_goes_on_to_its_own_end() {
    let (cluster, sent, blob) = cluster_with_blob(false);
    let node = small_node(&cluster, 64 << 20);
    for left in [1, 10_000, 50_000, 64 * KIB - 1, 64 * KIB, 64 * KIB + 1] {
        let read = open(&node, &blob).unwrap();
        node.handle().block_on(async {
            // The gateway keeps these bytes for its client, and consumes them after the release.
            let kept = 20 * KIB;
            let pause_at = blob.stripe_bytes - left - kept;
            let mut got = Vec::new();
            while got.len() < pause_at {
                got.extend(take(&read, pause_at - got.len()).await);
            }
            read.release();
            got.extend(&sent[pause_at..pause_at + kept]);
            read.consume(kept);
            while got.len() < sent.len() {
                let taken = take(&read, SIZE).await;
                assert!(!taken.is_empty(), "{left} left: ended at {}", got.len());
                got.extend(taken);
            }
            assert!(got == sent, "{left} left");
        });
    }
}

#[test]
fn bytes_read_again_are_bounded_by_what_the_reader_takes() {
    let (cluster, sent, blob) = cluster_with_blob(false);
    let node = small_node(&cluster, 64 << 20);
    let read = open(&node, &blob).unwrap();
    let mut releases = 0;
    let read_bytes = || {
        let drives = cluster.drives.iter();
        drives.map(|drive| *drive.read_bytes.lock()).sum::<u64>()
    };
    node.handle().block_on(async {
        take(&read, 1).await;
        read.release();
        let first = read_bytes();
        let mut got = 1;
        loop {
            let taken = take(&read, 50 * KIB).await.len();
            if taken == 0 {
                break;
            }
            got += taken;
            read.release();
            releases += 1;
        }
        assert_eq!(got, sent.len());
        let again = read_bytes() - first;
        let bound = SIZE as u64 + releases * 64 * KIB as u64;
        assert!(again <= bound, "{again} bytes, {releases} releases");
    });
}

#[test]
fn a_thousand_readers_that_stop_share_a_small_budget_and_leave_room() {
    let (cluster, sent, blob) = cluster_with_blob(false);
    let node = small_node(&cluster, 256 << 20);
    let readers: Vec<_> = (0..1000).map(|_| open(&node, &blob).unwrap()).collect();
    node.handle().block_on(async {
        for read in &readers {
            assert!(read.ready().await.unwrap() > 0);
        }
        let one_more = open(&node, &blob).unwrap();
        let mut got = Vec::new();
        while got.len() < sent.len() {
            got.extend(take(&one_more, SIZE).await);
        }
        assert!(got == sent);
    });
    let stats = node.stats();
    assert!(stats.memory_peak_bytes <= stats.memory_limit_bytes / 4 * 3);
}

#[test]
fn a_released_read_waits_for_memory_and_a_new_one_is_refused() {
    let (cluster, _, blob) = cluster_with_blob(false);
    let node = small_node(&cluster, 64 << 20);
    let read = open(&node, &blob).unwrap();
    node.handle().block_on(async {
        take(&read, 1000).await;
        read.release();
        all_memory_free(&node).await;
        assert!(node.take_memory(64 << 20));
        assert_eq!(open(&node, &blob).unwrap_err().kind, Kind::SlowDown);
        let again = read.clone();
        let waiting = tokio::spawn(async move { again.ready().await });
        tokio::task::yield_now().await;
        assert!(!waiting.is_finished());
        node.give_memory(64 << 20);
        assert!(waiting.await.unwrap().unwrap() > 0);
    });
}

#[test]
fn a_read_of_an_admitted_request_goes_on_when_new_ones_are_refused() {
    let (cluster, sent, blob) = cluster_with_blob(false);
    let node = small_node(&cluster, 64 << 20);
    assert!(node.take_memory(48 << 20));
    assert_eq!(open(&node, &blob).unwrap_err().kind, Kind::SlowDown);
    let all = ReadOptions {
        source: blob.clone(),
        offset: 0,
        length: blob.size,
    };
    let read = node.read(node.open_admitted_read(all).unwrap()).unwrap();
    node.handle().block_on(async {
        let mut got = Vec::new();
        while got.len() < SIZE {
            got.extend(take(&read, SIZE).await);
        }
        assert!(got == sent);
    });
}

#[test]
fn a_read_starts_ahead_only_with_memory_for_reading_ahead() {
    let (cluster, sent, blob) = cluster_with_blob(false);
    let node = small_node(&cluster, 64 << 20);
    let start = |_| {
        let read = open(&node, &blob).unwrap();
        (read.start_ahead(), read)
    };
    let (started, reads): (Vec<bool>, Vec<Arc<Read>>) = (0..10).map(start).unzip();
    assert!(started[0] && !started[9], "{started:?}");
    assert!(node.stats().memory_used_bytes <= 24 << 20);
    let first = node.handle().block_on(take(&reads[0], 100 * KIB));
    assert!(first == sent[..100 * KIB]);
}
