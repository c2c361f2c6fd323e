//! Records which system calls are running on a drive, and since when. A call that never returns is the only sign of a hung
//! disk. The time that the calls take shows a slow disk.

use std::collections::BTreeMap;
use std::fmt;
use std::io::{self, IoSlice};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::{Disk, File, Space};
use crate::limits::ACCESS_BYTES;

/// The running system calls of one drive.
#[derive(Default)]
pub struct Calls {
    running: Mutex<Running>,
    next: AtomicU64,
    accesses: AtomicU64,
    #[cfg(any(test, feature = "sim"))]
    pub faults: super::faults::Faults,
}

#[derive(Default)]
struct Running {
    calls: BTreeMap<u64, Call>,
    /// The time during which at least one call was running, up to `counted_until`.
    busy: Duration,
    counted_until: Option<Instant>,
}

struct Call {
    name: &'static str,
    path: Arc<str>,
    since: Instant,
}

impl Calls {
    pub fn watch<T, E: From<io::Error>>(
        &self,
        name: &'static str,
        path: &Arc<str>,
        call: impl FnOnce() -> Result<T, E>,
    ) -> Result<T, E> {
        let number = self.next.fetch_add(1, Relaxed);
        let begun = Call {
            name,
            path: path.clone(),
            since: Instant::now(),
        };
        self.running.lock().calls.insert(number, begun);
        let _returned = Returned(self, number);
        #[cfg(any(test, feature = "sim"))]
        self.faults.before_call(name, path)?;
        call()
    }

    /// Returns how long the drive has been busy, and with how many accesses. Calls that overlap count once in the time. So
    /// the time for one access does not grow with the load.
    pub fn work(&self) -> (Duration, u64) {
        (self.running.lock().busy, self.accesses.load(Relaxed))
    }

    /// The last time at which the drive is known to have worked: the start of the oldest running call, or else the end of the
    /// last call. So it stands still while one call hangs, even if others return. `None` before the first call.
    pub fn last_progress(&self) -> Option<Instant> {
        let running = self.running.lock();
        let oldest = running.calls.first_key_value();
        oldest.map(|(_, call)| call.since).or(running.counted_until)
    }

    /// Describes the oldest running call if it has taken longer than `limit`.
    pub fn hanging(&self, limit: Duration) -> Option<String> {
        let running = self.running.lock();
        let (_, oldest) = running.calls.first_key_value()?;
        let Call { name, path, since } = oldest;
        (since.elapsed() >= limit).then(|| format!("{name} of {path} does not return"))
    }
}

impl fmt::Debug for Calls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} calls", self.running.lock().calls.len())
    }
}

struct Returned<'a>(&'a Calls, u64);

impl Drop for Returned<'_> {
    fn drop(&mut self) {
        let mut running = self.0.running.lock();
        let now = Instant::now();
        if let Some((_, oldest)) = running.calls.first_key_value() {
            let from = oldest
                .since
                .max(running.counted_until.unwrap_or(oldest.since));
            running.busy += now.saturating_duration_since(from);
        }
        running.counted_until = Some(now);
        running.calls.remove(&self.1);
    }
}

/// A disk that records its calls.
pub struct Watched {
    disk: Arc<dyn Disk>,
    calls: Arc<Calls>,
}

impl Watched {
    pub fn new(disk: Arc<dyn Disk>, calls: Arc<Calls>) -> Self {
        Self { disk, calls }
    }

    fn file(&self, path: Arc<str>, file: Arc<dyn File>) -> Arc<dyn File> {
        let calls = self.calls.clone();
        Arc::new(WatchedFile { file, path, calls })
    }
}

