//! The messages between voters, as JSON.

use std::future::Future;
use std::io;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::RPCOption;
use openraft::network::v2::RaftNetworkV2;
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, StreamAppendError, VoteRequest,
    VoteResponse,
};
use openraft::type_config::alias::{SnapshotOf, VoteOf};
use openraft::{EmptyNode, Raft, RaftNetworkFactory};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::store::{Applied, Store};
use crate::types::{Types, VoterId};

/// Gets the id of a voter and a message for its [`crate::Voter::receive`]. Resolves with the answer, or with `None` if
/// there is none. It must have a timeout.
pub type Transport =
    Arc<dyn Fn(String, String) -> BoxFuture<'static, Option<String>> + Send + Sync>;

#[derive(Serialize, Deserialize)]
pub(crate) struct Message {
    /// A node that has lost its state, or has gone over to another group, has another id.
    pub(crate) to: VoterId,
    pub(crate) request: Request,
}

#[derive(Serialize, Deserialize)]
pub(crate) enum Request {
    Append(AppendEntriesRequest<Types>),
    PreVote(VoteRequest<Types>),
    Vote(VoteRequest<Types>),
    Snapshot(VoteOf<Types>, Applied),
}

impl Request {
    pub(crate) async fn answer(self, raft: &Raft<Types, Store>) -> io::Result<String> {
        match self {
            Request::Append(request) => {
                let appended = raft.append_entries(request).await;
                as_json(appended.map(|result| result.map_err(StreamAppendError::from)))
            }
            Request::PreVote(request) => as_json(raft.pre_vote(request).await),
            Request::Vote(request) => as_json(raft.vote(request).await),
            Request::Snapshot(vote, snapshot) => {
                as_json(raft.install_full_snapshot(vote, snapshot.into()).await)
            }
        }
    }
}

fn as_json(result: Result<impl Serialize, impl ToString>) -> io::Result<String> {
    let answer = result.map_err(|error| io::Error::other(error.to_string()))?;
    Ok(serde_json::to_string(&answer)?)
}

pub(crate) struct Network(pub(crate) Transport);

impl RaftNetworkFactory<Types> for Network {
    type Network = Link;

    async fn new_client(&mut self, to: VoterId, _: &EmptyNode) -> Link {
        let transport = self.0.clone();
        Link { to, transport }
    }
}

pub(crate) struct Link {
    to: VoterId,
    transport: Transport,
}

impl Link {
    async fn send<T: DeserializeOwned>(&self, request: Request) -> Result<T, Unreachable<Types>> {
        let sending = async {
            let to = self.to.clone();
            let message = serde_json::to_string(&Message { to, request })?;
            let answer = (self.transport)(self.to.to_string(), message).await;
            let answer = answer.ok_or(io::Error::other("the voter does not answer"))?;
            io::Result::Ok(serde_json::from_str(&answer)?)
        };
        sending.await.map_err(|error| Unreachable::new(&error))
    }
}

impl RaftNetworkV2<Types> for Link {
    type SnapshotData = String;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        let result: Result<_, StreamAppendError<Types>> =
            self.send(Request::Append(request)).await?;
        Ok(result.map_err(Into::into))
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        Ok(self.send(Request::PreVote(request)).await?)
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        Ok(self.send(Request::Vote(request)).await?)
    }

    async fn full_snapshot(
        &mut self,
        vote: VoteOf<Types>,
        snapshot: SnapshotOf<Types, String>,
        _: impl Future<Output = ReplicationClosed> + Send + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let snapshot = Applied {
            meta: snapshot.meta,
            value: snapshot.snapshot,
        };
        Ok(self.send(Request::Snapshot(vote, snapshot)).await?)
    }
}
