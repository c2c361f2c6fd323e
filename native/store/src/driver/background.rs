//! The thread that writes checkpoints, prepares segments, and closes files that are not in use.

use std::time::{Duration, Instant};

use super::Shared;
use super::job::guarded;
use crate::core::Core;
use crate::limits::{RECENT_AGE_MS, SPACE_CACHE_MS};
use crate::types::StoreError;

/// The pause between two rounds of the background thread that writes checkpoints and prepares segment files.
const TICK: Duration = Duration::from_millis(50);
/// The longer pause while nothing is being written. The thread then only has to refresh the free space.
const IDLE_TICK: Duration = Duration::from_millis(SPACE_CACHE_MS);

/// Keeps the index up to date and the next segment ready.
pub fn run_flusher(shared: &Shared) {
    let mut flushed = Instant::now();
    while pause(shared) {
        // Ignore the error. After a panic, `guarded` has taken the drive out of use, and the drive's state reports why.
        let _ = guarded(&shared.core, || maintain(&shared.core, &mut flushed));
        for pool in shared.pools() {
            pool.run_stranded();
        }
    }
}

/// Waits until the next maintenance. Returns false when the drive is closed.
fn pause(shared: &Shared) -> bool {
    match shared.core.has_changes() {
        true => shared.log.sleep(TICK),
        false => shared.log.rest(IDLE_TICK),
    }
}

fn maintain(core: &Core, flushed: &mut Instant) {
    core.update_free_space();
    core.close_unused_files();
    if core.check_working().is_err() {
        return;
    }
    if let Err(error) = core.prepare_spare() {
        tracing::warn!(%error, "cannot prepare the next segment");
    }
    core.remove_unused_files();
    let aged = flushed.elapsed() >= Duration::from_millis(RECENT_AGE_MS) && core.has_changes();
    if aged || core.wants_checkpoint() {
        match core.checkpoint_unless_busy() {
            // A full drive is not logged here, because the drive's state already reports it.
            Ok(()) | Err(StoreError::Full) => {}
            Err(error) => tracing::warn!(%error, "cannot write a checkpoint of the index"),
        }
        *flushed = Instant::now();
    }
}
