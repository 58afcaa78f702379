//! Chooses the log to keep when the replicas of a partition are stopped for good, and says which writes that
//! log may lack.
//!
//! The log to keep is the one that would win an election among these replicas: the log whose last entry is of
//! the latest epoch, and of those the longest. Length alone says nothing, because a deposed leader may have
//! appended much that nobody else has.
//!
//! A replica that was replaced while it was down still believes that it is a voter, and lacks later writes at
//! every level. This is detected only if one of the disks knows of the move.

use crate::moves::members::Moves;
use crate::vocabulary::members::QUORUM;
use crate::{AckLevel, EntryId, HardState, Index, Log, Members, NodeId};

/// A summary of the disk of a stopped replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Survivor {
    /// The node that owns the disk.
    pub node: NodeId,
    /// Whether the replica is a voter. A learner has lost a disk or has not caught up, so it may lack any
    /// write.
    pub is_voter: bool,
    /// Whether a rebuild has set the disk aside. Its log is as good as any, but may lack every later write.
    pub is_set_aside: bool,
    /// The last entry of the replica's log.
    pub last: EntryId,
    /// The members according to the replica's log, if they have ever changed.
    pub members: Option<Members>,
    /// The latest committed members that the replica's node has heard of, with the index of their entry.
    pub heard: Option<(Index, Members)>,
}

/// The log to keep.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Salvage {
    /// The node that has the log.
    pub node: NodeId,
    /// The position of the chosen disk in the list of survivors. A node may have several disks, of which all
    /// but one are set aside.
    pub place: usize,
    /// The log has every write that was acknowledged at this level, or at a higher one. `None` if any write
    /// may be missing.
    pub has_writes_at: Option<AckLevel>,
}

impl Survivor {
    /// Summarizes the replica of `node` from its synced records.
    pub fn of(node: NodeId, hard: HardState, log: &impl Log) -> Survivor {
        let mut moves = Moves::default();
        let last = log.last();
        moves.read(log);
        Survivor {
            node,
            is_voter: hard.membership.is_voter(),
            is_set_aside: false,
            last,
            members: moves.group_at(last.index).map(|group| group.members),
            heard: None,
        }
    }
}

/// The log to keep of one partition. `None` if none of the `survivors` has an entry.
pub fn salvage(survivors: &[Survivor]) -> Option<Salvage> {
    let heard = survivors.iter().filter_map(|survivor| survivor.heard).max();
    // A disk without an entry says nothing: its node may never have been a member, or the disk may replace a
    // lost one.
    let survivors = survivors.iter().enumerate();
    let survivors = survivors.filter(|(_, survivor)| survivor.last != EntryId::ZERO);
    let rank = |survivor: &Survivor| (survivor.is_voter, survivor.last, !survivor.is_set_aside);
    let (place, winner) = (survivors.clone()).max_by_key(|(_, survivor)| rank(survivor))?;
    let voters = survivors
        .map(|(_, survivor)| survivor)
        .filter(|survivor| survivor.is_voter && !survivor.is_set_aside);
    let is_voter = |node: NodeId| voters.clone().any(|voter| voter.node == node);
    let later = heard.filter(|(at, _)| *at > winner.last.index);
    let (is_majority, stays) = match later.map(|(_, members)| members).or(winner.members) {
        // A move that is in progress in `members` may have been finished or undone since.
        Some(members) => (
            members.quorum(is_voter),
            members.replicas.contains(&winner.node) && members.finished().contains(winner.node),
        ),
        None => (voters.clone().count() >= QUORUM, true),
    };
    let level = is_majority
        .then_some(AckLevel::Quorum)
        .or((stays && is_voter(winner.node)).then_some(AckLevel::All));
    Some(Salvage {
        node: winner.node,
        place,
        has_writes_at: level,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Epoch, Index};

    fn voter(node: u8, epoch: u64, index: u64) -> Survivor {
        Survivor {
            node: NodeId(node),
            is_voter: true,
            is_set_aside: false,
            last: EntryId::new(Epoch(epoch), Index(index)),
            members: None,
            heard: None,
        }
    }

    #[test]
    fn the_latest_log_of_a_voter_is_kept_and_only_a_majority_has_all_that_is_committed() {
        let learner = |node, epoch, index| Survivor {
            is_voter: false,
            ..voter(node, epoch, index)
        };
        let set_aside = Survivor {
            is_set_aside: true,
            ..voter(2, 2, 5)
        };
        let members = Some(Members::new([1, 2, 3].map(NodeId)));
        let moved = |node, epoch, index| Survivor {
            members,
            ..voter(node, epoch, index)
        };
        let told = |at, survivor| Survivor {
            heard: members.map(|members| (Index(at), members)),
            ..survivor
        };
        let (from, to, is_joint) = (NodeId(1), NodeId(4), true);
        let joint = |node| Survivor {
            members: members.map(|members| members.with_move(Some(crate::Move { from, to, is_joint }))),
            ..voter(node, 1, 5)
        };
        let (quorum, all) = (Some(AckLevel::Quorum), Some(AckLevel::All));
        for (survivors, expected) in [
            (&[voter(0, 2, 3), voter(1, 1, 9)][..], Some((0, quorum))),
            (
                &[voter(0, 2, 3), voter(1, 2, 4), voter(2, 2, 2)],
                Some((1, quorum)),
            ),
            (&[voter(2, 1, 1)], Some((2, all))),
            (&[voter(0, 1, 1), set_aside], Some((2, None))),
            (&[voter(0, 2, 5), set_aside], Some((0, all))),
            (&[voter(0, 1, 1), learner(1, 2, 5)], Some((0, all))),
            (&[learner(0, 1, 1), learner(1, 1, 2)], Some((1, None))),
            (&[voter(0, 0, 0), voter(1, 1, 1)], Some((1, all))),
            (&[voter(0, 1, 1), moved(1, 1, 5)], Some((1, all))),
            (&[moved(3, 1, 4), moved(1, 1, 5)], Some((1, quorum))),
            (&[voter(0, 1, 4), told(5, learner(3, 0, 0))], Some((0, None))),
            (&[told(5, voter(0, 1, 5))], Some((0, all))),
            (&[voter(0, 1, 3), told(5, voter(1, 1, 4))], Some((1, all))),
            (&[joint(1)], Some((1, None))),
            (&[joint(2)], Some((2, all))),
            (&[joint(4)], Some((4, None))),
            (&[voter(0, 0, 0)], None),
        ] {
            let found = salvage(survivors).map(|found| (found.node.0, found.has_writes_at));
            assert_eq!(found, expected, "{survivors:?}");
        }
        let disks_of_n2 = [voter(2, 0, 0), learner(2, 1, 1), set_aside];
        assert_eq!(salvage(&disks_of_n2).map(|found| found.place), Some(2));
    }
}
