//! Writes a shard of several blocks to a drive of a peer, on a stream of its own. The peer acknowledges each block after it
//! was written.

use std::collections::VecDeque;
use std::sync::Arc;

use anvil_engine::RequestId;
use anvil_engine::id::Id128;
use anvil_engine::target::{Block, Operation, ShardError, ShardKey, ShardResult, ShardSink};
use parking_lot::Mutex;
use quinn::{RecvStream, SendStream};
use tokio::sync::{mpsc, oneshot};

use super::link::{Credit, Link};
use super::peer::Peer;
use crate::limits::FRAME_TIMEOUT;
use crate::stream::{Outgoing, StreamError, code, read_frame, sums};
use crate::wire::Frame;

/// Description of the shard.
pub(super) struct Shard {
    pub(super) drive: Id128,
    pub(super) key: ShardKey,
    pub(super) generation: u64,
    pub(super) blocks: Option<u32>,
    pub(super) block_bytes: u32,
    pub(super) request: Option<RequestId>,
}

enum Command {
    Append(Block, Answer),
    Seal(Answer),
}

type Answer = oneshot::Sender<ShardResult<()>>;

pub(super) struct RemoteSink {
    /// Sends blocks to the task that writes the shard. If this channel is closed before the shard is sealed (completed), the
    /// shard is aborted.
    commands: mpsc::UnboundedSender<Command>,
    failure: Arc<Mutex<Option<ShardError>>>,
}

impl RemoteSink {
    /// Starts the task that sends the shard to the peer, and returns at once. If the shard cannot be started, the write of
    /// its first block reports the error.
    pub(super) fn start(peer: &Arc<Peer>, shard: Shard) -> RemoteSink {
        let (commands, queue) = mpsc::unbounded_channel();
        let failure = Arc::new(Mutex::new(None));
        let (peer, failed) = (peer.clone(), failure.clone());
        let runtime = peer.local.runtime.clone();
        runtime.spawn(async move {
            // When `queue` and `pending` are dropped, the waiting callers wake up and read the error from `failure`. So keep
            // both alive until that error has been stored.
            let (mut queue, pending) = (queue, PendingAnswers::default());
            if let Err(error) = run(&peer, shard, &mut queue, &pending).await {
                peer.counters.failure();
                *failed.lock() = Some(error);
            }
            drop((queue, pending));
        });
        RemoteSink { commands, failure }
    }

    fn ask(&self, command: impl FnOnce(Answer) -> Command) -> Operation<()> {
        let (answer, answered) = oneshot::channel();
        // If the task has ended, the send fails and drops `answer`. The future below then returns the task's error.
        let _ = self.commands.send(command(answer));
        let failure = self.failure.clone();
        Box::pin(async move {
            answered.await.unwrap_or_else(|_| {
                let failure = failure.lock().clone();
                Err(failure.unwrap_or(ShardError::Closed))
            })
        })
    }
}

impl ShardSink for RemoteSink {
    fn append(&mut self, block: Block) -> Operation<()> {
        self.ask(|answer| Command::Append(block, answer))
    }

    fn seal(self: Box<Self>) -> Operation<()> {
        self.ask(Command::Seal)
    }

    fn abort(self: Box<Self>) {}
}

async fn run(
    peer: &Arc<Peer>,
    shard: Shard,
    queue: &mut mpsc::UnboundedReceiver<Command>,
    pending: &PendingAnswers,
) -> ShardResult<()> {
    let link = peer.link().await?;
    let (mut send, receive) = link.open().await.map_err(StreamError::into_shard_error)?;
    let ended = tokio::try_join!(
        write(&link, &shard, queue, &mut send, pending),
        read(receive, pending),
    );
    if ended.is_err() {
        let _ = send.reset(code::ABORTED);
    }
    ended.map(|_| peer.note_durable(shard.drive))
}

/// The callers whose blocks were sent but not yet acknowledged, oldest first. Each entry holds the block's share of the
/// limit on unacknowledged bytes.
type PendingAnswers = Mutex<VecDeque<(Answer, Option<Credit>)>>;

/// Sends the shard's blocks from `queue` to the peer, and then the `Seal` frame that completes the shard. Fails if the queue
/// is closed before that.
async fn write(
    link: &Arc<Link>,
    shard: &Shard,
    queue: &mut mpsc::UnboundedReceiver<Command>,
    send: &mut SendStream,
    pending: &PendingAnswers,
) -> ShardResult<()> {
    let mut out = Outgoing::default();
    if let Some(request_frame) = link.request_frame(shard.request.as_ref()) {
        out.frame(&request_frame);
    }
    out.frame(&Frame::Begin {
        drive: shard.drive,
        key: shard.key,
        generation: shard.generation,
        blocks: shard.blocks,
        block_bytes: shard.block_bytes,
    });
    loop {
        match queue.recv().await {
            Some(Command::Append(block, answer)) => {
                let bytes = block.data.len();
                let sums = sums(&block).ok_or_else(|| {
                    ShardError::Io(format!("a block of {bytes} bytes cannot be sent"))
                })?;
                let credit = link.credit(shard.drive, bytes).await?;
                pending.lock().push_back((answer, Some(credit)));
                out.frame(&Frame::Block(sums));
                out.data(block.data);
                send_all(&mut out, send).await?;
            }
            Some(Command::Seal(answer)) => {
                pending.lock().push_back((answer, None));
                out.frame(&Frame::Seal);
                send_all(&mut out, send).await?;
                let _ = send.finish();
                return Ok(());
            }
            None => return Err(ShardError::Closed),
        }
    }
}

/// Writes the collected frames to the stream. If the peer has stopped the stream, waits before it fails. The peer has then
/// sent the reason as an answer, and the function `read` should report that more useful error first.
async fn send_all(out: &mut Outgoing, send: &mut SendStream) -> ShardResult<()> {
    let sent = out.write(send).await;
    if let Err(StreamError::Aborted) = sent {
        tokio::time::sleep(FRAME_TIMEOUT).await;
    }
    sent.map_err(StreamError::into_shard_error)
}

/// Reads the peer's acknowledgements, and passes each to the oldest waiting caller. Runs until the stream ends, or until the
/// first error.
async fn read(mut receive: RecvStream, pending: &PendingAnswers) -> ShardResult<()> {
    loop {
        let frame = read_frame(&mut receive).await;
        match frame.map_err(StreamError::into_shard_error)? {
            Some(Frame::Done(result)) => {
                let answered = pending.lock().pop_front();
                // There may be no waiting caller: the drive can refuse the shard before any block was sent.
                if let Some((answer, _)) = answered {
                    let _ = answer.send(result.clone());
                }
                result?;
            }
            Some(_) => return Err(StreamError::Unexpected.into_shard_error()),
            None if pending.lock().is_empty() => return Ok(()),
            None => return Err(StreamError::Aborted.into_shard_error()),
        }
    }
}
