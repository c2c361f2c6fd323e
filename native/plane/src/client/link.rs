//! An authenticated connection to a peer, and the requests on it.

use std::collections::HashMap;
use std::future::Future;
use std::sync::Arc;

use anvil_codec::crc;
use anvil_engine::RequestId;
use anvil_engine::id::Id128;
use anvil_engine::target::{ShardError, ShardKey, ShardResult};
use bytes::Bytes;
use parking_lot::Mutex;
use quinn::{Connection, RecvStream, SendStream, VarInt};
use tokio::sync::{Notify, Semaphore, watch};

use super::puts::Puts;
use crate::limits::{
    ANSWER_TIMEOUT, CONNECTION_WINDOW_BYTES, DRIVE_CREDIT_BYTES, MAX_BATCH_SHARDS,
};
use crate::local_node::LocalNode;
use crate::stream::{Outgoing, StreamError, read_data, read_frame, within};
use crate::wire::{Frame, REQUEST_VERSION, TRACE_VERSION};

/// The bytes that were sent but not yet acknowledged are counted with a semaphore. One permit stands for this many bytes.
const CREDIT_UNIT_BYTES: usize = 1024;

pub(crate) struct Link {
    pub(super) local: Arc<LocalNode>,
    pub(crate) connection: Connection,
    /// Id of the peer's process.
    pub(crate) process: String,
    /// Protocol version of this connection.
    pub(super) version: u16,
    silent: watch::Sender<bool>,
    /// Each request signals this. It wakes the task that checks whether the peer still answers (`watch` in `peer.rs`), which
    /// sleeps while the connection is idle.
    pub(super) used: Notify,
    drives: Mutex<HashMap<Id128, DriveQueue>>,
}

/// The state that all writes to one remote drive share: the limit on unacknowledged bytes, and the queue of small shards.
#[derive(Clone)]
struct DriveQueue {
    credit: Arc<Semaphore>,
    puts: Puts,
}

/// A share of the limit on unacknowledged bytes to one drive. A write holds it until the peer has acknowledged the data.
pub(super) type Credit = tokio::sync::OwnedSemaphorePermit;

impl Link {
    pub(super) fn new(
        local: Arc<LocalNode>,
        connection: Connection,
        process: String,
        version: u16,
    ) -> Link {
        Link {
            local,
            connection,
            process,
            version,
            silent: watch::Sender::new(false),
            used: Notify::new(),
            drives: Mutex::default(),
        }
    }

    /// Makes the peer send a packet soon, to see whether it is alive. quinn has no ping function, so this enlarges the
    /// receive window by `number` bytes. quinn announces the new size at once, and the peer must acknowledge it. `number`
    /// must be higher than in the previous call.
    pub(super) fn ping(&self, number: u32) {
        let window = CONNECTION_WINDOW_BYTES.saturating_add(number);
        self.connection.set_receive_window(VarInt::from_u32(window));
    }

    /// A counter that grows with each request and each answer.
    pub(super) fn traffic(&self) -> u64 {
        let stats = self.connection.stats();
        stats.frame_tx.stream + stats.frame_rx.stream
    }

    /// Marks the peer as silent. All requests that wait for its answer then fail with Stalled.
    pub(super) fn set_silent(&self) {
        self.silent.send_replace(true);
    }

    fn line(self: &Arc<Self>, drive: Id128) -> DriveQueue {
        let mut drives = self.drives.lock();
        let line = drives.entry(drive).or_insert_with(|| DriveQueue {
            credit: Arc::new(Semaphore::new(DRIVE_CREDIT_BYTES / CREDIT_UNIT_BYTES)),
            puts: Puts::start(self, drive),
        });
        line.clone()
    }

    pub(super) fn puts(self: &Arc<Self>, drive: Id128) -> Puts {
        self.line(drive).puts
    }

    /// Waits until `bytes` more may be sent to the drive without acknowledgement.
    pub(super) async fn credit(
        self: &Arc<Self>,
        drive: Id128,
        bytes: usize,
    ) -> ShardResult<Credit> {
        let whole = DRIVE_CREDIT_BYTES / CREDIT_UNIT_BYTES;
        let units = bytes.div_ceil(CREDIT_UNIT_BYTES).clamp(1, whole) as u32;
        let credit = self.line(drive).credit;
        credit
            .acquire_many_owned(units)
            .await
            .map_err(|_| ShardError::Closed)
    }

    /// Makes the frame that tells the peer the id of the client's request. The trace ids are left out if the peer's protocol
    /// version is too old for them. Returns `None` if there is no id, or if the peer does not know this frame at all.
    pub(super) fn request_frame(&self, request: Option<&RequestId>) -> Option<Frame> {
        let request = request.filter(|_| self.version >= REQUEST_VERSION)?;
        Some(Frame::Request(if self.version >= TRACE_VERSION {
            request.clone()
        } else {
            request.untraced()
        }))
    }

