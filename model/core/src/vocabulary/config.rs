//! A replica's configuration: its id, its peers and its limits.

use crate::{NodeId, REPLICAS};
use serde::{Deserialize, Serialize};

/// A replica's id, its initial peers in the partition's group, and its limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Config {
    /// The id of this replica.
    pub id: NodeId,
    /// The other two initial members, in ascending order. [`Node::peers`](crate::Node::peers) returns the
    /// current ones.
    pub peers: [NodeId; REPLICAS - 1],
    /// The replica's limits.
    pub limits: Limits,
}

impl Config {
    /// The configuration of the replica `id` in the group `members`.
    pub fn new(id: NodeId, members: [NodeId; REPLICAS], limits: Limits) -> Config {
        assert!(
            limits.window > 0
                && limits.uncommitted_max > 0
                && limits.clients_max > 0
                && limits.expired_max > 0,
            "a replica must be able to send and to accept"
        );
        let mut sorted = members;
        sorted.sort();
        assert!(
            sorted.array_windows().all(|[one, next]| one != next),
            "members are distinct: {members:?}"
        );
        let peers: Vec<NodeId> = sorted.into_iter().filter(|member| *member != id).collect();
        let peers = peers.try_into().expect("a replica is a member of its own group");
        Config { id, peers, limits }
    }
}

/// The bounds of a replica's memory and messages, and the optional parts of the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Limits {
    /// The maximum number of unacknowledged appends to one follower.
    pub window: u32,
    /// The maximum number of entries in one append.
    pub append_entries_max: u32,
    /// The maximum size of the entries in one append, in bytes. A larger entry is sent alone.
    pub append_bytes_max: u32,
    /// How many entries may wait to be committed and durable on the leader. Further writes are answered
    /// `Busy`. The same number of writes may wait for level `all`.
    pub uncommitted_max: u32,
    /// How many linearizable reads may wait. They are answered in one step, so all their values are in memory
    /// at the same time. Further ones are answered `Busy`.
    pub reads_waiting_max: u32,
    /// Whether a leader sends a new commit index to idle followers at once, not with the next append or
    /// heartbeat. So followers can answer session reads earlier. Their answers are the same.
    pub push_commit: bool,
    /// How many entries beyond the commit index may be acknowledged at level `leader`. Further ones wait for
    /// the next commit, so a failover can truncate only so many acknowledged writes.
    pub leader_acks_max: u32,
    /// Whether a replica asks whether it would be elected before it campaigns (pre-vote).
    ///
    /// Safety does not depend on it: with pre-vote a replica campaigns in fewer states than without. The
    /// checker tests that it protects a healthy leader, and that it does not prevent elections.
    pub pre_vote: bool,
    /// After how many heartbeats without an answer from any follower a leader steps down (check-quorum); 0
    /// for never. A leader may have to step down at any moment, so safety does not depend on it.
    pub quorum_heartbeats: u32,
    /// After how many heartbeats a leader gives up a leadership transfer and accepts writes again.
    pub transfer_heartbeats: u32,
    /// Whether the operations of truncated entries are kept. Only questions about lost writes read them.
    pub quarantine: bool,
    /// How many clients a leader keeps in the client table. When the table is full, a new client replaces the
    /// one that was inactive for longest. Replicas may have different limits, because the log names the
    /// client that is forgotten.
    pub clients_max: u32,
    /// The maximum number of keys that one entry expires. Replicas may have different limits, because the
    /// entry names the number.
    pub expired_max: u32,
    /// How many election timeouts a restarted replica waits for its remaining peers, once a quorum has
    /// reported what the replica had promised (the rollback check). With 0 the replica never asks, and does
    /// not detect a disk rollback.
    pub recall_attempts: u32,
}

impl Limits {
    /// The limits that a server starts with, and that the scope `production` checks. A restarted replica
    /// waits three election timeouts for its peers, about a second. So while one node is down, a restart of
    /// another one stops writes for that long.
    pub fn of_server() -> Limits {
        Limits {
            recall_attempts: 3,
            ..Limits::default()
        }
    }
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            window: 64,
            append_entries_max: 1024,
            append_bytes_max: 1 << 20,
            uncommitted_max: 16 * 1024,
            reads_waiting_max: 64,
            push_commit: true,
            leader_acks_max: 1024,
            pre_vote: true,
            // Eight heartbeats of 50 ms are the longest election timeout. By then the followers have missed
            // the leader, too.
            quorum_heartbeats: 8,
            // Eight heartbeats are as long as a failover takes. Waiting longer would be worse than stopping
            // without a transfer.
            transfer_heartbeats: 8,
            quarantine: true,
            clients_max: 1024,
            expired_max: 1024,
            recall_attempts: 0,
        }
    }
}
