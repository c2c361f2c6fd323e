//! Writes the shards of one blob to the members of its placement group. Implements the rule `write-quorum`.

mod member;
mod quorum;
mod stripe;

use std::sync::Arc;
use std::time::Instant;

use futures_util::StreamExt;
use futures_util::future::{BoxFuture, join_all};
use futures_util::stream::FuturesUnordered;
use tokio::sync::{mpsc, watch};

pub(crate) use member::{Member, Message};
pub(crate) use stripe::{Lease, Stripe, StripePool};

use crate::context::Context;
use crate::error::{Error, Kind, Result};
use crate::id::{Id128, hex};
use crate::registry::Pg;
use crate::request::RequestId;
use crate::target::{Block, ShardError, ShardKey, ShardTarget};
use member::{Progress, Verdict, VerdictReceiver, exclude_stalled, remove, remove_if_failed};
use quorum::{Outcome, Thresholds, await_members, stalled_since};

/// Writes one blob. Dropping it before [`BlobWriter::durable`] has succeeded aborts the blob. Then what was written is
/// removed in the background, depending on [`OnFailure`].
pub(crate) struct BlobWriter {
    context: Arc<Context>,
    pub(crate) pg: Arc<Pg>,
    bucket: u64,
    blob: Id128,
    pub(crate) request: Option<RequestId>,
    on_failure: OnFailure,
    verdict: watch::Sender<Option<Verdict>>,
}

/// What happens to the shards that are already durable when the write of their blob fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OnFailure {
    /// Remove them. Nobody else writes this blob, and no database row refers to it.
    Remove,
    /// Keep them, because another node may have written and committed the same shards. The orphan collector removes them
    /// later if no database row refers to them.
    Leave,
}

/// The shards to make durable.
pub(crate) enum Shards {
    /// The blob has one stripe. These are its blocks, one for each drive. They have not been written yet.
    Single(Vec<Block>),
    /// The blob has several stripes. These are the drives' writers, which have already been sent all blocks.
    Streamed(Vec<Member>),
}

/// The least number of durable shards with which a write succeeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MinDurable {
    /// The write quorum: enough shards to tell the client that the blob is safely stored.
    Quorum,
    /// k shards: enough to read the data. The caller then writes the blob into another group.
    Readable,
}

impl BlobWriter {
    /// Prepares the write of a blob. Fails with InsufficientRedundancy if too few drives of the group are reachable.
    pub(crate) fn open(
        context: &Arc<Context>,
        pg: Arc<Pg>,
        bucket: u64,
        blob: Id128,
        request: Option<RequestId>,
        on_failure: OnFailure,
    ) -> Result<BlobWriter> {
        let targets = context.registry.members(&pg, None);
        let reachable = targets.iter().flatten().count();
        if reachable < pg.write_quorum() {
            return Err(too_few(&pg, reachable));
        }
        Ok(BlobWriter {
            context: context.clone(),
            pg,
            bucket,
            blob,
            request,
            on_failure,
            verdict: watch::Sender::new(None),
        })
    }

    /// Starts the members' writers for a blob of several stripes. `blocks` is the number of blocks per member, if known.
    pub(crate) fn start_members(&self, blocks: Option<u32>, block_bytes: usize) -> Vec<Member> {
        let targets = self.targets();
        let members: Vec<Member> = (0u8..)
            .zip(targets)
            .map(|(index, target)| {
                let writer = member::Writer::new(
                    target,
                    self.shard_key(index),
                    self.pg.generation,
                    self.request.clone(),
                    self.verdict_for_late_writes(),
                );
                writer.start(&self.context, blocks, block_bytes)
            })
            .collect();
        let progress: Vec<Arc<Progress>> = members.iter().map(Member::progress).collect();
        let (quorum, stall) = (self.pg.write_quorum(), self.context.limits.stall);
        self.context.spawn(exclude_stalled(
            self.verdict.subscribe(),
            progress,
            quorum,
            stall,
        ));
        members
    }

    /// Returns the error of the write if so many drives have failed that it can no longer succeed. Otherwise returns `None`.
    pub(crate) fn failure(&self, members: &[Member], min: MinDurable) -> Option<Error> {
        let mut so_far = Outcome::default();
        for (index, member) in members.iter().enumerate() {
            match member.error() {
                None => so_far.durable.push(index),
                Some(error) => so_far.excluded.push((index, error)),
            }
        }
        so_far.error(self.min_durable(min))
    }

    fn min_durable(&self, min: MinDurable) -> usize {
        match min {
            MinDurable::Quorum => self.pg.write_quorum(),
            MinDurable::Readable => self.pg.k,
        }
    }

    /// Makes the shards durable. Waits for all drives, except those that fail or stall. Returns the indexes of the shards
    /// that are not durable. If fewer shards are durable than `min` requires, returns an error, and [`OnFailure`] decides
    /// whether the durable ones are removed.
    pub(crate) async fn durable(&self, shards: Shards, min: MinDurable) -> Result<Vec<usize>> {
        let outcome = match shards {
            Shards::Single(blocks) => self.put_all(blocks, min).await,
            Shards::Streamed(members) => self.seal_all(members, min).await,
        };
        if let Some(error) = outcome.error(self.min_durable(min)) {
            self.verdict.send_replace(Some(Verdict::Failed));
            if self.on_failure == OnFailure::Remove {
                self.remove(&outcome.durable).await;
            }
            return Err(error);
        }
        self.verdict.send_replace(Some(Verdict::Kept));
        if !outcome.excluded.is_empty() {
            tracing::warn!(
                request = self.request.as_ref().map(display),
                blob = %hex(&self.blob),
                pg = self.pg.id,
                missing = ?outcome.excluded,
                "a blob was written, but some of its members have no shard"
            );
        }
        let missing = outcome.excluded.iter().map(|(index, _)| *index);
        Ok(missing.collect())
    }

