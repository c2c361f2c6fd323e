//! Everything the store needs from the system: files, free space, time and random numbers. Paths are relative to the drive's
//! folder.

mod aligned;
#[cfg(any(test, feature = "sim"))]
pub mod faults;
mod real;
#[cfg(any(test, feature = "sim"))]
pub mod sim;
#[cfg(any(test, feature = "sim"))]
mod sync_hooks;
mod watched;

use std::io::{self, IoSlice};
use std::sync::Arc;

pub use real::RealDisk;
pub use watched::{Calls, Watched};

/// One drive's folder.
pub trait Disk: Send + Sync + 'static {
    /// Opens an existing file. NotFound if there is none.
    fn open(&self, path: &str) -> io::Result<Arc<dyn File>>;
    /// Creates an empty file, or replaces an existing one. Its name is durable only after `sync_dir`.
    fn create(&self, path: &str) -> io::Result<Arc<dyn File>>;
    /// Removes a file. Open handles stay valid.
    fn remove(&self, path: &str) -> io::Result<()>;
    /// Names of the files of a folder.
    fn list(&self, dir: &str) -> io::Result<Vec<String>>;
    /// Makes the creation and removal of files in a folder durable. `""` is the drive's folder itself.
    fn sync_dir(&self, dir: &str) -> io::Result<()>;
    /// Durably writes a small file through the handle of the opened folder. This works even if the folder was moved or its
    /// file system was unmounted lazily, so that the path now leads elsewhere.
    fn write_via_folder(&self, name: &str, text: &[u8]) -> io::Result<()>;
    fn space(&self) -> io::Result<Space>;
    /// Fails if the drive's folder has disappeared. [`is_gone`] recognises that error.
    fn check_folder(&self) -> io::Result<()>;
    /// Milliseconds since the epoch.
    fn now_ms(&self) -> u64;
    fn random(&self) -> u64;
    /// Name of the I/O method, for the log.
    fn name(&self) -> &'static str;
}

/// Size and free space of the drive's file system, in bytes.
#[derive(Clone, Copy, Default, Debug)]
pub struct Space {
    pub total: u64,
    pub free: u64,
}

pub trait File: Send + Sync + 'static {
    /// Reads at `offset` until `buffer` is full or the file ends.
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize>;
    /// Fills `buffer` from the page cache, up to the first byte that is not there. Returns how many bytes that are.
    fn read_cached_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize>;
    /// Writes all `parts`, one after the other, at `offset`.
    fn write_at(&self, parts: &[IoSlice<'_>], offset: u64) -> io::Result<()>;
    /// Makes all earlier writes durable, and the file's length.
    fn sync(&self) -> io::Result<()>;
    fn set_len(&self, len: u64) -> io::Result<()>;
    fn len(&self) -> io::Result<u64>;
    fn is_empty(&self) -> io::Result<bool> {
        Ok(self.len()? == 0)
    }
    /// Whether the file is still in a folder. If it was deleted, its data is lost when the last handle is closed.
    fn is_linked(&self) -> io::Result<bool>;
    /// Makes the file at least `len` bytes long, with space on the drive for all of them. New bytes read as zeros. Errors
    /// other than ENOSPC may be ignored: not every file system can do this.
    fn allocate(&self, len: u64) -> io::Result<()>;
    /// Another handle of this file, whose writes go past the page cache. It cannot read. Each write must start and end at a
    /// multiple of [`PAGE_BYTES`](crate::limits::PAGE_BYTES), and is durable only after `sync`. `None` if the file system
    /// refuses.
    fn direct(&self) -> Option<Arc<dyn File>>;
}

/// Reads exactly `buffer.len()` bytes. Fails with UnexpectedEof if the file is shorter.
pub fn read_exact_at(file: &dyn File, buffer: &mut [u8], offset: u64) -> io::Result<()> {
    match file.read_at(buffer, offset)? {
        read if read == buffer.len() => Ok(()),
        _ => Err(io::ErrorKind::UnexpectedEof.into()),
    }
}

/// Whether the error means that the disk, or the user's quota, is full.
pub fn is_no_space(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::ENOSPC | libc::EDQUOT))
}

/// Whether a file could not be opened because the process or the host has too many open. That says nothing about the drive.
pub fn is_out_of_files(error: &io::Error) -> bool {
    matches!(error.raw_os_error(), Some(libc::EMFILE | libc::ENFILE))
}

/// Whether the error means that the path has disappeared: removed, renamed, unmounted or unplugged.
pub fn is_gone(error: &io::Error) -> bool {
    matches!(
        error.raw_os_error(),
        Some(
            libc::ENOENT
                | libc::ENOTDIR
                | libc::ESTALE
                | libc::ENODEV
                | libc::ENXIO
                | libc::ENOTCONN
        )
    )
}
