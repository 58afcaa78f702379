//! The abstract state of a replica, in the terms of the proved protocol.

use super::evaluate::Value;
use super::groups::Group;
use katakv_core::{
    AckLevel, Entry, EntryId, Epoch, EpochHistory, HardState, Index, Input, Log, MemLog, Members, Membership,
    Message, Node, NodeId, Payload, Record, Recovery, RequestId, Role, Store,
};

/// The cause of a replica's step.
#[derive(Clone, Copy, Debug)]
pub struct Cause<'a> {
    /// The replica's input. `None` means that it crashes and restarts.
    pub input: Option<&'a Input>,
    /// The records that reach the replica's disk before the input or the crash.
    pub synced: &'a [Record],
}

/// What the check needs of a replica and its disk.
#[derive(Clone, Debug)]
pub struct View {
    pub(super) id: NodeId,
    pub(super) epoch: Epoch,
    pub(super) vote: Option<NodeId>,
    pub(super) membership: Membership,
    pub(super) was_never_rebuilt: bool,
    /// The group in force.
    pub(super) group: Group,
    /// A learner's uncommitted promotion entries, each with its rebuild id. Empty for a voter.
    pub(super) promotions: Vec<(EntryId, u64)>,
    pub(super) log: EpochHistory,
    pub(super) has_forgotten: bool,
    pub(super) commit: Index,
    pub(super) applied: EntryId,
    /// The nodes that have voted for the replica. `None` unless it is a candidate.
    pub(super) votes: Option<Vec<NodeId>>,
    pub(super) leadership: Option<Leadership>,
    /// The votes that wait for a sync: each one's candidate, and the end of the log that it names, if any.
    pub(super) favours: Vec<(NodeId, Option<EntryId>)>,
    /// The highest acknowledgement that waits for a sync.
    pub(super) held: Option<Index>,
    pub(super) disk: HardState,
    pub(super) disk_log: EpochHistory,
    /// The promotion entries on the replica's disk. Empty unless the disk has another membership than the
    /// memory.
    pub(super) disk_promotions: Vec<(EntryId, u64)>,
    /// Whether the replica would restart as a voter although its disk says learner, because its store has
    /// applied the promotion.
    pub(super) is_promoted_by_store: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Leadership {
    /// Each follower, its matched index, and the last round that it has confirmed.
    pub(super) followers: Vec<(NodeId, Index, u64)>,
    pub(super) round: u64,
    /// The linearizable reads that wait, with their round and their read index.
    pub(super) reads: Vec<(RequestId, u64, Index)>,
    /// The pending writes at level `leader`, which wait for no other disk.
    pub(super) at_level_leader: Vec<RequestId>,
}

/// The id of the entry at `index`, or of the last entry if the log has none at `index`.
pub(super) fn entry_at(log: &EpochHistory, index: Index) -> EntryId {
    log.epoch_at(index)
        .map_or(log.last(), |epoch| EntryId::new(epoch, index))
}

pub(super) fn log_contains(log: &EpochHistory, entry: EntryId) -> bool {
    log.epoch_at(entry.index) == Some(entry.epoch)
}

/// The promotions among `entries`, each with its rebuild id.
pub(super) fn promotions(entries: &[Entry]) -> impl Iterator<Item = (EntryId, u64)> {
    entries.iter().filter_map(|entry| match entry.payload {
        Payload::Promote { rebuild_id } => Some((entry.id, rebuild_id)),
        _ => None,
    })
}

/// If the message is a vote, returns its candidate, and the end of the log that it names, if any.
pub(super) fn vote((to, message): (NodeId, &Message)) -> Option<(NodeId, Option<EntryId>)> {
    match message {
        Message::Vote { .. } => Some((to, None)),
        Message::VoteFor { last, .. } => Some((to, Some(*last))),
        _ => None,
    }
}

/// The group in force. Only a candidate's log is searched for it, because a search at every step would take
/// too long. A leader claims its group, and each of its steps must justify that claim.
fn group<S>(node: &Node<MemLog, S>, log: &EpochHistory) -> Group {
    let of = |group: &katakv_core::Group| Group {
        entry: entry_at(log, group.at),
        members: group.members,
    };
    // Ignore a group beyond the end of the log. The empty log of a removed replica has such a group.
    let found = match node.role() {
        Role::Candidate { .. } => node.log().all().iter().rev().find_map(Group::of).or_else(|| {
            let base = node.log().epoch_history(node.log().compacted().index);
            base.group()
                .filter(|group| group.at <= base.last().index)
                .map(|group| of(group))
        }),
        _ => node.group().filter(|group| group.at <= log.last().index).map(of),
    };
    let [first, second] = node.config().peers;
    found.unwrap_or_else(|| Group {
        entry: EntryId::ZERO,
        members: Members::new([node.id(), first, second]),
    })
}

impl View {
    /// The view of a replica whose synced records are `disk`.
    pub fn of<S: Store>(node: &Node<MemLog, S>, disk: &Recovery<MemLog>) -> View {
        let whole = |log: &MemLog| log.epoch_history(log.last().index).with_group(None);
        let (on_disk, disk_log) = disk.state();
        let mut votes = None;
        let mut leadership = None;
        let mut held = None;
        match node.role() {
            Role::Candidate { votes: given } => votes = Some(given.clone()),
            Role::Leader(kept) => {
                let reads = kept.reads.waiting.iter();
                let writes = kept.pending.iter();
                let at_level_leader = writes.filter(|write| write.level == AckLevel::Leader);
                let followers = node.followers();
                leadership = Some(Leadership {
                    followers: followers
                        .map(|(peer, it)| (peer, it.matched, it.confirmed_round))
                        .collect(),
                    round: kept.reads.round,
                    reads: reads.map(|read| (read.request, read.round, read.index)).collect(),
                    at_level_leader: at_level_leader.map(|write| write.request).collect(),
                });
            }
            Role::Follower { .. } | Role::PreCandidate { .. } => {}
        }
        for (_, message) in node.held_messages() {
            if let Message::Appended { matched, .. } = message {
                held = held.max(Some(*matched));
            }
        }
        let log = whole(node.log());
        let membership = node.membership();
        let entries = node.log().all();
        let awaited = match membership.is_voter() {
            true => &[],
            false => &entries[entries.partition_point(|entry| entry.id.index <= node.commit())..],
        };
        let disk_promotions = match on_disk.membership == membership {
            true => Vec::new(),
            false => promotions(disk_log.all()).collect(),
        };
        let is_applied = |&(entry, rebuild_id): &(EntryId, u64)| {
            on_disk.membership == Membership::Learner { rebuild_id } && entry.index <= node.applied().index
        };
        View {
            id: node.id(),
            epoch: node.epoch(),
            vote: node.hard().vote,
            membership,
            was_never_rebuilt: membership == Membership::Original,
            group: group(node, &log),
            promotions: promotions(awaited).collect(),
            log,
            has_forgotten: node.log().has_forgotten(EntryId::ZERO),
            commit: node.commit(),
            applied: node.applied(),
            votes,
            leadership,
            favours: node.held_messages().filter_map(vote).collect(),
            held,
            is_promoted_by_store: node.config().limits.recall_attempts == 0
                && disk_promotions.iter().any(is_applied),
            disk_promotions,
            disk: on_disk,
            disk_log: whole(disk_log),
        }
    }

