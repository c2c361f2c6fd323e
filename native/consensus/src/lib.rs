//! One small value that a group of voters changes by compare-and-set. A failover uses it to decide who may take the
//! database over (src/main/mirror/failover).
//!
//! openraft does the elections and the replication. This crate gives it a file (`store`) and a way to send messages
//! (`network`). The caller carries the messages between nodes.

mod network;
mod store;
mod types;
mod voter;

pub use network::Transport;
pub use voter::{Voter, VoterStatus};
