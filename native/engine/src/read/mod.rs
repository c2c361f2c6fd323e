//! Reads: a range of a blob as a stream of verified plaintext, some stripes ahead of its reader.
//!
//! A reader that pauses releases the memory of its read ([`Read::release`]). When it continues, the bytes that it has not
//! consumed are read again, in pieces that start small and grow with what it consumes. So a paused reader holds no memory,
//! and the drives read at most three times what it consumes, or one small piece per release.

mod decode;
mod fetch;
mod source;
mod stripe;

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::{Buf, Bytes};
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use tokio::task::JoinHandle;

pub(crate) use fetch::fetch;
pub use source::BlobSource;
pub(crate) use source::Source;

use crate::context::Context;
use crate::error::{Error, Kind, Result};
use crate::layout::STRIPE_STEP_BYTES;
use crate::memory::{Level, Reservation};

/// How far a read may be ahead of its reader, in bytes and in stripes.
const AHEAD_BYTES: u64 = 8 << 20;
const AHEAD_STRIPES: usize = 16;

/// The smallest part of a stripe that is read at once. It is 64 KiB, because data is decrypted in units of that size.
const MIN_PIECE_BYTES: u64 = STRIPE_STEP_BYTES as u64;
/// A new read reserves memory so that it can always continue (its "guarantee"). It keeps that memory until it ends or is
/// released. It takes at most 1/512 of the free memory, or one smallest piece if that is more, so that a thousand reads can
/// share a small memory limit.
const GUARANTEE_SHARE: u64 = 512;
/// While at most a quarter of the memory is in use, a new read may reserve 1/64 of the free memory instead. That is enough
/// for a whole stripe (see `SHARE_KNOWN_LENGTH_AT_FIRST` in upload/intake.rs). So the first stripe is completely read and
/// verified before the client gets its answer.
const GUARANTEE_SHARE_AT_FIRST: u64 = 64;

/// See `ReadOpen` in src/shared/native.ts.
#[derive(Clone, Debug)]
pub struct ReadOptions {
    pub source: BlobSource,
    pub offset: u64,
    pub length: u64,
}

/// One read. All methods may be called on any thread.
pub struct Read {
    /// The blob to read, and its drives. `None` if the range is empty, so that nothing needs to be read.
    source: Option<Arc<Source>>,
    end: u64,
    /// This lock lets only one call of `ready` run at a time.
    turn: tokio::sync::Mutex<()>,
    state: Mutex<State>,
}

struct State {
    /// Offsets in the blob. The next fetch from the drives starts at `next`. The reader has consumed everything before `at`.
    next: u64,
    at: u64,
    /// The reader's offset when `release` last freed the buffers, or `None` if it never did. After a release, read-ahead
    /// starts small and grows with the distance from this offset.
    released: Option<u64>,
    fetching: VecDeque<Fetching>,
    waiting: VecDeque<Bytes>,
    waiting_bytes: usize,
    /// The memory reservations for the bytes in `waiting`, which are fetched but not yet consumed.
    held: Vec<Reservation>,
    /// Memory that this read keeps for its next fetch, so that it can continue even when memory is scarce. `None` while a
    /// fetch uses that memory, and after `release`.
    guarantee: Option<Reservation>,
    failed: Option<Error>,
}

type Fetched = Result<(Vec<Bytes>, Reservation)>;

