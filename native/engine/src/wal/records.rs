//! How Postgres's write-ahead log (WAL) is stored on a drive. Each piece of WAL is stored as a shard of one block, in the
//! system's bucket and in a placement group that no database row names. Its blob id contains the number of the log and the WAL position, so the keys
//! sort in the order of the WAL.

use std::ops::RangeInclusive;

use anvil_store::limits::{METADATA_BUCKET, METADATA_GROUP};
use anvil_store::{DriveStore, ShardKey};

use crate::error::Result;

const PAGE: usize = 1000;
/// The most bytes that a record can have.
const LONGEST_RECORD_BYTES: u64 = 2 << 20;

/// A position in the WAL. Positions of different timelines cannot be compared.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct WalPosition {
    pub log: u32,
    pub timeline: u32,
    pub position: u64,
}

impl WalPosition {
    /// Whether both are in the same timeline of the same log.
    pub(super) fn is_beside(self, other: WalPosition) -> bool {
        (self.log, self.timeline) == (other.log, other.timeline)
    }

    pub(super) fn advanced(self, bytes: u64) -> WalPosition {
        WalPosition {
            position: self.position.saturating_add(bytes),
            ..self
        }
    }

    /// No record that begins before the result holds the byte at this position.
    pub(super) fn earliest_record(self) -> WalPosition {
        WalPosition {
            position: self.position.saturating_sub(LONGEST_RECORD_BYTES),
            ..self
        }
    }
}

/// A record that a drive holds: `bytes` of the WAL from `at` on.
#[derive(Clone, Copy, Debug)]
pub struct StoredWal {
    pub at: WalPosition,
    pub bytes: u64,
}

impl StoredWal {
    pub fn end(&self) -> u64 {
        self.at.position.saturating_add(self.bytes)
    }

    /// Whether this record extends a WAL that ends at position `end`: it starts at or before `end`, and ends after it.
    pub fn continues(&self, end: u64) -> bool {
        self.at.position <= end && end < self.end()
    }
}

pub fn key(at: WalPosition) -> ShardKey {
    let mut blob = [0; 16];
    blob[..4].copy_from_slice(&at.log.to_be_bytes());
    blob[4..8].copy_from_slice(&at.timeline.to_be_bytes());
    blob[8..].copy_from_slice(&at.position.to_be_bytes());
    ShardKey {
        bucket: METADATA_BUCKET,
        blob,
        pg: METADATA_GROUP,
        index: 0,
    }
}

/// Returns the WAL position that is encoded in a shard's key, or `None` if the shard is not a WAL record.
pub(super) fn position_of(key: &ShardKey) -> Option<WalPosition> {
    if key.bucket != METADATA_BUCKET || key.pg != METADATA_GROUP {
        return None;
    }
    Some(WalPosition {
        log: u32::from_be_bytes(key.blob[..4].try_into().expect("four bytes")),
        timeline: u32::from_be_bytes(key.blob[4..8].try_into().expect("four bytes")),
        position: u64::from_be_bytes(key.blob[8..].try_into().expect("eight bytes")),
    })
}

/// The positions of all logs, or with `from`, those of the records that may hold the rest of that log.
pub fn rest_of(from: Option<WalPosition>) -> RangeInclusive<WalPosition> {
    let first = from.map_or(WalPosition::default(), WalPosition::earliest_record);
    first..=WalPosition {
        log: from.map_or(u32::MAX, |from| from.log),
        timeline: u32::MAX,
        position: u64::MAX,
    }
}

/// The first `limit` WAL records on the drive that begin within `range`, in order. They are in the first bucket of its
/// index, between the blobs of backups.
pub async fn stored_wal(
    store: &DriveStore,
    range: RangeInclusive<WalPosition>,
    limit: usize,
) -> Result<Vec<StoredWal>> {
    let mut held = Vec::new();
    let (first, last) = (key(*range.start()), key(*range.end()));
    // A listing begins behind its cursor.
    let before = u128::from_be_bytes(first.blob).checked_sub(1);
    let mut cursor = before.map(|blob| {
        let blob = blob.to_be_bytes();
        ShardKey { blob, ..first }.as_cursor()
    });
    loop {
        let (page, next) = store.list(cursor, PAGE.min(limit), u64::MAX).await?;
        for record in &page {
            if record.key.bucket != METADATA_BUCKET || record.key.blob > last.blob {
                return Ok(held);
            }
            let at = position_of(&record.key).filter(|_| record.sealed);
            let bytes = record.bytes;
            held.extend(at.map(|at| StoredWal { at, bytes }));
            if held.len() == limit {
                return Ok(held);
            }
        }
        if next.is_none() {
            return Ok(held);
        }
        cursor = next;
    }
}

/// Where each timeline that has a record within `range` ends on the drive. A timeline may have millions of records, so
/// this searches for the last ones in growing steps.
pub async fn timeline_ends(
    store: &DriveStore,
    range: RangeInclusive<WalPosition>,
) -> Result<Vec<WalPosition>> {
    let mut ends = Vec::new();
    let (mut next, until) = range.into_inner();
    while let Some(mut last) = stored_wal(store, next..=until, 1).await?.pop() {
        next = last.at.advanced(u64::MAX);
        let mut step = LONGEST_RECORD_BYTES;
        while step >= LONGEST_RECORD_BYTES {
            let later = stored_wal(store, last.at.advanced(step)..=next, 1).await?;
            match later.first() {
                Some(later) => (last, step) = (*later, step.saturating_mul(2)),
                None => step /= 2,
            }
        }
        // Records may overlap, so the one that begins last need not end last.
        let tail = stored_wal(store, last.at.earliest_record()..=next, usize::MAX).await?;
        ends.push(WalPosition {
            position: tail.iter().map(StoredWal::end).fold(last.end(), u64::max),
            ..last.at
        });
    }
    Ok(ends)
}

/// Returns the last record of a timeline, and the position from which the records lead up to it without a gap.
pub fn last_run(held: &[StoredWal], log: u32, timeline: u32) -> Option<(u64, StoredWal)> {
    let mut run: Option<(u64, StoredWal)> = None;
    let is_wanted = |record: &&StoredWal| (record.at.log, record.at.timeline) == (log, timeline);
    for record in held.iter().filter(is_wanted) {
        run = match run {
            Some((_, last)) if record.end() <= last.end() => run,
            Some((since, last)) if record.continues(last.end()) => Some((since, *record)),
            _ => Some((record.at.position, *record)),
        };
    }
    run
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(timeline: u32, position: u64) -> WalPosition {
        WalPosition {
            log: 9,
            timeline,
            position,
        }
    }

    #[test]
    fn keys_are_ordered_by_place_and_read_back() {
        let places = [at(1, 5), at(1, 1 << 40), at(2, 0)];
        for pair in places.windows(2) {
            assert!(key(pair[0]) < key(pair[1]));
        }
        for one in places {
            assert_eq!(position_of(&key(one)), Some(one));
        }
        assert_eq!(
            position_of(&ShardKey {
                pg: 7,
                ..key(places[0])
            }),
            None
        );
    }

    #[test]
    fn a_run_begins_behind_the_last_gap() {
        let record = |position, bytes| StoredWal {
            at: at(3, position),
            bytes,
        };
        let held = [
            record(100, 50),
            record(120, 60),
            record(180, 20),
            record(201, 9),
        ];
        let run =
            |held, timeline| last_run(held, 9, timeline).map(|(since, last)| (since, last.end()));
        assert_eq!(run(&held[..3], 3), Some((100, 200)));
        assert_eq!(run(&held, 3), Some((201, 210)));
        assert_eq!(run(&held, 2), None);
    }
}
