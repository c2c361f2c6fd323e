//! A queue of jobs with its own threads. They start when jobs wait, and end when they are idle. Each drive has pools of
//! its own, so a disk that hangs blocks no thread that another drive needs.

use std::collections::VecDeque;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use std::time::Instant;

use parking_lot::{Condvar, Mutex};

use super::job::Job;
use super::threads::Threads;
use crate::core::Core;
use crate::types::{Result, StoreError};

/// The queue has no limit of its own: its length is limited by semaphore permits that the jobs hold.
pub struct Pool(Arc<Inner>);

struct Inner {
    core: Arc<Core>,
    threads: Threads,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    jobs: VecDeque<Job>,
    running: Vec<JoinHandle<()>>,
    /// The threads that wait for a job. The last one gets the next job, so that those which are not needed can end.
    idle: Vec<Arc<Condvar>>,
    /// True since the host has refused a thread, until one starts again. It keeps the refusal from being logged each time.
    refused: bool,
    closed: bool,
}

impl Pool {
    pub fn new(core: &Arc<Core>, threads: Threads) -> Self {
        Self(Arc::new(Inner {
            core: core.clone(),
            threads,
            state: Mutex::default(),
        }))
    }

    pub fn push(&self, job: Job) -> Result<()> {
        let mut state = self.0.state.lock();
        if state.closed {
            return Err(StoreError::Closed);
        }
        state.jobs.push_back(job);
        if let Some(idle) = state.idle.pop() {
            idle.notify_one();
        } else if state.running.len() < self.0.threads.most.max(1) {
            self.start_thread(&mut state);
        }
        Ok(())
    }

    fn start_thread(&self, state: &mut State) {
        let inner = self.0.clone();
        let started = (inner.threads.builder)().spawn(move || inner.work());
        let was_refused = std::mem::replace(&mut state.refused, started.is_err());
        match started {
            Ok(thread) => state.running.push(thread),
            Err(_) if was_refused => {}
            Err(error) => {
                tracing::warn!(%error, "cannot start a thread for a drive, so the drive is slower; raise the limit of tasks");
            }
        }
    }

    /// Runs the waiting jobs on the calling thread, if the host has allowed the pool no thread of its own.
    pub fn run_stranded(&self) {
        let stranded = {
            let mut state = self.0.state.lock();
            if !state.running.is_empty() {
                return;
            }
            std::mem::take(&mut state.jobs)
        };
        stranded.into_iter().for_each(|job| job.run(&self.0.core));
    }

    /// Removes the jobs that nobody waits for any more.
    pub fn drop_abandoned(&self) {
        let abandoned: VecDeque<Job> = {
            let mut state = self.0.state.lock();
            let jobs = std::mem::take(&mut state.jobs);
            let (awaited, abandoned) = jobs.into_iter().partition(Job::is_awaited);
            state.jobs = awaited;
            abandoned
        };
        // Drop them after the lock is released, because dropping a job may push a new one.
        drop(abandoned);
    }

    pub fn len(&self) -> usize {
        self.0.state.lock().jobs.len()
    }

    #[cfg(test)]
    pub fn threads(&self) -> usize {
        self.0.state.lock().running.len()
    }

    /// Refuses new jobs. Waiting ones still run.
    pub fn close(&self) {
        let mut state = self.0.state.lock();
        state.closed = true;
        for idle in state.idle.drain(..) {
            idle.notify_one();
        }
    }

    /// Waits until all jobs of a closed pool have run.
    pub fn join(&self) {
        let running = std::mem::take(&mut self.0.state.lock().running);
        join_others(running);
        self.run_stranded();
    }
}

/// Waits for the threads to end. The calling thread may be one of them, if it has dropped the drive's last handle. It then
/// ends by itself.
pub fn join_others(threads: impl IntoIterator<Item = JoinHandle<()>>) {
    for other in threads {
        if other.thread().id() != thread::current().id() && other.join().is_err() {
            tracing::error!("a thread of a drive has ended with a panic");
        }
    }
}

impl Inner {
    fn work(&self) {
        (self.threads.prepare)();
        let woken = Arc::new(Condvar::new());
        while let Some(job) = self.next_job(&woken) {
            job.run(&self.core);
        }
    }

    /// Waits for a job. `None` means that the thread must end.
    fn next_job(&self, woken: &Arc<Condvar>) -> Option<Job> {
        let mut state = self.state.lock();
        let mut deadline = None;
        while state.jobs.is_empty() && !state.closed {
            let deadline = *deadline.get_or_insert_with(|| Instant::now() + self.threads.idle);
            state.idle.push(woken.clone());
            if woken.wait_until(&mut state, deadline).timed_out() {
                state.idle.retain(|idle| !Arc::ptr_eq(idle, woken));
                break;
            }
        }
        let job = state.jobs.pop_front();
        if job.is_none() {
            // Leave under the same lock, so that the next job starts a new thread.
            let me = thread::current().id();
            state.running.retain(|other| other.thread().id() != me);
        }
        job
    }
}
