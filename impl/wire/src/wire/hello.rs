//! How a connection begins.

use super::ClusterId;
use katakv_core::NodeId;
use serde::{Deserialize, Serialize};

/// The first frame of a connection.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Hello {
    /// A node will send [`NodeFrame`](super::NodeFrame)s.
    Peer {
        /// The sender's cluster.
        cluster: ClusterId,
        /// The sending node.
        from: NodeId,
        /// The node that the sender wants to reach.
        to: NodeId,
    },
    /// A client or a router will send [`ClientFrame`](super::ClientFrame)s.
    Client,
}
