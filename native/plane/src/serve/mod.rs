//! The serving side: authenticates the connections of peers and passes their requests to local drives.

mod accept;
mod access;
mod direct;
mod memory;
mod puts;
mod requests;
mod shard;

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Weak};
use std::time::Instant;

use anvil_engine::buffers::Buffers;
use anvil_engine::id::Id128;
use anvil_engine::target::{ShardError, ShardResult, ShardTarget};
use anvil_engine::{Engine, RequestId, SpanKind};
use parking_lot::Mutex;
use quinn::Connection;
use tokio::sync::{oneshot, watch};

pub(crate) use accept::accept;
pub use direct::{CallHandler, Services, StrangerListener};
use memory::ReceiveMemory;

use crate::PeerStats;
use crate::identity::NodeId;
use crate::limits::{CONNECTIONS_PER_PEER, REGISTRATION_TIMEOUT, ReceiveLimits};
use crate::local_node::{LocalNode, code};
use crate::unproven::Unproven;

pub(crate) struct Server {
    local: Arc<LocalNode>,
    engine: Weak<Engine>,
    memory: Arc<ReceiveMemory>,
    /// Unauthenticated connections. Dropping the sender closes the connection.
    unproven: Mutex<Unproven<oneshot::Sender<()>>>,
    /// Nodes that may access shards.
    admitted: watch::Sender<HashSet<NodeId>>,
    served: Mutex<HashMap<NodeId, Vec<Served>>>,
    pub(crate) services: Mutex<Services>,
}

/// An authenticated connection.
struct Served {
    process: String,
    connection: Connection,
    since: Instant,
}

impl Server {
    pub(crate) fn new(
        local: &Arc<LocalNode>,
        engine: &Arc<Engine>,
        limits: ReceiveLimits,
    ) -> Arc<Server> {
        Arc::new(Server {
            local: local.clone(),
            engine: Arc::downgrade(engine),
            memory: ReceiveMemory::new(limits),
            unproven: Mutex::new(Unproven::new(Instant::now())),
            admitted: watch::Sender::default(),
            served: Mutex::default(),
            services: Mutex::default(),
        })
    }

    fn buffers(&self) -> &Arc<Buffers> {
        &self.local.buffers
    }

    /// A drive of this process. Requests are never forwarded to other nodes.
    fn drive(
        &self,
        drive: &Id128,
        request: Option<&RequestId>,
    ) -> ShardResult<Arc<dyn ShardTarget>> {
        let engine = self.engine.upgrade().ok_or(ShardError::Closed)?;
        if request.is_some() {
            engine.client_asked();
        }
        let registry = &engine.registry;
        let target = registry.local_target(drive).ok_or(ShardError::Closed)?;
        Ok(registry.for_request(*drive, target, request, SpanKind::Server))
    }

    /// Allows the node to access shards, or forbids it and closes its connections.
    pub(crate) fn set_admitted(&self, node: NodeId, admitted: bool) {
        self.admitted.send_modify(|nodes| {
            if admitted {
                nodes.insert(node);
            } else {
                nodes.remove(&node);
            }
        });
        if !admitted {
            self.close(node, None);
        }
    }

    /// Whether the node is admitted. Waits up to [`REGISTRATION_TIMEOUT`] for that.
    async fn admits(&self, node: NodeId) -> bool {
        let mut admitted = self.admitted.subscribe();
        let listener = self.services.lock().strangers.clone();
        if let Some(listener) = listener.filter(|_| !admitted.borrow().contains(&node)) {
            listener(node);
        }
        let known = admitted.wait_for(|nodes| nodes.contains(&node));
        tokio::time::timeout(REGISTRATION_TIMEOUT, known)
            .await
            .is_ok_and(|known| known.is_ok())
    }

    fn add(&self, node: NodeId, process: &str, connection: &Connection) {
        let mut served = self.served.lock();
        let of_node = served.entry(node).or_default();
        of_node.retain(|served| served.connection.close_reason().is_none());
        if of_node.len() >= CONNECTIONS_PER_PEER
            && let Some(oldest) = of_node
                .iter()
                .enumerate()
                .min_by_key(|(_, served)| served.since)
                .map(|(place, _)| place)
        {
            let oldest = of_node.swap_remove(oldest);
            oldest
                .connection
                .close(code::REPLACED, b"too many connections");
        }
        of_node.push(Served {
            process: process.to_owned(),
            connection: connection.clone(),
            since: Instant::now(),
        });
        // Check again: the node may have been removed from the cluster since `admits` checked it.
        if !self.admitted.borrow().contains(&node) {
            connection.close(code::REFUSED, b"it was removed");
        }
    }

    fn remove(&self, node: NodeId, connection: &Connection) {
        let mut served = self.served.lock();
        if let Some(of_node) = served.get_mut(&node) {
            of_node.retain(|served| served.connection.stable_id() != connection.stable_id());
            if of_node.is_empty() {
                served.remove(&node);
            }
        }
    }

    /// Closes the connections of a node, or only those of one process.
    pub(crate) fn close(&self, node: NodeId, process: Option<&str>) {
        let served = self.served.lock();
        for served in served.get(&node).into_iter().flatten() {
            if process.is_none_or(|process| served.process == process) {
                served.connection.close(
                    code::REPLACED,
                    b"its process is another one now, or it was removed",
                );
            }
        }
    }

    /// Adds the traffic of connections that the node has opened.
    pub(crate) fn add_stats(&self, stats: &mut PeerStats) {
        let served = self.served.lock();
        for served in served.get(&stats.node).into_iter().flatten() {
            stats.add(&served.connection);
        }
    }

    /// Bytes of blocks and answers that are in memory now.
    pub(crate) fn held_bytes(&self) -> usize {
        self.memory.held_bytes()
    }
}

#[cfg(test)]
mod tests;
