//! The store with its threads: one commits, and one writes checkpoints. Those that read and write shards, and the one for
//! compaction and scrubbing, run only while they have work.

mod background;
mod hang;
mod job;
mod pool;
mod queue;
mod requests;
mod shard_writer;
mod threads;
mod writer;

use std::future::Future;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::thread::JoinHandle;
use std::time::Instant;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, oneshot};

use crate::core::{Cached, Core, CoreOptions, Op};
use crate::disk::{Calls, Watched};
use crate::folder::{self, Lock};
use crate::limits::{DIRECT_BYTES, MAX_DELETE_KEYS, QUEUE_BYTES, QUEUE_OPS};
use crate::types::{
    Block, CompactStep, DriveState, OpenOptions, OpenReport, Probe, Result, ScrubStep, ShardKey,
    ShardRecord, ShardState, Stats,
};
use pool::Pool;
use threads::{Threads, named};

pub use shard_writer::ShardWriter;

#[cfg(test)]
mod tests;

/// The bytes that wait in the drive's queues are limited with a semaphore. One permit stands for this many bytes.
const PERMIT_BYTES: usize = 4096;

/// An open drive. Clones share it. It is closed when the last clone and the last [`ShardWriter`] are dropped.
#[derive(Clone)]
pub struct DriveStore(Arc<Handle>);

/// Owns the drive's threads. The threads themselves do not hold this handle, so the drive closes when its last user drops
/// it.
struct Handle {
    shared: Arc<Shared>,
    threads: Mutex<Vec<JoinHandle<()>>>,
}

/// What the threads share.
struct Shared {
    core: Arc<Core>,
    calls: Arc<Calls>,
    log: queue::Queue<writer::Request>,
    /// The queue of writes for large shards, which are written block by block into their own files.
    writes: Pool,
    /// The queue of reads that are tried from the page cache first.
    io: Pool,
    /// Reads that miss the page cache. They run on many threads, since drives are faster with many requests at once.
    cold: Pool,
    background: Pool,
    /// Limits the waiting operations and bytes.
    ops: Arc<Semaphore>,
    bytes: Arc<Semaphore>,
    lock: Mutex<Option<Lock>>,
    watch: Arc<hang::Watch>,
}

impl DriveStore {
    /// Reports what is at `path`: nothing, an empty folder, a drive, or other files. Does not lock or change anything.
    pub fn probe(path: &Path) -> Result<Probe> {
        folder::probe(path)
    }

    /// Creates a drive in a folder that is missing or empty.
    pub fn create(path: &Path, deployment: [u8; 16], drive: [u8; 16]) -> Result<()> {
        folder::create(path, deployment, drive)
    }

    /// Locks the drive and recovers it. Blocks for some milliseconds if the index is intact. Otherwise reads the headers of
    /// all records.
    pub fn open(options: OpenOptions) -> Result<(Self, OpenReport)> {
        let calls = options.calls.clone();
        let folder = Arc::from(options.path.to_string_lossy());
        let (identity, lock) = calls.watch("flock", &folder, || folder::lock(&options))?;
        let disk = Arc::new(crate::disk::RealDisk::new(
            &options.path,
            options.buffers.clone(),
        ));
        let disk = Arc::new(Watched::new(disk, calls));
        let core_options = CoreOptions {
            reserve_bytes: options.reserve_bytes,
            open_files: options.open_files,
            segment_bytes: folder::segment_bytes(&options)?,
            first_segment_bytes: options.first_segment_bytes,
            index_cache_bytes: options.index_cache_bytes,
            direct_bytes: DIRECT_BYTES,
            buffers: options.buffers.clone(),
        };
        let (core, report) = Core::open(disk, identity, core_options)?;
        core.measure_index();
        let shared = Shared::new(core, lock, &options);
        // If a thread does not start, dropping the handle stops the others and unlocks the drive.
        let store = Self(Arc::new(Handle {
            shared: Arc::new(shared),
            threads: Mutex::default(),
        }));
        store.0.start_threads(&options)?;
        Ok((store, report))
    }