/// A running fetch. Dropping it cancels it.
enum Fetching {
    Ahead(Task),
    /// A fetch that the reader is already waiting for. It runs in the reader's task, which saves a thread wake-up.
    Now(BoxFuture<'static, Fetched>),
}

struct Task(JoinHandle<Fetched>);

impl Drop for Task {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl Fetching {
    async fn finish(self) -> Fetched {
        match self {
            Fetching::Ahead(mut task) => {
                let fetched = (&mut task.0).await;
                fetched.unwrap_or_else(|_| Err(Error::gone("read")))
            }
            Fetching::Now(fetch) => fetch.await,
        }
    }
}

impl Read {
    /// Opens a read, and reserves memory for one stripe, or less if memory is scarce. Fails with SlowDown if no memory is
    /// free. If `admitted` is true, the read belongs to a request that is already running, and waits for memory instead.
    pub(crate) fn open(
        context: &Arc<Context>,
        options: ReadOptions,
        admitted: bool,
    ) -> Result<Arc<Read>> {
        let blob = &options.source;
        let end = options
            .offset
            .checked_add(options.length)
            .filter(|end| *end <= blob.size);
        let end =
            end.ok_or_else(|| Error::internal("the range goes beyond the end of the blob"))?;
        let empty = options.length == 0;
        if !empty
            && (blob.stripe_bytes == 0 || !blob.stripe_bytes.is_multiple_of(STRIPE_STEP_BYTES))
        {
            return Err(Error::internal(format!(
                "invalid stripe size: {}",
                blob.stripe_bytes
            )));
        }
        if !empty && blob.encrypted != blob.data_key.is_some() {
            return Err(Error::new(
                Kind::WrongEncryptionKey,
                "an encrypted blob needs a key, and an unencrypted one must have none",
            ));
        }
        let source = if empty {
            None
        } else {
            Some(Arc::new(Source::open(context, blob)?))
        };
        let stripe = options.length.min(blob.stripe_bytes as u64);
        let budget = &context.budget;
        let share = if budget.used() <= budget.limit() / 4 {
            GUARANTEE_SHARE_AT_FIRST
        } else {
            GUARANTEE_SHARE
        };
        let fair = budget.free(Level::Admission) / share;
        let fair = (fair / MIN_PIECE_BYTES).max(1) * MIN_PIECE_BYTES;
        let guarantee = budget.reserve(stripe.min(fair), Level::Admission);
        if guarantee.is_none() && !admitted {
            return Err(Error::new(
                Kind::SlowDown,
                "not enough memory for another read now",
            ));
        }
        Ok(Arc::new(Read {
            source,
            end,
            turn: tokio::sync::Mutex::default(),
            state: Mutex::new(State {
                next: options.offset,
                at: options.offset,
                released: None,
                fetching: VecDeque::new(),
                waiting: VecDeque::new(),
                waiting_bytes: 0,
                held: Vec::new(),
                guarantee,
                failed: None,
            }),
        }))
    }

    /// Waits until bytes are ready to be consumed, and returns how many. Returns 0 at the end of the range. If the read has
    /// failed, the bytes before the failure are delivered first, and then the error.
    pub async fn ready(&self) -> Result<usize> {
        let _turn = self.turn.lock().await;
        let first = loop {
            {
                let mut state = self.state.lock();
                if state.waiting_bytes > 0 {
                    return Ok(state.waiting_bytes);
                }
                if let Some(error) = &state.failed {
                    return Err(error.clone());
                }
                self.fetch_ahead(&mut state, true);
                match state.fetching.pop_front() {
                    Some(first) => break first,
                    None if state.next >= self.end => return Ok(0),
                    None => {}
                }
            }
            // No fetch could start: `release` has freed this read's memory, and no other memory is free. Wait for some.
            let memory = self.reserve_again().await?;
            self.state.lock().guarantee = Some(memory);
        };
        let fetched = first.finish().await;
        let mut state = self.state.lock();
        match fetched {
            Ok((bytes, memory)) => state.arrive(bytes, memory),
            Err(error) => return Err(state.fail(error)),
        }
        self.fetch_ahead(&mut state, false);
        Ok(state.waiting_bytes)
    }

    /// Starts to fetch before the reader has come to this read. Uses only memory for reading ahead, and returns false if
    /// there is none. The caller should then close the read, because it has given up its guarantee.
    pub fn start_ahead(&self) -> bool {
        let mut state = self.state.lock();
        state.guarantee = None;
        self.fetch_ahead(&mut state, false);
        !state.fetching.is_empty()
    }

    /// Waits for enough memory to fetch the smallest piece. The download is already running, so it waits up to the read
    /// timeout instead of failing at once.
    async fn reserve_again(&self) -> Result<Reservation> {
        let source = self.source.as_ref().ok_or_else(|| Error::gone("read"))?;
        let context = &source.context;
        let budget = context.budget.clone();
        let waiting = budget.wait(MIN_PIECE_BYTES, Level::Extra);
        tokio::time::timeout(context.limits.read, waiting)
            .await
            .map_err(|_| Error::new(Kind::SlowDown, "not enough memory to continue a read"))
    }

    /// Copies waiting bytes into `target` without consuming them. Returns how many.
    pub fn copy(&self, target: &mut [u8]) -> usize {
        let state = self.state.lock();
        let mut copied = 0;
        for bytes in &state.waiting {
            let now = bytes.len().min(target.len() - copied);
            target[copied..copied + now].copy_from_slice(&bytes[..now]);
            copied += now;
        }
        copied
    }

    /// Returns the next fetched bytes, as far as they are contiguous in memory. Does not copy or consume them.
    pub fn first_piece(&self) -> Option<Bytes> {
        self.state.lock().waiting.front().cloned()
    }

