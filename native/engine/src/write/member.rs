//! Writes one shard of a blob to one member, which is a drive of the placement group. Each member has its own task and
//! queue, so that a slow drive does not delay the others.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;
use tokio::sync::{mpsc, watch};

use super::quorum::{GIVE_UP_AFTER_STALLS, stalled_since};
use crate::context::Context;
use crate::id::hex;
use crate::request::RequestId;
use crate::target::{Block, ShardError, ShardKey, ShardResult, ShardSink, ShardTarget};

/// Most appends that run at once for one blob on one drive.
const APPENDS_AT_A_TIME: usize = 4;

pub(crate) enum Message {
    Append(Block),
    /// Make the shard durable and report the result.
    Seal(Report),
}

/// The channel on which each drive's writer reports whether its shard has become durable.
pub(crate) type Report = mpsc::UnboundedSender<MemberResult>;
pub(crate) type MemberResult = (usize, ShardResult<()>);

/// The handle with which an upload sends blocks to the writer of one drive. If it is dropped before `Message::Seal` was
/// sent, the unfinished shard is removed.
pub(crate) struct Member {
    queue: mpsc::UnboundedSender<Message>,
    progress: Arc<Progress>,
}

/// How far the writer of one drive has come. The upload reads this to decide whether to keep waiting for that drive.
pub(super) struct Progress {
    inner: Mutex<Inner>,
    cancel: watch::Sender<bool>,
    /// `None` if the drive is unreachable.
    target: Option<Arc<dyn ShardTarget>>,
}

struct Inner {
    /// Blocks sent and not yet written.
    pending: usize,
    last_progress: Instant,
    failed: Option<ShardError>,
}

impl Progress {
    fn new(target: Option<Arc<dyn ShardTarget>>) -> Arc<Progress> {
        Arc::new(Progress {
            inner: Mutex::new(Inner {
                pending: 0,
                last_progress: Instant::now(),
                failed: None,
            }),
            cancel: watch::Sender::new(false),
            target,
        })
    }

    /// Whether all queued blocks have been written, and none has failed.
    pub(super) fn idle(&self) -> bool {
        let inner = self.inner.lock();
        inner.pending == 0 && inner.failed.is_none()
    }

    /// Whether the drive is stalled: it has blocks to write and has not failed, but has made no progress for `limit`.
    fn stalled(&self, stall: Duration, limit: Duration) -> bool {
        let is_writing = {
            let inner = self.inner.lock();
            inner.pending > 0 && inner.failed.is_none()
        };
        is_writing && self.stalled_since(stall).elapsed() >= limit
    }

    fn stalled_since(&self, stall: Duration) -> Instant {
        let own = self.inner.lock().last_progress;
        stalled_since(self.target.as_deref(), own, stall)
    }

    /// Stops writing to this member and drops its queued blocks.
    pub(super) fn exclude(&self, why: ShardError) {
        self.inner.lock().failed.get_or_insert(why);
        self.cancel.send_replace(true);
    }

    fn block_queued(&self) {
        let mut inner = self.inner.lock();
        if inner.pending == 0 {
            inner.last_progress = Instant::now();
        }
        inner.pending += 1;
    }

    fn block_written(&self) {
        let mut inner = self.inner.lock();
        inner.pending = inner.pending.saturating_sub(1);
        inner.last_progress = Instant::now();
    }
}

impl Member {
    pub(super) fn progress(&self) -> Arc<Progress> {
        self.progress.clone()
    }

    pub(super) fn stalled_since(&self, stall: Duration) -> Instant {
        self.progress.stalled_since(stall)
    }

    pub(super) fn error(&self) -> Option<ShardError> {
        self.progress.inner.lock().failed.clone()
    }

    pub(super) fn failed(&self) -> bool {
        self.progress.inner.lock().failed.is_some()
    }

    pub(super) fn exclude(&self, why: ShardError) {
        self.progress.exclude(why);
    }

    pub(crate) fn send(&self, message: Message) {
        if let Message::Append(_) = message {
            if self.failed() {
                return;
            }
            self.progress.block_queued();
        }
        if let Err(mpsc::error::SendError(Message::Seal(report))) = self.queue.send(message) {
            // The writer's task has already ended. Drop the report channel, so that its receiver does not wait for this
            // drive.
            drop(report);
        }
    }
}

/// How the upload ended. A slow drive may finish its shard only after that. The verdict decides whether that shard stays.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// The upload has succeeded. Shards that become durable later are kept.
    Kept,
    /// The upload has failed. Shards that become durable later are removed.
    Failed,
}

/// Tells a drive's writer how the upload has ended. The value is `None` while the upload is running.
pub(super) type VerdictReceiver = watch::Receiver<Option<Verdict>>;

/// Writes one shard.
pub(super) struct Writer {
    key: ShardKey,
    generation: u64,
    request: Option<RequestId>,
    progress: Arc<Progress>,
    /// Tells whether the upload has failed, in which case the shard is removed. If `None`, the shard is always kept.
    verdict: Option<VerdictReceiver>,
}

/// The result of writing all blocks: the open shard that must now be made durable, and the channel for reporting that.
/// `None` if the upload was aborted.
type Ending = Option<(Box<dyn ShardSink>, Report)>;

