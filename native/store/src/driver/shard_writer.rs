//! Writes one shard block by block.

use std::future::Future;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;

use super::Handle;
use super::job::Job;
use crate::core::{Op, Stream};
use crate::types::{Block, Result, ShardKey, StoreError};

/// One shard that is being written. If it is dropped without [`Self::seal`], nothing of it stays.
pub struct ShardWriter {
    state: Arc<State>,
    appended: u32,
    bytes: u64,
    /// True once a block shorter than the full size was appended. Only the last block may be short, so no more can follow.
    ended: bool,
}

struct State {
    handle: Arc<Handle>,
    stream: Stream,
    /// If the shard was announced with one small block, the block is kept here until `seal` writes it to the drive's log.
    /// Such a shard needs no file of its own.
    small: Mutex<Small>,
    progress: Mutex<Progress>,
    settled: Notify,
}

enum Small {
    No,
    Expected,
    Held(Block),
}

#[derive(Default)]
struct Progress {
    running: u32,
    written: u32,
    failed: Option<StoreError>,
}

impl ShardWriter {
    pub(super) fn begin(
        handle: &Arc<Handle>,
        key: ShardKey,
        generation: u64,
        hint: Option<u32>,
        block_bytes: usize,
    ) -> Result<Self> {
        handle.shared.check_open()?;
        let stream = handle
            .shared
            .core
            .begin_stream(key, generation, hint, block_bytes)?;
        let small = hint == Some(1) && block_bytes <= handle.shared.core.shared_shard_bytes();
        let state = State {
            handle: handle.clone(),
            stream,
            small: Mutex::new(if small { Small::Expected } else { Small::No }),
            progress: Mutex::default(),
            settled: Notify::new(),
        };
        Ok(Self {
            state: Arc::new(state),
            appended: 0,
            bytes: 0,
            ended: false,
        })
    }

    /// Writes the next block. Resolves when the operating system has the bytes and `block` is released. Waits while the
    /// drive's queues are full. Several appends may run at once. If a future is dropped before it resolves, `seal` fails.
    pub fn append(
        &mut self,
        block: Block,
    ) -> impl Future<Output = Result<()>> + Send + 'static + use<> {
        let state = self.state.clone();
        let (number, after_last) = (self.appended, self.ended);
        self.appended += 1;
        self.bytes += block.data.len() as u64;
        self.ended = block.data.len() < state.stream.block_bytes as usize;
        async move {
            if after_last {
                return state.fail(StoreError::Invalid("a block follows a shorter one".into()));
            }
            let small = std::mem::replace(&mut *state.small.lock(), Small::No);
            let earlier = match small {
                Small::Expected if number == 0 => {
                    *state.small.lock() = Small::Held(block);
                    state.progress.lock().written += 1;
                    return Ok(());
                }
                Small::Held(earlier) => Some(earlier),
                _ => None,
            };
            if let Some(earlier) = earlier {
                state.progress.lock().written -= 1;
                state.clone().write(0, earlier).await?;
            }
            state.write(number, block).await
        }
    }

    /// Makes the shard durable and visible. Fails with NotFound if the shard was deleted while it was being written.
    pub fn seal(self) -> impl Future<Output = Result<()>> + Send + 'static + use<> {
        let state = self.state.clone();
        let (blocks, bytes) = (self.appended, self.bytes);
        async move {
            // Move the writer into the future, so that dropping the future aborts the shard.
            let writer = self;
            state.settle(blocks).await?;
            let shared = &state.handle.shared;
            let held = std::mem::replace(&mut *state.small.lock(), Small::No);
            let generation = state.stream.generation;
            if let Small::Held(block) = held {
                let len = block.data.len();
                let op = Op::Put {
                    key: state.stream.key,
                    generation,
                    block,
                };
                return shared.commit(op, len).await;
            }
            let syncing = state.clone();
            let stream = shared
                .on(&shared.writes, 0, move |core| {
                    core.sync_stream(&syncing.stream, blocks, bytes)
                })
                .await?;
            let result = shared.commit(Op::Seal { generation, stream }, 0).await;
            drop(writer);
            result
        }
    }

    /// Aborts the shard and removes what was written.
    pub fn abort(self) {}
}

impl State {
    async fn write(self: Arc<Self>, number: u32, block: Block) -> Result<()> {
        let bytes = block.data.len();
        self.progress.lock().running += 1;
        let running = Running(self.clone());
        let state = self.clone();
        let shared = &self.handle.shared;
        let result = shared
            .on(&shared.writes, bytes, move |core| {
                let _running = running;
                let result = core.append(&state.stream, number, &block);
                match &result {
                    Ok(()) => state.progress.lock().written += 1,
                    Err(error) => drop(state.fail::<()>(error.clone())),
                }
                result
            })
            .await;
        result.or_else(|error| self.fail(error))
    }

    fn fail<T>(&self, error: StoreError) -> Result<T> {
        self.progress.lock().failed.get_or_insert(error.clone());
        Err(error)
    }

    /// Waits for running appends.
    async fn settle(&self, blocks: u32) -> Result<()> {
        loop {
            let settled = self.settled.notified();
            {
                let progress = self.progress.lock();
                if let Some(error) = &progress.failed {
                    return Err(error.clone());
                }
                if progress.running == 0 {
                    return match progress.written == blocks {
                        true => Ok(()),
                        false => Err(StoreError::Invalid("an append was aborted".into())),
                    };
                }
            }
            settled.await;
        }
    }
}

/// Counts an append as running until it is done, refused or dropped.
struct Running(Arc<State>);

impl Drop for Running {
    fn drop(&mut self) {
        self.0.progress.lock().running -= 1;
        self.0.settled.notify_waiters();
    }
}

impl Drop for State {
    fn drop(&mut self) {
        let shared = &self.handle.shared;
        let ended = shared.core.end_stream(&self.stream);
        // The push fails if the drive is closed. The unfinished file is then removed when the drive is next opened.
        let _ = shared
            .writes
            .push(Job::unanswered(move |core| core.clean_up(ended)));
    }
}
