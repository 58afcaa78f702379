//! The history: what clients were answered, what only an observer of the whole cluster can know, and how much
//! of the scope's budgets is spent. Properties and budgets use it; replicas do not.

use crate::world::client_history::ClientHistory;
use crate::world::digest::{Digest, digest};
use crate::world::losses::Loss;
use crate::world::nodes::{JOINING, MEMBERS};
use crate::world::scope::Scope;
use katakv_core::{AckLevel, Elected, Entry, EntryId, Epoch, Index, Log, MemLog, NodeId, Outcome, RequestId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::hash::{Hash, Hasher};

/// The condition of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Expects {
    /// The write has no condition.
    Anything,
    /// The key does not exist.
    Absent,
    /// The key has the version that this entry wrote.
    Version(EntryId),
}

/// A write that was acknowledged. The properties state their guarantees about these writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ack {
    /// The number of the write. Every write has a value of its own.
    pub write: u8,
    /// The id of the write's entry, which is also the token of the writer's session.
    pub at: EntryId,
    /// The level at which the write was acknowledged.
    pub level: AckLevel,
    /// The replica that acknowledged the write.
    pub node: NodeId,
    /// Whether that replica has since lost its disk, had its disk rolled back, or left its group.
    pub is_disk_lost: bool,
}

/// The history of a run, as far as properties and budgets need it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct History {
    /// Every acknowledged write, in the order of the writes.
    pub acks: Vec<Ack>,
    /// The level of each write. Its length is the number of writes so far.
    pub levels: Vec<AckLevel>,
    /// Which of the writes were transactions, in order.
    pub transactions: Vec<u8>,
    /// The leader's clock when it appended each write, in milliseconds. Only kept in scopes with a TTL. With
    /// retries, several leaders may append one write, so each epoch has its own range of indexes.
    pub accepted_at_ms: Vec<u64>,
    /// The outcomes that were reported to clients, by entry, except the [`Outcome::Done`] of a put or a delete.
    pub outcomes: BTreeSet<(EntryId, Outcome)>,
    /// The entries that a compaction or a snapshot has dropped from some log, from index 1. Properties use
    /// them to reconstruct the whole log.
    pub dropped: Vec<Entry>,
    /// Every election result that a leader has published, in order. Only kept where there is a router.
    pub published: Vec<Elected>,
    /// Operations and replies in real time, in scopes with linearizable reads.
    pub client_history: Option<ClientHistory>,
    /// What is known of idempotent writes, in scopes that have them.
    pub idempotent_writes: IdempotentWrites,

    /// Crashes so far.
    pub crashes: u8,
    /// Heartbeat timeouts so far.
    pub heartbeats: u8,
    /// Election timeouts so far at which a replica asks for pre-votes first.
    pub pre_votes: u8,
    /// Compactions so far.
    pub compactions: u8,
    /// Leadership transfers so far.
    pub transfers: u8,
    /// Lost disks so far. This count is also the rebuild id of the replica that was rebuilt last.
    pub losses: u8,
    /// How often a replica's clock has advanced.
    pub ticks: u8,
    /// How often a leader was given the time while keys were due.
    pub expiries: u8,
    /// Moves that have begun.
    pub moves: u8,
    /// Moves that were undone.
    pub undos: u8,
    /// How often the router has forgotten everything.
    pub router_resets: u8,
    /// Whether the router was reset between the client's acknowledged write and its first read.
    pub reset_within_session: bool,

    /// Which of the first sixteen step properties were violated, as bits. Correct rules violate none.
    pub broken: u16,
    /// The replicas that have had a reason to suspect that nobody leads, as bits by id. Only kept with
    /// `Limits::pre_vote`.
    pub suspecting: u8,
    /// The replicas that have ever lost their disk, as bits by id.
    pub lost: u8,
    /// The replicas that have lost their disk and have not yet committed their promotion entry, as bits by
    /// id. The history tracks this so that properties need not trust the replicas.
    pub rebuilding: u8,
    /// The replicas whose disk has gone back to an earlier state, as bits by id.
    pub went_back: u8,
}

/// Clients and their idempotent writes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct IdempotentWrites {
    /// Registrations so far.
    pub registrations: u8,
    /// The id of the first client that has registered. This client sends all the writes.
    pub client: Option<EntryId>,
    /// The condition of each write.
    pub expects: Vec<Expects>,
    /// The writes whose result a leader has sent, as bits. The client need not have received it.
    pub answered: u8,
    /// Retries so far.
    pub retries: u8,
}

impl IdempotentWrites {
    /// The highest `done` that the client may send: it can know the results of all writes up to this number.
    pub(crate) fn done_max(&self) -> u8 {
        self.answered.trailing_ones() as u8
    }
}

fn contains(set: u8, node: NodeId) -> bool {
    set >> node.0 & 1 == 1
}

impl History {
    /// The index in `accepted_at_ms` at which the times of the leader of `epoch` begin.
    pub(crate) fn first_accept_time_index(scope: &Scope, epoch: Epoch) -> usize {
        match scope.retries {
            0 => 0,
            _ => usize::from(scope.writes + scope.transactions) * epoch.0.saturating_sub(1) as usize,
        }
    }

    /// The number of writes so far, not counting transactions.
    pub(crate) fn writes(&self) -> usize {
        self.levels.len() - self.transactions.len()
    }

    /// Whether `node` has had a reason to suspect that nobody leads.
    pub(crate) fn has_suspected_leader(&self, node: NodeId) -> bool {
        contains(self.suspecting, node)
    }

