//! Serves calls and tunnels: the requests of peers that concern no drive.

use std::future::Future;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;

use anvil_codec::crc;
use anvil_engine::target::ShardError;
use quinn::{RecvStream, SendStream};
use tokio::io::{copy_bidirectional_with_sizes, join};
use tokio::net::UnixStream;

use super::accept::Context;
use crate::identity::NodeId;
use crate::limits::{DATA_BYTES, TUNNEL_BUFFER_BYTES};
use crate::stream::{Outgoing, StreamError, read_data, write_frame};
use crate::wire::Frame;

/// Answers the message of a node. `None` if it cannot.
pub type CallHandler = Arc<
    dyn Fn(NodeId, Vec<u8>) -> Pin<Box<dyn Future<Output = Option<Vec<u8>>> + Send>> + Send + Sync,
>;

/// Hears of a node that knows the cluster secret, but is not admitted. Its connection waits a moment for the admission.
pub type StrangerListener = Arc<dyn Fn(NodeId) + Send + Sync>;

/// What this node offers besides its drives.
#[derive(Default)]
pub struct Services {
    pub calls: Option<CallHandler>,
    pub strangers: Option<StrangerListener>,
    /// The Unix socket of the Postgres that tunnels lead to.
    pub postgres: Option<PathBuf>,
}

pub(super) async fn call(
    context: &Context,
    len: u32,
    send: &mut SendStream,
    receive: &mut RecvStream,
) -> Result<(), StreamError> {
    let server = &context.server;
    let message = read_data(receive, len as usize, server.buffers(), |_| {}).await?;
    let handler = server.services.lock().calls.clone();
    let answer = match handler {
        Some(handler) => handler(context.node, message.into()).await,
        None => None,
    };
    let Some(answer) = answer.filter(|answer| answer.len() <= DATA_BYTES) else {
        return refuse(send, "it answers no calls now".into()).await;
    };
    let mut out = Outgoing::default();
    out.frame(&Frame::Bytes {
        len: answer.len() as u32,
        crc: crc::crc32c(&answer),
    });
    out.data(answer.into());
    out.write(send).await
}

pub(super) async fn tunnel(
    context: &Context,
    send: &mut SendStream,
    receive: &mut RecvStream,
) -> Result<(), StreamError> {
    let path = context.server.services.lock().postgres.clone();
    let Some(path) = path else {
        return refuse(send, "it does not run the database".into()).await;
    };
    let mut postgres = match UnixStream::connect(path).await {
        Ok(postgres) => postgres,
        Err(error) => return refuse(send, format!("its Postgres does not run: {error}")).await,
    };
    write_frame(send, &Frame::Done(Ok(()))).await?;
    let mut peer = join(receive, send);
    let bytes = TUNNEL_BUFFER_BYTES;
    let copied = copy_bidirectional_with_sizes(&mut peer, &mut postgres, bytes, bytes).await;
    copied
        .map(drop)
        .map_err(|error| StreamError::Lost(error.to_string()))
}

async fn refuse(send: &mut SendStream, why: String) -> Result<(), StreamError> {
    write_frame(send, &Frame::Done(Err(ShardError::Unreachable(why)))).await
}
