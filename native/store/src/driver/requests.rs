//! Sends work to the threads of a drive and waits for their answers.

use std::future::Future;
use std::sync::atomic::Ordering::Relaxed;

use tokio::sync::{AcquireError, OwnedSemaphorePermit, oneshot};

use super::job::Job;
use super::pool::Pool;
use super::{PERMIT_BYTES, Shared, writer};
use crate::core::{Core, Op};
use crate::limits::QUEUE_BYTES;
use crate::types::{Result, StoreError};

impl Shared {
    pub(super) fn check_open(&self) -> Result<()> {
        if self.watch.closed.load(Relaxed) {
            Err(StoreError::Closed)
        } else {
            self.core.check_working()
        }
    }

    /// Waits for `work`, or fails as soon as the drive hangs.
    pub(super) async fn unless_hung<T>(&self, work: impl Future<Output = T>) -> Result<T> {
        let mut hung = self.watch.hung.subscribe();
        tokio::select! {
            biased;
            Ok(why) = hung.wait_for(Option::is_some) => {
                let why = why.as_deref().unwrap_or_default();
                Err(StoreError::Failed(format!("the disk hangs: {why}")))
            }
            result = work => Ok(result),
        }
    }

    /// Waits for the answer of a thread. There is none if the thread panicked or the drive was closed.
    async fn answer<T>(&self, answer: oneshot::Receiver<Result<T>>) -> Result<T> {
        answer.await.unwrap_or_else(|_| Err(self.no_answer()))
    }

    fn no_answer(&self) -> StoreError {
        self.core
            .check_working()
            .err()
            .unwrap_or(StoreError::Closed)
    }

    /// Waits until one more operation with `bytes` may be queued.
    async fn acquire_slot(
        &self,
        bytes: usize,
    ) -> Result<(OwnedSemaphorePermit, OwnedSemaphorePermit)> {
        let permits = bytes.div_ceil(PERMIT_BYTES);
        let permits = permits.clamp(1, QUEUE_BYTES / PERMIT_BYTES) as u32;
        let slot = async {
            let op = self.ops.clone().acquire_owned().await?;
            let room = self.bytes.clone().acquire_many_owned(permits).await?;
            Ok((op, room))
        };
        slot.await.map_err(|_: AcquireError| StoreError::Closed)
    }

    /// Commits an operation, together with all others that wait.
    pub(super) async fn commit(&self, op: Op, bytes: usize) -> Result<()> {
        self.check_open()?;
        let committed = async {
            let held = Some(self.acquire_slot(bytes).await?);
            let (done, answer) = oneshot::channel();
            self.log.push(writer::Request { op, done, held })?;
            self.answer(answer).await
        };
        self.unless_hung(committed).await?
    }

    /// Commits the operations with which compaction moves records, and blocks the calling thread until they are done.
    pub(super) fn commit_moves(&self, moves: Vec<Op>) -> Vec<Result<()>> {
        let begun: Vec<Result<_>> = moves
            .into_iter()
            .map(|op| {
                let (done, answer) = oneshot::channel();
                let held = None;
                self.log.push(writer::Request { op, done, held })?;
                Ok(answer)
            })
            .collect();
        begun
            .into_iter()
            .map(|answer| {
                answer?
                    .blocking_recv()
                    .unwrap_or_else(|_| Err(self.no_answer()))
            })
            .collect()
    }

    /// Runs `work` on a thread of `pool`.
    pub(super) async fn on<T: Send + 'static>(
        &self,
        pool: &Pool,
        bytes: usize,
        work: impl FnOnce(&Core) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        if self.watch.closed.load(Relaxed) {
            return Err(StoreError::Closed);
        }
        let done = async {
            let (job, answer) = Job::new(work, self.acquire_slot(bytes).await?);
            pool.push(job)?;
            self.answer(answer).await
        };
        self.unless_hung(done).await?
    }

    /// Runs `work` on the thread of compaction and scrubbing.
    pub(super) async fn in_background<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Core) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        self.check_open()?;
        let (job, answer) = Job::new(work, ());
        self.background.push(job)?;
        self.unless_hung(self.answer(answer)).await?
    }
}