impl Writer {
    /// If `target` is `None`, the drive is unreachable, and the write fails at once.
    pub(super) fn new(
        target: Option<Arc<dyn ShardTarget>>,
        key: ShardKey,
        generation: u64,
        request: Option<RequestId>,
        verdict: Option<VerdictReceiver>,
    ) -> Writer {
        Writer {
            key,
            generation,
            request,
            progress: Progress::new(target),
            verdict,
        }
    }

    /// Starts the task that writes the shard.
    pub(super) fn start(
        self,
        context: &Context,
        blocks: Option<u32>,
        block_bytes: usize,
    ) -> Member {
        let (queue, messages) = mpsc::unbounded_channel();
        let progress = self.progress.clone();
        match progress.target.clone() {
            None => progress.exclude(ShardError::Closed),
            Some(target) => context.spawn(self.run(target, blocks, block_bytes, messages)),
        }
        Member { queue, progress }
    }

    async fn run(
        self,
        target: Arc<dyn ShardTarget>,
        blocks: Option<u32>,
        block_bytes: usize,
        messages: mpsc::UnboundedReceiver<Message>,
    ) {
        let mut cancelled = self.progress.cancel.subscribe();
        let ending = tokio::select! {
            biased;
            _ = cancelled.wait_for(|cancelled| *cancelled) => Err(ShardError::Stalled),
            ending = self.write(target.clone(), blocks, block_bytes, messages) => ending,
        };
        // By now the queued blocks are dropped and their memory is free.
        match ending {
            Ok(None) => {}
            Ok(Some((sink, report))) => self.seal(&*target, sink, report).await,
            Err(error) => {
                tracing::warn!(
                    request = self.request.as_ref().map(display),
                    blob = %hex(&self.key.blob),
                    index = self.key.index,
                    pg = self.key.pg,
                    %error,
                    "a write continues without a member"
                );
                self.progress.exclude(error);
            }
        }
    }

    async fn write(
        &self,
        target: Arc<dyn ShardTarget>,
        blocks: Option<u32>,
        block_bytes: usize,
        mut messages: mpsc::UnboundedReceiver<Message>,
    ) -> ShardResult<Ending> {
        let (key, generation) = (self.key, self.generation);
        // `begin` is synchronous, so run it on a thread for blocking work.
        let begun =
            tokio::task::spawn_blocking(move || target.begin(key, generation, blocks, block_bytes));
        let mut sink = begun
            .await
            .map_err(|error| ShardError::Io(error.to_string()))??;
        let mut appends = FuturesUnordered::new();
        loop {
            tokio::select! {
                biased;
                Some(appended) = appends.next() => {
                    let () = appended?;
                    self.progress.block_written();
                }
                message = messages.recv(), if appends.len() < APPENDS_AT_A_TIME => match message {
                    Some(Message::Append(block)) => appends.push(sink.append(block)),
                    Some(Message::Seal(report)) => {
                        while let Some(appended) = appends.next().await {
                            let () = appended?;
                            self.progress.block_written();
                        }
                        return Ok(Some((sink, report)));
                    }
                    None => {
                        drop(appends);
                        sink.abort();
                        return Ok(None);
                    }
                },
            }
        }
    }

    async fn seal(&self, target: &dyn ShardTarget, sink: Box<dyn ShardSink>, report: Report) {
        self.progress.block_written();
        let sealed = sink.seal().await;
        if let Err(error) = &sealed {
            self.progress.exclude(error.clone());
        }
        let durable = sealed.is_ok();
        let unnoticed = report.send((self.key.index.into(), sealed)).is_err();
        if let Some(verdict) = self.verdict.clone().filter(|_| unnoticed && durable) {
            remove_if_failed(target, self.key, self.generation, verdict).await;
        }
    }
}

/// Handles a shard that became durable after the upload had stopped waiting for its drive. Removes the shard if the upload
/// has failed. If the upload has succeeded, the shard must stay, because a repair may have written the same shard meanwhile.
pub(super) async fn remove_if_failed(
    target: &dyn ShardTarget,
    key: ShardKey,
    generation: u64,
    mut verdict: VerdictReceiver,
) {
    // An upload that was dropped without a verdict was aborted.
    let kept = verdict
        .wait_for(Option::is_some)
        .await
        .is_ok_and(|verdict| *verdict == Some(Verdict::Kept));
    if !kept {
        remove(target, key, generation).await;
    }
}

pub(super) async fn remove(target: &dyn ShardTarget, key: ShardKey, generation: u64) {
    if let Err(error) = target.delete(vec![(key, generation)]).await {
        tracing::warn!(blob = %hex(&key.blob), index = key.index, %error, "cannot remove a shard of a failed upload; the orphan collector will");
    }
}

/// Watches the drives of a write until the write ends, and drops those that have stalled. Otherwise their queued blocks
/// would hold the upload's memory. A drive is dropped after `stall` if enough other drives are done. Otherwise it gets the
/// longer time limit of [`await_members`](super::quorum::await_members).
pub(super) async fn exclude_stalled(
    mut verdict: VerdictReceiver,
    members: Vec<Arc<Progress>>,
    quorum: usize,
    stall: Duration,
) {
    let over = verdict.wait_for(Option::is_some);
    tokio::pin!(over);
    while tokio::time::timeout(stall / 4, &mut over).await.is_err() {
        let enough = members.iter().filter(|member| member.idle()).count() >= quorum;
        let limit = stall * if enough { 1 } else { GIVE_UP_AFTER_STALLS };
        for member in &members {
            if member.stalled(stall, limit) {
                member.exclude(ShardError::Stalled);
            }
        }
    }
}
