//! What goes into a step, and what comes out of it.

use crate::{Index, MembershipChange, Message, NodeId, Record, Reply, Request, RequestId, StartFact};
use serde::{Deserialize, Serialize};

/// What can happen to a replica.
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
    /// The log may drop its applied entries up to here. The caller has made sure that the store's own disk
    /// has them, and the quarantine: a crash does not take the store back to an earlier state.
    Compact {
        /// The last entry that may go.
        to: Index,
    },
    /// If this replica leads, it transfers its leadership: for instance because it is about to stop.
    Transfer {
        /// The next leader, or `None` for the follower that has most of the log. A leader that is named
        /// itself ends the transfer in progress.
        to: Option<NodeId>,
    },
    /// A connection to or from this peer is new. A restarted replica then asks the peer what it had promised.
    Connected {
        /// The peer.
        peer: NodeId,
    },
    /// The time. [`Node::next_expiry`](crate::Node::next_expiry) says when keys may be due.
    Clock {
        /// The caller's clock, in milliseconds since the Unix epoch.
        now_ms: u64,
    },
    /// If this replica leads, it stops at once: its disk hangs, so a transfer would wait for ever. The others elect a
    /// leader when their timers fire.
    StepDown,
    /// If this replica leads, it appends the change to its log.
    ChangeMembers(MembershipChange),
    /// The caller tells a replica that has started what its records cannot say.
    Start(StartFact),
    /// The caller has heard that the given node is a member, and that this replica is not. The replica asks
    /// that node whether it was removed, because all peers that its own log names may have left.
    AskIfRemoved(NodeId),
    /// In place of a heartbeat timeout, while the followers' disks or links are slow. The leader sends heartbeats, and counts them
    /// neither for check-quorum nor for a transfer.
    UncountedHeartbeat,
    /// The replica learns nothing, but does the work that waits. The caller gives this after its store has
    /// [halted](crate::Store::has_halted) and recovered, so that the replica applies entries again.
    Resume,
}

/// What the caller has to do, in order and at once: what must wait for the disk is held in the node.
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
    /// Restart this timer. A replica has one timer, so this stops the other.
    Arm(Timer),
}

/// What a replica's timer is for. The caller decides how long it runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Timer {
    /// No leader was heard for a random time: ask for pre-votes, or campaign.
    Election,
    /// The leader has to send heartbeats.
    Heartbeat,
}
