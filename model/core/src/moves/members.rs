//! The members of a replica's group.
//!
//! The members are those of the last [`Group`] in the replica's log. Before there is such an entry, they are
//! the *initial members*, which the replica's [`Config`](crate::Config) names.

use crate::{Entry, EpochHistory, Group, Index, Log, Members, Node, NodeId, Payload};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A replica's state for moves. At startup all of it comes from the log, except the start id.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Moves {
    /// See [`Node::allow_moves`].
    pub(crate) start_id: Option<u64>,
    /// The groups in the replica's log, oldest first. The first may be from a compacted entry.
    groups: Vec<Arc<Group>>,
    /// The group that has removed this replica, until the record of the removal is synced and the data is
    /// deleted.
    pub(crate) emptying: Option<Arc<Group>>,
}

impl Moves {
    /// Reads the groups from the whole log.
    pub(crate) fn read(&mut self, log: &impl Log) {
        let compacted = log.compacted().index;
        let last = log.last().index;
        self.reset_to_base(&log.epoch_history(compacted));
        if last > compacted {
            let entries = (compacted.next().0..=last.0).filter_map(|index| log.entry(Index(index)));
            self.appended(compacted, entries);
        }
    }

    /// Notes that the whole log was replaced by one that begins after `base`.
    pub(crate) fn reset_to_base(&mut self, base: &EpochHistory) {
        self.groups = Vec::from_iter(base.group().cloned());
    }

    /// Notes that `entries` have replaced everything after `after` in the log. A truncated group is no longer
    /// in force.
    pub(crate) fn appended<'a>(&mut self, after: Index, entries: impl Iterator<Item = &'a Entry>) {
        self.groups.retain(|group| group.at <= after);
        self.groups
            .extend(entries.filter_map(|entry| match &entry.payload {
                Payload::Group(group) => Some(Arc::clone(group)),
                _ => None,
            }));
    }

    /// Notes that the entries up to `to` were compacted. The last group among them is kept.
    pub(crate) fn compacted(&mut self, to: Index) {
        let dropped = self.groups.partition_point(|group| group.at <= to);
        self.groups.drain(..dropped.saturating_sub(1));
    }

    /// The group that was in force when the log ended at `index`.
    pub(crate) fn group_at(&self, index: Index) -> Option<&Arc<Group>> {
        self.groups.iter().rfind(|group| group.at <= index)
    }
}

impl<L, S> Node<L, S> {
    /// The last group in the replica's log. `None` if the replica knows of no change of the members.
    pub fn group(&self) -> Option<&Group> {
        self.moves.groups.last().map(|group| &**group)
    }

    /// The last group that the replica knows to be committed.
    pub fn committed_group(&self) -> Option<&Group> {
        self.moves.group_at(self.commit).map(|group| &**group)
    }

    /// The members, according to the replica's log. A learner may be wrong about them, because its log may
    /// not have the latest group yet.
    pub fn members(&self) -> Members {
        self.members_or_initial(self.group())
    }

    /// The members, according to the part of the log that the replica knows to be committed.
    pub fn committed_members(&self) -> Members {
        self.members_or_initial(self.committed_group())
    }

    fn members_or_initial(&self, group: Option<&Group>) -> Members {
        let [first, second] = self.config.peers;
        group.map_or_else(|| Members::new([self.id(), first, second]), |group| group.members)
    }

    /// The members other than this replica.
    pub fn peers(&self) -> impl Iterator<Item = NodeId> + Clone + use<L, S> {
        let own = self.id();
        self.members().all().filter(move |member| *member != own)
    }

    /// The start id that the replica got from [`Node::allow_moves`].
    pub fn start_id(&self) -> Option<u64> {
        self.moves.start_id
    }

    /// Whether [`Node::allow_moves`] was called. A server calls it for every replica.
    pub(crate) fn allows_moves(&self) -> bool {
        self.moves.start_id.is_some()
    }

    /// Whether this replica accepts messages from `node`. With moves it accepts any other node, because a
    /// replica that is behind may not know that its leader is a member.
    pub(crate) fn listens_to(&self, node: NodeId) -> bool {
        node != self.id() && (self.allows_moves() || self.members().contains(node))
    }
}

impl<L: Log, S> Node<L, S> {
    /// Lets a replica that has just started take part in moves. The replica then accepts messages from nodes
    /// that its log does not name. Call this for every replica of the partition, at each start.
    ///
    /// `start_id` must be random: the replica's next rebuild ids count up from it, and no rebuild id may
    /// occur twice in a partition.
    pub fn allow_moves(&mut self, start_id: u64) {
        self.moves.start_id = Some(start_id);
        self.rebuild.next_id = Some(start_id);
        self.read_members();
    }

    /// Reads the members from the log of a replica that starts. If the log has a group, the check for a disk
    /// rollback asks those members, and not the initial ones.
    pub(crate) fn read_members(&mut self) {
        self.moves.read(&self.log);
        let peers = self.group().is_some().then(|| self.peers());
        if let (Some(check), Some(peers)) = (&mut self.rollback_check, peers) {
            check.ask_only(peers);
        }
    }

    /// The epoch history up to `to`, with the group that is in force there. This is all that remains of those
    /// entries after a compaction.
    pub(crate) fn history_with_group(&self, to: Index) -> EpochHistory {
        let group = self.moves.group_at(to).cloned();
        self.log.epoch_history(to).with_group(group)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_the_dropped_groups_only_the_last_is_kept() {
        let (members, note) = (Members::new([0, 1, 2].map(NodeId)), crate::Bytes::default());
        let group = |at| {
            Arc::new(Group {
                at: Index(at),
                members,
                note: note.clone(),
            })
        };
        for (to, kept) in [(1, &[2, 4, 6][..]), (3, &[2, 4, 6]), (4, &[4, 6]), (7, &[6])] {
            let groups = [2, 4, 6].map(group).into();
            let mut moves = Moves {
                groups,
                ..Moves::default()
            };
            moves.compacted(Index(to));
            assert_eq!(Vec::from_iter(moves.groups.iter().map(|group| group.at.0)), kept);
        }
    }
}
