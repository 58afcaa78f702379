//! A replica, as the protocol has it.

use super::evaluate::Value;
use super::groups::Group;
use katakv_core::{
    AckLevel, Entry, EntryId, Epoch, EpochHistory, HardState, Index, Input, Log, MemLog, Members, Membership,
    Message, Node, NodeId, Payload, Record, Recovery, RequestId, Role, Store,
};

/// What happens to a replica.
#[derive(Clone, Copy, Debug)]
pub struct Cause<'a> {
    /// What it gets. Without an input it crashes and restarts.
    pub input: Option<&'a Input>,
    /// The records that reach its disk before that.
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
    /// Of a learner: the entries after its commit that are promotions, each with its rebuild id.
    pub(super) promotions: Vec<(EntryId, u64)>,
    pub(super) log: EpochHistory,
    pub(super) has_forgotten: bool,
    pub(super) commit: Index,
    pub(super) applied: EntryId,
    /// Who has voted for it, if it campaigns.
    pub(super) votes: Option<Vec<NodeId>>,
    pub(super) leadership: Option<Leadership>,
    /// The votes that are held: for whom, and for which log if they name one.
    pub(super) favours: Vec<(NodeId, Option<EntryId>)>,
    /// The highest acknowledgement that is held.
    pub(super) held: Option<Index>,
    pub(super) disk: HardState,
    pub(super) disk_log: EpochHistory,
    /// The promotions on its disk, while the disk has another membership than the memory.
    pub(super) disk_promotions: Vec<(EntryId, u64)>,
    /// Its disk is that of a learner, and yet it would restart as a voter.
    pub(super) is_promoted_by_store: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Leadership {
    /// Each follower, how far it has the log, and the last round that it has confirmed.
    pub(super) followers: Vec<(NodeId, Index, u64)>,
    pub(super) round: u64,
    /// The linearizable reads that wait, with their round and their read index.
    pub(super) reads: Vec<(RequestId, u64, Index)>,
    /// The writes that wait for no other disk.
    pub(super) at_level_leader: Vec<RequestId>,
}

/// The entry at `index`, or the last one.
pub(super) fn entry_at(log: &EpochHistory, index: Index) -> EntryId {
    log.epoch_at(index)
        .map_or(log.last(), |epoch| EntryId::new(epoch, index))
}

pub(super) fn has(log: &EpochHistory, entry: EntryId) -> bool {
    log.epoch_at(entry.index) == Some(entry.epoch)
}

/// The promotions among them, each with its rebuild id.
pub(super) fn promotions(entries: &[Entry]) -> impl Iterator<Item = (EntryId, u64)> {
    entries.iter().filter_map(|entry| match entry.payload {
        Payload::Promote { rebuild_id } => Some((entry.id, rebuild_id)),
        _ => None,
    })
}

/// If the message is a vote: for whom, and for which log if it names one.
pub(super) fn vote((to, message): (NodeId, &Message)) -> Option<(NodeId, Option<EntryId>)> {
    match message {
        Message::Vote { .. } => Some((to, None)),
        Message::VoteFor { last, .. } => Some((to, Some(*last))),
        _ => None,
    }
}

/// The group in force. To search a log at each step would take too long, so only that of a candidate is searched. A leader
/// claims its group, and each of its steps has to justify that.
fn group<S>(node: &Node<MemLog, S>, log: &EpochHistory) -> Group {
    let of = |group: &katakv_core::Group| Group {
        entry: entry_at(log, group.at),
        members: group.members,
    };
    // The empty log of a removed replica begins with a group that is none of its entries.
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
    /// Of a replica whose synced records are `disk`.
    pub fn of<S: Store>(node: &Node<MemLog, S>, disk: &Recovery<MemLog>) -> View {
        let whole = |log: &MemLog| log.epoch_history(log.last().index).with_group(None);
        let (on_disk, disk_log) = disk.state();
        let (mut votes, mut leadership, mut held) = (None, None, None);
        match node.role() {
            Role::Candidate { votes: given } => votes = Some(given.clone()),
            Role::Leader(kept) => {
                let (reads, writes) = (kept.reads.waiting.iter(), kept.pending.iter());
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
        let (log, membership, entries) = (whole(node.log()), node.membership(), node.log().all());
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

    /// A round of its epoch.
    pub(super) fn round(&self, number: u64) -> Value {
        Value::Round(if number == 0 { Epoch::ZERO } else { self.epoch }, number)
    }

    /// What the protocol calls `a.NAME`.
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
