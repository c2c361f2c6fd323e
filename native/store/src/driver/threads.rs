//! The kinds of threads that run only while a drive has work for them.

use std::thread::Builder;
use std::time::Duration;

use crate::limits::{THREAD_IDLE, WRITE_DEPTH};
use crate::scheduling;

/// What the threads of one pool are like.
pub struct Threads {
    pub most: usize,
    /// A thread ends after this long without a job.
    pub idle: Duration,
    pub builder: fn() -> Builder,
    /// Runs first on each new thread, and sets its priority.
    pub prepare: fn(),
}

impl Threads {
    pub fn writing() -> Self {
        Self {
            most: WRITE_DEPTH,
            idle: THREAD_IDLE,
            builder: || named("anvil-write"),
            prepare: scheduling::run_at_once,
        }
    }

    pub fn reading_cached(most: usize) -> Self {
        Self {
            most,
            idle: THREAD_IDLE,
            builder: || named("anvil-io"),
            prepare: scheduling::run_in_turn,
        }
    }

    pub fn reading(most: usize) -> Self {
        Self {
            most,
            idle: THREAD_IDLE,
            builder: || named("anvil-read"),
            prepare: scheduling::run_at_once,
        }
    }

    /// Compaction and scrubbing visit every drive, also of an idle node, and no client waits for them. So their thread ends
    /// with its work.
    pub fn background() -> Self {
        Self {
            most: 1,
            idle: Duration::ZERO,
            builder: || named("anvil-idle"),
            prepare: scheduling::read_last,
        }
    }
}

pub fn named(name: &str) -> Builder {
    Builder::new().name(name.to_owned())
}
