//! Large shards are written past the page cache, on a real file system.

mod support;

use std::fs;
use std::os::fd::AsRawFd;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use anvil_store::DriveStore;
use anvil_store::limits::FOLIO_BYTES;
use support::{block, key, new_drive, open};

const BLOCK_BYTES: usize = 256 * 1024;

/// Writes two full blocks and a short one.
async fn stream(store: &DriveStore, number: u64, block_bytes: usize) {
    let mut writer = store
        .begin(key(number), 1, Some(3), block_bytes)
        .expect("begun");
    for (seed, len) in [(0, block_bytes), (1, block_bytes), (2, 100)] {
        writer.append(block(seed, len)).await.expect("appended");
    }
    writer.seal().await.expect("sealed");
}

fn dedicated_file(drive: &Path) -> PathBuf {
    let files = fs::read_dir(drive.join("segments")).expect("listed");
    let mut paths = files.map(|file| file.expect("a file").path());
    paths
        .find(|path| path.to_string_lossy().contains("/d-"))
        .expect("a dedicated segment")
}

/// Pages of the file that are in the page cache. `None` on file systems other than ext4 and XFS, which may keep direct writes
/// in memory.
fn cached_pages(path: &Path) -> Option<usize> {
    let file = fs::File::open(path).expect("opened");
    // SAFETY: an all-zero statfs is valid, and the descriptor is open.
    let kind = unsafe {
        let mut found: libc::statfs = std::mem::zeroed();
        assert_eq!(libc::fstatfs(file.as_raw_fd(), &raw mut found), 0);
        found.f_type
    };
    // SAFETY: nobody changes the file while it is mapped.
    let mapped = unsafe { memmap2::Mmap::map(&file) }.expect("mapped");
    let mut pages = vec![0u8; mapped.len().div_ceil(4096)];
    // SAFETY: the range is the mapping, and `pages` has a byte for each of its pages.
    let result = unsafe {
        libc::mincore(
            mapped.as_ptr().cast_mut().cast(),
            mapped.len(),
            pages.as_mut_ptr(),
        )
    };
    assert_eq!(result, 0);
    let cached = pages.iter().filter(|page| *page & 1 == 1).count();
    [libc::EXT4_SUPER_MAGIC, libc::XFS_SUPER_MAGIC]
        .contains(&kind)
        .then_some(cached)
}

#[tokio::test]
async fn large_blocks_leave_the_page_cache_alone_and_are_read_at_once() {
    // The second size is that of encrypted blocks, which are not whole pages.
    for block_bytes in [BLOCK_BYTES, BLOCK_BYTES + 64] {
        let (folder, store) = new_drive();
        stream(&store, 1, block_bytes).await;
        assert_eq!(cached_pages(&dedicated_file(folder.path())).unwrap_or(0), 0);
        for (number, len) in [(0, block_bytes), (1, block_bytes), (2, 100)] {
            let read = store.read(&key(1), 1, number, 0, len as u32).await;
            assert!(read.expect("read") == block(number.into(), len).data);
        }
    }
}

#[tokio::test]
async fn small_blocks_stay_in_the_page_cache() {
    let (folder, store) = new_drive();
    stream(&store, 1, 64 * 1024).await;
    assert_ne!(cached_pages(&dedicated_file(folder.path())), Some(0));
}

#[tokio::test]
async fn a_short_last_block_takes_only_its_own_space() {
    let (folder, store) = new_drive();
    stream(&store, 1, BLOCK_BYTES).await;
    let file = fs::metadata(dedicated_file(folder.path())).expect("found");
    let most = 2 * BLOCK_BYTES as u64 + 64 * 1024;
    assert!(
        file.len() < most && file.blocks() * 512 < most,
        "{} blocks",
        file.blocks()
    );
}

/// Reads fill the page cache ahead, also with pages that the next direct write replaces.
#[tokio::test]
async fn small_and_large_shards_share_the_log_and_are_found_without_the_index() {
    let len_of = |number: u64| [900, 200_000, 30_000, BLOCK_BYTES, 140_032][number as usize % 5];
    let is_whole = async |store: &DriveStore, number: u64| {
        let read = store.read(&key(number), 1, 0, 0, len_of(number) as u32);
        read.await.expect("read") == block(number, len_of(number)).data
    };
    let (folder, store) = new_drive();
    for number in 0..40 {
        let put = store.put(key(number), 1, block(number, len_of(number)));
        let (written, read) = tokio::join!(put, async {
            number == 0 || is_whole(&store, number - 1).await
        });
        written.expect("written");
        assert!(read);
    }
    store.close().await;
    fs::remove_file(folder.path().join("index.redb")).expect("removed");
    let (store, _) = open(folder.path());
    for number in 0..40 {
        assert!(is_whole(&store, number).await, "shard {number}");
    }
}

/// See `FOLIO_BYTES`. The length of the file shows how far it is allocated.
#[tokio::test]
async fn a_large_shard_grows_by_whole_folios_and_ends_at_its_own_length() {
    const BLOCKS: u64 = 12;
    const MIB: u64 = 1 << 20;
    for announced in [Some(BLOCKS as u32), None] {
        let (folder, store) = new_drive();
        let whole = 4096 + BLOCKS * (MIB + 4096);
        let length = || {
            let file = fs::metadata(dedicated_file(folder.path()));
            file.expect("found").len()
        };
        let begun = store.begin(key(1), 1, announced, MIB as usize);
        let mut writer = begun.expect("begun");
        for seed in 0..BLOCKS {
            let appended = writer.append(block(seed, MIB as usize));
            appended.await.expect("appended");
            let now = length();
            let may_be_all = now == whole || (announced.is_none() && seed == 0);
            assert!(now.is_multiple_of(FOLIO_BYTES) || may_be_all, "{now}");
        }
        writer.seal().await.expect("sealed");
        assert_eq!(length(), whole);
    }
}
