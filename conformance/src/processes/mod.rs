//! Three real processes of `katakv serve` on loopback: started, killed, paused, rebuilt, and failed over.
//!
//! | file | what it does |
//! |---|---|
//! | `nodes` | starts and stops the processes, and takes their disks away |
//! | `failover` | kills the leader and measures how long writes are unavailable |
//! | `lifecycle` | one cluster through load, kills, a lost disk and a rolling restart |
//!
//! The processes record what they do, and the recording is validated at the end.

pub mod failover;
pub mod lifecycle;
pub mod node;
mod nodes;

pub use node::NodeProcess;
pub use nodes::Processes;

use katakv_core::{NodeId, REPLICAS};
use std::time::Duration;

/// A step that takes longer than this counts as a hang. No test depends on how long anything takes.
const HANG_TIMEOUT: Duration = Duration::from_secs(30);

fn node_ids() -> impl DoubleEndedIterator<Item = NodeId> {
    (0..REPLICAS as u8).map(NodeId)
}

/// A single-threaded runtime, which is enough for the clients.
pub fn runtime() -> std::io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()
}
