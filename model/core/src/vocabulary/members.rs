//! The members of a partition's group, and their quorums. No other module counts replicas.

use crate::{Bytes, Index, NodeId, REPLICAS};
use serde::{Deserialize, Serialize};
use std::fmt;

/// How many of a group's replicas elect a leader, confirm it, and commit an entry.
pub const QUORUM: usize = REPLICAS / 2 + 1;

/// The three replicas of a partition, and the node that is about to replace one of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Members {
    /// The replicas, in ascending order. During a move they are the *old group*.
    pub replicas: [NodeId; REPLICAS],
    /// The move in progress.
    pub moving: Option<Move>,
}

/// One replica is replaced by another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Move {
    /// The replica that leaves.
    pub from: NodeId,
    /// The *joining replica*.
    pub to: NodeId,
    /// Whether the old and the new group decide together (joint consensus). Before that, the joining replica
    /// only catches up.
    pub is_joint: bool,
}

/// A group's configuration, as an entry stores it. The configuration is in force as soon as that entry is in
/// a log, committed or not.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Group {
    /// The index of that entry. Of two committed groups, the later one has the higher index.
    pub at: Index,
    /// The members.
    pub members: Members,
    /// Bytes that the caller keeps in the log, at most [`Group::NOTE_BYTES_MAX`]. Later groups repeat them. A
    /// server keeps its list of nodes here.
    pub note: Bytes,
}

impl Members {
    /// A group of these three replicas, with no move in progress.
    pub fn new(mut replicas: [NodeId; REPLICAS]) -> Members {
        replicas.sort();
        Members {
            replicas,
            moving: None,
        }
    }

    /// The same replicas with another move, or none.
    #[must_use]
    pub fn with_move(self, moving: Option<Move>) -> Members {
        Members { moving, ..self }
    }

    /// The *new group*: the replicas once the move is finished.
    #[must_use]
    pub fn finished(self) -> Members {
        let moved = |replica| match self.moving {
            Some(Move { from, to, .. }) if from == replica => to,
            _ => replica,
        };
        Members::new(self.replicas.map(moved))
    }

    /// Every member, the joining replica last.
    pub fn all(self) -> impl Iterator<Item = NodeId> + Clone {
        let joining = self.moving.map(|moving| moving.to);
        self.replicas.into_iter().chain(joining)
    }

    /// Whether `node` is a member.
    pub fn contains(self, node: NodeId) -> bool {
        self.all().any(|member| member == node)
    }

    /// Whether the votes and copies of `node` count.
    pub fn counts(self, node: NodeId) -> bool {
        self.replicas.contains(&node) || (self.is_joint() && self.contains(node))
    }

    /// Whether old and new group decide together.
    pub fn is_joint(self) -> bool {
        self.moving.is_some_and(|moving| moving.is_joint)
    }

    /// Sorts the members' values, such as their match indexes, in descending order. So the result has the
    /// value that one replica has reached, that two have, and that all three have. While two groups decide
    /// together, each value must be reached in both (Raft §6).
    pub fn ranked<T: Copy + Ord>(self, of: impl Fn(NodeId) -> T) -> [T; REPLICAS] {
        let rank = |group: Members| {
            let mut values = group.replicas.map(&of);
            values.sort_unstable_by(|one, other| other.cmp(one));
            values
        };
        let old = rank(self);
        if !self.is_joint() {
            return old;
        }
        let new = rank(self.finished());
        std::array::from_fn(|place| old[place].min(new[place]))
    }

    /// The highest value that a quorum has reached. For `bool` values: whether the members for which `of` is
    /// true are a quorum.
    pub fn quorum<T: Copy + Ord>(self, of: impl Fn(NodeId) -> T) -> T {
        self.ranked(of)[QUORUM - 1]
    }

    /// Whether the replicas are in ascending order, and any move leads from one of them to a node outside the
    /// group. Untrusted bytes may violate this.
    pub fn is_valid(self) -> bool {
        let leads_out =
            |moving: Move| self.replicas.contains(&moving.from) && !self.replicas.contains(&moving.to);
        self.replicas.is_sorted_by(|one, next| one < next) && self.moving.is_none_or(leads_out)
    }
}

impl Group {
    /// How long a note may be.
    pub const NOTE_BYTES_MAX: usize = 32 << 10;

    pub(crate) fn is_valid(&self) -> bool {
        self.at > Index::ZERO && self.members.is_valid() && self.note.len() <= Group::NOTE_BYTES_MAX
    }

