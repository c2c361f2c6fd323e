//! Calls and tunnels between nodes: see src/shared/native/plane.ts.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::time::Duration;

use anvil_plane::{CallHandler, NodeId, StrangerListener};
use napi::bindgen_prelude::{Buffer, Function, PromiseRaw};
use napi::threadsafe_function::ThreadsafeFunctionCallMode::NonBlocking;
use napi::{Env, Status};
use napi_derive::napi;
use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::convert::Bytes;
use crate::guard;
use crate::listener::weak_listener;
use crate::plane::{PlanePeer, peer_info, plane};

/// The calls that JavaScript has not answered yet, by their ids.
static OPEN_CALLS: Mutex<BTreeMap<u32, oneshot::Sender<Vec<u8>>>> = Mutex::new(BTreeMap::new());
static NEXT_CALL: AtomicU32 = AtomicU32::new(0);

#[napi(object, object_from_js = false)]
pub struct NodeCall {
    pub id: u32,
    pub node_id: String,
    pub message: Buffer,
}

/// Sends a message to a node, and resolves with its answer.
#[napi]
pub fn call_node(
    env: &Env,
    node: PlanePeer,
    message: Bytes,
    timeout_ms: u32,
) -> napi::Result<PromiseRaw<'_, Buffer>> {
    let calling = async move {
        let timeout = Duration::from_millis(timeout_ms.into());
        plane()?.call(&peer_info(node)?, message.0, timeout).await
    };
    guard::promise(env, calling, Buffer::from)
}

/// Calls `listener(call)` on the calling thread for each call of another node. It must answer with `answerCall`.
#[napi]
pub fn set_call_listener(listener: Function<'_, NodeCall, ()>) -> napi::Result<()> {
    let listener = weak_listener(&listener)?;
    let handler: CallHandler = Arc::new(move |node, message| {
        let id = NEXT_CALL.fetch_add(1, Relaxed);
        let (sender, answer) = oneshot::channel();
        OPEN_CALLS.lock().insert(id, sender);
        let call = NodeCall {
            id,
            node_id: node.to_string(),
            message: message.into(),
        };
        if listener.call(call, NonBlocking) != Status::Ok {
            OPEN_CALLS.lock().remove(&id);
        }
        Box::pin(async move { answer.await.ok() })
    });
    guard::sync(|| {
        plane()?.set_services(|services| services.calls = Some(handler));
        Ok(())
    })
}

#[napi]
pub fn answer_call(id: u32, answer: Bytes) {
    if let Some(sender) = OPEN_CALLS.lock().remove(&id) {
        // The caller may have given up.
        let _ = sender.send(answer.0);
    }
}

/// Calls `listener(nodeId)` on the calling thread when a node has proven the cluster secret, but is not admitted.
#[napi]
pub fn set_stranger_listener(listener: Function<'_, String, ()>) -> napi::Result<()> {
    let listener = weak_listener(&listener)?;
    let tell: StrangerListener = Arc::new(move |node: NodeId| {
        // If the listener's thread has ended, nobody needs this.
        let _ = listener.call(node.to_string(), NonBlocking);
    });
    guard::sync(|| {
        plane()?.set_services(|services| services.strangers = Some(tell));
        Ok(())
    })
}

/// Lets admitted nodes connect to the Postgres at this Unix socket, or to none.
#[napi]
pub fn offer_postgres(socket: Option<String>) -> napi::Result<()> {
    guard::sync(|| {
        plane()?.set_services(|services| services.postgres = socket.map(PathBuf::from));
        Ok(())
    })
}

/// Listens on a Unix socket whose connections lead to the Postgres of another node.
#[napi]
pub fn open_tunnel(socket: String, node: PlanePeer) -> napi::Result<()> {
    guard::sync(|| plane()?.set_tunnel(Some((Path::new(&socket), peer_info(node)?))))
}

#[napi]
pub fn close_tunnel() -> napi::Result<()> {
    guard::sync(|| plane()?.set_tunnel(None))
}
