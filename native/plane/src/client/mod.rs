//! The requesting side: peers, the connections to them, and their drives as targets for the engine.

mod dial;
mod direct;
mod link;
mod peer;
mod puts;
mod remote;
mod sink;

pub(crate) use direct::DirectLinks;
pub(crate) use peer::{Listener, Peer};
pub(crate) use remote::RemoteDrive;
