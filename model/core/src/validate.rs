//! Detects messages that no well-behaved peer sends. The caller validates each message before the step, so
//! that untrusted bytes cannot trigger an assertion.

use crate::{Entry, EntryId, Epoch, EpochHistory, Index, Log, Message, Node, NodeId, Payload, Role, Store};
use std::fmt;

/// Why a peer's message is refused. The peer is broken, or belongs to another cluster: close its connection,
/// and tell the operator.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Violation {
    /// The sender is not a member of this partition's group, or names members that no group can have.
    NotAPeer,
    /// The message names an epoch that its sender cannot be in, or an entry of an epoch that has not begun.
    EpochOutOfRange(Epoch),
    /// No log grows to this index.
    IndexOutOfRange(Index),
    /// The entries are not consecutive, or are of a later epoch than their leader.
    NotConsecutive(EntryId),
    /// The epoch has another leader.
    SecondLeader(Epoch),
    /// The message contradicts an entry that is committed here.
    ContradictsCommitted(Index),
    /// A follower answers about an entry that it was never sent.
    NeverSent(Index),
    /// The epoch history of a snapshot is empty or out of order.
    InvalidEpochHistory(EntryId),
    /// A follower confirms a round that has not begun.
    NeverAsked(u64),
}

impl std::error::Error for Violation {}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Violation::NotAPeer => write!(f, "the sender is not a member of this group"),
            Violation::EpochOutOfRange(epoch) => write!(f, "epoch {epoch} is out of range"),
            Violation::IndexOutOfRange(index) => write!(f, "index {index} is out of range"),
            Violation::NotConsecutive(id) => write!(f, "entry {id} does not follow the one before it"),
            Violation::SecondLeader(epoch) => write!(f, "{epoch} has another leader"),
            Violation::ContradictsCommitted(index) => {
                write!(f, "another entry is committed at index {index}")
            }
            Violation::NeverSent(index) => write!(f, "index {index} was never sent"),
            Violation::InvalidEpochHistory(last) => {
                write!(f, "the epoch history of a snapshot up to {last} is invalid")
            }
            Violation::NeverAsked(round) => write!(f, "round {round} has not begun"),
        }
    }
}

