//! What all connections of this node share: the QUIC endpoint, the keys, and the node's deployment and region.

use std::sync::Arc;
use std::time::Duration;

use anvil_engine::buffers::Buffers;
use parking_lot::RwLock;
use quinn::{Endpoint, MtuDiscoveryConfig, TransportConfig, VarInt};
use tokio::runtime::Handle;

use crate::congestion::FlooredCubicFactory;
use crate::identity::NodeId;
use crate::known_addresses::KnownAddresses;
use crate::limits::{
    CONNECTION_WINDOW_BYTES, IDLE_TIMEOUT, KEEP_ALIVE, MTU_SEARCH_INTERVAL, MTU_UPPER_BOUND,
    SMALL_PACKETS_FOR, UNPROVEN_WINDOW_BYTES,
};
use crate::proof::{ProofContext, Secrets};
use crate::tls::Tls;

pub(crate) struct LocalNode {
    /// The QUIC endpoint, or `None` after `close`. Its UDP socket is released only when the last connection has ended.
    pub(crate) endpoint: RwLock<Option<Endpoint>>,
    pub(crate) tls: Tls,
    pub(crate) secrets: Secrets,
    pub(crate) node: NodeId,
    pub(crate) process: String,
    pub(crate) deployment: String,
    pub(crate) region: String,
    pub(crate) known: Arc<KnownAddresses>,
    pub(crate) runtime: Handle,
    /// The pool of buffers for the data that peers send.
    pub(crate) buffers: Arc<Buffers>,
    /// The QUIC settings for connections that this node opens.
    pub(crate) transport: Arc<TransportConfig>,
}

impl LocalNode {
    pub(crate) fn endpoint(&self) -> Option<Endpoint> {
        self.endpoint.read().clone()
    }

    /// Closes all connections. Returns the endpoint if it was open.
    pub(crate) fn close(&self) -> Option<Endpoint> {
        let endpoint = self.endpoint.write().take()?;
        endpoint.close(code::STOPPED, b"stopped");
        Some(endpoint)
    }

    /// Collects the values over which the authentication HMAC (proof.rs) is computed. `process` is the id of the process
    /// that computes it.
    pub(crate) fn shared<'a>(
        &'a self,
        exported: [u8; 32],
        dialler: NodeId,
        listener: NodeId,
        process: &'a str,
    ) -> ProofContext<'a> {
        ProofContext {
            exported,
            dialler,
            listener,
            deployment: &self.deployment,
            region: &self.region,
            process,
        }
    }
}

/// Application error codes of connections.
pub(crate) mod code {
    use quinn::VarInt;

    pub(crate) const STOPPED: VarInt = VarInt::from_u32(1);
    pub(crate) const REFUSED: VarInt = VarInt::from_u32(2);
    pub(crate) const PROTOCOL: VarInt = VarInt::from_u32(3);
    /// The connection is outdated: the peer has restarted, was removed, or has opened too many newer connections.
    pub(crate) const REPLACED: VarInt = VarInt::from_u32(4);
}

/// For outgoing connections: this side sends the pings, and the peer cannot open streams.
pub(crate) fn dialling() -> TransportConfig {
    let mut config = common();
    config.keep_alive_interval(Some(KEEP_ALIVE));
    config.max_concurrent_bidi_streams(VarInt::from_u32(0));
    config
}

/// For incoming connections: one stream and little data, until both sides have authenticated.
pub(crate) fn accepting() -> TransportConfig {
    let mut config = common();
    config.max_concurrent_bidi_streams(VarInt::from_u32(1));
    config.receive_window(VarInt::from_u32(UNPROVEN_WINDOW_BYTES));
    config
}

fn common() -> TransportConfig {
    let mut config = TransportConfig::default();
    let mut mtu = MtuDiscoveryConfig::default();
    mtu.upper_bound(MTU_UPPER_BOUND)
        .black_hole_cooldown(SMALL_PACKETS_FOR)
        .interval(MTU_SEARCH_INTERVAL);
    config
        .congestion_controller_factory(Arc::new(FlooredCubicFactory))
        .mtu_discovery_config(Some(mtu))
        .receive_window(VarInt::from_u32(CONNECTION_WINDOW_BYTES))
        // Assume the short round trips of one site. A lost handshake packet is then resent well within the connect timeout.
        .initial_rtt(Duration::from_millis(50))
        .max_concurrent_uni_streams(VarInt::from_u32(0))
        .datagram_receive_buffer_size(None);
    // The conversion fails only for durations above 2^62 ms, so the timeout is always set.
    if let Ok(idle) = IDLE_TIMEOUT.try_into() {
        config.max_idle_timeout(Some(idle));
    }
    config
}