    /// Whether `node` has ever lost its disk.
    pub(crate) fn has_lost_disk(&self, node: NodeId) -> bool {
        contains(self.lost, node)
    }

    /// Whether `node` has lost its disk and has not become a voter again yet.
    pub(crate) fn is_rebuilding(&self, node: NodeId) -> bool {
        contains(self.rebuilding, node)
    }

    /// Whether the disk of `node` has gone back to an earlier state.
    pub(crate) fn has_gone_back(&self, node: NodeId) -> bool {
        contains(self.went_back, node)
    }

    pub(crate) fn lose_disk(&mut self, node: NodeId, loss: Loss) {
        self.losses += 1;
        self.lost |= 1 << node.0;
        for ack in self.acks.iter_mut().filter(|ack| ack.node == node) {
            ack.is_disk_lost = true;
        }
        if loss == Loss::ALL_RECORDS {
            // The record of an unfinished rebuild is lost, too.
            self.rebuilding &= !(1 << node.0);
        }
        match loss {
            Loss::Latest(_) => self.went_back |= 1 << node.0,
            Loss::Disk | Loss::Record => self.rebuilding |= 1 << node.0,
        }
    }

    /// Keeps the entries of `log` up to `to`, which a compaction or a snapshot replaces.
    pub(crate) fn keep_dropped_entries(&mut self, log: &MemLog, to: Index) {
        let known = self.dropped.len();
        let more = (to.0 as usize).saturating_sub(known);
        self.dropped
            .extend(log.entries_after(Index(known as u64), more, usize::MAX));
    }

    /// Records that `node` has acknowledged the write of `request`. A request's id is the number of its
    /// write.
    pub(crate) fn acknowledge(&mut self, request: RequestId, at: EntryId, node: NodeId) {
        let write = request.0 as u8;
        let level = self.levels[usize::from(write)];
        let ack = Ack {
            write,
            at,
            level,
            node,
            is_disk_lost: false,
        };
        // A retry is acknowledged again, by the same leader or another.
        if !self.acks.contains(&ack) {
            let place = self.acks.partition_point(|other| other.write <= write);
            self.acks.insert(place, ack);
        }
    }

    /// The counters of most budgets, packed into one word. No cached property reads them.
    pub fn spent(&self) -> u64 {
        u64::from_le_bytes([
            self.crashes,
            self.heartbeats,
            self.pre_votes,
            self.compactions,
            self.transfers,
            self.losses,
            self.ticks,
            self.expiries,
        ])
    }

    /// The digest of the parts of the history that do not depend on replica ids.
    pub(crate) fn digest_without_names(&self) -> u64 {
        let mut hasher = Digest::default();
        for ack in &self.acks {
            (ack.write, ack.level, ack.is_disk_lost, ack.at).hash(&mut hasher);
        }
        (&self.levels, &self.transactions, &self.outcomes, &self.dropped).hash(&mut hasher);
        if self.idempotent_writes.registrations > 0 {
            self.idempotent_writes.hash(&mut hasher);
        }
        if self.ticks > 0 {
            self.accepted_at_ms.hash(&mut hasher);
        }
        self.client_history.hash(&mut hasher);
        hasher.finish()
    }

    /// The digest of the parts that `spent` and `digest_without_names` leave out, with the replicas renamed.
    pub(crate) fn digest_renamed(&self, name: impl Fn(NodeId) -> NodeId) -> u64 {
        let [low, high] = self.broken.to_le_bytes();
        let mut hasher = Digest::default();
        // Rename all four sets at once, because a search runs this for each state that it generates.
        let sets = u32::from_le_bytes([self.suspecting, self.lost, self.rebuilding, self.went_back]);
        let renamed = MEMBERS.map(|member| (sets >> member.0 & 0x0101_0101) << name(member).0);
        let rest = u32::from_le_bytes([self.router_resets, self.reset_within_session.into(), low, high]);
        hasher.write_u64(u64::from(renamed.iter().sum::<u32>()) << 32 | u64::from(rest));
        // The renamed sets lack the joining nodes, so hash their bits separately.
        let of_moves = (self.moves, self.undos, sets >> JOINING.0 & 0x0707_0707);
        if of_moves != (0, 0, 0) {
            of_moves.hash(&mut hasher);
        }
        for ack in &self.acks {
            name(ack.node).hash(&mut hasher);
        }
        if !self.published.is_empty() {
            // Sum the digests, because two results of one epoch have no order.
            let results = self.published.iter();
            let results = results.map(|result| digest(&(result.epoch, name(result.leader))));
            hasher.write_u64(results.fold(0, u64::wrapping_add));
        }
        hasher.finish()
    }
}

impl Hash for History {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.spent());
        state.write_u64(self.digest_without_names());
        state.write_u64(self.digest_renamed(|node| node));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::HashSet;

    /// A search visits only one of two states with the same digest. So whatever a property reads belongs to it.
    #[test]
    fn what_only_properties_read_is_in_the_digest() {
        let edits: [fn(&mut History); 7] = [
            |_| {},
            |history| history.broken = 1 << 13,
            |history| history.suspecting = 1,
            |history| history.lost = 1,
            |history| history.rebuilding = 1,
            |history| history.went_back = 1,
            |history| history.reset_within_session = true,
        ];
        let digests = edits.map(|edit| {
            let mut history = History::default();
            edit(&mut history);
            digest(&history)
        });
        assert_eq!(HashSet::from(digests).len(), edits.len());
    }
}
