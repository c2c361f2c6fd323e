//! The commit thread: takes all waiting requests, commits them together and answers them.

use std::time::{Duration, Instant};

use tokio::sync::{OwnedSemaphorePermit, oneshot};

use super::Shared;
use super::job::guarded;
use crate::core::{Core, Op};
use crate::limits::{DIRECT_BYTES, METADATA_GROUP};
use crate::types::Result;

pub struct Request {
    pub op: Op,
    pub done: oneshot::Sender<Result<()>>,
    /// The request's permits from the limits on queued operations and bytes. It is `None` for compaction, which needs no
    /// limit because it moves little at a time.
    pub held: Option<(OwnedSemaphorePermit, OwnedSemaphorePermit)>,
}

pub fn run(shared: &Shared) {
    crate::scheduling::run_at_once();
    let mut timing = Timing::default();
    while let Some(mut requests) = shared.log.take_all() {
        if let Some(delay) = timing.delay(small_shards(&requests), requests.len()) {
            gather(shared, &mut requests, Instant::now() + delay);
        }
        let (shards, started) = (small_shards(&requests), Instant::now());
        commit(&shared.core, requests);
        timing.note(shards, started.elapsed());
    }
}

/// Adds the requests that arrive before `deadline`. Ends early for anything but a small shard.
fn gather(shared: &Shared, requests: &mut Vec<Request>, deadline: Instant) {
    while small_shards(requests) == requests.len() && Instant::now() < deadline {
        let more = shared.log.take_all_before(deadline);
        if more.is_empty() {
            return;
        }
        requests.extend(more);
    }
}

/// The longest wait for more small shards.
const MAX_DELAY: Duration = Duration::from_millis(2);

/// Small shards of several writers arrive in bursts. The first of a burst waits for the others, twice as long as a commit
/// takes, so that they share its flush. A lone writer's commits have one shard each, so it does not wait.
#[derive(Default)]
struct Timing {
    mean_commit: Duration,
    /// The number of small shards in the last commit that had any.
    last_shards: usize,
}

impl Timing {
    fn note(&mut self, shards: usize, took: Duration) {
        if shards > 0 {
            self.mean_commit = (self.mean_commit * 7 + took) / 8;
            self.last_shards = shards;
        }
    }

    fn delay(&self, shards: usize, requests: usize) -> Option<Duration> {
        (shards == requests && shards < self.last_shards)
            .then(|| (self.mean_commit * 2).min(MAX_DELAY))
    }
}

/// Postgres' log does not count: all writers wait for it, and nothing more comes before it is flushed.
fn small_shards(requests: &[Request]) -> usize {
    let is_small_shard = |request: &&Request| match &request.op {
        Op::Put { key, block, .. } => key.pg != METADATA_GROUP && block.data.len() < DIRECT_BYTES,
        _ => false,
    };
    requests.iter().filter(is_small_shard).count()
}

fn commit(core: &Core, requests: Vec<Request>) {
    let mut ops = Vec::with_capacity(requests.len());
    let mut waiting = Vec::with_capacity(requests.len());
    for Request { op, done, held } in requests {
        ops.push(op);
        waiting.push((done, held));
    }
    let answers = guarded(core, || core.commit(&ops))
        .unwrap_or_else(|error| ops.iter().map(|_| Err(error.clone())).collect());
    drop(ops);
    for ((done, _held), answer) in waiting.into_iter().zip(answers) {
        // Ignore a failed send. It only means that the caller has stopped waiting.
        let _ = done.send(answer);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_beginning_of_a_burst_of_small_shards_waits() {
        let mut timing = Timing::default();
        timing.note(1, Duration::from_millis(1));
        assert_eq!(timing.delay(1, 1), None, "a lone writer");
        timing.note(8, Duration::from_secs(1));
        timing.note(0, Duration::ZERO);
        assert_eq!(timing.delay(1, 1), Some(MAX_DELAY));
        assert_eq!(timing.delay(8, 8), None, "all are there");
        assert_eq!(timing.delay(1, 2), None, "other work is waiting");
    }
}
