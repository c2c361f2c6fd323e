//! One member of a group.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::{ChangeMembers, Config, EmptyNode, Instant, Raft, SnapshotPolicy};

use crate::network::{Message, Network, Transport};
use crate::store::Store;
use crate::types::{Swap, Types, VoterId};

const HEARTBEAT_MS: u64 = 300;
/// openraft begins an election after the longest timeout plus a random one. So a new leader is there before a standby
/// suspects the primary, which takes four seconds.
const ELECTION_TIMEOUT_MS: (u64, u64) = (900, 1500);
/// A change that has no majority by then may still take effect later.
const WRITE_TIMEOUT: Duration = Duration::from_secs(2);
/// The log is replaced by a snapshot at this length.
const LOG_ENTRIES: u64 = 16;
/// openraft's default is for a busy group.
const CHANNEL_MESSAGES: u64 = 256;

pub struct Voter {
    raft: Raft<Types, Store>,
}

#[derive(Debug)]
pub struct VoterStatus {
    /// Whether this voter leads the group, and has recently heard from a majority.
    pub is_leader: bool,
    /// The ids of the voters, as far as this one knows. There are two sets while the voters change.
    pub sets: Vec<Vec<String>>,
}

impl Voter {
    /// Starts the voter that `file` has for this group. If it has none, a new one begins with `new_id`, and is idle until
    /// it founds the group or is added to it. An id must never be used again, in any group.
    pub async fn open(
        file: &Path,
        group: &str,
        new_id: String,
        transport: Transport,
    ) -> io::Result<Voter> {
        let config = Config {
            cluster_name: group.into(),
            heartbeat_interval: HEARTBEAT_MS,
            election_timeout_min: ELECTION_TIMEOUT_MS.0,
            election_timeout_max: ELECTION_TIMEOUT_MS.1,
            enable_pre_vote: Some(true),
            install_snapshot_timeout: WRITE_TIMEOUT.as_millis() as u64,
            snapshot_policy: SnapshotPolicy::LogsSinceLast(LOG_ENTRIES),
            max_in_snapshot_log_to_keep: 0,
            api_channel_size: Some(CHANNEL_MESSAGES),
            notification_channel_size: Some(CHANNEL_MESSAGES),
            ..Config::default()
        };
        let config = Arc::new(config.validate().map_err(io::Error::other)?);
        let (store, id) = Store::open(file, group, VoterId(new_id)).await?;
        let raft = Raft::new(id, config, Network(transport), store.clone(), store).await;
        let raft = raft.map_err(io::Error::other)?;
        Ok(Voter { raft })
    }

    pub fn id(&self) -> String {
        self.raft.node_id().to_string()
    }

    /// Makes this the only voter of a new group, whose value is empty. Only one voter of a group may ever do that.
    pub async fn found(&self) -> io::Result<()> {
        let alone = BTreeSet::from([self.raft.node_id().clone()]);
        in_time(self.raft.initialize(alone)).await
    }

    /// Sets the value to `next` if it is `expected`. Returns the value afterwards. Fails unless this voter is the leader.
    pub async fn swap(&self, expected: String, next: String) -> io::Result<String> {
        let written = in_time(self.raft.client_write(Swap { expected, next })).await?;
        Ok(written.data)
    }

    /// Replaces the voters. Fails unless this voter is the leader.
    pub async fn set_voters(&self, ids: Vec<String>) -> io::Result<()> {
        let ids: BTreeSet<VoterId> = ids.into_iter().map(VoterId).collect();
        let nodes: BTreeMap<_, _> = ids.iter().map(|id| (id.clone(), EmptyNode {})).collect();
        let change = ChangeMembers::Batch(vec![
            ChangeMembers::AddNodes(nodes),
            ChangeMembers::ReplaceAllVoters(ids),
        ]);
        in_time(self.raft.change_membership(change, false))
            .await
            .map(drop)
    }

    /// Answers a message that the [`Transport`] of another voter has got.
    pub async fn receive(&self, message: &str) -> io::Result<String> {
        let Message { to, request } = serde_json::from_str(message)?;
        if to != *self.raft.node_id() {
            return Err(io::Error::other(format!("voter {to} is not here any more")));
        }
        request.answer(&self.raft).await
    }

    /// Fails if the voter has ended, as after an error of its disk.
    pub fn status(&self) -> io::Result<VoterStatus> {
        let metrics = self.raft.metrics().borrow_watched().clone();
        metrics.running_state.map_err(io::Error::other)?;
        let sets = metrics.membership_config.get_joint_config().clone();
        let is_alone = sets.iter().flatten().all(|id| *id == metrics.id);
        let longest = Duration::from_millis(ELECTION_TIMEOUT_MS.1);
        let is_heard = metrics.last_quorum_acked.map(|at| at.elapsed() < longest);
        let names = |set: &BTreeSet<VoterId>| set.iter().map(VoterId::to_string).collect();
        Ok(VoterStatus {
            is_leader: metrics.state.is_leader() && (is_alone || is_heard == Some(true)),
            sets: sets.iter().map(names).collect(),
        })
    }

    pub async fn close(&self) -> io::Result<()> {
        self.raft.shutdown().await.map_err(io::Error::other)
    }
}

async fn in_time<T>(work: impl Future<Output = Result<T, impl ToString>>) -> io::Result<T> {
    match tokio::time::timeout(WRITE_TIMEOUT, work).await {
        Ok(result) => result.map_err(|error| io::Error::other(error.to_string())),
        Err(_) => Err(io::Error::other("no majority of the voters answers")),
    }
}
