//! The ids of the replicas.

use katakv_core::{NodeId, REPLICAS};

/// The members of the one replication group that is modelled.
pub const MEMBERS: [NodeId; REPLICAS] = [NodeId(0), NodeId(1), NodeId(2)];

/// The first joining node, which becomes a member only by a move. The id before it is the client's.
pub const JOINING: NodeId = NodeId(4);

/// Every id that a replica can have.
pub const NODES: [NodeId; 6] = [NodeId(0), NodeId(1), NodeId(2), JOINING, NodeId(5), NodeId(6)];

/// The length of an array that is indexed by replica id.
pub(crate) const NODE_ID_SLOTS: usize = NODES.len() + 1;

const _: () = assert!(NODE_ID_SLOTS <= 8, "sets of replicas are a `u8`");
