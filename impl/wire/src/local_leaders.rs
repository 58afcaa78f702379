//! The leader of each partition, as the replicas of this process see it. The workers write this state, and
//! the Redis port reads it.

use katakv_core::{NodeId, PARTITIONS, Partition};
use parking_lot::Mutex;
use std::sync::OnceLock;
use tokio::time::Instant;

/// What one replica knows of its leader.
#[derive(Clone, Copy, Debug, Default)]
pub struct LocalLeader {
    /// The leader of the replica's epoch, if the replica has heard of one.
    pub leader: Option<NodeId>,
    /// When the replica has last stopped leading. A replica that restarts may have led until then.
    pub lost_at: Option<Instant>,
    /// When the replica has last seen an election that replaces an earlier leader.
    pub moved_at: Option<Instant>,
}

/// A [`LocalLeader`] for each partition.
#[derive(Debug, Default)]
pub struct LocalLeaders {
    partitions: [Mutex<LocalLeader>; PARTITIONS as usize],
    /// When this process started. Not set if its node is new in a new cluster. The previous process may have
    /// led any partition, even one that has since left the node or its disk.
    pub restarted_at: OnceLock<Instant>,
}

impl LocalLeaders {
    /// Returns what the local replica knows of the leader of `partition`, or the default if this process has
    /// never had such a replica.
    pub fn of(&self, partition: Partition) -> LocalLeader {
        *self.partitions[usize::from(partition.0)].lock()
    }

    /// Lets `change` update what is known of `partition`.
    pub fn update(&self, partition: Partition, change: impl FnOnce(&mut LocalLeader)) {
        change(&mut self.partitions[usize::from(partition.0)].lock());
    }
}