    /// Marks the next `bytes` as consumed. They need not be buffered any more: the reader may have copied them before it
    /// called `release`.
    pub fn consume(&self, bytes: usize) {
        let mut state = self.state.lock();
        let mut left = bytes;
        while let Some(front) = state.waiting.front_mut() {
            if left < front.len() {
                front.advance(left);
                break;
            }
            left -= front.len();
            state.waiting.pop_front();
        }
        state.consumed(bytes);
    }

    /// Frees all memory while the reader pauses. The next `ready` reads again what was not consumed. Does nothing while a
    /// `ready` runs.
    pub fn release(&self) {
        let Ok(_turn) = self.turn.try_lock() else {
            return;
        };
        let mut state = self.state.lock();
        state.next = state.at;
        state.released = Some(state.at);
        state.free();
    }

    /// Takes all bytes that wait, without copying them.
    pub fn take_all(&self) -> Vec<Bytes> {
        let mut state = self.state.lock();
        let all: Vec<Bytes> = state.waiting.drain(..).collect();
        let bytes = state.waiting_bytes;
        state.consumed(bytes);
        all
    }

    /// Ends the read: cancels its fetches and frees its memory. Later calls fail.
    pub fn close(&self) {
        let mut state = self.state.lock();
        state.fail(Error::gone("read"));
        state.free();
    }

    /// Starts fetching the next stripes, as far as memory allows. `now` is true if the caller will wait for the first fetch.
    fn fetch_ahead(&self, state: &mut State, now: bool) {
        let Some(source) = &self.source else { return };
        let stripe_bytes = source.layout.stripe_bytes as u64;
        let ahead = state.released.map_or(AHEAD_BYTES, |from| {
            (state.at - from).clamp(MIN_PIECE_BYTES, AHEAD_BYTES)
        });
        while state.next < self.end
            && state.failed.is_none()
            && state.fetching.len() < AHEAD_STRIPES
            && state.next - state.at < ahead
        {
            let stripe = state.next / stripe_bytes;
            let base = stripe * stripe_bytes;
            let most = ahead.min(self.end.min(base + stripe_bytes) - state.next);
            let budget = &source.context.budget;
            // The memory kept from the last fetch may be too small, if that fetch was only the short rest of a stripe.
            let enough = |memory: &Reservation| memory.bytes() >= most.min(MIN_PIECE_BYTES);
            let memory = match state.guarantee.take().filter(enough) {
                Some(memory) => memory,
                None => match budget.reserve(most, Level::ReadAhead) {
                    Some(memory) => memory,
                    None => return,
                },
            };
            let end = piece_end(state.next, most, memory.bytes());
            let range = (state.next - base) as usize..(end - base) as usize;
            state.next = end;
            let from = source.clone();
            let fetch = async move { Ok((stripe::plain(&from, stripe, range).await?, memory)) };
            let fetching = if now && state.fetching.is_empty() {
                Fetching::Now(Box::pin(fetch))
            } else {
                Fetching::Ahead(Task(source.context.handle().spawn(fetch)))
            };
            state.fetching.push_back(fetching);
        }
    }
}

impl State {
    fn arrive(&mut self, bytes: Vec<Bytes>, memory: Reservation) {
        self.waiting_bytes += bytes.iter().map(Bytes::len).sum::<usize>();
        self.waiting.extend(bytes);
        self.held.push(memory);
    }

    /// Moves the reader's position forward. Once all fetched bytes are consumed, frees their memory, but keeps the largest
    /// reservation for the next fetch.
    fn consumed(&mut self, bytes: usize) {
        self.at += bytes as u64;
        self.next = self.next.max(self.at);
        self.waiting_bytes = self.waiting_bytes.saturating_sub(bytes);
        if self.waiting_bytes == 0 {
            let kept = self.guarantee.take();
            let all = self.held.drain(..).chain(kept);
            self.guarantee = all.max_by_key(Reservation::bytes);
        }
    }

    fn free(&mut self) {
        self.fetching.clear();
        self.waiting.clear();
        self.waiting_bytes = 0;
        self.held.clear();
        self.guarantee = None;
    }

    fn fail(&mut self, error: Error) -> Error {
        self.fetching.clear();
        self.failed.get_or_insert(error).clone()
    }
}

/// Returns where a fetch that begins at `start` ends. It has `most` bytes if that fits into `memory`. Otherwise it ends
/// earlier, at a multiple of 64 KiB, so that it can be decrypted on its own.
fn piece_end(start: u64, most: u64, memory: u64) -> u64 {
    if memory < most {
        (start + memory) / MIN_PIECE_BYTES * MIN_PIECE_BYTES
    } else {
        start + most
    }
}

impl std::fmt::Debug for Read {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Read")
            .field("end", &self.end)
            .finish_non_exhaustive()
    }
}
