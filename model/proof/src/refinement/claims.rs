//! The facts that are known before a step: those that the replica, its records and the received message
//! claim.
//!
//! `actions.rs` checks that these facts are justified for the replica after the step, and for each message
//! that it sends.

use super::evaluate::Value;
use super::view::{View, log_contains};
use katakv_core::{EntryId, Epoch, EpochHistory, Index, Message, NodeId};

pub(super) struct Claims<'a> {
    pub(super) replica: &'a View,
    message: Option<(NodeId, &'a Message)>,
    /// The log of the message's leader, as far as the message and the replica's own log show it together.
    pub(super) offered: Option<EpochHistory>,
    pub(super) record: Option<SyncedClaim>,
    /// An entry that has the replica's rebuild id.
    pub(super) promotion: Option<EntryId>,
}

/// What the record that is being synced claims. Each variant has the record's epoch.
#[derive(Clone, Copy)]
pub(super) enum SyncedClaim {
    /// The leader of the epoch has offered the log that ends with this entry.
    Log(Epoch, EntryId),
    /// This promotion entry is settled in the epoch. If the record has a new vote, that vote is for the
    /// epoch's leader.
    Promotion(Epoch, EntryId, Option<NodeId>),
}

/// `log` up to `after`, followed by `entries`. `None` if an entry skips an index, or goes back to an earlier
/// epoch.
pub(super) fn extended_log(
    log: &EpochHistory,
    after: Index,
    entries: impl Iterator<Item = EntryId>,
) -> Option<EpochHistory> {
    let mut log = log.up_to(after);
    for entry in entries {
        let follows = entry.index == log.last().index.next() && entry.epoch >= log.last().epoch;
        follows.then(|| log.append(entry))?;
    }
    Some(log)
}

/// The log that an append or a snapshot offers to a replica with `log`. `None` for other messages, and if
/// `log` lacks the append's `prev`.
pub(super) fn offered_log(message: &Message, log: &EpochHistory) -> Option<EpochHistory> {
    match message {
        Message::Append { prev, entries, .. } if log_contains(log, *prev) => {
            extended_log(log, prev.index, entries.iter().map(|entry| entry.id))
        }
        Message::Snapshot { snapshot, .. } => Some(snapshot.epoch_history.clone().with_group(None)),
        _ => None,
    }
}

