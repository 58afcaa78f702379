//! The running replicas of one partition.

use crate::by_node::ByNode;
use crate::replica::{ModelNode, ReplayedReplica};
use katakv_core::{EntryId, NodeId};

#[derive(Default)]
pub struct Replicas {
    pub replicas: ByNode<Option<ReplayedReplica>>,
    /// Those who may have done more than is recorded, until they restart.
    pub incomplete: ByNode<bool>,
    /// Those whose disk may be an earlier copy, until they find out.
    pub restored: ByNode<bool>,
}

impl Replicas {
    pub fn get(&self, id: NodeId) -> Option<&ReplayedReplica> {
        self.replicas[id].as_ref()
    }

    pub fn nodes(&self) -> impl Iterator<Item = &ModelNode> {
        self.replicas.values().flatten().map(|replica| &replica.node)
    }

    /// On how many voters' disks the entry is.
    pub fn copies(&self, at: EntryId) -> usize {
        self.replicas
            .iter()
            .filter(|(id, _)| self.has_copy(*id, at))
            .count()
    }

    /// An incomplete replica counts, since it may have it, and one whose disk has gone back, since it may have had it.
    pub fn has_copy(&self, id: NodeId, at: EntryId) -> bool {
        let has_it =
            |replica: &ReplayedReplica| replica.node.membership().is_voter() && replica.has_durably(at);
        self.incomplete[id] || self.restored[id] || self.get(id).is_some_and(has_it)
    }
}