    /// Encodes the group as numbers: its index, its members with the length of its note, and the note.
    pub(crate) fn to_u64s(&self) -> Vec<u64> {
        let [first, second, third] = self.members.replicas.map(|node| node.0);
        let moving = self.members.moving;
        let [stage, from, to] = moving.map_or([0; 3], |it| [1 + u8::from(it.is_joint), it.from.0, it.to.0]);
        let [low, high] = (self.note.len() as u16).to_le_bytes();
        let mut bytes = [
            &[first, second, third, stage, from, to, low, high],
            &self.note[..],
        ]
        .concat();
        bytes.resize(bytes.len().next_multiple_of(8), 0);
        let words = bytes.as_chunks().0.iter().copied().map(u64::from_le_bytes);
        [self.at.0].into_iter().chain(words).collect()
    }

    /// Decodes the result of `to_u64s`. `None` if `words` encode no valid group.
    pub(crate) fn from_u64s(words: &[u64]) -> Option<Group> {
        let [at, members, note @ ..] = words else {
            return None;
        };
        let [first, second, third, stage, from, to, low, high] = members.to_le_bytes();
        let note = note.iter().flat_map(|word| word.to_le_bytes());
        let group = Group {
            at: Index(*at),
            members: Members {
                replicas: [first, second, third].map(NodeId),
                moving: (stage > 0).then_some(Move {
                    from: NodeId(from),
                    to: NodeId(to),
                    is_joint: stage == 2,
                }),
            },
            note: Vec::from_iter(note.take(u16::from_le_bytes([low, high]).into())).into(),
        };
        (group.is_valid() && group.to_u64s() == words).then_some(group)
    }
}

/// `n0 n1 n2`, `n0 n1 n2, n3 catches up for n2`, `n0 n1 n2 with n0 n1 n3`.
impl fmt::Display for Members {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [first, second, third] = self.replicas;
        write!(f, "{first} {second} {third}")?;
        match self.moving {
            None => Ok(()),
            Some(_) if self.is_joint() => write!(f, " with {}", self.finished()),
            Some(Move { from, to, .. }) => write!(f, ", {to} catches up for {from}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn moving(is_joint: bool) -> Members {
        let (from, to) = (NodeId(2), NodeId(3));
        Members::new([0, 1, 2].map(NodeId)).with_move(Some(Move { from, to, is_joint }))
    }

    #[test]
    fn a_joint_quorum_is_one_in_both_groups() {
        let is_quorum = |members: Members, ids: &[u8]| members.quorum(|node| ids.contains(&node.0));
        for (ids, before, joint) in [
            (&[0, 1][..], true, true),
            (&[0, 2], true, false),
            (&[0, 3], false, false),
            (&[2, 3], false, false),
            (&[1, 2, 3], true, true),
        ] {
            assert_eq!(is_quorum(moving(false), ids), before, "{ids:?}");
            assert_eq!(is_quorum(moving(true), ids), joint, "{ids:?}");
        }
    }

    #[test]
    fn only_the_numbers_of_a_valid_group_are_read() {
        let group = |at, members, length| Group {
            at: Index(at),
            members,
            note: vec![7; length].into(),
        };
        for members in [moving(false), moving(true), moving(true).finished()] {
            for length in [0, 1, 8, 9, Group::NOTE_BYTES_MAX] {
                let words = group(5, members, length).to_u64s();
                assert_eq!(
                    crate::Payload::Group(group(5, members, length).into()).bytes(),
                    length
                );
                assert_eq!(Group::from_u64s(&words), Some(group(5, members, length)));
                assert_eq!(Group::from_u64s(&words[..words.len() - 1]), None);
            }
        }
        let twice = Members::new([0, 1, 1].map(NodeId));
        let into_itself = Members::new([0, 2, 3].map(NodeId)).with_move(moving(true).moving);
        let from_outside = Members::new([0, 1, 4].map(NodeId)).with_move(moving(true).moving);
        for wrong in [
            group(0, moving(true), 0),
            group(5, moving(true), Group::NOTE_BYTES_MAX + 1),
            group(5, twice, 0),
            group(5, into_itself, 0),
            group(5, from_outside, 0),
        ] {
            assert_eq!(Group::from_u64s(&wrong.to_u64s()), None, "{wrong:?}");
        }
    }
}
