//! A leader takes a move from one stage to the next.
//!
//! - The leader appends a group only when its barrier and the previous group are committed. So any two groups
//!   that are in force somewhere have quorums that overlap, or one of them can no longer elect anybody.
//! - The leader begins the next stage when the newcomer is a voter and has the entry of the current stage. So
//!   a move never ends at a node that does not answer, and the newcomer has every entry for which the leaving
//!   replica was counted.
//! - Each stage is in the log, so the next leader continues where this one has stopped. A leader sends
//!   entries to a newcomer that does not count yet only once the leader's barrier is committed.
//! - A leader never appends a group without itself, but transfers its leadership first. And it sends the last
//!   entry of a move only to the members that stay. So no leader or candidate is outside its own group.

use crate::step::Step;
use crate::{Branch, Bytes, Group, Index, Log, Members, Move, Node, NodeId, Payload, Progress, Rules, Store};
use serde::{Deserialize, Serialize};
use std::fmt;

/// An input about a partition's group. A leader ignores a `Move`, `Undo` or `Note` that it may not append
/// now, so the caller repeats it until [`Node::committed_group`] shows the result.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Regroup {
    /// Begin to replace a replica.
    Move {
        /// The replica that leaves.
        from: NodeId,
        /// The node that takes its place.
        to: NodeId,
    },
    /// Go back to the old group, if the move is not finished by then.
    Undo,
    /// Replace [`Group::note`].
    Note(Bytes),
    /// The first input of a replica that has started: [`Node::allow_moves`].
    Allow {
        /// A random number: see [`Node::allow_moves`].
        start_id: u64,
    },
    /// Like `Allow`, for a replica without any record on a node that is no initial member. The replica
    /// becomes vacant, and waits for a leader. Its configuration names itself and any two other nodes.
    Join {
        /// A random number: see [`Node::allow_moves`].
        start_id: u64,
    },
    /// A random number from which the replica's next rebuild ids count up. This is for a replica that takes
    /// no part in moves; others get the number from [`Node::allow_moves`].
    Seed(u64),
    /// Every replica of the partition understands [`Message::VoteFor`](crate::Message::VoteFor). This is needed at each start.
    NameVotes,
    /// The cluster was bootstrapped without this disk. If the replica is still [new](Node::is_new), it
    /// becomes a learner.
    Begun,
    /// The caller has heard that the given node is a member, and that this replica is not. The replica asks
    /// that node whether it is dismissed, because all peers that its own log names may have left.
    AskIfDismissed(NodeId),
    /// In place of a heartbeat timeout, while the followers' disks or links are slow. The leader sends heartbeats, and counts them
    /// neither for check-quorum nor for a transfer.
    UncountedHeartbeat,
    /// The counterpart of [`Regroup::Begun`]: the replica's data directory has founded the cluster, so an empty disk is no lost
    /// one. The replica is no longer [new](Node::is_new). This is needed at each start.
    Founder,
    /// The replica's data directory has not founded the cluster. Unless the replica has been a learner before, it becomes one.
    /// Unlike [`Regroup::Begun`], this also holds for a replica with the data of a backup.
    Successor,
}

impl<L, S> Node<L, S> {
    /// The index of the group in force; 0 for the initial members.
    pub(crate) fn group_index(&self) -> Index {
        self.group().map_or(Index::ZERO, |group| group.at)
    }
}

