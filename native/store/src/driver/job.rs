//! The work that a drive's threads do for a caller.

use std::panic::{AssertUnwindSafe, catch_unwind};

use tokio::sync::oneshot;

use crate::core::Core;
use crate::types::Result;

/// A piece of work that one of the drive's I/O threads runs.
pub struct Job(Box<dyn Work>);

trait Work: Send {
    fn run(self: Box<Self>, core: &Core);
    fn is_awaited(&self) -> bool;
}

struct AnsweredWork<W, H, T> {
    work: W,
    held: H,
    done: oneshot::Sender<Result<T>>,
}

impl<W, H, T> Work for AnsweredWork<W, H, T>
where
    W: FnOnce(&Core) -> Result<T> + Send,
    H: Send,
    T: Send,
{
    fn run(self: Box<Self>, core: &Core) {
        let Self { work, held, done } = *self;
        let result = guarded(core, || work(core)).and_then(|result| result);
        drop(held);
        // Ignore a failed send. It only means that the caller has stopped waiting.
        let _ = done.send(result);
    }

    fn is_awaited(&self) -> bool {
        !self.done.is_closed()
    }
}

impl<W: FnOnce(&Core) + Send> Work for W {
    fn run(self: Box<Self>, core: &Core) {
        // Nobody waits for this job. After a panic, `guarded` takes the drive out of use, and the drive's state reports why.
        let _ = guarded(core, || self(core));
    }

    fn is_awaited(&self) -> bool {
        true
    }
}

impl Job {
    /// Makes a job, and the channel on which its result arrives. `held` is kept until the work is done, and dropped before
    /// the result is sent. Use it for the job's share of the queue limits.
    pub fn new<T: Send + 'static>(
        work: impl FnOnce(&Core) -> Result<T> + Send + 'static,
        held: impl Send + 'static,
    ) -> (Self, oneshot::Receiver<Result<T>>) {
        let (done, answer) = oneshot::channel();
        (Self(Box::new(AnsweredWork { work, held, done })), answer)
    }

    /// Makes a job whose result nobody waits for.
    pub fn unanswered(work: impl FnOnce(&Core) + Send + 'static) -> Self {
        Self(Box::new(work))
    }

    pub fn run(self, core: &Core) {
        self.0.run(core);
    }

    pub fn is_awaited(&self) -> bool {
        self.0.is_awaited()
    }
}

/// Runs work on the core. If it panics, the drive goes out of use. The thread continues and refuses further requests.
pub fn guarded<T>(core: &Core, work: impl FnOnce() -> T) -> Result<T> {
    catch_unwind(AssertUnwindSafe(work)).map_err(|panic| core.panicked(panic.as_ref()))
}