    /// The view of a joining replica that has never held the partition before. It looks like a rebuilt
    /// replica, so only an observer can tell.
    pub fn never_rebuilt(self) -> View {
        View {
            was_never_rebuilt: true,
            ..self
        }
    }

    pub(super) fn entry(&self, index: Index) -> EntryId {
        entry_at(&self.log, index)
    }

    /// The round with this number in the replica's epoch. Round 0 stands for `never`.
    pub(super) fn round(&self, number: u64) -> Value {
        Value::Round(if number == 0 { Epoch::ZERO } else { self.epoch }, number)
    }

    /// The value of the field `name`, which the protocol writes as `a.NAME`.
    pub(super) fn own(&self, name: &str) -> Value {
        let leadership = self.leadership.as_ref();
        match name {
            "epoch" => self.epoch.into(),
            "log" => self.log.last().into(),
            "campaigns" => Value::Bool(self.votes.is_some()),
            "leads" => Value::Bool(leadership.is_some()),
            "favours" => Value::Node(self.favours.last().map(|(candidate, _)| *candidate)),
            "learns" => Value::Bool(!self.membership.is_voter()),
            "known" => self
                .votes
                .as_ref()
                .map_or(EntryId::ZERO, |_| self.entry(self.commit))
                .into(),
            "commit" => {
                let commit = leadership.map(|_| self.entry(self.commit));
                commit
                    .filter(|commit| commit.epoch == self.epoch)
                    .unwrap_or_default()
                    .into()
            }
            "round" => self.round(leadership.map_or(0, |leadership| leadership.round)),
            "disk_epoch" => self.disk.epoch.into(),
            "disk_learns" => Value::Bool(!self.disk.membership.is_voter()),
            "disk_vote" => Value::Node(self.disk.vote),
            "disk_log" => self.disk_log.last().into(),
            _ => unreachable!("a replica has no {name}"),
        }
    }
}
