//! Chooses the drives that hold copies of Postgres's write-ahead log (WAL), and writes to them. A drive that fails or
//! hangs is replaced by another one. So is one that is often slow, because all commits wait for it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anvil_store::Block;
use bytes::Bytes;
use futures_util::future::join_all;
use parking_lot::Mutex;
use tokio::time::{timeout, timeout_at};

use super::records::{WalPosition, key};
use crate::id::{Id128, hex};
use crate::target::{ShardError, ShardResult, ShardTarget};

/// A drive that failed is not used again for this long.
const RETRY_AFTER: Duration = Duration::from_secs(10);

/// A write is late if it takes longer than the time after which a drive without progress counts as stalled. A busy drive
/// gets this many times as long. With the time for a replacement, that must stay below the 5 s for which a node waits for a
/// commit, and the 6 s for which Postgres waits for the receiver.
const LATE_STALLS: u32 = 2;
/// In this round of a write, all remaining drives are tried at once. One after the other, many slow drives would take a
/// stall each, and the first of them could be tried again before the last.
const LAST_ROUND: usize = 3;
/// A drive may be late this often within [`LATE_PERIOD`], and more often if no better drive can replace it.
const MAX_LATE_WRITES: usize = 3;
const LATE_PERIOD: Duration = Duration::from_secs(60);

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
    /// The late writes of the last [`LATE_PERIOD`].
    late: Vec<(Id128, Instant)>,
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

    /// The candidates that hold no copy and have not failed lately, the best first.
    fn spares(&self) -> impl Iterator<Item = Id128> {
        let is_excluded = |drive: &Id128| self.excluded.iter().any(|(other, _)| other == drive);
        let candidates = self.candidates.iter().copied();
        candidates.filter(move |drive| !self.is_active(drive) && !is_excluded(drive))
    }

    fn is_active(&self, drive: &Id128) -> bool {
        self.active.iter().any(|copy| copy.drive == *drive)
    }

    pub fn exclude(&mut self, drive: Id128) {
        self.active.retain(|copy| copy.drive != drive);
        self.excluded.push((drive, Instant::now()));
    }

    /// A drive that was late too often, and must now be in time to keep its copy. Only one at a time, because its
    /// replacement may be no faster.
    fn on_probation(&mut self) -> Option<Id128> {
        self.late.retain(|(_, at)| at.elapsed() < LATE_PERIOD);
        let late_writes =
            |drive: &Id128| self.late.iter().filter(|(late, _)| late == drive).count();
        let mut latest_first = self.late.iter().rev().map(|(drive, _)| *drive);
        let often_late = latest_first
            .find(|drive| self.is_active(drive) && late_writes(drive) >= MAX_LATE_WRITES);
        often_late.filter(|_| self.spares().any(|drive| late_writes(&drive) == 0))
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Pace {
    InTime,
    Late,
}

/// Writes a piece of the WAL durably to every drive that holds a copy. A drive that fails is replaced by another one.
/// Returns false if no drive could take the bytes.
pub async fn write(
    copies: &Mutex<Copies>,
    target_of: impl Fn(&Id128) -> Option<Arc<dyn ShardTarget>>,
    stall: Duration,
    at: WalPosition,
    data: Bytes,
) -> bool {
    let block = Block::new(data);
    let mut holders: Vec<Id128> = Vec::new();
    let started = Instant::now();
    for round in 1..=LAST_ROUND {
        let mut missing: Vec<Id128> = {
            let mut copies = copies.lock();
            copies.fill(at.position);
            let drives = copies.active.iter().map(|copy| copy.drive);
            drives.filter(|drive| !holders.contains(drive)).collect()
        };
        if missing.is_empty() {
            break;
        }
        if round == LAST_ROUND {
            missing.extend(copies.lock().spares());
        }
        let on_probation = copies.lock().on_probation();
        let has_time = started.elapsed() < stall * LATE_STALLS;
        let writes = missing.iter().map(|drive| {
            let may_be_late = has_time && on_probation != Some(*drive);
            put(target_of(drive), at, block.clone(), stall, may_be_late)
        });
        let written = join_all(writes).await;
        let mut copies = copies.lock();
        for (drive, result) in missing.into_iter().zip(written) {
            if matches!(result, Ok(Pace::Late) | Err(ShardError::Stalled)) {
                copies.late.push((drive, Instant::now()));
            }
            match result {
                Ok(_) => {
                    // The spares come last, so the drives that have failed in this round have made room for them.
                    if !copies.is_active(&drive) && copies.active.len() < copies.wanted {
                        let since = at.position;
                        copies.active.push(WalCopy { drive, since });
                    }
                    holders.push(drive);
                }
                Err(error) => {
                    tracing::warn!(drive = hex(&drive), %error, "a drive failed or is too slow, and no longer holds a copy of the metadata's log");
                    copies.exclude(drive);
                }
            }
        }
    }
    !holders.is_empty()
}

async fn put(
    target: Option<Arc<dyn ShardTarget>>,
    at: WalPosition,
    block: Block,
    stall: Duration,
    may_be_late: bool,
) -> ShardResult<Pace> {
    let target = target.ok_or(ShardError::Closed)?;
    let mut writing = target.put(key(at), 0, block);
    if let Ok(written) = timeout(stall, &mut writing).await {
        return written.map(|()| Pace::InTime);
    }
    let latest = Instant::now() + stall * (LATE_STALLS - 1);
    loop {
        let deadline = target.last_progress().map(|at| latest.min(at + stall));
        let deadline = deadline.filter(|deadline| may_be_late && *deadline > Instant::now());
        let deadline = deadline.ok_or(ShardError::Stalled)?;
        if let Ok(written) = timeout_at(deadline.into(), &mut writing).await {
            return written.map(|()| Pace::Late);
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::Notify;

    use super::*;
    use crate::target::{Operation, ShardKey, ShardSink};

    const STALL: Duration = Duration::from_millis(200);

    #[derive(Clone, Copy, PartialEq)]
    enum Drive {
        Fast,
        /// Works on other writes, and ends this one once it was asked for its progress.
        Busy,
        Hung,
        /// Works on other writes, and never ends this one.
        Starving,
    }

    struct Target {
        drive: Drive,
        asked: Arc<Notify>,
    }

    impl ShardTarget for Target {
        fn put(&self, _: ShardKey, _: u64, _: Block) -> Operation<()> {
            let (drive, asked) = (self.drive, self.asked.clone());
            Box::pin(async move {
                match drive {
                    Drive::Fast => {}
                    Drive::Busy => asked.notified().await,
                    Drive::Hung | Drive::Starving => std::future::pending().await,
                }
                Ok(())
            })
        }
        fn last_progress(&self) -> Option<Instant> {
            self.asked.notify_one();
            (self.drive != Drive::Hung).then(|| Instant::now() + LATE_PERIOD)
        }
        fn begin(
            &self,
            _: ShardKey,
            _: u64,
            _: Option<u32>,
            _: usize,
        ) -> ShardResult<Box<dyn ShardSink>> {
            unreachable!()
        }
        fn read(&self, _: ShardKey, _: u64, _: u32, _: u32, _: u32) -> Operation<Bytes> {
            unreachable!()
        }
        fn delete(&self, _: Vec<(ShardKey, u64)>) -> Operation<()> {
            unreachable!()
        }
        fn has(&self, _: Vec<ShardKey>) -> Operation<Vec<bool>> {
            unreachable!()
        }
    }

    /// Writes two copies `count` times, and returns the numbers of the drives that hold them in the end.
    async fn holders_after(count: usize, drives: [Drive; 3]) -> Vec<u8> {
        let copies = Mutex::new(Copies {
            wanted: 2,
            candidates: vec![[0; 16], [1; 16], [2; 16]],
            ..Copies::default()
        });
        let target_of = |id: &Id128| {
            let (drive, asked) = (drives[id[0] as usize], Arc::default());
            Some(Arc::new(Target { drive, asked }) as Arc<dyn ShardTarget>)
        };
        let at = WalPosition {
            log: 1,
            timeline: 1,
            position: 0,
        };
        for _ in 0..count {
            assert!(write(&copies, target_of, STALL, at, Bytes::from_static(b"log")).await);
        }
        let active = copies.into_inner().active;
        active.iter().map(|copy| copy.drive[0]).collect()
    }

    #[tokio::test]
    async fn a_busy_drive_keeps_its_copy_unless_it_is_often_late() {
        use Drive::{Busy, Fast};
        let often = MAX_LATE_WRITES + 3;
        assert_eq!(
            holders_after(MAX_LATE_WRITES, [Busy, Fast, Fast]).await,
            [0, 1]
        );
        assert_eq!(holders_after(often, [Busy, Fast, Fast]).await, [1, 2]);
        assert_eq!(holders_after(often, [Busy, Busy, Fast]).await, [0, 2]);
        assert!(holders_after(often, [Busy, Busy, Busy]).await.contains(&0));
    }

    #[tokio::test]
    async fn a_write_that_never_ends_costs_the_drive_its_copy() {
        use Drive::{Fast, Hung, Starving};
        assert_eq!(holders_after(1, [Hung, Fast, Fast]).await, [1, 2]);
        assert_eq!(holders_after(1, [Starving, Fast, Fast]).await, [1, 2]);
    }

    #[tokio::test]
    async fn many_hung_spares_cost_three_rounds_and_the_last_drive_is_still_found() {
        let candidates: Vec<Id128> = (0..40).map(|number| [number; 16]).collect();
        let copies = Mutex::new(Copies {
            wanted: 2,
            candidates,
            ..Copies::default()
        });
        // A round begins when the writes before it have ended.
        let (rounds, writing) = (std::cell::Cell::new(0), Arc::new(Notify::new()));
        let target_of = |id: &Id128| {
            rounds.set(rounds.get() + usize::from(Arc::strong_count(&writing) == 1));
            let drive = if id[0] < 37 { Drive::Hung } else { Drive::Fast };
            let asked = writing.clone();
            Some(Arc::new(Target { drive, asked }) as Arc<dyn ShardTarget>)
        };
        let at = WalPosition {
            log: 1,
            timeline: 1,
            position: 7,
        };
        assert!(write(&copies, target_of, STALL, at, Bytes::from_static(b"log")).await);
        assert_eq!(rounds.get(), 3);
        let copy = |number| WalCopy {
            drive: [number; 16],
            since: 7,
        };
        assert_eq!(copies.into_inner().active, [copy(37), copy(38)]);
    }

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
