//! A pool of buffers for stripes, reads and blocks from other nodes. A new buffer costs a page fault every 4 KiB, which is
//! more than encoding it costs. Larger buffers are memory mappings of their own. So they start on a page, as direct writes
//! need it, and the system gets their memory back as soon as they are dropped. With the allocator, glibc kept 300 MiB in the
//! gaps of its heap after a burst of 500 uploads.

use std::collections::{BTreeMap, VecDeque};
use std::ops::{Deref, DerefMut};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use memmap2::{Advice, MmapMut};
use parking_lot::Mutex;

/// Buffers below this size are not pooled, because allocating them is just as fast.
const MIN_KEPT_BYTES: usize = 8 * 1024;
/// Buffers of at least this size are memory mappings.
pub const MIN_MAPPED_BYTES: usize = 32 * 1024;
/// Mappings of at least this size ask for huge pages. The kernel pins those faster for a direct write.
pub const HUGE_PAGE_BYTES: usize = 2 << 20;
/// Buffer sizes are rounded up, so that bodies of similar sizes can reuse the same buffers. There are this many sizes
/// between one power of two and the next, so rounding adds at most an eighth. Pooled sizes are also whole pages, which can
/// add more below 32 KiB.
const SIZES_PER_DOUBLING: usize = 8;
const PAGE_BYTES: usize = 4096;
/// Idle buffers are kept as long as idle and used buffers together take at most 1/2 of the memory limit.
const FILLED_FRACTION: usize = 2;
/// Even when much memory is in use, idle buffers may take 1/16 of the limit, but at most [`MAX_SPARE_BYTES`].
const SPARE_FRACTION: usize = 16;
const MAX_SPARE_BYTES: usize = 64 << 20;
/// [`Buffers::free_unused`] frees a buffer that has been idle for this long.
pub const UNUSED_AFTER: Duration = Duration::from_secs(10);

/// Lends buffers, and keeps them for reuse. Idle buffers do not count in the engine's memory budget.
pub struct Buffers {
    limit_bytes: usize,
    state: Mutex<State>,
}

impl std::fmt::Debug for Buffers {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Buffers")
            .field("limit_bytes", &self.limit_bytes)
            .finish_non_exhaustive()
    }
}

#[derive(Default)]
struct State {
    /// Idle buffers by size, oldest first, each with the time of its return.
    idle: BTreeMap<usize, VecDeque<(Instant, Memory)>>,
    idle_bytes: usize,
    lent_bytes: usize,
}

impl Buffers {
    pub fn new(memory_limit_bytes: u64) -> Arc<Buffers> {
        Arc::new(Buffers {
            limit_bytes: usize::try_from(memory_limit_bytes).unwrap_or(usize::MAX),
            state: Mutex::default(),
        })
    }

    /// Takes a buffer of `bytes` from the pool, or allocates one. Round `bytes` with [`size`] first. The buffer may contain
    /// old data.
    pub fn take(self: &Arc<Self>, bytes: usize) -> Buffer {
        let used = if bytes < MIN_KEPT_BYTES {
            None
        } else {
            self.change(|state| {
                state.lent_bytes += bytes;
                // The newest one is most likely still in the CPU's cache.
                let (_, used) = state.idle.get_mut(&bytes)?.pop_back()?;
                state.idle_bytes -= bytes;
                Some(used)
            })
        };
        Buffer {
            bytes: used.unwrap_or_else(|| Memory::new(bytes)),
            pool: self.clone(),
        }
    }

    /// Frees the buffers that nobody has needed for [`UNUSED_AFTER`].
    pub fn free_unused(&self, now: Instant) {
        let is_unused = |_: &State, since: Instant| now.duration_since(since) >= UNUSED_AFTER;
        let unused = self.state.lock().remove_oldest_while(is_unused);
        drop(unused);
    }

    /// Tells the pool that `bytes` are in use elsewhere in the process. The pool frees idle buffers to make room for them.
    pub fn count_other_use(&self, bytes: usize) {
        self.change(|state| state.lent_bytes += bytes);
    }

    /// Reverses [`Buffers::count_other_use`].
    pub fn end_other_use(&self, bytes: usize) {
        self.change(|state| state.lent_bytes = state.lent_bytes.saturating_sub(bytes));
    }

    fn give_back(&self, buffer: Memory) {
        let bytes = buffer.len();
        if bytes >= MIN_KEPT_BYTES {
            self.change(|state| {
                state.lent_bytes = state.lent_bytes.saturating_sub(bytes);
                state.idle_bytes += bytes;
                let idle = state.idle.entry(bytes).or_default();
                idle.push_back((Instant::now(), buffer));
            });
        }
    }

    /// Changes the state, and then frees the idle buffers that exceed the limits.
    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.state.lock();
        let result = change(&mut state);
        let spare = (self.limit_bytes / SPARE_FRACTION).min(MAX_SPARE_BYTES);
        let room = (self.limit_bytes / FILLED_FRACTION).saturating_sub(state.lent_bytes);
        let most = room.max(spare);
        let unused = (state.idle_bytes > most)
            .then(|| state.remove_oldest_while(|state, _| state.idle_bytes > most));
        drop(state);
        drop(unused);
        result
    }
}

