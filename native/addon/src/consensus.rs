//! This process's voter: see src/shared/native/consensus.ts.

use std::collections::BTreeMap;
use std::future::Future;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

use anvil_consensus::{Transport, Voter};
use anvil_engine::Error;
use napi::bindgen_prelude::{Function, PromiseRaw, ToNapiValue};
use napi::threadsafe_function::ThreadsafeFunctionCallMode::NonBlocking;
use napi::{Env, Status};
use napi_derive::napi;
use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::error::Fallible;
use crate::guard;
use crate::listener::weak_listener;

static VOTER: Mutex<Option<Arc<Voter>>> = Mutex::new(None);
/// The messages whose answers JavaScript has not brought yet, by their ids.
static UNANSWERED: Mutex<BTreeMap<u32, oneshot::Sender<String>>> = Mutex::new(BTreeMap::new());
static NEXT_MESSAGE: AtomicU32 = AtomicU32::new(0);

#[napi(object, object_from_js = false)]
pub struct VoterMessage {
    pub id: u32,
    pub to: String,
    pub text: String,
}

#[napi(object, object_from_js = false)]
pub struct VoterStatus {
    pub is_leader: bool,
    pub sets: Vec<Vec<String>>,
}

/// Starts this process's voter, and resolves with its id. `send` must end each message with `voterAnswered`.
#[napi]
pub fn open_voter<'env>(
    env: &'env Env,
    file: String,
    group: String,
    new_id: String,
    send: Function<'_, VoterMessage, ()>,
) -> napi::Result<PromiseRaw<'env, String>> {
    let send = weak_listener(&send)?;
    let transport: Transport = Arc::new(move |to, text| {
        let id = NEXT_MESSAGE.fetch_add(1, Relaxed);
        let (sender, answer) = oneshot::channel();
        UNANSWERED.lock().insert(id, sender);
        if send.call(VoterMessage { id, to, text }, NonBlocking) != Status::Ok {
            UNANSWERED.lock().remove(&id);
        }
        Box::pin(async move { answer.await.ok() })
    });
    promise(env, async move {
        let voter = Voter::open(Path::new(&file), &group, new_id, transport).await?;
        let id = voter.id();
        *VOTER.lock() = Some(Arc::new(voter));
        Ok(id)
    })
}

#[napi]
pub fn voter_answered(id: u32, answer: Option<String>) {
    if let (Some(sender), Some(answer)) = (UNANSWERED.lock().remove(&id), answer) {
        // The voter may have given up.
        let _ = sender.send(answer);
    }
}

#[napi]
pub fn close_voter(env: &Env) -> napi::Result<PromiseRaw<'_, ()>> {
    let voter = VOTER.lock().take();
    promise(env, async move {
        match voter {
            Some(voter) => voter.close().await,
            None => Ok(()),
        }
    })
}

#[napi]
pub fn tell_voter(env: &Env, text: String) -> napi::Result<PromiseRaw<'_, String>> {
    promise(env, async move { voter()?.receive(&text).await })
}

#[napi]
pub fn found_voter_group(env: &Env) -> napi::Result<PromiseRaw<'_, ()>> {
    promise(env, async move { voter()?.found().await })
}

#[napi]
pub fn set_voters(env: &Env, ids: Vec<String>) -> napi::Result<PromiseRaw<'_, ()>> {
    promise(env, async move { voter()?.set_voters(ids).await })
}

#[napi]
pub fn swap_group_value(
    env: &Env,
    expected: String,
    next: String,
) -> napi::Result<PromiseRaw<'_, String>> {
    promise(env, async move { voter()?.swap(expected, next).await })
}

#[napi]
pub fn voter_status() -> napi::Result<VoterStatus> {
    guard::sync(|| {
        let status = described(voter().and_then(|voter| voter.status()))?;
        Ok(VoterStatus {
            is_leader: status.is_leader,
            sets: status.sets,
        })
    })
}

fn voter() -> io::Result<Arc<Voter>> {
    let voter = VOTER.lock().clone();
    voter.ok_or_else(|| io::Error::other("this node has no voter"))
}

fn promise<T: ToNapiValue + Send + 'static>(
    env: &Env,
    work: impl Future<Output = io::Result<T>> + Send + 'static,
) -> napi::Result<PromiseRaw<'_, T>> {
    guard::promise(env, async move { described(work.await) }, |value| value)
}

fn described<T>(result: io::Result<T>) -> Fallible<T> {
    result.map_err(|error| Error::internal(error.to_string()))
}