impl Disk for Watched {
    fn open(&self, path: &str) -> io::Result<Arc<dyn File>> {
        let name = Arc::from(path);
        let file = self.calls.watch("open", &name, || self.disk.open(path))?;
        Ok(self.file(name, file))
    }
    fn create(&self, path: &str) -> io::Result<Arc<dyn File>> {
        let name = Arc::from(path);
        let file = self
            .calls
            .watch("create", &name, || self.disk.create(path))?;
        Ok(self.file(name, file))
    }
    fn remove(&self, path: &str) -> io::Result<()> {
        let name = Arc::from(path);
        self.calls.watch("remove", &name, || self.disk.remove(path))
    }
    fn list(&self, dir: &str) -> io::Result<Vec<String>> {
        let name = Arc::from(dir);
        self.calls.watch("list", &name, || self.disk.list(dir))
    }
    fn sync_dir(&self, dir: &str) -> io::Result<()> {
        let name = Arc::from(dir);
        self.calls.watch("fsync", &name, || self.disk.sync_dir(dir))
    }
    fn write_via_folder(&self, name: &str, text: &[u8]) -> io::Result<()> {
        let leave = || self.disk.write_via_folder(name, text);
        self.calls.watch("write", &Arc::from(name), leave)
    }
    fn space(&self) -> io::Result<Space> {
        let name = Arc::from("the folder");
        self.calls.watch("statvfs", &name, || self.disk.space())
    }
    fn check_folder(&self) -> io::Result<()> {
        let name = Arc::from("the folder");
        self.calls.watch("stat", &name, || self.disk.check_folder())
    }
    fn now_ms(&self) -> u64 {
        self.disk.now_ms()
    }
    fn random(&self) -> u64 {
        self.disk.random()
    }
    fn name(&self) -> &'static str {
        self.disk.name()
    }
}

struct WatchedFile {
    file: Arc<dyn File>,
    path: Arc<str>,
    calls: Arc<Calls>,
}

impl WatchedFile {
    fn watch<T>(&self, name: &'static str, call: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        self.calls.watch(name, &self.path, call)
    }

    /// Watches a read, a write or a flush. It counts as one access, and as one more for each [`ACCESS_BYTES`].
    fn access<T>(
        &self,
        name: &'static str,
        bytes: usize,
        call: impl FnOnce() -> io::Result<T>,
    ) -> io::Result<T> {
        let result = self.watch(name, call);
        let accesses = 1 + bytes / ACCESS_BYTES;
        self.calls.accesses.fetch_add(accesses as u64, Relaxed);
        result
    }
}

impl File for WatchedFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.access("read", buffer.len(), || self.file.read_at(buffer, offset))
    }
    /// This call is not recorded, because it reads only the page cache and cannot hang.
    fn read_cached_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        self.file.read_cached_at(buffer, offset)
    }
    fn write_at(&self, parts: &[IoSlice<'_>], offset: u64) -> io::Result<()> {
        let bytes = parts.iter().map(|part| part.len()).sum();
        self.access("write", bytes, || self.file.write_at(parts, offset))
    }
    fn sync(&self) -> io::Result<()> {
        self.access("fdatasync", 0, || self.file.sync())
    }
    fn set_len(&self, len: u64) -> io::Result<()> {
        self.watch("ftruncate", || self.file.set_len(len))
    }
    fn len(&self) -> io::Result<u64> {
        self.watch("fstat", || self.file.len())
    }
    fn is_linked(&self) -> io::Result<bool> {
        self.watch("fstat", || self.file.is_linked())
    }
    fn allocate(&self, len: u64) -> io::Result<()> {
        self.watch("fallocate", || self.file.allocate(len))
    }
    fn direct(&self) -> Option<Arc<dyn File>> {
        Some(Arc::new(WatchedFile {
            file: self.watch("open", || Ok(self.file.direct())).ok()??,
            path: self.path.clone(),
            calls: self.calls.clone(),
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_that_return_are_no_progress_while_an_older_one_runs() {
        let (calls, path) = (Calls::default(), Arc::from("file"));
        let before = calls.watch("hangs", &path, || {
            let before = calls.last_progress();
            calls.watch("returns", &path, || io::Result::Ok(()))?;
            assert_eq!(calls.last_progress(), before);
            io::Result::Ok(before)
        });
        assert!(calls.last_progress() > before.expect("no error"));
    }

    #[test]
    fn calls_that_overlap_count_once_and_idle_time_not_at_all() {
        const PAUSE: Duration = Duration::from_millis(20);
        let (calls, path) = (Calls::default(), Arc::from("file"));
        let pause = || -> io::Result<()> {
            std::thread::sleep(PAUSE);
            Ok(())
        };
        let mut inside = Duration::ZERO;
        for _ in 0..2 {
            let begun = Instant::now();
            let both = calls.watch("outer", &path, || calls.watch("inner", &path, pause));
            inside += begun.elapsed();
            both.and_then(|()| pause()).expect("no error");
        }
        assert!((2 * PAUSE..=inside).contains(&calls.work().0));
    }
}