    pub(super) async fn open(&self) -> Result<(SendStream, RecvStream), StreamError> {
        let opened = self.connection.open_bi().await;
        opened.map_err(|error| StreamError::Lost(error.to_string()))
    }

    /// Waits for an answer. Fails after [`ANSWER_TIMEOUT`], or when the peer falls silent.
    async fn answer<T>(&self, asking: impl Future<Output = ShardResult<T>>) -> ShardResult<T> {
        let mut silent = self.silent.subscribe();
        tokio::select! {
            biased;
            _ = silent.wait_for(|silent| *silent) => Err(ShardError::Stalled),
            answer = within(ANSWER_TIMEOUT, asking) => answer.unwrap_or(Err(ShardError::Stalled)),
        }
    }

    /// Sends a `Read` of `len` bytes and verifies the answer.
    pub(super) async fn read(
        &self,
        request: Frame,
        named: Option<&RequestId>,
        len: u32,
    ) -> ShardResult<Bytes> {
        let mut out = Outgoing::default();
        if let Some(request_frame) = self.request_frame(named) {
            out.frame(&request_frame);
        }
        out.frame(&request);
        self.answer(async {
            let reading = async {
                let (mut send, mut receive) = self.open().await?;
                out.write(&mut send).await?;
                // Tell the peer that the request is complete. Ignore an error here: if the stream has failed, the read below
                // fails too.
                let _ = send.finish();
                match read_frame(&mut receive).await? {
                    Some(Frame::Bytes { len: answered, crc }) if answered == len => {
                        let mut sum = crc::State::new(crc::Algorithm::Crc32c);
                        let pool = &self.local.buffers;
                        let bytes =
                            read_data(&mut receive, len as usize, pool, |unit| sum.update(unit))
                                .await?;
                        if sum.finish() == u64::from(crc) {
                            Ok(Ok(bytes))
                        } else {
                            Err(StreamError::Corrupt)
                        }
                    }
                    Some(Frame::Done(Err(error))) => Ok(Err(error)),
                    _ => Err(StreamError::Unexpected),
                }
            };
            reading
                .await
                .unwrap_or_else(|error| Err(error.into_shard_error()))
        })
        .await
    }

    pub(super) async fn delete(
        &self,
        drive: Id128,
        shards: Vec<(ShardKey, u64)>,
    ) -> ShardResult<()> {
        let requests = shards.chunks(MAX_BATCH_SHARDS).map(|shards| Frame::Delete {
            drive,
            shards: shards.to_vec(),
        });
        let mut outcome = Ok(());
        self.batches(requests.collect(), |answer| match answer {
            Frame::Done(Ok(())) => true,
            Frame::Done(Err(error)) => {
                outcome = Err(error);
                true
            }
            _ => false,
        })
        .await?;
        outcome
    }

    pub(super) async fn has(&self, drive: Id128, shards: Vec<ShardKey>) -> ShardResult<Vec<bool>> {
        let requests = shards.chunks(MAX_BATCH_SHARDS).map(|shards| Frame::Has {
            drive,
            shards: shards.to_vec(),
        });
        let mut all = Vec::with_capacity(shards.len());
        let mut outcome = Ok(());
        self.batches(requests.collect(), |answer| match answer {
            Frame::Held(held) => {
                all.extend(held);
                true
            }
            Frame::Done(Err(error)) => {
                outcome = Err(error);
                true
            }
            _ => false,
        })
        .await?;
        outcome?;
        if all.len() == shards.len() {
            Ok(all)
        } else {
            Err(StreamError::Unexpected.into_shard_error())
        }
    }

    /// Sends requests on one stream, each after the answer to the one before. `take` returns false for an unexpected answer.
    async fn batches(
        &self,
        requests: Vec<Frame>,
        mut take: impl FnMut(Frame) -> bool,
    ) -> ShardResult<()> {
        if requests.is_empty() {
            return Ok(());
        }
        let opened =
            self.answer(async { self.open().await.map_err(StreamError::into_shard_error) });
        let (mut send, mut receive) = opened.await?;
        for request in requests {
            let asking = async {
                let mut out = Outgoing::default();
                out.frame(&request);
                out.write(&mut send).await?;
                let answer = read_frame(&mut receive).await?;
                if answer.is_some_and(&mut take) {
                    Ok(())
                } else {
                    Err(StreamError::Unexpected)
                }
            };
            self.answer(async { asking.await.map_err(StreamError::into_shard_error) })
                .await?;
        }
        Ok(())
    }
}
