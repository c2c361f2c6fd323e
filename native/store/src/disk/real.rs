//! Files on a real file system, with pread, pwritev and fdatasync. Direct writes use a descriptor with O_DIRECT.

use std::ffi::CString;
use std::fs;
use std::io::{self, IoSlice, Write};
use std::os::fd::{AsRawFd, FromRawFd};
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{SystemTime, UNIX_EPOCH};

use super::aligned::{Aligned, pieces};
use super::{Disk, File, Space};
use crate::buffers::Buffers;
use crate::format::identity::IDENTITY_FILE;

/// After this many bytes, write-back to the drive starts without waiting for a sync.
const WRITEBACK_BYTES: u64 = 1024 * 1024;

pub struct RealDisk {
    root: PathBuf,
    /// An open handle of the drive's folder. It still works if the folder is moved, or its file system is unmounted lazily.
    folder: io::Result<fs::File>,
    direct: Arc<DirectWrites>,
}

/// What the files of one drive need for direct writes.
struct DirectWrites {
    root: PathBuf,
    /// The pool of buffers into which unaligned bytes are copied for a direct write.
    buffers: Arc<Buffers>,
    /// The file system has refused O_DIRECT, so it is not asked again.
    refused: AtomicBool,
}

impl DirectWrites {
    fn refuse(&self, error: &io::Error) {
        if !self.refused.swap(true, Relaxed) {
            let drive = self.root.display();
            tracing::info!(%drive, %error, "the file system refuses direct writes; using the page cache");
        }
    }
}

impl RealDisk {
    pub fn new(root: impl Into<PathBuf>, buffers: Arc<Buffers>) -> Self {
        let root = root.into();
        let folder = fs::File::open(&root);
        let direct = Arc::new(DirectWrites {
            root: root.clone(),
            buffers,
            refused: AtomicBool::new(false),
        });
        Self {
            root,
            folder,
            direct,
        }
    }

    fn handle(&self, file: fs::File) -> Arc<dyn File> {
        Arc::new(RealFile {
            file,
            is_direct: false,
            drive: self.direct.clone(),
        })
    }

    fn at(&self, path: &str) -> PathBuf {
        if path.is_empty() {
            self.root.clone()
        } else {
            self.root.join(path)
        }
    }
}

impl Disk for RealDisk {
    fn open(&self, path: &str) -> io::Result<Arc<dyn File>> {
        let file = fs::OpenOptions::new()
            .read(true)
            .write(true)
            .open(self.at(path))?;
        Ok(self.handle(file))
    }

    fn create(&self, path: &str) -> io::Result<Arc<dyn File>> {
        let file = fs::OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(true)
            .open(self.at(path))?;
        Ok(self.handle(file))
    }

    fn remove(&self, path: &str) -> io::Result<()> {
        fs::remove_file(self.at(path))
    }

    fn list(&self, dir: &str) -> io::Result<Vec<String>> {
        fs::read_dir(self.at(dir))?
            .map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()))
            .collect()
    }

    fn sync_dir(&self, dir: &str) -> io::Result<()> {
        fs::File::open(self.at(dir))?.sync_all()
    }

    fn write_via_folder(&self, name: &str, text: &[u8]) -> io::Result<()> {
        let folder = match &self.folder {
            Ok(folder) => folder,
            Err(error) => return Err(error.kind().into()),
        };
        let name = CString::new(name)?;
        // SAFETY: the name ends with NUL, and the descriptor lives as long as `self`.
        let file = unsafe {
            libc::openat(
                folder.as_raw_fd(),
                name.as_ptr(),
                libc::O_WRONLY | libc::O_CREAT | libc::O_TRUNC | libc::O_CLOEXEC,
                0o644,
            )
        };
        if file < 0 {
            return Err(io::Error::last_os_error());
        }
        // SAFETY: the descriptor was just opened, and nothing else uses it.
        let mut file = unsafe { fs::File::from_raw_fd(file) };
        file.write_all(text)?;
        file.sync_all()?;
        folder.sync_all()
    }

    fn space(&self) -> io::Result<Space> {
        space(&self.root)
    }

    fn check_folder(&self) -> io::Result<()> {
        fs::metadata(self.at(IDENTITY_FILE)).map(|_| ())
    }

    fn now_ms(&self) -> u64 {
        SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .map_or(0, |since| since.as_millis() as u64)
    }

    fn random(&self) -> u64 {
        let mut bytes = [0u8; 8];
        // SAFETY: pointer and length belong to a live array. The assertion below catches errors.
        let filled = unsafe { libc::getrandom(bytes.as_mut_ptr().cast(), bytes.len(), 0) };
        assert_eq!(filled, 8, "the kernel gives random bytes");
        u64::from_ne_bytes(bytes)
    }

    fn name(&self) -> &'static str {
        "pwrite"
    }
}

