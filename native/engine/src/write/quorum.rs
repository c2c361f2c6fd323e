//! The rule `write-quorum`: a write waits for all members and skips only those that fail or stall. Fewer durable shards than
//! the quorum are still useful if there are k of them: then the data can be read, and written into another group.

use std::time::{Duration, Instant};

use tokio::sync::mpsc;

use super::member::MemberResult;
use crate::error::{Error, Kind};
use crate::target::{ShardError, ShardResult, ShardTarget};

/// If a write needs a stalled drive to reach the quorum, or to reach k shards, it waits for that drive this many times as
/// long as usual.
pub(super) const GIVE_UP_AFTER_STALLS: u32 = 30;

/// A write waits at most this many times as long as usual for a drive that is busy with other work.
const BUSY_STALLS: u32 = 10;

/// The time from which a drive's stall is counted, for a write that itself last made progress at `own`. The write may be
/// queued behind other work, so the drive's progress with that work counts too, for up to [`BUSY_STALLS`] times `stall`.
pub(super) fn stalled_since(
    target: Option<&dyn ShardTarget>,
    own: Instant,
    stall: Duration,
) -> Instant {
    if own.elapsed() < stall {
        return own;
    }
    let latest = own + stall * (BUSY_STALLS - 1);
    let of_drive = target.and_then(ShardTarget::last_progress);
    of_drive.map_or(own, |at| at.clamp(own, latest))
}

/// Which drives of the placement group have stored their shard of a blob, and which have not.
#[derive(Debug, Default)]
pub(super) struct Outcome {
    /// Members with a durable shard.
    pub(super) durable: Vec<usize>,
    /// The indexes of the drives without a durable shard, each with its error.
    pub(super) excluded: Vec<(usize, ShardError)>,
}

impl Outcome {
    /// The error of the write, if it has fewer than `min_durable` durable shards.
    pub(super) fn error(&self, min_durable: usize) -> Option<Error> {
        let stale = self.excluded.iter().find_map(|(index, error)| match error {
            ShardError::Stale { current } => Some((index, current)),
            _ => None,
        });
        if let Some((index, current)) = stale {
            let text = format!("member {index} knows generation {current} of the placement group");
            return Some(Error::new(Kind::StaleGeneration, text));
        }
        if self.durable.len() >= min_durable {
            return None;
        }
        let full = self
            .excluded
            .iter()
            .any(|(_, error)| *error == ShardError::Full);
        let kind = if full {
            Kind::InsufficientStorage
        } else {
            Kind::InsufficientRedundancy
        };
        let reasons: Vec<String> = self
            .excluded
            .iter()
            .map(|(index, error)| format!("{index}: {error}"))
            .collect();
        Some(Error::new(
            kind,
            format!(
                "only {} shards can become durable, and a write needs {min_durable}: {}",
                self.durable.len(),
                reasons.join(", ")
            ),
        ))
    }
}

#[derive(Clone, Copy)]
pub(super) struct Thresholds {
    pub(super) members: usize,
    /// With this many durable shards, the write no longer waits for stalled members.
    pub(super) quorum: usize,
    /// With fewer durable shards, the write fails.
    pub(super) min_durable: usize,
}

/// Waits until each drive of the placement group (each "member") has reported its result, failed or stalled.
/// `last_progress(i)` returns when member i last made progress. `failed(i)` returns its error, if it has failed without
/// sending a report.
///
/// The channel `reports` is closed at the end. So a member that finishes later can tell that its result was not counted.
pub(super) async fn await_members(
    thresholds: Thresholds,
    stall: Duration,
    mut reports: mpsc::UnboundedReceiver<MemberResult>,
    last_progress: impl Fn(usize) -> Instant,
    failed: impl Fn(usize) -> Option<ShardError>,
) -> Outcome {
    let Thresholds {
        members,
        quorum,
        min_durable,
    } = thresholds;
    let mut ended: Vec<Option<ShardResult<()>>> = vec![None; members];
    let mut last_report = Instant::now();
    loop {
        for (index, end) in ended.iter_mut().enumerate() {
            if end.is_none() {
                *end = failed(index).map(Err);
            }
        }
        let durable = ended.iter().flatten().filter(|end| end.is_ok()).count();
        let awaited: Vec<usize> = (0..members)
            .filter(|index| ended[*index].is_none())
            .collect();
        let possible = durable + awaited.len();
        // Stalled drives get only the short time limit in two cases. Either the quorum is reached. Or the quorum can no
        // longer be reached, but enough shards are durable for `min_durable`.
        let enough = durable >= quorum || (durable >= min_durable && possible < quorum);
        let limit = if enough {
            stall
        } else {
            stall * GIVE_UP_AFTER_STALLS
        };
        let all_stall = awaited
            .iter()
            .all(|index| last_progress(*index).max(last_report).elapsed() >= limit);
        // `all_stall` is also true if no drive is left to wait for.
        if all_stall || possible < min_durable {
            break;
        }
        match tokio::time::timeout(stall / 10, reports.recv()).await {
            Ok(Some((index, result))) => {
                ended[index] = Some(result);
                last_report = Instant::now();
            }
            // All writers have ended.
            Ok(None) => break,
            Err(_) => {}
        }
    }
    reports.close();
    while let Ok((index, result)) = reports.try_recv() {
        ended[index] = Some(result);
    }
    let mut outcome = Outcome::default();
    for (index, end) in ended.into_iter().enumerate() {
        match end.unwrap_or(Err(ShardError::Stalled)) {
            Ok(()) => outcome.durable.push(index),
            Err(error) => outcome.excluded.push((index, error)),
        }
    }
    outcome
}
