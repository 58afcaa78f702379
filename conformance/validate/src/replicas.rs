//! The running replicas of one partition.

use crate::by_node::ByNode;
use crate::replica::{ModelNode, ReplayedReplica};
use katakv_core::{EntryId, NodeId};

#[derive(Default)]
pub struct Replicas {
    pub replicas: ByNode<Option<ReplayedReplica>>,
    /// Whether each replica may have done more than is recorded. This lasts until the replica restarts.
    pub incomplete: ByNode<bool>,
    /// Whether each replica's disk may be an earlier copy. This lasts until the replica finds out.
    pub restored: ByNode<bool>,
}

impl Replicas {
    pub fn get(&self, id: NodeId) -> Option<&ReplayedReplica> {
        self.replicas[id].as_ref()
    }

    pub fn nodes(&self) -> impl Iterator<Item = &ModelNode> {
        self.replicas.values().flatten().map(|replica| &replica.node)
    }

    /// How many voters count as having the entry on their disks.
    pub fn copies(&self, at: EntryId) -> usize {
        self.replicas
            .iter()
            .filter(|(id, _)| self.has_copy(*id, at))
            .count()
    }

    /// Whether the replica counts as having the entry on its disk. An incomplete replica counts because it
    /// may have the entry, and a restored replica because it may have had it.
    pub fn has_copy(&self, id: NodeId, at: EntryId) -> bool {
        let has_it =
            |replica: &ReplayedReplica| replica.node.membership().is_voter() && replica.has_durably(at);
        self.incomplete[id] || self.restored[id] || self.get(id).is_some_and(has_it)
    }
}