fn space(path: &Path) -> io::Result<Space> {
    use std::os::unix::ffi::OsStrExt;
    let path = CString::new(path.as_os_str().as_bytes())?;
    let mut stat = std::mem::MaybeUninit::<libc::statvfs>::uninit();
    // SAFETY: the path ends with NUL and `stat` has room for the answer.
    if unsafe { libc::statvfs(path.as_ptr(), stat.as_mut_ptr()) } != 0 {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: statvfs succeeded and has filled it.
    let stat = unsafe { stat.assume_init() };
    // Reserved blocks are neither used nor free, so they are no part of the total.
    let reserved = stat.f_bfree.saturating_sub(stat.f_bavail);
    Ok(Space {
        total: stat.f_blocks.saturating_sub(reserved) * stat.f_frsize,
        free: stat.f_bavail * stat.f_frsize,
    })
}

struct RealFile {
    file: fs::File,
    /// The descriptor was opened with O_DIRECT.
    is_direct: bool,
    drive: Arc<DirectWrites>,
}

impl RealFile {
    /// One pwritev, which may write less than it was given.
    fn write_some(&self, some: &[IoSlice<'_>], offset: u64) -> io::Result<usize> {
        // SAFETY: IoSlice has the layout of iovec, `some` outlives the call, and its length is at most 1024.
        let written = unsafe {
            libc::pwritev(
                self.file.as_raw_fd(),
                some.as_ptr().cast(),
                some.len() as libc::c_int,
                offset as libc::off_t,
            )
        };
        usize::try_from(written).map_err(|_| io::Error::last_os_error())
    }

    fn write_cached(&self, parts: &[IoSlice<'_>], offset: u64) -> io::Result<()> {
        // Bytes written since the last start of write-back.
        let mut waiting = 0;
        write_all(parts, offset, |some, offset| {
            let written = self.write_some(some, offset)?;
            waiting += written as u64;
            if waiting >= WRITEBACK_BYTES {
                self.start_writeback(offset + written as u64 - waiting, waiting);
                waiting = 0;
            }
            Ok(written)
        })
    }

    /// Clears O_DIRECT, so that further writes of this descriptor use the page cache.
    fn leave_direct(&self) -> io::Result<()> {
        // SAFETY: a plain system call on a descriptor that lives as long as `self`.
        match unsafe { libc::fcntl(self.file.as_raw_fd(), libc::F_SETFL, 0) } {
            0 => Ok(()),
            _ => Err(io::Error::last_os_error()),
        }
    }

    /// Writes with O_DIRECT. A file system may accept that flag and still refuse the write with EINVAL, for example if its
    /// sectors are larger than 4 KiB. This descriptor then switches to the page cache.
    fn write_direct(&self, parts: &[IoSlice<'_>], offset: u64) -> io::Result<()> {
        let aligned = Aligned::new(parts, &self.drive.buffers);
        if !aligned.is_usable() {
            return self
                .leave_direct()
                .and_then(|()| self.write_cached(parts, offset));
        }
        match write_all(&aligned.slices(), offset, |some, at| {
            self.write_some(some, at)
        }) {
            Err(error) if error.raw_os_error() == Some(libc::EINVAL) => {
                self.drive.refuse(&error);
                self.leave_direct()?;
                self.write_cached(parts, offset)
            }
            written => written,
        }
    }

    /// Starts to write these bytes to the drive while the next ones are copied. They are durable only after `sync`, which
    /// also reports errors of this call.
    fn start_writeback(&self, offset: u64, len: u64) {
        // SAFETY: a plain system call on a descriptor that lives as long as `self`.
        unsafe {
            libc::sync_file_range(
                self.file.as_raw_fd(),
                offset as libc::off64_t,
                len as libc::off64_t,
                libc::SYNC_FILE_RANGE_WRITE,
            )
        };
    }
}

/// The first `parts`: as many as one system call accepts, and not much more than [`WRITEBACK_BYTES`].
fn some_of<'a, 'b>(parts: &'a [IoSlice<'b>]) -> &'a [IoSlice<'b>] {
    let mut bytes = 0;
    let count = parts
        .iter()
        .take(1024)
        .take_while(|part| {
            let wanted = bytes < WRITEBACK_BYTES;
            bytes += part.len() as u64;
            wanted
        })
        .count();
    &parts[..count]
}

/// Writes all `parts` with `write`, which may write less than it was given.
fn write_all(
    parts: &[IoSlice<'_>],
    mut offset: u64,
    mut write: impl FnMut(&[IoSlice<'_>], u64) -> io::Result<usize>,
) -> io::Result<()> {
    let mut rest: Vec<IoSlice<'_>> = parts.iter().map(|part| IoSlice::new(part)).collect();
    let mut rest = rest.as_mut_slice();
    IoSlice::advance_slices(&mut rest, 0);
    while !rest.is_empty() {
        match write(some_of(rest), offset) {
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Ok(written) => {
                offset += written as u64;
                IoSlice::advance_slices(&mut rest, written);
            }
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

impl File for RealFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        let mut done = 0;
        while done < buffer.len() {
            match self.file.read_at(&mut buffer[done..], offset + done as u64) {
                Ok(0) => break,
                Ok(read) => done += read,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(done)
    }

    fn read_cached_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        let part = libc::iovec {
            iov_base: buffer.as_mut_ptr().cast(),
            iov_len: buffer.len(),
        };
        // SAFETY: one part, which lies in `buffer`.
        let read = unsafe {
            libc::preadv2(
                self.file.as_raw_fd(),
                &raw const part,
                1,
                offset as libc::off_t,
                libc::RWF_NOWAIT,
            )
        };
        // Ignores the error, which is mostly EAGAIN. The caller then reads normally, and that read reports real errors.
        Ok(usize::try_from(read).unwrap_or(0))
    }

    fn write_at(&self, parts: &[IoSlice<'_>], offset: u64) -> io::Result<()> {
        if self.is_direct {
            let mut pieces = pieces(parts).into_iter();
            pieces.try_for_each(|(at, piece)| self.write_direct(&piece, offset + at))
        } else {
            self.write_cached(parts, offset)
        }
    }

    fn sync(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.file.set_len(len)
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    /// Uses statx to ask only for the link count, and not for the file's times. Since Linux 6.13, reading the times makes
    /// the next write update them, so the next sync would have to write the inode as well.
    fn is_linked(&self) -> io::Result<bool> {
        // SAFETY: an all-zero statx is valid.
        let mut status: libc::statx = unsafe { std::mem::zeroed() };
        // SAFETY: the path ends with NUL, `status` has room for the answer, and the descriptor lives as long as `self`.
        let result = unsafe {
            libc::statx(
                self.file.as_raw_fd(),
                c"".as_ptr(),
                libc::AT_EMPTY_PATH,
                libc::STATX_NLINK,
                &raw mut status,
            )
        };
        if result == 0 && status.stx_mask & libc::STATX_NLINK != 0 {
            return Ok(status.stx_nlink > 0);
        }
        // statx has failed, perhaps because a container forbids it. Fall back to fstat, which also reports a real drive
        // failure.
        Ok(self.file.metadata()?.nlink() > 0)
    }

    fn allocate(&self, len: u64) -> io::Result<()> {
        // SAFETY: a plain system call on a descriptor that lives as long as `self`.
        match unsafe { libc::fallocate(self.file.as_raw_fd(), 0, 0, len as libc::off_t) } {
            0 => Ok(()),
            _ => Err(io::Error::last_os_error()),
        }
    }

    fn direct(&self) -> Option<Arc<dyn File>> {
        if self.drive.refused.load(Relaxed) {
            return None;
        }
        // Unlike the file's name, this path leads to the same file even if the drive was unmounted meanwhile.
        let path = format!("/proc/self/fd/{}", self.file.as_raw_fd());
        match fs::OpenOptions::new()
            .write(true)
            .custom_flags(libc::O_DIRECT)
            .open(path)
        {
            Ok(file) => Some(Arc::new(RealFile {
                file,
                is_direct: true,
                drive: self.drive.clone(),
            })),
            Err(error) if error.raw_os_error() == Some(libc::EINVAL) => {
                self.drive.refuse(&error);
                None
            }
            // Opening can fail for harmless reasons, such as too many open files. The caller then writes through the page
            // cache, and that write reports a real drive failure.
            Err(error) => {
                tracing::debug!(%error, "cannot open a file for direct writes");
                None
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_direct_write_that_the_file_system_refuses_goes_through_the_page_cache() {
        let folder = tempfile::tempdir().expect("a folder");
        let disk = RealDisk::new(folder.path(), Buffers::new(0));
        let file = disk.create("file").expect("created");
        let direct = file.direct().unwrap_or_else(|| file.clone());
        // No disk takes a direct write at this offset.
        direct
            .write_at(&[IoSlice::new(&[7; 4096])], 1)
            .expect("written");
        let mut read = [0; 4097];
        assert_eq!(file.read_at(&mut read, 0).expect("read"), 4097);
        assert_eq!((read[0], &read[1..]), (0, &[7; 4096][..]));
    }

    #[test]
    fn a_drive_that_writes_short_gets_the_rest() {
        let all: Vec<u8> = (0..=255).cycle().take(5000).collect();
        let parts: Vec<IoSlice<'_>> = all.chunks(700).map(IoSlice::new).collect();
        for most in [1, 699, 700, 701, 5000] {
            let mut file = vec![0; 6000];
            let mut calls = 0;
            let written = write_all(&parts, 1000, |some, offset| {
                calls += 1;
                if calls % 3 == 0 {
                    return Err(io::ErrorKind::Interrupted.into());
                }
                let given: Vec<u8> = some.iter().flat_map(|part| part.to_vec()).collect();
                let taken = most.min(given.len());
                file[offset as usize..][..taken].copy_from_slice(&given[..taken]);
                Ok(taken)
            });
            written.expect("written");
            assert_eq!(file[1000..], all, "at most {most} bytes at a time");
        }
        let stuck = write_all(&parts, 0, |_, _| Ok(0));
        assert_eq!(
            stuck.expect_err("an error").kind(),
            io::ErrorKind::WriteZero
        );
    }
}
