//! A queue between threads. It has no limit of its own: its length is limited by semaphore permits that the entries hold.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};

use crate::types::{Result, StoreError};

pub struct Queue<T> {
    state: Mutex<State<T>>,
    filled: Condvar,
    closing: Condvar,
}

struct State<T> {
    entries: VecDeque<T>,
    closed: bool,
    /// True while a thread waits in [`Queue::rest`].
    rests: bool,
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        Self {
            state: Mutex::new(State {
                entries: VecDeque::new(),
                closed: false,
                rests: false,
            }),
            filled: Condvar::new(),
            closing: Condvar::new(),
        }
    }
}

impl<T> Queue<T> {
    pub fn push(&self, entry: T) -> Result<()> {
        let mut state = self.state.lock();
        if state.closed {
            return Err(StoreError::Closed);
        }
        state.entries.push_back(entry);
        self.filled.notify_one();
        if state.rests {
            self.closing.notify_all();
        }
        Ok(())
    }

    /// Waits for entries and takes all of them. `None` once the queue is closed and empty.
    pub fn take_all(&self) -> Option<Vec<T>> {
        let mut state = self.state.lock();
        self.filled.wait_while(&mut state, |state| {
            state.entries.is_empty() && !state.closed
        });
        let all: Vec<T> = state.entries.drain(..).collect();
        (!all.is_empty()).then_some(all)
    }

    /// Waits for entries and takes all of them. Returns none at the deadline, or if the queue is closed.
    pub fn take_all_before(&self, deadline: Instant) -> Vec<T> {
        let mut state = self.state.lock();
        let is_idle = |state: &mut State<T>| state.entries.is_empty() && !state.closed;
        self.filled.wait_while_until(&mut state, is_idle, deadline);
        state.entries.drain(..).collect()
    }

    /// Waits for `time`, or until the queue is closed. Returns false if it is closed.
    pub fn sleep(&self, time: Duration) -> bool {
        let mut state = self.state.lock();
        if !state.closed {
            self.closing.wait_for(&mut state, time);
        }
        !state.closed
    }

    /// Like [`Self::sleep`], but a new entry ends the wait, too.
    pub fn rest(&self, time: Duration) -> bool {
        let mut state = self.state.lock();
        if !state.closed {
            state.rests = true;
            self.closing.wait_for(&mut state, time);
            state.rests = false;
        }
        !state.closed
    }

    /// Removes the entries that `wanted` rejects.
    pub fn retain(&self, wanted: impl Fn(&T) -> bool) {
        let unwanted: VecDeque<T> = {
            let mut state = self.state.lock();
            let entries = std::mem::take(&mut state.entries);
            let (kept, unwanted) = entries.into_iter().partition(wanted);
            state.entries = kept;
            unwanted
        };
        // Drop the removed entries after the lock is released, because dropping an entry may push a new one to this queue.
        drop(unwanted);
    }

    pub fn len(&self) -> usize {
        self.state.lock().entries.len()
    }

    /// Refuses new entries. Waiting ones are still delivered.
    pub fn close(&self) {
        self.state.lock().closed = true;
        self.filled.notify_all();
        self.closing.notify_all();
    }
}