impl<'a> Claims<'a> {
    pub(super) fn new(replica: &'a View, message: Option<(NodeId, &'a Message)>) -> Claims<'a> {
        let offered = message.and_then(|(_, message)| offered_log(message, &replica.log));
        Claims {
            replica,
            message,
            offered,
            record: None,
            promotion: None,
        }
    }

    pub(super) fn has(&self, fact: &str, arguments: &[Value]) -> bool {
        self.is_claimed_by_replica(fact, arguments)
            || self.is_claimed_by_message(fact, arguments)
            || self.is_claimed_by_record(fact, arguments)
    }

    fn is_claimed_by_record(&self, fact: &str, arguments: &[Value]) -> bool {
        match (fact, self.record) {
            ("offered", Some(SyncedClaim::Log(epoch, entry)))
            | ("settled", Some(SyncedClaim::Promotion(epoch, entry, _))) => {
                arguments == [epoch.into(), entry.into()]
            }
            ("led", Some(SyncedClaim::Promotion(epoch, _, Some(leader)))) => {
                arguments == [epoch.into(), leader.into()]
            }
            _ => false,
        }
    }

    fn is_claimed_by_replica(&self, fact: &str, arguments: &[Value]) -> bool {
        use Value::{Entry, Epoch, Node, Round};
        let replica = self.replica;
        let has_up_to = |entry: EntryId, index| log_contains(&replica.log, entry) && entry.index <= index;
        let leadership = replica.leadership.as_ref();
        let leads = |epoch| leadership.filter(|_| epoch == replica.epoch);
        let of_peer = |node, epoch| leads(epoch)?.followers.iter().find(|(peer, ..)| *peer == node);
        match (fact, arguments) {
            ("fresh", &[Node(Some(node)), Entry(entry)]) => {
                node == replica.id && self.promotion == Some(entry)
            }
            ("favoured", &[Node(Some(node)), Entry(log)]) => {
                node == replica.id && replica.favours.iter().any(|(_, named)| *named == Some(log))
            }
            ("led", &[Epoch(epoch), Node(Some(node))]) => node == replica.id && leads(epoch).is_some(),
            ("settled", &[Epoch(epoch), Entry(entry)]) => {
                leads(epoch).is_some() && has_up_to(entry, replica.commit)
            }
            ("voted", &[Node(Some(voter)), Epoch(epoch), Node(Some(candidate)), Entry(log)]) => {
                (epoch, candidate, log) == (replica.epoch, replica.id, replica.log.last())
                    && replica.votes.iter().flatten().any(|each| *each == voter)
            }
            ("offered", &[Epoch(epoch), Entry(entry)]) => {
                let known = leadership.map(|_| entry.index).or(replica.held);
                epoch == replica.epoch && known.is_some_and(|index| has_up_to(entry, index))
            }
            ("acknowledged", &[Node(Some(node)), Epoch(epoch), Entry(entry)]) => of_peer(node, epoch)
                .is_some_and(|(_, matched, _)| entry != EntryId::ZERO && has_up_to(entry, *matched)),
            ("committed", &[Entry(entry)]) => has_up_to(entry, replica.commit),
            ("begun", &[Round(epoch, round)]) => {
                epoch == replica.epoch && leadership.is_some_and(|kept| round <= kept.round)
            }
            ("asked", &[round, Entry(entry)]) => {
                let mut reads = leadership.into_iter().flat_map(|kept| &kept.reads);
                reads.any(|(_, of, index)| replica.round(*of) == round && replica.entry(*index) == entry)
            }
            ("confirmed", &[Node(Some(node)), Round(epoch, round)]) => {
                of_peer(node, epoch).is_some_and(|(.., confirmed)| round <= *confirmed)
            }
            _ => false,
        }
    }

    fn is_claimed_by_message(&self, fact: &str, arguments: &[Value]) -> bool {
        use Value::{Entry, Epoch, Node, Round};
        let Some((from, message)) = self.message else {
            return false;
        };
        let sender = Node(Some(from));
        let epoch = message.epoch();
        let is_offered = |entry| self.offered.as_ref().is_some_and(|log| log_contains(log, entry));
        match (fact, arguments, message) {
            ("requested", _, Message::RequestVote { last, .. }) => {
                arguments == [sender, Epoch(epoch), Entry(*last)]
            }
            ("voted", _, Message::VoteFor { last, .. }) => {
                arguments == [sender, Epoch(epoch), self.replica.id.into(), Entry(*last)]
            }
            // A `Vote` names no log. By a promise of the protocol, it is for the candidate's current log, if
            // the candidate was never rebuilt. `outside.rs` handles the other case.
            ("voted", _, Message::Vote { .. }) => {
                self.replica.votes.is_some()
                    && epoch == self.replica.epoch
                    && arguments
                        == [
                            sender,
                            Epoch(epoch),
                            self.replica.id.into(),
                            self.replica.log.last().into(),
                        ]
            }
            ("led", _, Message::Append { .. } | Message::Snapshot { .. }) => {
                arguments == [Epoch(epoch), sender]
            }
            ("settled", &[Epoch(of), entry], _) => {
                of == epoch && self.is_claimed_by_message("committed", &[entry])
            }
            ("offered", &[Epoch(of), Entry(entry)], _) => of == epoch && is_offered(entry),
            ("acknowledged", &[node, Epoch(of), Entry(entry)], Message::Appended { matched, .. }) => {
                (node, of) == (sender, epoch)
                    && entry.index <= *matched
                    && self.is_claimed_by_replica("offered", &arguments[1..])
            }
            ("committed", &[Entry(entry)], Message::Append { commit, .. }) => {
                is_offered(entry) && entry.index <= *commit
            }
            ("committed", &[Entry(entry)], Message::Snapshot { .. }) => is_offered(entry),
            ("begun", &[Round(of, number)], Message::Confirm { round, .. }) => {
                of == epoch && number <= *round
            }
            ("confirmed", &[node, Round(of, number)], Message::Confirmed { round, .. }) => {
                (node, of) == (sender, epoch) && number <= *round
            }
            _ => false,
        }
    }
}
