//! Uploads: a body becomes stripes, and each stripe becomes one block per member of a placement group.
//!
//! [`Upload::write`] fills a stripe. A worker hashes and encodes it (`process`). The members' writers write the blocks
//! (`write`). At the end, `finish` waits until enough shards are durable.

mod digests;
mod finish;
mod intake;
mod options;
mod process;
mod spill;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use anvil_body::{AwsChunked, BodyError};
use anvil_codec::aead::{BlobKey, DataKey};
use anvil_codec::rs::Code;
use parking_lot::Mutex;

pub use options::{UploadOptions, UploadResult};
pub(crate) use process::{JobQueue, run_jobs};

use crate::context::Context;
use crate::error::{Error, Kind, Result};
use crate::memory::Level;
use crate::target::Block;
use crate::write::{BlobWriter, Member, OnFailure, Stripe, StripePool};
use digests::Digests;
use intake::reserve_stripe;
use spill::Spill;

/// The limits on how much of one upload is being hashed, encoded or written at the same time: in bytes and in stripes.
const IN_FLIGHT_BYTES: usize = 8 << 20;
const IN_FLIGHT_STRIPES: std::ops::RangeInclusive<usize> = 3..=16;

/// Whether the caller may continue to write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flow {
    Continue,
    /// Stop until [`Upload::drained`] resolves.
    Pause,
}

/// One upload. All methods can be called on any thread.
pub struct Upload {
    context: Arc<Context>,
    jobs: Arc<JobQueue>,
    options: UploadOptions,
    /// Writes the shards to the drives. `None` if the body is known to be small enough for the database row.
    writer: Option<BlobWriter>,
    code: Code,
    blob_key: Option<BlobKey>,
    stripe_bytes: usize,
    /// Size of a stripe's buffer.
    stripe_capacity: usize,
    pool: Arc<StripePool>,
    state: Mutex<State>,
}

struct State {
    failed: Option<Error>,
    /// The body is complete.
    ended: bool,
    decoder: Option<AwsChunked>,
    /// Decoded bytes so far.
    received: u64,
    current: Option<Stripe>,
    /// Bytes that arrived while there was no memory for another stripe.
    spill: Spill,
    /// Full stripes that wait for a worker, in order. `next_job` is the number of the first stripe in this queue.
    /// `submitted` counts all stripes that were ever queued.
    queue: VecDeque<Stripe>,
    next_job: u64,
    submitted: u64,
    /// A job for this upload is queued or running.
    has_job: bool,
    /// The running hashes of the body. `None` while a worker has taken them to hash a stripe.
    digests: Option<Digests>,
    /// Encoded stripes, by number, that must wait because an earlier stripe is not encoded yet. `dispatched` counts the
    /// stripes that were already passed to the drives' writers.
    encoded: BTreeMap<u64, Vec<Block>>,
    dispatched: u64,
    /// One writer for each drive of the placement group. Empty until the body has more than one stripe.
    members: Vec<Member>,
    /// If the whole blob is one stripe: its encoded blocks, which `finish` writes to the drives.
    single: Option<Vec<Block>>,
}

impl Upload {
    /// Reserves memory for one stripe. Fails with SlowDown if there is none.
    pub(crate) fn open(
        context: &Arc<Context>,
        jobs: &Arc<JobQueue>,
        mut options: UploadOptions,
    ) -> Result<Arc<Upload>> {
        let known = options.content_length;
        if known.is_some_and(|length| length > options.max_bytes) {
            return Err(too_large(options.max_bytes));
        }
        let inline =
            known.is_some_and(|length| length == 0 || length <= options.inline_bytes as u64);
        let writer = if inline {
            None
        } else {
            let pg = context.registry.pg(options.pg)?;
            let request = options.request.clone();
            Some(BlobWriter::open(
                context,
                pg,
                options.bucket,
                options.blob,
                request,
                OnFailure::Remove,
            )?)
        };
        let (k, m) = writer
            .as_ref()
            .map_or((1, 0), |writer| (writer.pg.k, writer.pg.m));
        let (stripe_bytes, reservation) = reserve_stripe(context, &options, k, m)?;
        let capacity = reservation.bytes() as usize;
        let mut decoder = options.decoder.take();
        let digests = Digests::new(&options, decoder.as_mut());
        let blob_key = options
            .data_key
            .map(|key| DataKey::from_bytes(&key).blob_key(&options.blob));
        Ok(Arc::new(Upload {
            context: context.clone(),
            jobs: jobs.clone(),
            options,
            writer,
            code: Code::new(k, m),
            blob_key,
            stripe_bytes,
            stripe_capacity: capacity,
            pool: StripePool::new(&context.buffers, reservation),
            state: Mutex::new(State {
                failed: None,
                ended: false,
                decoder,
                received: 0,
                current: None,
                spill: Spill::default(),
                queue: VecDeque::new(),
                next_job: 0,
                submitted: 0,
                has_job: false,
                digests: Some(digests),
                encoded: BTreeMap::new(),
                dispatched: 0,
                members: Vec::new(),
                single: None,
            }),
        }))
    }

