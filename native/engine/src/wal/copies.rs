//! Chooses the drives that hold copies of Postgres's write-ahead log (WAL), and writes to them. A drive that fails or is
//! slow is replaced by another one, so it delays a Postgres commit by at most a second.

use std::time::{Duration, Instant};

use anvil_store::Block;
use bytes::Bytes;
use futures_util::future::join_all;

use super::WalReceiver;
use super::records::{WalPosition, key};
use crate::id::{Id128, hex};
use crate::target::ShardError;

/// A drive that failed is not used again for this long.
const RETRY_AFTER: Duration = Duration::from_secs(10);

/// A drive that holds a copy of Postgres's write-ahead log (WAL).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WalCopy {
    pub drive: Id128,
    /// The WAL position from which this drive holds the log without a gap.
    pub since: u64,
}

#[derive(Default)]
pub struct Copies {
    /// Wanted number of copies.
    pub wanted: usize,
    /// Drives to choose from, the best first.
    pub candidates: Vec<Id128>,
    pub active: Vec<WalCopy>,
    /// Whether WAL that no drive takes is confirmed all the same.
    pub confirms_unstored: bool,
    excluded: Vec<(Id128, Instant)>,
}

impl Copies {
    /// Adds drives until there are enough copies. A new copy starts at `position`.
    pub fn fill(&mut self, position: u64) {
        let now = Instant::now();
        self.excluded
            .retain(|(_, since)| now - *since < RETRY_AFTER);
        self.active
            .retain(|copy| self.candidates.contains(&copy.drive));
        self.active.truncate(self.wanted);
        for drive in &self.candidates {
            if self.active.len() >= self.wanted {
                return;
            }
            let used = self.active.iter().any(|copy| copy.drive == *drive);
            if !used && !self.excluded.iter().any(|(excluded, _)| excluded == drive) {
                self.active.push(WalCopy {
                    drive: *drive,
                    since: position,
                });
            }
        }
    }

    pub fn exclude(&mut self, drive: Id128) {
        self.active.retain(|copy| copy.drive != drive);
        self.excluded.push((drive, Instant::now()));
    }
}

/// Writes a piece of the WAL durably to every drive that holds a copy. A drive that fails is replaced by another one.
/// Returns false if no drive could take the bytes.
pub async fn write(wal: &WalReceiver, at: WalPosition, data: Bytes) -> bool {
    let block = Block::new(data);
    let mut holders: Vec<Id128> = Vec::new();
    loop {
        let missing: Vec<Id128> = {
            let mut copies = wal.copies.lock();
            copies.fill(at.position);
            let drives = copies.active.iter().map(|copy| copy.drive);
            drives.filter(|drive| !holders.contains(drive)).collect()
        };
        if missing.is_empty() {
            return !holders.is_empty();
        }
        let written = join_all(missing.iter().map(|drive| put(wal, *drive, at, &block))).await;
        for (drive, result) in missing.into_iter().zip(written) {
            match result {
                Ok(()) => holders.push(drive),
                Err(error) => {
                    tracing::warn!(drive = hex(&drive), %error, "a drive failed and no longer holds a copy of the metadata's log");
                    wal.copies.lock().exclude(drive);
                }
            }
        }
    }
}

async fn put(
    wal: &WalReceiver,
    drive: Id128,
    at: WalPosition,
    block: &Block,
) -> Result<(), ShardError> {
    let target = wal
        .context
        .registry
        .local_target(&drive)
        .ok_or(ShardError::Closed)?;
    let writing = target.put(key(at), 0, block.clone());
    tokio::time::timeout(wal.context.limits.stall, writing)
        .await
        .unwrap_or(Err(ShardError::Stalled))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_drive_that_is_left_out_is_replaced_by_the_next_best() {
        let [a, b, c, d] = [1, 2, 3, 4].map(|byte| [byte; 16]);
        let mut copies = Copies {
            wanted: 2,
            candidates: vec![a, b, c],
            ..Copies::default()
        };
        copies.fill(10);
        copies.exclude(a);
        copies.fill(20);
        let since = |drive, since| WalCopy { drive, since };
        assert_eq!(copies.active, [since(b, 10), since(c, 20)]);
        copies.exclude(b);
        copies.fill(30);
        assert_eq!(copies.active, [since(c, 20)]);
        copies.candidates = vec![d];
        copies.fill(40);
        assert_eq!(copies.active, [since(d, 40)]);
    }
}
