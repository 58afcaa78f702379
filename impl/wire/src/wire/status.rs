//! What nodes say of themselves.

use super::ClusterId;
use katakv_core::{EntryId, Epoch, Index, Membership, NodeId, Partition};
use serde::{Deserialize, Serialize};

/// What the nodes of a cluster say of themselves.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterStatus {
    /// Each node's status, by node id; `None` if it did not answer.
    pub nodes: Vec<Option<Status>>,
    /// Why the others did not answer.
    pub failures: Vec<String>,
}

/// A node's status.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Status {
    /// Its cluster.
    pub cluster: ClusterId,
    /// The node.
    pub node: NodeId,
    /// What its files take.
    pub disk_usage: DiskUsage,
    /// Its partitions, in order.
    pub partitions: Vec<PartitionStatus>,
}

impl Status {
    /// About how much memory it takes.
    pub(super) fn bytes(&self) -> usize {
        let of = |partition: &PartitionStatus| {
            size_of::<PartitionStatus>() + partition.followers.len() * size_of::<FollowerLag>()
        };
        self.partitions.iter().map(of).sum()
    }
}

/// What a node's files take, in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskUsage {
    /// The files of the WAL.
    pub wal: u64,
    /// The files of the store.
    pub store: u64,
    /// What is free on the disk; `None` if the system does not say.
    pub free: Option<u64>,
}

/// A replica's status.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionStatus {
    /// The partition.
    pub partition: Partition,
    /// Its epoch.
    pub epoch: Epoch,
    /// The leader, as far as the replica knows.
    pub leader: Option<NodeId>,
    /// For how long it has known this leader, or none, in milliseconds.
    pub leader_for_ms: u64,
    /// Whether it leads and accepts writes.
    pub serving: bool,
    /// The last entry in its log.
    pub last: EntryId,
    /// How far its log is durable here.
    pub durable: Index,
    /// How far the log is known to be committed.
    pub commit: Index,
    /// The last entry applied.
    pub applied: EntryId,
    /// Whether it is a voter, or being rebuilt.
    pub membership: Membership,
    /// Whether it has restarted, and waits to hear from its peers what it had promised. It does not vote or
    /// acknowledge until then.
    #[serde(rename = "recalling")]
    pub checks_rollback: bool,
    /// If it leads: how many entries are acknowledged at level `leader` and not committed. A failover may
    /// truncate them.
    pub unreplicated: u64,
    /// If it leads: how far each follower is behind.
    pub followers: Vec<FollowerLag>,
}

impl PartitionStatus {
    /// Whether the replica votes and acknowledges entries. Not while it is rebuilt, or has just restarted.
    pub fn counts(&self) -> bool {
        self.membership.is_voter() && !self.checks_rollback
    }

    /// A follower that knows no leader.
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
    /// How many entries it is not known to have on its disk.
    pub entries: u64,
    /// About how many bytes these entries take.
    pub bytes: u64,
}