    /// Adds a copy of the chunk to the body. [`Flow::Pause`] asks the caller to stop reading from the client. Bytes that the
    /// caller has already received are still accepted after that.
    pub fn write(self: &Arc<Self>, chunk: &[u8]) -> Result<Flow> {
        let mut state = self.state.lock();
        state.check()?;
        if state.ended {
            return Err(Error::internal("a write came after the end of the upload"));
        }
        let taken = match state.decoder.take() {
            None => self.append(&mut state, chunk),
            Some(mut decoder) => {
                let mut taken = Ok(());
                let fed = decoder.feed(chunk, &mut |data| {
                    if taken.is_ok() {
                        taken = self.append(&mut state, data);
                    }
                });
                state.decoder = Some(decoder);
                taken.and(fed.map_err(body_error))
            }
        };
        if let Err(error) = taken {
            drop(state);
            self.fail(error.clone());
            return Err(error);
        }
        Ok(
            if state.spill.is_empty() && self.in_flight(&state) < self.max_in_flight() {
                Flow::Continue
            } else {
                Flow::Pause
            },
        )
    }

    /// Resolves when the upload accepts more bytes.
    pub async fn drained(self: &Arc<Self>) -> Result<()> {
        let drained = self
            .wait_until(|state| {
                state.check()?;
                if !self.drain_spill(state)? {
                    return Ok(None);
                }
                // Go on early. On a slow link, the next stripe takes as long to arrive as the last one takes to leave.
                Ok((self.in_flight(state) <= self.max_in_flight() * 3 / 4).then_some(()))
            })
            .await;
        // Fail the whole upload on any error. Some bytes may have been lost, so later bytes must not be accepted.
        drained.inspect_err(|error| self.fail(error.clone()))
    }

    /// Aborts the upload and removes what was written, in the background. Does nothing if the upload has ended.
    pub fn abort(&self) {
        self.fail(Error::aborted());
    }

    /// Ends the upload with an error, unless it has failed before.
    fn fail(&self, error: Error) {
        let held = self.state.lock().fail(error);
        self.pool.close();
        if let Some(writer) = &self.writer {
            writer.give_up();
        }
        drop(held);
        self.pool.changed.notify_waiters();
    }

    /// Calls `ready` after each change until it returns a value.
    async fn wait_until<T>(
        &self,
        mut ready: impl FnMut(&mut State) -> Result<Option<T>>,
    ) -> Result<T> {
        loop {
            let changed = self.pool.changed.notified();
            tokio::pin!(changed);
            changed.as_mut().enable();
            if let Some(value) = ready(&mut self.state.lock())? {
                return Ok(value);
            }
            changed.await;
        }
    }

    fn writer(&self) -> Result<&BlobWriter> {
        self.writer
            .as_ref()
            .ok_or_else(|| Error::internal("the upload has no placement group"))
    }

    /// The number of stripes that are being hashed, encoded or written. The stripe that is being filled does not count.
    fn in_flight(&self, state: &State) -> usize {
        self.pool
            .alive()
            .saturating_sub(usize::from(state.current.is_some()))
    }

    fn max_in_flight(&self) -> usize {
        if self.context.budget.free(Level::Optional) < self.stripe_capacity as u64 {
            return 1;
        }
        (IN_FLIGHT_BYTES / self.stripe_bytes)
            .clamp(*IN_FLIGHT_STRIPES.start(), *IN_FLIGHT_STRIPES.end())
    }
}

/// The buffers of a failed upload. Drop them only after the upload's lock is released, because dropping a stripe takes the
/// lock of its pool and wakes those who wait for memory.
type HeldBuffers = (
    Spill,
    Option<Stripe>,
    VecDeque<Stripe>,
    BTreeMap<u64, Vec<Block>>,
    Vec<Member>,
    Option<Vec<Block>>,
);

impl State {
    fn check(&self) -> Result<()> {
        self.failed.clone().map_or(Ok(()), Err)
    }

    fn fail(&mut self, error: Error) -> HeldBuffers {
        self.failed.get_or_insert(error);
        (
            std::mem::take(&mut self.spill),
            self.current.take(),
            std::mem::take(&mut self.queue),
            std::mem::take(&mut self.encoded),
            std::mem::take(&mut self.members),
            self.single.take(),
        )
    }
}

fn slow_down() -> Error {
    Error::new(Kind::SlowDown, "not enough memory for another stripe now")
}

fn too_large(max: u64) -> Error {
    Error::new(
        Kind::EntityTooLarge,
        format!("the body is longer than the allowed {max} bytes"),
    )
}

fn body_error(error: BodyError) -> Error {
    let kind = match error {
        BodyError::MalformedChunk => Kind::MalformedChunk,
        BodyError::MalformedTrailer => Kind::MalformedTrailer,
        BodyError::SignatureMismatch => Kind::SignatureDoesNotMatch,
        BodyError::Incomplete => Kind::IncompleteBody,
    };
    Error::new(kind, error.to_string())
}
