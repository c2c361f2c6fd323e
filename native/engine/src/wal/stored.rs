//! Lists, reads and removes the WAL that the drives of this process hold.

use std::sync::Arc;
use std::time::Duration;

use anvil_store::DriveStore;
use bytes::Bytes;
use futures_util::future::join_all;

use super::records::{StoredWal, WalPosition, key, rest_of, stored_wal, timeline_ends};
use crate::drives::Drives;
use crate::error::{Error, Result};
use crate::id::hex;

/// The time limit for listing or removing the WAL records on one drive. A slower drive is skipped.
const DRIVE_TIMEOUT: Duration = Duration::from_secs(30);
/// [`StoredLogs::read`] stops at the first record that ends behind this many bytes.
const READ_BYTES: usize = 4 << 20;

pub struct StoredLogs {
    drives: Arc<Drives>,
}

impl StoredLogs {
    pub(super) fn new(drives: Arc<Drives>) -> StoredLogs {
        StoredLogs { drives }
    }

    /// Returns where each timeline of each log ends, or with `from`, each timeline in the rest of that log.
    /// Fails if an open drive cannot be listed, because it may be the only one with the end.
    pub async fn list(&self, from: Option<WalPosition>) -> Result<Vec<WalPosition>> {
        let list = |store| async move { timeline_ends(&store, rest_of(from)).await };
        let by_drive = list_drives(&self.drives, list).await;
        if by_drive.len() < self.drives.stores().len() {
            return Err(Error::internal("a drive does not list its part of the log"));
        }
        let mut ends: Vec<_> = by_drive.into_iter().flat_map(|(_, ends)| ends).collect();
        ends.sort();
        let timelines = ends.chunk_by(|a, b| a.is_beside(*b));
        Ok(timelines.filter_map(|all| all.last().copied()).collect())
    }

    /// Reads some megabytes from `from` on, and stops at the first gap. If a record cannot be read from one drive, another
    /// drive's copy is used.
    pub async fn read(&self, from: WalPosition) -> Vec<u8> {
        let (first, last) = (from.earliest_record(), from.advanced(READ_BYTES as u64));
        let list = |store| async move { stored_wal(&store, first..=last, usize::MAX).await };
        let by_drive = list_drives(&self.drives, list).await;
        let mut records = Vec::new();
        for (store, held) in &by_drive {
            records.extend(held.iter().map(|record| (record, store)));
        }
        records.sort_by_key(|(record, _)| record.at);
        let mut bytes = Vec::new();
        for (record, store) in records {
            let end = from.position + bytes.len() as u64;
            if record.at.position > end || bytes.len() >= READ_BYTES {
                break;
            }
            if !record.continues(end) {
                continue;
            }
            match read_record(store, *record).await {
                Ok(data) => bytes.extend_from_slice(&data[(end - record.at.position) as usize..]),
                Err(error) => tracing::warn!(%error, "cannot read a copy of the metadata's log"),
            }
        }
        bytes
    }

    /// Removes all WAL except that at or behind one of the positions in `kept`, in the same log. A drive that fails keeps
    /// its WAL until the next call.
    pub async fn trim(&self, kept: &[WalPosition]) {
        let is_kept = |record: &StoredWal| {
            kept.iter().any(|from| {
                from.log == record.at.log
                    && (record.at.timeline, record.end()) > (from.timeline, from.position)
            })
        };
        let by_drive = records_by_drive(&self.drives, None).await;
        let removing = by_drive.into_iter().map(|(store, held)| async move {
            let drive = store.drive();
            let old = held.iter().filter(|record| !is_kept(record));
            let keys = old.map(|record| (key(record.at), 0)).collect();
            let removing = self.drives.delete_shards(&drive, keys);
            match tokio::time::timeout(DRIVE_TIMEOUT, removing).await {
                Ok(Ok(())) => {}
                failure => tracing::warn!(
                    drive = hex(&drive),
                    ?failure,
                    "cannot remove old parts of the metadata's log from a drive; the next trim tries again"
                ),
            }
        });
        join_all(removing).await;
    }
}

/// The WAL records of each open drive, in order. With `from`, only those of the same log that end behind it, or are of
/// a later timeline. Drives that fail or hang are left out.
pub(super) async fn records_by_drive(
    drives: &Drives,
    from: Option<WalPosition>,
) -> Vec<(DriveStore, Vec<StoredWal>)> {
    let list = |store| async move {
        let mut held = stored_wal(&store, rest_of(from), usize::MAX).await?;
        held.retain(|record| from.is_none_or(|from| record.at.advanced(record.bytes) > from));
        Ok(held)
    };
    list_drives(drives, list).await
}

/// Runs `list` on each open drive. Drives that fail or hang are left out.
async fn list_drives<T, Listing: Future<Output = Result<T>>>(
    drives: &Drives,
    list: impl Fn(DriveStore) -> Listing + Copy,
) -> Vec<(DriveStore, T)> {
    let listing = drives.stores().into_iter().map(|store| async move {
        match tokio::time::timeout(DRIVE_TIMEOUT, list(store.clone())).await {
            Ok(Ok(held)) => Some((store, held)),
            failure => {
                let why = failure.map(|result| result.map(drop));
                tracing::warn!(
                    drive = hex(&store.drive()),
                    ?why,
                    "cannot list the copies of the metadata's log on a drive"
                );
                None
            }
        }
    });
    join_all(listing).await.into_iter().flatten().collect()
}

pub(super) async fn read_record(store: &DriveStore, record: StoredWal) -> Result<Bytes> {
    let length = u32::try_from(record.bytes)
        .map_err(|_| Error::internal("a record of the metadata's log is too long"))?;
    Ok(store.read(&key(record.at), 0, 0, 0, length).await?)
}