impl<L: Log, S: Store> Node<L, S> {
    /// Checks that a well-behaved peer can have sent `message`. Late messages are valid: `step` ignores them.
    pub fn validate(&self, from: NodeId, message: &Message) -> Result<(), Violation> {
        if !self.listens_to(from) {
            return Err(Violation::NotAPeer);
        }
        let epoch = message.epoch();
        let ahead = epoch.0.saturating_sub(self.epoch().0);
        // Before the first election, replicas exchange pre-votes, and the messages of rollback checks.
        let may_be_zero = matches!(
            message,
            Message::PreVote { .. }
                | Message::PreVoted { .. }
                | Message::Restarted { .. }
                | Message::Promised { .. }
        );
        if (epoch == Epoch::ZERO && !may_be_zero) || epoch > Epoch::LIMIT || ahead > Epoch::AHEAD_MAX {
            return Err(Violation::EpochOutOfRange(epoch));
        }
        match message {
            Message::Vote { .. }
            | Message::VoteFor { .. }
            | Message::PreVoted { .. }
            | Message::Restarted { .. } => Ok(()),
            Message::PromisedAmong { members, .. } | Message::Dismissed { members, .. }
                if !members.is_valid() =>
            {
                Err(Violation::NotAPeer)
            }
            Message::Dismissed { members, .. } if members.contains(self.id()) => Err(Violation::NotAPeer),
            Message::Dismissed { at, .. } if at.epoch > epoch => Err(Violation::EpochOutOfRange(at.epoch)),
            Message::Dismissed { at, .. } if at.index == Index::ZERO => {
                Err(Violation::IndexOutOfRange(at.index))
            }
            // This message deletes data, so it must come from the same history as this replica's committed
            // log.
            Message::Dismissed { at, .. } if at.index <= self.commit && !self.holds(*at) => {
                Err(Violation::ContradictsCommitted(at.index))
            }
            Message::Dismissed { at, .. } => check_index_range(at.index),
            Message::Promised { claim, last, .. } | Message::PromisedAmong { claim, last, .. }
                if claim.epoch.max(last.epoch) > epoch =>
            {
                Err(Violation::EpochOutOfRange(claim.epoch.max(last.epoch)))
            }
            Message::Promised { claim, last, .. } | Message::PromisedAmong { claim, last, .. } => {
                check_index_range(claim.durable.index.max(last.index))
            }
            // A candidate has entered a later epoch than that of any of its entries. A pre-vote enters none.
            Message::RequestVote { last, .. } if last.epoch >= epoch => {
                Err(Violation::EpochOutOfRange(last.epoch))
            }
            Message::PreVote { last, .. } if last.epoch > epoch => {
                Err(Violation::EpochOutOfRange(last.epoch))
            }
            Message::RequestVote { last, .. } | Message::PreVote { last, .. } => {
                check_index_range(last.index)
            }
            Message::Append {
                prev,
                commit,
                entries,
                ..
            } => {
                check_index_range(prev.index)?;
                check_index_range(*commit)?;
                let last = check_consecutive_ids(*prev, entries.iter().map(|entry| entry.id))?;
                if last.epoch > epoch {
                    return Err(Violation::NotConsecutive(last));
                }
                let is_wrong = |entry: &Entry| matches!(&entry.payload, Payload::Group(group) if !group.is_valid() || group.at != entry.id.index);
                if entries.iter().any(is_wrong) {
                    return Err(Violation::NotAPeer);
                }
                if epoch < self.epoch() {
                    return Ok(());
                }
                self.validate_leader(from, epoch)?;
                std::iter::once(*prev)
                    .chain(entries.iter().map(|entry| entry.id))
                    .take_while(|id| id.index <= self.commit)
                    .find(|id| !self.holds(*id))
                    .map_or(Ok(()), |id| Err(Violation::ContradictsCommitted(id.index)))
            }
            Message::Snapshot { snapshot, .. } => {
                let last = snapshot.last();
                let has_later_group = snapshot
                    .epoch_history
                    .group()
                    .is_some_and(|group| group.at > last.index);
                if !snapshot.epoch_history.is_valid() || last == EntryId::ZERO || has_later_group {
                    return Err(Violation::InvalidEpochHistory(last));
                }
                check_index_range(last.index)?;
                if last.epoch > epoch {
                    return Err(Violation::EpochOutOfRange(last.epoch));
                }
                if epoch < self.epoch() {
                    return Ok(());
                }
                self.validate_leader(from, epoch)?;
                self.validate_epoch_history(&snapshot.epoch_history)
            }
            Message::Confirm { .. } | Message::TimeoutNow { .. } => self.validate_leader(from, epoch),
            Message::Confirmed { round, .. } => match &self.role {
                Role::Leader(leadership) if epoch == self.epoch() && *round > leadership.reads.round => {
                    Err(Violation::NeverAsked(*round))
                }
                _ => Ok(()),
            },
            Message::Appended { matched: index, .. }
            | Message::Rejected { prev: index, .. }
            | Message::LearnerAppended { reached: index, .. }
            | Message::LearnerRejected { prev: index, .. } => {
                if epoch == self.epoch() && self.leads() && *index > self.log.last().index {
                    return Err(Violation::NeverSent(*index));
                }
                check_index_range(*index)
            }
        }
    }

    /// Checks that a snapshot's history agrees with what is committed here. The entries of an epoch are one
    /// run, so it is enough to compare the last committed index that both have.
    fn validate_epoch_history(&self, epoch_history: &EpochHistory) -> Result<(), Violation> {
        let both = self.commit.min(epoch_history.last().index);
        let own = self.log.epoch_at(both);
        // The snapshot may have dropped this epoch from its history, if this replica was down for very many
        // elections.
        let is_forgotten = own.is_some_and(|own| epoch_history.has_forgotten(EntryId::new(own, both)));
        if is_forgotten || epoch_history.epoch_at(both) == own {
            Ok(())
        } else {
            Err(Violation::ContradictsCommitted(both))
        }
    }

    /// Checks that this replica knows no other leader of `epoch` than `from`.
    fn validate_leader(&self, from: NodeId, epoch: Epoch) -> Result<(), Violation> {
        let has_another = self.leader().is_some_and(|leader| leader != from);
        if epoch == self.epoch() && has_another {
            Err(Violation::SecondLeader(epoch))
        } else {
            Ok(())
        }
    }
}

fn check_index_range(index: Index) -> Result<(), Violation> {
    if index > Index::LIMIT {
        Err(Violation::IndexOutOfRange(index))
    } else {
        Ok(())
    }
}

/// Checks that `ids` follow `prev` without a gap, and that their epochs never decrease. Returns the last id.
fn check_consecutive_ids(prev: EntryId, ids: impl Iterator<Item = EntryId>) -> Result<EntryId, Violation> {
    let mut last = prev;
    for id in ids {
        if id.index != last.index.next() || id.epoch < last.epoch || id.epoch == Epoch::ZERO {
            return Err(Violation::NotConsecutive(id));
        }
        last = id;
    }
    Ok(last)
}