    /// Finishes accepted requests, writes a checkpoint, stops the threads and unlocks the drive. Later calls fail with
    /// Closed. If the drive hangs, this returns early, and the rest happens when the drive answers again.
    pub fn close(&self) -> impl Future<Output = ()> + Send + 'static + use<> {
        let handle = self.0.clone();
        async move {
            let (done, closed) = oneshot::channel();
            let closing = handle.clone();
            // Joining threads blocks, so this needs a thread of its own.
            let spawned = named("anvil-close").spawn(move || {
                closing.close();
                drop(closing);
                let _ = done.send(());
            });
            if spawned.is_ok() {
                let _ = handle.shared.unless_hung(closed).await;
            }
        }
    }

    pub fn drive(&self) -> [u8; 16] {
        self.0.shared.core.identity().drive
    }

    /// Starts a shard that is written block by block, into a file of its own. `block_bytes` is the length of all blocks
    /// except the last, which may be shorter. `blocks_hint` is the number of blocks, if known. If it announces one small
    /// block, the shard is stored as with [`Self::put`].
    pub fn begin(
        &self,
        key: ShardKey,
        generation: u64,
        blocks_hint: Option<u32>,
        block_bytes: usize,
    ) -> Result<ShardWriter> {
        ShardWriter::begin(&self.0, key, generation, blocks_hint, block_bytes)
    }

    /// Writes a shard of one block. It is durable when this resolves. A block that is too large for the shared segments gets
    /// a dedicated one.
    pub fn put(
        &self,
        key: ShardKey,
        generation: u64,
        block: Block,
    ) -> impl Future<Output = Result<()>> + Send + 'static + use<> {
        let handle = self.0.clone();
        async move {
            if block.data.len() <= handle.shared.core.shared_shard_bytes() {
                let bytes = block.data.len();
                return handle
                    .shared
                    .commit(
                        Op::Put {
                            key,
                            generation,
                            block,
                        },
                        bytes,
                    )
                    .await;
            }
            let mut writer = ShardWriter::begin(&handle, key, generation, None, block.data.len())?;
            writer.append(block).await?;
            writer.seal().await
        }
    }

    /// Reads and verifies bytes `[offset, offset + len)` of one block. If `generation` is higher than the one that the drive
    /// knows for the placement group, the drive first stores it durably.
    pub fn read(
        &self,
        key: &ShardKey,
        generation: u64,
        block: u32,
        offset: u32,
        len: u32,
    ) -> impl Future<Output = Result<Bytes>> + Send + 'static + use<> {
        let (handle, key) = (self.0.clone(), *key);
        async move {
            if generation > handle.shared.core.generation(key.pg) {
                handle
                    .shared
                    .commit(
                        Op::Generation {
                            pg: key.pg,
                            generation,
                        },
                        0,
                    )
                    .await?;
            }
            let shared = &handle.shared;
            let cached = shared
                .on(&shared.io, 0, move |core| {
                    core.read_cached(&key, generation, block, offset, len)
                })
                .await?;
            match cached {
                Cached::All(bytes) => Ok(bytes),
                Cached::Missed(prefix) => {
                    // The buffer counts against the caller's memory budget. So it is freed when the caller gives up, even
                    // if the job still waits in the queue.
                    let prefix = Arc::new(Mutex::new(prefix));
                    let lent = Arc::downgrade(&prefix);
                    shared
                        .on(&shared.cold, 0, move |core| {
                            let prefix = lent.upgrade().and_then(|prefix| prefix.lock().take());
                            core.read_rest(&key, generation, block, offset, len, prefix)
                        })
                        .await
                }
            }
        }
    }

    /// Returns the state of a shard, or `None` if the drive does not have it. Checks the index, and the file of a large
    /// shard, but does not read the data. An error does not mean that the shard is missing.
    pub fn has(
        &self,
        key: &ShardKey,
    ) -> impl Future<Output = Result<Option<ShardState>>> + Send + 'static + use<> {
        let (handle, key) = (self.0.clone(), *key);
        async move {
            let shared = &handle.shared;
            shared.on(&shared.cold, 0, move |core| core.has(&key)).await
        }
    }

    /// For each shard, whether it exists and is sealed.
    pub fn has_sealed(
        &self,
        keys: Vec<ShardKey>,
    ) -> impl Future<Output = Result<Vec<bool>>> + Send + 'static + use<> {
        let handle = self.0.clone();
        async move {
            let look = move |core: &Core| {
                let sealed = |key| Ok(core.has(key)?.is_some_and(|state| state.sealed));
                keys.iter().map(sealed).collect()
            };
            let shared = &handle.shared;
            shared.on(&shared.cold, 0, look).await
        }
    }

    /// Durably removes shards, even those that are still being written. A shard that does not exist is no error.
    ///
    /// The keys are processed in chunks of [`MAX_DELETE_KEYS`]. If one key has an outdated generation of its placement
    /// group, the call fails and nothing of its chunk is removed. Earlier chunks stay removed.
    pub fn delete(
        &self,
        keys: &[(ShardKey, u64)],
    ) -> impl Future<Output = Result<()>> + Send + 'static + use<> {
        let (handle, keys) = (self.0.clone(), keys.to_vec());
        async move {
            for keys in keys.chunks(MAX_DELETE_KEYS) {
                handle
                    .shared
                    .commit(
                        Op::Delete {
                            keys: keys.to_vec(),
                        },
                        keys.len() * 128,
                    )
                    .await?;
            }
            Ok(())
        }
    }

    /// Sets the generation of a placement group. Lower ones are refused once this has resolved.
    pub fn raise_generation(
        &self,
        pg: u64,
        generation: u64,
    ) -> impl Future<Output = Result<()>> + Send + 'static + use<> {
        let handle = self.0.clone();
        async move {
            handle
                .shared
                .commit(Op::Generation { pg, generation }, 0)
                .await
        }
    }

    /// The highest known generation of a placement group.
    pub fn generation(&self, pg: u64) -> u64 {
        self.0.shared.core.generation(pg)
    }

    /// Lists shards after `cursor` in key order, and returns the next cursor (`None` at the end). Includes shards that were
    /// sealed before `before_ms`, and unsealed ones that were started before it. A page may be short before the end.
    #[allow(clippy::type_complexity)]
    pub fn list(
        &self,
        cursor: Option<Vec<u8>>,
        limit: usize,
        before_ms: u64,
    ) -> impl Future<Output = Result<(Vec<ShardRecord>, Option<Vec<u8>>)>> + Send + 'static + use<>
    {
        let handle = self.0.clone();
        async move {
            let list = move |core: &Core| core.list(cursor.as_deref(), limit, before_ms);
            let shared = &handle.shared;
            shared.on(&shared.cold, 0, list).await
        }
    }

    pub fn mark(&self, name: &str) -> Option<String> {
        self.0.shared.core.mark(name)
    }

    /// Stores a small named value (a "mark") on the drive. It is durable when this resolves.
    pub fn set_mark(
        &self,
        name: &str,
        value: &str,
    ) -> impl Future<Output = Result<()>> + Send + 'static + use<> {
        let (handle, name, value) = (self.0.clone(), name.to_owned(), value.to_owned());
        async move { handle.shared.commit(Op::Mark { name, value }, 0).await }
    }

    /// Verifies about `max_bytes` of shards in key order, starting at `cursor`. Runs at low priority.
    pub fn scrub(
        &self,
        cursor: Option<Vec<u8>>,
        max_bytes: u64,
    ) -> impl Future<Output = Result<ScrubStep>> + Send + 'static + use<> {
        let handle = self.0.clone();
        async move {
            handle
                .shared
                .in_background(move |core| core.scrub(cursor.as_deref(), max_bytes))
                .await
        }
    }

    /// One step of compaction, which moves about `max_bytes`. Runs at low priority.
    pub fn compact(
        &self,
        max_bytes: u64,
    ) -> impl Future<Output = Result<CompactStep>> + Send + 'static + use<> {
        let handle = self.0.clone();
        async move {
            let shared = handle.shared.clone();
            let compact =
                move |core: &Core| core.compact(max_bytes, &|moves| shared.commit_moves(moves));
            handle.shared.in_background(compact).await
        }
    }

    /// Whether opening the drive again can help: its index must be rebuilt, or its folder was missing. Does not access the
    /// drive.
    pub fn can_reopen(&self) -> bool {
        self.0.shared.core.can_reopen()
    }

    /// See [`Calls::last_progress`].
    pub fn last_progress(&self) -> Option<Instant> {
        self.0.shared.calls.last_progress()
    }

    pub fn stats(&self) -> Stats {
        let shared = &self.0.shared;
        let mut stats = shared.core.stats();
        let jobs = shared.writes.len() + shared.io.len() + shared.cold.len();
        (stats.busy, stats.accesses) = shared.calls.work();
        stats.queue_depth = (shared.log.len() + jobs) as u64;
        if let Some(why) = shared.watch.hung.borrow().as_ref()
            && matches!(stats.state, DriveState::Online | DriveState::Full)
        {
            (stats.state, stats.reason) = (DriveState::Hung, why.clone());
        }
        stats
    }
}

