//! Handles the streams of an authenticated peer: reads the first frame and runs the request.

use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use anvil_codec::crc;
use anvil_engine::RequestId;
use anvil_engine::target::{ShardError, ShardResult};
use quinn::{RecvStream, SendStream};

use super::accept::Context;
use super::access::ShardAccess;
use super::{direct, puts, shard};
use crate::limits::{ANSWER_BYTES_PER_MS, ANSWER_TIMEOUT, FRAME_TIMEOUT};
use crate::stream::{Outgoing, StreamError, read_frame, within, write_frame};
use crate::wire::Frame;

/// Handles one stream.
pub(super) async fn serve(context: Arc<Context>, mut send: SendStream, mut receive: RecvStream) {
    let first = within(FRAME_TIMEOUT, read_frame(&mut receive)).await;
    let served = match first.and_then(|first| first) {
        Ok(None) => Ok(()),
        Ok(Some(frame)) => named(&context, frame, &mut send, &mut receive).await,
        Err(error) => Err(error),
    };
    match served {
        Ok(()) => drop(send.finish()),
        Err(error) => {
            match error {
                StreamError::Malformed(_) | StreamError::Unexpected => {
                    tracing::warn!(node = %context.node, %error, "rejected a peer's request");
                }
                _ => {
                    tracing::debug!(node = %context.node, %error, "a peer's request has ended early")
                }
            }
            let _ = send.reset(error.code());
            let _ = receive.stop(error.code());
        }
    }
}

/// Runs the request on a stream. If the first frame only gives the id of the client's request, the next frame is the
/// request.
async fn named(
    context: &Context,
    first: Frame,
    send: &mut SendStream,
    receive: &mut RecvStream,
) -> Result<(), StreamError> {
    let Frame::Request(request) = first else {
        return run_request(context, None, first, send, receive).await;
    };
    match within(FRAME_TIMEOUT, read_frame(receive)).await?? {
        Some(first) => run_request(context, Some(request), first, send, receive).await,
        None => Err(StreamError::Aborted),
    }
}

async fn run_request(
    context: &Context,
    request: Option<RequestId>,
    first: Frame,
    send: &mut SendStream,
    receive: &mut RecvStream,
) -> Result<(), StreamError> {
    match first {
        Frame::Begin {
            drive,
            key,
            generation,
            blocks,
            block_bytes,
        } => {
            let begin = shard::Begin {
                drive,
                key,
                generation,
                blocks,
                block_bytes: block_bytes as usize,
            };
            let access = ShardAccess::new(context, "write", (drive, key), request);
            shard::write(context, begin, &access, send, receive).await
        }
        Frame::Call { len } => direct::call(context, len, send, receive).await,
        Frame::Tunnel => direct::tunnel(context, send, receive).await,
        Frame::Puts { drive } => puts::take(context, drive, send, receive).await,
        Frame::Read {
            drive,
            key,
            generation,
            block,
            offset,
            len,
        } => {
            let range = Range {
                generation,
                block,
                offset,
                len,
            };
            let access = ShardAccess::new(context, "read", (drive, key), request);
            read(context, range, &access, send).await
        }
        request @ (Frame::Delete { .. } | Frame::Has { .. }) => {
            let mut request = Some(request);
            while let Some(access) = request {
                let answer = answer(context, access).await?;
                write_frame(send, &answer).await?;
                request = read_frame(receive).await?;
            }
            Ok(())
        }
        _ => Err(StreamError::Unexpected),
    }
}

async fn answer(context: &Context, request: Frame) -> Result<Frame, StreamError> {
    let server = &context.server;
    Ok(match request {
        Frame::Delete { drive, shards } => Frame::Done(match server.drive(&drive, None) {
            Ok(target) => target.delete(shards).await,
            Err(error) => Err(error),
        }),
        Frame::Has { drive, shards } => {
            let held = match server.drive(&drive, None) {
                Ok(target) => target.has(shards).await,
                Err(error) => Err(error),
            };
            held.map_or_else(|error| Frame::Done(Err(error)), Frame::Held)
        }
        _ => return Err(StreamError::Unexpected),
    })
}

struct Range {
    generation: u64,
    block: u32,
    offset: u32,
    len: u32,
}

async fn read(
    context: &Context,
    range: Range,
    access: &ShardAccess,
    send: &mut SendStream,
) -> Result<(), StreamError> {
    let target = match access.log_error(access.target(context)) {
        Ok(target) => target,
        Err(error) => return write_frame(send, &Frame::Done(Err(error))).await,
    };
    // This fails only if the stream is closed, which the write below reports.
    let _ = send.set_priority(priority(STARTED.elapsed(), range.len));
    let _held = context.memory.take(access.drive, range.len as usize).await;
    let timer = access.timer();
    let reading = target.read(
        access.key,
        range.generation,
        range.block,
        range.offset,
        range.len,
    );
    let read: ShardResult<_> = tokio::select! {
        read = reading => read,
        // The peer no longer needs the answer.
        _ = send.stopped() => return Err(StreamError::Aborted),
    };
    drop(timer);
    let bytes = match access.log_error(read) {
        Ok(bytes) if bytes.len() == range.len as usize => bytes,
        Ok(bytes) => {
            let error = ShardError::Io(format!(
                "the drive returned {} of {} bytes",
                bytes.len(),
                range.len
            ));
            return write_frame(send, &Frame::Done(Err(error))).await;
        }
        Err(error) => return write_frame(send, &Frame::Done(Err(error))).await,
    };
    let mut out = Outgoing::default();
    out.frame(&Frame::Bytes {
        len: range.len,
        crc: crc::crc32c(&bytes),
    });
    out.data(bytes);
    within(ANSWER_TIMEOUT, out.write(send)).await?
}

/// The time from which [`priority`] counts.
static STARTED: LazyLock<Instant> = LazyLock::new(Instant::now);

/// The priority of the answer to a read of `bytes` that arrived at `time`. The highest is sent first. With equal priorities,
/// all answers would share a full link and arrive together, and their node would have nothing for its clients until then.
///
/// The result is negative, so acknowledgements of writes go first. It wraps around every 37 hours, which puts the answers of
/// that moment out of order.
fn priority(time: Duration, bytes: u32) -> i32 {
    const TICKS_PER_MS: u128 = 16;
    let arrived = time.as_micros() * TICKS_PER_MS / 1000;
    let delay = u128::from(bytes) * TICKS_PER_MS / u128::from(ANSWER_BYTES_PER_MS);
    -1 - ((arrived + delay) % (1 << 31)) as i32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_answers_overtake_large_ones_only_for_a_while() {
        let at = |ms, bytes| priority(Duration::from_millis(ms), bytes);
        assert!(at(0, 1 << 20) > at(1, 1 << 20));
        assert!(at(100, 4096) > at(0, 1 << 20));
        assert!(at(0, 1 << 20) > at(300, 4096));
        assert!(at(0, 0) < 0 && at(u64::MAX, u32::MAX) < 0);
    }
}
