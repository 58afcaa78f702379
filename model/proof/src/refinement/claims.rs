//! What is known before a step: the facts that the replica, its records and the message that it gets claim.
//!
//! `actions.rs` demands the same of the replica afterwards, and of each message that it sends.

use super::evaluate::Value;
use super::view::{View, has};
use katakv_core::{EntryId, Epoch, EpochHistory, Index, Message, NodeId};

pub(super) struct Claims<'a> {
    pub(super) replica: &'a View,
    message: Option<(NodeId, &'a Message)>,
    /// The log of the message's leader, as far as the message and the replica's own log show it together.
    pub(super) offered: Option<EpochHistory>,
    /// The end of the log after the record that is being synced, and the epoch of that record.
    pub(super) record: Option<(Epoch, EntryId)>,
}

/// The log up to `after`, and then `entries`. `None` if they do not follow each other.
pub(super) fn continued(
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

/// The log that an append or a snapshot offers to a replica with `log`. `None` if that lacks what is before the append.
pub(super) fn offered_by(message: &Message, log: &EpochHistory) -> Option<EpochHistory> {
    match message {
        Message::Append { prev, entries, .. } if has(log, *prev) => {
            continued(log, prev.index, entries.iter().map(|entry| entry.id))
        }
        Message::Snapshot { snapshot, .. } => Some(snapshot.epoch_history.clone()),
        _ => None,
    }
}

impl<'a> Claims<'a> {
    pub(super) fn new(replica: &'a View, message: Option<(NodeId, &'a Message)>) -> Claims<'a> {
        let offered = message.and_then(|(_, message)| offered_by(message, &replica.log));
        Claims {
            replica,
            message,
            offered,
            record: None,
        }
    }

    pub(super) fn has(&self, fact: &str, arguments: &[Value]) -> bool {
        let is_of_record =
            |(epoch, last): (Epoch, EntryId)| fact == "offered" && arguments == [epoch.into(), last.into()];
        self.of_replica(fact, arguments)
            || self.of_message(fact, arguments)
            || self.record.is_some_and(is_of_record)
    }

    fn of_replica(&self, fact: &str, arguments: &[Value]) -> bool {
        use Value::{Entry, Epoch, Node, Round};
        let replica = self.replica;
        let has_up_to = |entry: EntryId, index| has(&replica.log, entry) && entry.index <= index;
        let leadership = replica.leadership.as_ref();
        // Of a peer, if it leads this epoch.
        let of_peer = |node, epoch| {
            leadership
                .filter(|_| epoch == replica.epoch)
                .zip(replica.peers.iter().position(|peer| *peer == node))
        };
        match (fact, arguments) {
            ("voted", &[Node(Some(voter)), Epoch(epoch), Node(Some(candidate))]) => {
                (epoch, candidate) == (replica.epoch, replica.id)
                    && replica.votes.iter().flatten().any(|each| *each == voter)
            }
            ("offered", &[Epoch(epoch), Entry(entry)]) => {
                let known = leadership.map(|_| entry.index).or(replica.held);
                epoch == replica.epoch && known.is_some_and(|index| has_up_to(entry, index))
            }
            ("acknowledged", &[Node(Some(node)), Epoch(epoch), Entry(entry)]) => of_peer(node, epoch)
                .is_some_and(|(kept, peer)| entry != EntryId::ZERO && has_up_to(entry, kept.matched[peer])),
            ("committed", &[Entry(entry)]) => has_up_to(entry, replica.commit),
            ("begun", &[Round(epoch, round)]) => {
                epoch == replica.epoch && leadership.is_some_and(|kept| round <= kept.round)
            }
            ("asked", &[round, Entry(entry)]) => {
                let mut reads = leadership.into_iter().flat_map(|kept| &kept.reads);
                reads.any(|(_, of, index)| replica.round(*of) == round && replica.entry(*index) == entry)
            }
            ("confirmed", &[Node(Some(node)), Round(epoch, round)]) => {
                of_peer(node, epoch).is_some_and(|(kept, peer)| round <= kept.confirmed[peer])
            }
            _ => false,
        }
    }

    fn of_message(&self, fact: &str, arguments: &[Value]) -> bool {
        use Value::{Entry, Epoch, Node, Round};
        let Some((from, message)) = self.message else {
            return false;
        };
        let (sender, epoch) = (Node(Some(from)), message.epoch());
        let is_offered = |entry| self.offered.as_ref().is_some_and(|log| has(log, entry));
        match (fact, arguments, message) {
            ("requested", _, Message::RequestVote { last, .. }) => {
                arguments == [sender, Epoch(epoch), Entry(*last)]
            }
            ("voted", _, Message::Vote { .. } | Message::VoteFor { .. }) => {
                arguments == [sender, Epoch(epoch), self.replica.id.into()]
            }
            ("offered", &[Epoch(of), Entry(entry)], _) => of == epoch && is_offered(entry),
            ("acknowledged", &[node, Epoch(of), Entry(entry)], Message::Appended { matched, .. }) => {
                (node, of) == (sender, epoch)
                    && entry.index <= *matched
                    && self.of_replica("offered", &arguments[1..])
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