impl Shared {
    fn new(core: Core, lock: Lock, options: &OpenOptions) -> Self {
        let core = Arc::new(core);
        let pool = |threads| Pool::new(&core, threads);
        let calls = options.calls.clone();
        Self {
            log: queue::Queue::default(),
            writes: pool(Threads::writing()),
            io: pool(Threads::reading_cached(options.io_threads)),
            cold: pool(Threads::reading(options.read_depth)),
            background: pool(Threads::background()),
            ops: Arc::new(Semaphore::new(QUEUE_OPS)),
            bytes: Arc::new(Semaphore::new(QUEUE_BYTES / PERMIT_BYTES)),
            lock: Mutex::new(Some(lock)),
            watch: hang::Watch::new(core.identity().drive, calls.clone(), options.hung_after),
            calls,
            core,
        }
    }

    fn pools(&self) -> [&Pool; 4] {
        [&self.writes, &self.io, &self.cold, &self.background]
    }
}

impl Handle {
    fn start_threads(&self, options: &OpenOptions) -> std::io::Result<()> {
        hang::start(&self.shared)?;
        let start = |name: &str, run: fn(&Shared)| {
            let shared = self.shared.clone();
            let start = || named(name).spawn(move || run(&shared));
            let thread = options.calls.watch("clone", &Arc::from(name), start)?;
            self.threads.lock().push(thread);
            std::io::Result::Ok(())
        };
        start("anvil-log", writer::run)?;
        start("anvil-flush", background::run_flusher)
    }

    fn close(&self) {
        let mut threads = self.threads.lock();
        if !self.shared.watch.closed.swap(true, Relaxed) {
            self.shared.ops.close();
            self.shared.bytes.close();
        }
        // The log must be closed last, since the other threads send work to it.
        self.shared.pools().into_iter().for_each(Pool::close);
        self.shared.pools().into_iter().for_each(Pool::join);
        self.shared.log.close();
        pool::join_others(threads.drain(..));
        let lock = self.shared.lock.lock().take();
        if let Some(lock) = lock {
            if let Err(error) = self.shared.core.close() {
                tracing::warn!(%error, "cannot write the last checkpoint; the next start will read the log instead");
            }
            drop(lock);
        }
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        self.close();
    }
}
