//! A leader takes a move from one stage to the next.
//!
//! - The leader appends a group only when its barrier and the previous group are committed. So any two groups
//!   that are in force somewhere have quorums that overlap, or one of them can no longer elect anybody.
//! - The leader begins the next stage when the joining replica is a voter and has the entry of the current
//!   stage. So a move never ends at a node that does not answer, and the new replica has every entry for
//!   which the leaving replica was counted.
//! - Each stage is in the log, so the next leader continues where this one has stopped. A leader sends
//!   entries to a joining replica that does not count yet only once the leader's barrier is committed.
//! - A leader never appends a group without itself, but transfers its leadership first. And it sends the last
//!   entry of a move only to the members that stay. So no leader or candidate is outside its own group.

use crate::step::Step;
use crate::{Branch, Bytes, Group, Index, Log, Members, Move, Node, NodeId, Payload, Progress, Rules, Store};
use serde::{Deserialize, Serialize};
use std::fmt;

/// A change of a partition's group. A leader ignores a change that it may not append now, so the caller repeats it until
/// [`Node::committed_group`] shows the result.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum MembershipChange {
    /// Begin to replace a replica.
    Move {
        /// The replica that leaves.
        from: NodeId,
        /// The node that takes its place.
        to: NodeId,
    },
    /// Go back to the old group, unless the move has already finished.
    Undo,
    /// Replace [`Group::note`].
    Note(Bytes),
}

impl<L, S> Node<L, S> {
    /// The index of the group in force; 0 for the initial members.
    pub(crate) fn group_index(&self) -> Index {
        self.group().map_or(Index::ZERO, |group| group.at)
    }
}

impl<R: Rules + ?Sized, L: Log, S: Store> Step<'_, R, L, S> {
    pub(crate) fn change_group(&mut self, change: MembershipChange) {
        let now = self.node.members();
        match change {
            _ if !self.may_change_members() => {}
            MembershipChange::Move { from, to } => {
                let is_joint = false;
                let next = now.with_move(Some(Move { from, to, is_joint }));
                if now.moving.is_none() && next.is_valid() {
                    self.append_group(next, None);
                }
            }
            MembershipChange::Undo if now.moving.is_some() => self.append_group(now.with_move(None), None),
            MembershipChange::Note(note) if note.len() <= Group::NOTE_BYTES_MAX => {
                self.append_group(now, Some(note))
            }
            _ => {}
        }
    }

    /// Appends the next stage of a move, if the joining replica is ready and the leader may change the
    /// members. Each step that has not changed the log calls this at its end.
    pub(crate) fn continue_move(&mut self) {
        let members = self.node.group().map(|group| group.members);
        if let Some((members, Some(moving))) = members.map(|members| (members, members.moving))
            && self.may_change_members()
            && self.has_caught_up(moving.to)
        {
            self.append_group(self.rules.next_stage(members), None);
        }
    }

    fn may_change_members(&self) -> bool {
        let group = self.node.group_index();
        let commit = self.node.commit;
        self.node.allows_moves()
            && self.node.leadership().is_some_and(|leadership| {
                leadership.transfer.is_none()
                    && self.rules.may_change_members(leadership.barrier, group, commit)
            })
    }

    /// The joining replica of a move, as long as this leader must not send it entries: see
    /// [`Rules::feeds_joining_replica`].
    pub(crate) fn paused_joining_replica(&self) -> Option<NodeId> {
        let joining = self
            .node
            .group()?
            .members
            .moving
            .filter(|moving| !moving.is_joint)?
            .to;
        self.node.progress_of(joining)?;
        let barrier = self.node.leadership()?.barrier;
        (!self.rules.feeds_joining_replica(barrier, self.node.commit)).then_some(joining)
    }

    /// Whether the joining replica is ready for the next stage. A learner's copies do not count in `matched`,
    /// so a joining replica that has caught up is also a voter.
    fn has_caught_up(&self, joining: NodeId) -> bool {
        let matched = self.node.progress_of(joining).map(|progress| progress.matched);
        // A leader has no progress for itself. So without progress, the joining replica is this leader.
        matched.is_none_or(|matched| self.rules.has_caught_up(matched, self.node.group_index()))
    }

    fn append_group(&mut self, members: Members, note: Option<Bytes>) {
        if !members.contains(self.node.id()) {
            self.rules.reached(Branch::LeaderLeaves);
            return self.transfer(None);
        }
        let at = self.node.log.last().index.next();
        let own = self.node.id();
        let progress = &mut self.leadership().progress;
        progress.retain(|peer, _| members.contains(*peer));
        for peer in members.all().filter(|member| *member != own) {
            progress.entry(peer).or_insert_with(|| Progress::probing_at(at));
        }
        let note = note.or_else(|| self.node.group().map(|group| group.note.clone()));
        let note = note.unwrap_or_default();
        self.append_own_entry(Payload::Group(Group { at, members, note }.into()));
        self.replicate_to_all();
    }
}

/// `move from n2 to n3`.
impl fmt::Display for MembershipChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MembershipChange::Move { from, to } => write!(f, "move from {from} to {to}"),
            MembershipChange::Undo => f.write_str("undo the move"),
            MembershipChange::Note(note) => write!(f, "keep a note of {} bytes", note.len()),
        }
    }
}
