//! The inputs and effects of a step.

use crate::{Index, MembershipChange, Message, NodeId, Record, Reply, Request, RequestId, StartFact};
use serde::{Deserialize, Serialize};

/// An event that a replica handles in one step.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Input {
    /// A peer's message arrived, and [`Node::validate`](crate::Node::validate) accepts it.
    Receive {
        /// The sender.
        from: NodeId,
        /// The message.
        message: Message,
    },
    /// The armed timer fired.
    Timeout(Timer),
    /// Client requests: all that the caller has queued, as one batch. Its writes become one record.
    Requests(Vec<Request>),
    /// The oldest `n` records in flight are durable now.
    Synced(u32),
    /// The log may drop its applied entries up to `to`. The caller guarantees that the store's own disk has
    /// these entries and the quarantine, so that a crash cannot take the store back to an earlier state.
    Compact {
        /// The last entry that may be dropped.
        to: Index,
    },
    /// If this replica leads, it transfers its leadership, for instance because its node is about to stop.
    Transfer {
        /// The next leader, or `None` for the follower that has most of the log. Naming the current leader
        /// cancels the transfer in progress.
        to: Option<NodeId>,
    },
    /// A connection to or from this peer is new. A restarted replica then asks the peer what it had promised.
    Connected {
        /// The peer.
        peer: NodeId,
    },
    /// The caller reports the time. [`Node::next_expiry`](crate::Node::next_expiry) says when keys may be
    /// due.
    Clock {
        /// The caller's clock, in milliseconds since the Unix epoch.
        now_ms: u64,
    },
    /// If this replica leads, it steps down at once. The caller uses this when the disk hangs, because a
    /// transfer would wait for ever. The other replicas elect a leader when their timers fire.
    StepDown,
    /// If this replica leads, it appends the change to its log.
    ChangeMembers(MembershipChange),
    /// The caller tells a replica that has just started a fact that is not in the replica's records.
    Start(StartFact),
    /// The caller has heard that the given node is a member, and that this replica is not. The replica asks
    /// that node whether it was removed, because all peers that its own log names may have left.
    AskIfRemoved(NodeId),
    /// Replaces a heartbeat timeout while the followers' disks or links are slow. The leader sends
    /// heartbeats, but does not count them towards the timeouts of check-quorum or of a transfer.
    UncountedHeartbeat,
    /// The replica does its pending work, without any new information. The caller gives this input after the
    /// store has [halted](crate::Store::has_halted) and recovered, so that the replica applies entries again.
    Resume,
}

/// An action that the caller must execute, in order and at once. The node itself holds back the effects that
/// must wait for a sync.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Effect {
    /// Append the record to the WAL, and report it by `Input::Synced` when it is durable.
    Persist(Record),
    /// Send a message to a peer. It may be lost, repeated or overtaken.
    Send {
        /// The receiver.
        to: NodeId,
        /// The message.
        message: Message,
    },
    /// Answer a client.
    Reply {
        /// The request.
        request: RequestId,
        /// The reply.
        reply: Reply,
    },
    /// Restart this timer. A replica runs one timer at a time, so this stops the other one.
    Arm(Timer),
}

/// The kind of a replica's timer. The caller decides how long the timer runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Timer {
    /// No leader was heard for a random time: ask for pre-votes, or campaign.
    Election,
    /// The leader has to send heartbeats.
    Heartbeat,
}
