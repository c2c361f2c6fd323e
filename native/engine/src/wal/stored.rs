//! Lists, reads and removes the WAL that the drives of this process hold.

use std::sync::Arc;
use std::time::Duration;

use anvil_store::DriveStore;
use bytes::Bytes;
use futures_util::future::join_all;
use parking_lot::Mutex;

use super::records::{StoredWal, WalPosition, key, stored_wal};
use crate::drives::Drives;
use crate::error::{Error, Result};
use crate::id::hex;

/// The time limit for listing or removing the WAL records on one drive. A slower drive is skipped.
const DRIVE_TIMEOUT: Duration = Duration::from_secs(30);
/// [`StoredLogs::read`] stops at the first record that ends behind this many bytes.
const READ_BYTES: usize = 4 << 20;

pub struct StoredLogs {
    drives: Arc<Drives>,
    /// The records of all drives as of the last [`Self::list`], in order.
    listed: Mutex<Arc<Vec<(StoredWal, DriveStore)>>>,
}

impl StoredLogs {
    pub(super) fn new(drives: Arc<Drives>) -> StoredLogs {
        StoredLogs {
            drives,
            listed: Mutex::default(),
        }
    }

    /// Returns where each timeline of each log ends, and remembers the records for [`Self::read`].
    /// Fails if an open drive cannot be listed, because it may be the only one with the end.
    /// With `from`, only the rest of that log is listed, in a time that does not grow with what is stored before it.
    pub async fn list(&self, from: Option<WalPosition>) -> Result<Vec<WalPosition>> {
        let by_drive = records_by_drive(&self.drives, from).await;
        if by_drive.len() < self.drives.stores().len() {
            return Err(Error::internal("a drive does not list its part of the log"));
        }
        let mut records = Vec::new();
        for (store, held) in by_drive {
            records.extend(held.into_iter().map(|record| (record, store.clone())));
        }
        records.sort_by_key(|(record, _)| record.at);
        let timelines = records.chunk_by(|(a, _), (b, _)| a.at.is_beside(b.at));
        let ends = timelines.map(|all| WalPosition {
            position: all.iter().map(|(one, _)| one.end()).max().unwrap_or(0),
            ..all[0].0.at
        });
        let ends = ends.collect();
        *self.listed.lock() = Arc::new(records);
        Ok(ends)
    }

    /// Frees the records that [`Self::list`] has remembered.
    pub fn forget(&self) {
        *self.listed.lock() = Arc::default();
    }

    /// Reads some megabytes from `from` on, and stops at the first gap. If a record cannot be read from one drive, another
    /// drive's copy is used.
    pub async fn read(&self, from: WalPosition) -> Vec<u8> {
        let records = self.listed.lock().clone();
        let earliest = from.earliest_record();
        let first = records.partition_point(|(record, _)| record.at < earliest);
        let mut bytes = Vec::new();
        for (record, store) in &records[first..] {
            let end = from.position + bytes.len() as u64;
            if !record.at.is_beside(from) || record.at.position > end || bytes.len() >= READ_BYTES {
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
        self.forget();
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

/// The WAL records of each open drive, in order. Drives that fail or hang are left out.
pub(super) async fn records_by_drive(
    drives: &Drives,
    from: Option<WalPosition>,
) -> Vec<(DriveStore, Vec<StoredWal>)> {
    let listing = drives.stores().into_iter().map(|store| async move {
        match tokio::time::timeout(DRIVE_TIMEOUT, stored_wal(&store, from)).await {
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
