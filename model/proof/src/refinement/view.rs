//! A replica, as the protocol has it.

use super::evaluate::Value;
use katakv_core::{
    AckLevel, EntryId, Epoch, EpochHistory, Index, Input, Log, MemLog, Message, Node, NodeId, REPLICAS,
    Record, Recovery, RequestId, Role, Store,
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
    pub(super) peers: [NodeId; REPLICAS - 1],
    pub(super) epoch: Epoch,
    pub(super) log: EpochHistory,
    pub(super) has_forgotten: bool,
    pub(super) commit: Index,
    pub(super) applied: EntryId,
    /// Who has voted for it, if it campaigns.
    pub(super) votes: Option<Vec<NodeId>>,
    pub(super) leadership: Option<Leadership>,
    /// To whom a vote is held.
    pub(super) favours: Option<NodeId>,
    /// The highest acknowledgement that is held.
    pub(super) held: Option<Index>,
    pub(super) disk_epoch: Epoch,
    pub(super) disk_vote: Option<NodeId>,
    pub(super) disk_log: EpochHistory,
}

#[derive(Clone, Debug)]
pub(super) struct Leadership {
    pub(super) matched: [Index; REPLICAS - 1],
    pub(super) round: u64,
    pub(super) confirmed: [u64; REPLICAS - 1],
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

impl View {
    /// Of a replica whose synced records are `disk`.
    pub fn of<S: Store>(node: &Node<MemLog, S>, disk: &Recovery<MemLog>) -> View {
        let whole = |log: &MemLog| log.epoch_history(log.last().index);
        let (on_disk, disk_log) = disk.state();
        let (mut votes, mut leadership, mut favours, mut held) = (None, None, None, None);
        match node.role() {
            Role::Candidate { votes: given } => votes = Some(given.clone()),
            Role::Leader(kept) => {
                let (reads, writes) = (kept.reads.waiting.iter(), kept.pending.iter());
                let at_level_leader = writes.filter(|write| write.level == AckLevel::Leader);
                leadership = Some(Leadership {
                    matched: kept.progress.each_ref().map(|progress| progress.matched),
                    round: kept.reads.round,
                    confirmed: kept.reads.confirmed_rounds,
                    reads: reads.map(|read| (read.request, read.round, read.index)).collect(),
                    at_level_leader: at_level_leader.map(|write| write.request).collect(),
                });
            }
            Role::Follower { .. } | Role::PreCandidate { .. } => {}
        }
        for (to, message) in node.held_messages() {
            match message {
                Message::Vote { .. } | Message::VoteFor { .. } => favours = Some(to),
                Message::Appended { matched, .. } => held = held.max(Some(*matched)),
                _ => {}
            }
        }
        View {
            id: node.id(),
            peers: node.config().peers,
            epoch: node.epoch(),
            log: whole(node.log()),
            has_forgotten: node.log().has_forgotten(EntryId::ZERO),
            commit: node.commit(),
            applied: node.applied(),
            votes,
            leadership,
            favours,
            held,
            disk_epoch: on_disk.epoch,
            disk_vote: on_disk.vote,
            disk_log: whole(disk_log),
        }
    }

    pub(super) fn members(&self) -> [NodeId; REPLICAS] {
        [self.id, self.peers[0], self.peers[1]]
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
            "favours" => Value::Node(self.favours),
            "commit" => {
                let commit = leadership.map(|_| self.entry(self.commit));
                commit
                    .filter(|commit| commit.epoch == self.epoch)
                    .unwrap_or_default()
                    .into()
            }
            "round" => self.round(leadership.map_or(0, |leadership| leadership.round)),
            "disk_epoch" => self.disk_epoch.into(),
            "disk_vote" => Value::Node(self.disk_vote),
            "disk_log" => self.disk_log.last().into(),
            _ => unreachable!("a replica has no {name}"),
        }
    }
}
