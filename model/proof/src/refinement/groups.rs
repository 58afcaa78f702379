//! Groups and their quorums. This file does not use the core's counting of quorums, because that is the code
//! under test.

use katakv_core::{Entry, EntryId, Members, NodeId, Payload, REPLICAS};

/// Some members of a group.
pub(super) type Nodes = [Option<NodeId>; REPLICAS + 1];

/// A group and the entry that holds it. The initial members have the root as their entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Group {
    pub(super) entry: EntryId,
    pub(super) members: Members,
}

impl Group {
    pub(super) fn of(entry: &Entry) -> Option<Group> {
        match &entry.payload {
            Payload::Group(group) => Some(Group {
                entry: entry.id,
                members: group.members,
            }),
            _ => None,
        }
    }

    /// The members for which `is_in` holds, if they are a quorum: a majority of the old group and, in the
    /// joint stage, of the new one too.
    pub(super) fn quorum(self, is_in: impl Fn(NodeId) -> bool) -> Option<Nodes> {
        let mut chosen = self.members.all().filter(|node| is_in(*node));
        let nodes: Nodes = std::array::from_fn(|_| chosen.next());
        let is_majority = |of: Members| {
            let present = of
                .replicas
                .into_iter()
                .filter(|node| nodes.contains(&Some(*node)));
            2 * present.count() > REPLICAS
        };
        let has_new = !self.members.is_joint() || is_majority(self.members.finished());
        (is_majority(self.members) && has_new).then_some(nodes)
    }

    pub(super) fn quorums(self) -> impl Iterator<Item = Nodes> {
        (0..1_u32 << self.members.all().count()).filter_map(move |bits| {
            self.quorum(|node| {
                (self.members.all().zip(0..)).any(|(each, place)| each == node && bits >> place & 1 == 1)
            })
        })
    }

    /// Whether each quorum of this group intersects each quorum of `other`.
    pub(super) fn overlaps(self, other: Group) -> bool {
        self.quorums()
            .all(|nodes| other.quorum(|node| !nodes.contains(&Some(node))).is_none())
    }
}
