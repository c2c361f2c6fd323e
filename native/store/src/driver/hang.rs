//! Detects a drive that does not answer. Its threads are stuck in system calls, so callers that wait for them get an error,
//! and new requests are refused until the drive answers again.
//!
//! One thread watches all drives of the process. It must never wait for a disk. So it holds nothing of a drive but its
//! [`Watch`]: dropping a request, or the drive itself, may access the disk.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Weak};
use std::thread::Builder;
use std::time::Duration;

use data_encoding::HEXLOWER;
use parking_lot::Mutex;
use tokio::sync::watch;

use super::Shared;
use crate::disk::Calls;
use crate::limits::HUNG_CLOSING_AFTER;

/// How often a drive that hangs is checked. It is online again after the next check.
const HUNG_TICK: Duration = Duration::from_millis(100);
/// While a drive works, it is checked for hung system calls this many times per hang time limit.
const LOOKS_PER_LIMIT: u32 = 60;

/// The open drives. The watching thread runs while there are any.
static WATCHED: Mutex<Vec<(Arc<Watch>, Weak<Shared>)>> = Mutex::new(Vec::new());

pub struct Watch {
    drive: [u8; 16],
    calls: Arc<Calls>,
    limit: Duration,
    pub closed: AtomicBool,
    /// Describes the system call that hangs, or is `None` while the drive answers.
    pub hung: watch::Sender<Option<String>>,
    /// True while a thread runs [`drop_abandoned`] for this drive.
    is_dropping: AtomicBool,
}

/// Watches the drive until it is dropped.
pub fn start(shared: &Arc<Shared>) -> std::io::Result<()> {
    let mut watched = WATCHED.lock();
    if watched.is_empty() {
        Builder::new().name("anvil-watch".into()).spawn(watch_all)?;
    }
    watched.push((shared.watch.clone(), Arc::downgrade(shared)));
    Ok(())
}

fn watch_all() {
    loop {
        let watched = {
            let mut watched = WATCHED.lock();
            watched.retain(|(_, shared)| shared.strong_count() > 0);
            watched.clone()
        };
        let pauses = watched.iter().map(|(watch, shared)| watch.look(shared));
        let Some(pause) = pauses.min() else { return };
        drop(watched);
        std::thread::sleep(pause);
    }
}

impl Watch {
    pub fn new(drive: [u8; 16], calls: Arc<Calls>, limit: Duration) -> Arc<Self> {
        Arc::new(Self {
            drive,
            calls,
            limit,
            closed: AtomicBool::new(false),
            hung: watch::Sender::default(),
            is_dropping: AtomicBool::new(false),
        })
    }

    /// Checks whether the drive hangs. Returns the time until the next check.
    fn look(self: &Arc<Self>, shared: &Weak<Shared>) -> Duration {
        let limit = match self.closed.load(Relaxed) {
            true => self.limit.min(HUNG_CLOSING_AFTER),
            false => self.limit,
        };
        self.set_hung(self.calls.hanging(limit));
        if self.hung.borrow().is_none() {
            return (limit / LOOKS_PER_LIMIT).max(HUNG_TICK);
        }
        if !self.is_dropping.swap(true, Relaxed) {
            let (watch, shared) = (self.clone(), shared.clone());
            let thread = Builder::new().name("anvil-hung".into());
            if let Err(error) = thread.spawn(move || drop_abandoned(&watch, &shared)) {
                tracing::debug!(%error, "cannot start a thread for a drive that hangs; trying again");
                self.is_dropping.store(false, Relaxed);
            }
        }
        HUNG_TICK
    }

    fn set_hung(&self, why: Option<String>) {
        let changed = self.hung.send_if_modified(|hung| {
            let changed = hung.is_some() != why.is_some();
            *hung = why.clone();
            changed
        });
        let drive = HEXLOWER.encode(&self.drive);
        match why {
            Some(why) if changed => tracing::error!(drive, why, "drive hangs"),
            None if changed => tracing::warn!(drive, "drive answers again"),
            _ => {}
        }
    }
}

/// While the drive hangs, drops the queued requests that nobody waits for any more. They would hold their memory until the
/// drive answers.
fn drop_abandoned(watch: &Watch, shared: &Weak<Shared>) {
    while watch.hung.borrow().is_some() {
        let Some(shared) = shared.upgrade() else {
            break;
        };
        shared.log.retain(|request| !request.done.is_closed());
        for pool in shared.pools() {
            pool.drop_abandoned();
        }
        drop(shared);
        std::thread::sleep(HUNG_TICK);
    }
    watch.is_dropping.store(false, Relaxed);
}