impl State {
    /// Removes the oldest idle buffers while `remove` returns true, and returns them. The caller should drop them after it
    /// has released the lock, because unmapping memory is slow.
    fn remove_oldest_while(&mut self, remove: impl Fn(&State, Instant) -> bool) -> Vec<Memory> {
        let mut removed = Vec::new();
        loop {
            let fronts = self.idle.iter();
            let fronts = fronts.filter_map(|(size, idle)| Some((idle.front()?.0, *size)));
            let Some((_, size)) = fronts.min().filter(|(since, _)| remove(self, *since)) else {
                return removed;
            };
            let oldest = self.idle.get_mut(&size).and_then(VecDeque::pop_front);
            removed.extend(oldest.map(|(_, memory)| memory));
            self.idle_bytes -= size;
        }
    }
}

/// Rounds `bytes` up to one of the buffer sizes that the pool uses.
pub fn size(bytes: usize) -> usize {
    if bytes < MIN_KEPT_BYTES {
        return bytes;
    }
    let doubling = 1 << bytes.ilog2();
    bytes.next_multiple_of((doubling / SIZES_PER_DOUBLING).max(PAGE_BYTES))
}

enum Memory {
    Heap(Box<[u8]>),
    Pages(MmapMut),
}

impl Memory {
    fn new(bytes: usize) -> Memory {
        if bytes >= MIN_MAPPED_BYTES {
            match MmapMut::map_anon(bytes) {
                Ok(pages) => {
                    if bytes >= HUGE_PAGE_BYTES {
                        // Ignore the error of a kernel without huge pages. The buffer then uses ordinary pages.
                        let _ = pages.advise(Advice::HugePage);
                    }
                    return Memory::Pages(pages);
                }
                // The process may have too many mappings. Use the heap.
                Err(error) => {
                    tracing::warn!(%error, bytes, "cannot map memory for a stripe buffer")
                }
            }
        }
        Memory::Heap(vec![0; bytes].into_boxed_slice())
    }
}

impl Default for Memory {
    fn default() -> Memory {
        Memory::Heap(Box::default())
    }
}

impl Deref for Memory {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        match self {
            Memory::Heap(bytes) => bytes,
            Memory::Pages(pages) => pages,
        }
    }
}

impl DerefMut for Memory {
    fn deref_mut(&mut self) -> &mut [u8] {
        match self {
            Memory::Heap(bytes) => bytes,
            Memory::Pages(pages) => pages,
        }
    }
}

/// A buffer in use. Dropping it returns it to the pool.
pub struct Buffer {
    bytes: Memory,
    pool: Arc<Buffers>,
}

impl Buffer {
    /// The first `len` bytes. The buffer returns to the pool when the last of their clones is dropped.
    pub fn into_bytes(self, len: usize) -> Bytes {
        Bytes::from_owner(self).slice(..len)
    }
}

impl Deref for Buffer {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.bytes
    }
}

impl DerefMut for Buffer {
    fn deref_mut(&mut self) -> &mut [u8] {
        &mut self.bytes
    }
}

impl AsRef<[u8]> for Buffer {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Buffer {
    fn drop(&mut self) {
        self.pool.give_back(std::mem::take(&mut self.bytes));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    fn idle_bytes(buffers: &Buffers) -> usize {
        buffers.state.lock().idle_bytes
    }

    #[test]
    fn a_steady_load_gets_the_same_buffers_again() {
        let buffers = Buffers::new(1 << 30);
        let burst = || (0..40).map(|_| buffers.take(6 * MIB)).collect::<Vec<_>>();
        burst().iter_mut().for_each(|buffer| buffer[0] = 7);
        assert!(burst().iter().all(|buffer| buffer[0] == 7));
    }

    #[test]
    fn idle_buffers_make_room_for_those_in_use() {
        let buffers = Buffers::new(16 << 20);
        drop((0..12).map(|_| buffers.take(MIB)).collect::<Vec<_>>());
        assert_eq!(idle_bytes(&buffers), 8 * MIB);
        let _other_size = buffers.take(3 * MIB);
        assert_eq!(idle_bytes(&buffers), 5 * MIB);
        buffers.count_other_use(MIB);
        assert_eq!(idle_bytes(&buffers), 4 * MIB);
        let _nearly_all = buffers.take(12 * MIB);
        assert_eq!(idle_bytes(&buffers), MIB);
    }

    #[test]
    fn buffers_that_nobody_needs_are_freed() {
        let buffers = Buffers::new(16 << 20);
        let before = Instant::now();
        drop(buffers.take(MIB));
        buffers.free_unused(before + UNUSED_AFTER / 2);
        assert_eq!(idle_bytes(&buffers), MIB);
        buffers.free_unused(Instant::now() + UNUSED_AFTER);
        assert_eq!(idle_bytes(&buffers), 0);
    }

    #[test]
    fn sizes_are_little_more_than_what_is_needed() {
        for bytes in (1..200_000).step_by(61).chain([6 << 20, 5_000_001]) {
            let size = size(bytes);
            assert!(size >= bytes && size - bytes <= (bytes / 8).max(PAGE_BYTES));
            assert_eq!(super::size(size), size);
        }
    }
}
