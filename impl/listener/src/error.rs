//! Why a node or a router closes a connection.

use katakv_core::{NodeId, Partition};
use katakv_wire::security::Holder;
use katakv_wire::wire::ClusterId;
use katakv_wire::wire::frame::FrameError;
use katakv_wire::wire::greeting::VersionMismatch;
use katakv_wire::wire::limits::LimitError;
use std::io;

/// Why the node closed a connection. It logs this with the address, and continues.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "each message explains its fields")]
pub enum ConnectionError {
    /// The bytes cannot be decoded. The other end is not KataKV, or another version.
    #[error(transparent)]
    Frame(#[from] FrameError),
    /// A peer's message is larger than any valid one.
    #[error(transparent)]
    Limit(#[from] LimitError),
    /// The connection failed.
    #[error("connection lost: {0}")]
    Io(#[from] io::Error),
    /// The other end runs a release that this one does not talk to. The message says what to upgrade.
    #[error(transparent)]
    Version(#[from] VersionMismatch),
    /// The other end sent no hello in time.
    #[error("no hello in time")]
    HelloTimeout,
    /// The peer belongs to another cluster. Correct the configuration of one of the two nodes.
    #[error("it belongs to cluster {found:?}, this node to {own:?}")]
    WrongCluster { own: ClusterId, found: ClusterId },
    /// The peer wants to reach another node. Correct the addresses in its configuration.
    #[error(
        "{from} wants to reach {to}, and this is {own}: its `nodes` are out of order. Correct its configuration"
    )]
    WrongNode { own: NodeId, from: NodeId, to: NodeId },
    /// The other end claims to be a node, but shows somebody else's certificate.
    #[error("it says that it is {from}, but its certificate is that of {holder}")]
    Impostor { from: NodeId, holder: Holder },
    /// The other end claims to be a node that was removed, or that shares no partition with this one. Stop
    /// that node, or correct the configuration of one of the two.
    #[error("{0} is not a peer")]
    NotAPeer(NodeId),
    /// Too many connections of this kind are open.
    #[error("too many connections")]
    TooManyConnections,
    /// The same peer has opened another connection.
    #[error("the peer has a newer connection")]
    Replaced,
    /// A peer's first frame after its hello does not say which history its data belongs to.
    #[error("it has not introduced itself")]
    NoIntroduction,
    /// The peer sent a message for a partition that does not exist.
    #[error("there is no partition {0}")]
    NoSuchPartition(Partition),
    /// The client has sent no request for a long time, or another client needs its slot.
    #[error("it is idle")]
    Idle,
    /// The connection holds memory without making progress, and another client needs that memory.
    #[error("it makes no progress, and others need its memory")]
    Stalled,
    /// A node connected to a router. Its configuration names the router's address as that of a peer: correct
    /// it.
    #[error("a node connected; routers talk to clients only")]
    NotAClient,
    /// The other end has begun a frame and does not complete it.
    #[error("it does not complete a frame")]
    IncompleteFrame,
    /// The peer sent a message that no well-behaved peer sends. The log has the details.
    #[error("refused by the protocol")]
    Refused,
    /// The other end does not read what is sent to it.
    #[error("it does not read what is sent to it")]
    WriteTimeout,
    /// The node is stopping.
    #[error("the node stops")]
    Stopping,
}