impl<R: Rules + ?Sized, L: Log, S: Store> Step<'_, R, L, S> {
    /// An operator wants a `Move`, an `Undo` or a `Note`.
    pub(crate) fn change_group(&mut self, wish: Regroup) {
        let now = self.node.members();
        match wish {
            _ if !self.may_regroup() => {}
            Regroup::Move { from, to } => {
                let is_joint = false;
                let next = now.with_move(Some(Move { from, to, is_joint }));
                if now.moving.is_none() && next.is_valid() {
                    self.append_group(next, None);
                }
            }
            Regroup::Undo if now.moving.is_some() => self.append_group(now.with_move(None), None),
            Regroup::Note(note) if note.len() <= Group::NOTE_BYTES_MAX => self.append_group(now, Some(note)),
            _ => {}
        }
    }

    /// Appends the next stage of a move, if it is time for that. It is called at the end of each step that has not changed the log.
    pub(crate) fn continue_move(&mut self) {
        let members = self.node.group().map(|group| group.members);
        if let Some((members, Some(moving))) = members.map(|members| (members, members.moving))
            && self.may_regroup()
            && self.has_caught_up(moving.to)
        {
            self.append_group(self.rules.next_stage(members), None);
        }
    }

    fn may_regroup(&self) -> bool {
        let (group, commit) = (self.node.group_index(), self.node.commit);
        self.node.allows_moves()
            && self.node.leadership().is_some_and(|leadership| {
                leadership.transfer.is_none() && self.rules.may_regroup(leadership.barrier, group, commit)
            })
    }

    /// The newcomer of a move, as long as this leader must not send it entries: see
    /// [`Rules::feeds_newcomer`].
    pub(crate) fn waiting_newcomer(&self) -> Option<NodeId> {
        let newcomer = self
            .node
            .group()?
            .members
            .moving
            .filter(|moving| !moving.is_joint)?
            .to;
        self.node.progress_of(newcomer)?;
        let barrier = self.node.leadership()?.barrier;
        (!self.rules.feeds_newcomer(barrier, self.node.commit)).then_some(newcomer)
    }

    /// Whether the newcomer is ready for the next stage. A learner's copies do not count in `matched`, so a
    /// newcomer that has caught up is also a voter.
    fn has_caught_up(&self, newcomer: NodeId) -> bool {
        let matched = self.node.progress_of(newcomer).map(|progress| progress.matched);
        // A leader has no progress for itself. So without progress, the newcomer is this leader.
        matched.is_none_or(|matched| self.rules.has_caught_up(matched, self.node.group_index()))
    }

    fn append_group(&mut self, members: Members, note: Option<Bytes>) {
        if !members.contains(self.node.id()) {
            self.rules.reached(Branch::LeaderLeaves);
            return self.transfer(None);
        }
        let at = self.node.log.last().index.next();
        let before = self.node.members();
        for gone in before.all().filter(|member| !members.contains(*member)) {
            self.restart_follower(gone, Progress::default());
            self.node.moves.followers.remove(&gone);
        }
        for new in members.all().filter(|member| !before.contains(*member)) {
            self.restart_follower(new, Progress::probing_at(at));
        }
        let note = note.or_else(|| self.node.group().map(|group| group.note.clone()));
        let note = note.unwrap_or_default();
        self.append_own(Payload::Group(Group { at, members, note }.into()));
        self.replicate_to_all();
    }

    pub(crate) fn restart_follower(&mut self, peer: NodeId, from: Progress) {
        let (progress, round) = self.node.follower_mut(peer);
        (*progress, *round) = (from, 0);
    }
}

/// `move from n2 to n3`.
impl fmt::Display for Regroup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Regroup::Move { from, to } => write!(f, "move from {from} to {to}"),
            Regroup::Allow { .. } => f.write_str("take part in moves"),
            Regroup::Join { .. } => f.write_str("wait for a leader"),
            Regroup::Seed(_) => f.write_str("take a random number"),
            Regroup::NameVotes => f.write_str("name the log in each vote"),
            Regroup::Begun => f.write_str("believe that the cluster has begun"),
            Regroup::Founder => f.write_str("trust the empty disk of a founder"),
            Regroup::Successor => f.write_str("wait for a promotion, because its directory is no founder"),
            Regroup::AskIfDismissed(member) => write!(f, "ask {member} if it is dismissed"),
            Regroup::UncountedHeartbeat => f.write_str("send heartbeats, and not count them"),
            Regroup::Undo => f.write_str("undo the move"),
            Regroup::Note(note) => write!(f, "keep a note of {} bytes", note.len()),
        }
    }
}