    /// Aborts the blob and removes what was written. Does nothing if the blob is durable.
    pub(crate) fn give_up(&self) {
        self.verdict.send_if_modified(|verdict| {
            verdict.is_none() && {
                *verdict = Some(Verdict::Failed);
                true
            }
        });
    }

    /// Returns the channel that tells a slow drive's writer whether the upload has failed, so that it can remove its shard.
    /// Returns `None` if shards are kept even after a failure.
    fn verdict_for_late_writes(&self) -> Option<VerdictReceiver> {
        (self.on_failure == OnFailure::Remove).then(|| self.verdict.subscribe())
    }

    /// Writes a blob of one stripe, with a single write to each drive. The writes run in the caller's task. Those that are
    /// still running when this function returns continue in the background.
    async fn put_all(&self, blocks: Vec<Block>, min: MinDurable) -> Outcome {
        let (report, reports) = mpsc::unbounded_channel();
        let started = Instant::now();
        let targets = self.targets();
        let mut puts = RunningPuts {
            context: self.context.clone(),
            running: FuturesUnordered::new(),
        };
        for ((index, target), block) in (0u8..).zip(targets.iter().cloned()).zip(blocks) {
            let report = report.clone();
            let Some(target) = target else {
                // This send cannot fail: the receiver exists until `await_members` returns.
                let _ = report.send((index.into(), Err(ShardError::Closed)));
                continue;
            };
            let (key, generation) = (self.shard_key(index), self.pg.generation);
            let verdict = self.verdict_for_late_writes();
            puts.running.push(Box::pin(async move {
                let written = target.put(key, generation, block).await;
                let durable = written.is_ok();
                let unnoticed = report.send((index.into(), written)).is_err();
                if let Some(verdict) = verdict.filter(|_| unnoticed && durable) {
                    remove_if_failed(&*target, key, generation, verdict).await;
                }
            }));
        }
        drop(report);
        let stall = self.context.limits.stall;
        let last_progress = |index: usize| stalled_since(targets[index].as_deref(), started, stall);
        let settling = self.await_members(min, reports, last_progress, |_| None);
        tokio::pin!(settling);
        loop {
            tokio::select! {
                biased;
                Some(()) = puts.running.next() => {}
                outcome = &mut settling => return outcome,
            }
        }
    }

    /// Completes a blob of several stripes: tells each drive's writer to make its shard durable, and collects the results.
    async fn seal_all(&self, members: Vec<Member>, min: MinDurable) -> Outcome {
        let (report, reports) = mpsc::unbounded_channel();
        for (index, member) in members.iter().enumerate() {
            match member.error() {
                // This send cannot fail: the receiver exists until `await_members` returns.
                Some(error) => drop(report.send((index, Err(error)))),
                None => member.send(Message::Seal(report.clone())),
            }
        }
        drop(report);
        let mut outcome = self
            .await_members(
                min,
                reports,
                |index| members[index].stalled_since(self.context.limits.stall),
                |index| members[index].error(),
            )
            .await;
        for (index, error) in &mut outcome.excluded {
            let member = &members[*index];
            if let Some(reason) = member.error() {
                *error = reason;
            }
            member.exclude(error.clone());
        }
        outcome
    }

    async fn await_members(
        &self,
        min: MinDurable,
        reports: mpsc::UnboundedReceiver<member::MemberResult>,
        last_progress: impl Fn(usize) -> Instant,
        failed: impl Fn(usize) -> Option<ShardError>,
    ) -> Outcome {
        let thresholds = Thresholds {
            members: self.pg.members.len(),
            quorum: self.pg.write_quorum(),
            min_durable: self.min_durable(min),
        };
        let stall = self.context.limits.stall;
        await_members(thresholds, stall, reports, last_progress, failed).await
    }

    /// Removes the durable shards of a failed write.
    async fn remove(&self, durable: &[usize]) {
        let targets = self.targets();
        let removals = durable.iter().filter_map(|index| {
            let target = targets.get(*index)?.clone()?;
            let key = self.shard_key(*index as u8);
            Some(async move { remove(&*target, key, self.pg.generation).await })
        });
        let patience = self.context.limits.stall * 5;
        if tokio::time::timeout(patience, join_all(removals))
            .await
            .is_err()
        {
            tracing::warn!(
                request = self.request.as_ref().map(display),
                blob = %hex(&self.blob),
                pg = self.pg.id,
                "cannot remove the shards of a failed upload in time; the orphan collector will"
            );
        }
    }

    fn targets(&self) -> Vec<Option<Arc<dyn ShardTarget>>> {
        let registry = &self.context.registry;
        registry.members(&self.pg, self.request.as_ref())
    }

    fn shard_key(&self, index: u8) -> ShardKey {
        ShardKey {
            bucket: self.bucket,
            blob: self.blob,
            pg: self.pg.id,
            index,
        }
    }
}

/// The running writes of a blob of one stripe. When this value is dropped, they continue in the background, because each
/// must still remove its shard if the upload has failed.
struct RunningPuts {
    context: Arc<Context>,
    running: FuturesUnordered<BoxFuture<'static, ()>>,
}

impl Drop for RunningPuts {
    fn drop(&mut self) {
        if !self.running.is_empty() {
            let mut running = std::mem::take(&mut self.running);
            self.context
                .spawn(async move { while running.next().await.is_some() {} });
        }
    }
}

fn too_few(pg: &Pg, working: usize) -> Error {
    Error::new(
        Kind::InsufficientRedundancy,
        format!(
            "only {working} members of placement group {1} are reachable, and a write needs {0}",
            pg.write_quorum(),
            pg.id
        ),
    )
}
