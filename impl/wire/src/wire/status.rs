//! The status that nodes report about themselves.

use super::ClusterId;
use katakv_core::{EntryId, Epoch, Index, Membership, NodeId, Partition};
use serde::{Deserialize, Serialize};

/// The status of all nodes of a cluster, as they report it themselves.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterStatus {
    /// Each node's status, by node id; `None` if it did not answer.
    pub nodes: Vec<Option<Status>>,
    /// Why the nodes without a status did not answer.
    pub failures: Vec<String>,
}

/// A node's status.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    /// The node's cluster.
    pub cluster: ClusterId,
    /// The node.
    pub node: NodeId,
    /// The disk space that the node's files take.
    pub disk_usage: DiskUsage,
    /// The status of each partition that the node holds, in order.
    pub partitions: Vec<PartitionStatus>,
}

impl Status {
    /// An estimate of the memory that the status takes.
    pub(super) fn bytes(&self) -> usize {
        let of = |partition: &PartitionStatus| {
            size_of::<PartitionStatus>() + partition.followers.len() * size_of::<FollowerLag>()
        };
        self.partitions.iter().map(of).sum()
    }
}

/// The disk space that a node's files take, in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskUsage {
    /// The files of the WAL.
    pub wal: u64,
    /// The files of the store.
    pub store: u64,
    /// The free space on the disk; `None` if the system does not report it.
    pub free: Option<u64>,
}

/// A replica's status.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionStatus {
    /// The partition.
    pub partition: Partition,
    /// The replica's epoch.
    pub epoch: Epoch,
    /// The leader, as far as the replica knows.
    pub leader: Option<NodeId>,
    /// For how long the replica has known this leader, or no leader, in milliseconds.
    pub leader_for_ms: u64,
    /// Whether the replica leads and accepts writes.
    pub serving: bool,
    /// The last entry in the replica's log.
    pub last: EntryId,
    /// The index up to which the replica's log is synced.
    pub durable: Index,
    /// How far the log is known to be committed.
    pub commit: Index,
    /// The last entry applied.
    pub applied: EntryId,
    /// Whether the replica is a voter, or is being rebuilt.
    pub membership: Membership,
    /// Whether the replica is in its rollback check: it has restarted, and waits to hear from its peers what
    /// it had promised. It does not vote or acknowledge until then.
    #[serde(rename = "recalling")]
    pub checks_rollback: bool,
    /// If the replica leads: how many entries are acknowledged at level `leader` and not committed. A
    /// failover may truncate them.
    pub unreplicated: u64,
    /// If the replica leads: how far each follower is behind.
    pub followers: Vec<FollowerLag>,
}

impl PartitionStatus {
    /// Whether the replica votes and acknowledges entries. It does neither while it is being rebuilt, or
    /// during its rollback check.
    pub fn counts(&self) -> bool {
        self.membership.is_voter() && !self.checks_rollback
    }

    /// Returns an example for tests: the status of a follower that knows no leader.
    #[cfg(any(test, feature = "test-support"))]
    pub fn example(partition: Partition, epoch: katakv_core::Epoch) -> PartitionStatus {
        use katakv_core::Index;
        PartitionStatus {
            partition,
            epoch,
            leader: None,
            leader_for_ms: 0,
            serving: false,
            last: EntryId::new(epoch, Index(12)),
            durable: Index(12),
            commit: Index(11),
            applied: EntryId::new(epoch, Index(10)),
            membership: Membership::Original,
            checks_rollback: false,
            unreplicated: 0,
            followers: Vec::new(),
        }
    }
}

/// How far a follower is behind its leader's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FollowerLag {
    /// The follower.
    pub node: NodeId,
    /// How many entries the follower is not known to have on its disk.
    pub entries: u64,
    /// About how many bytes these entries take.
    pub bytes: u64,
}
