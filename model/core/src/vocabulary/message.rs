//! The messages between the replicas of one partition.

use crate::{Entries, EntryId, Epoch, Index, Members, PeerClaim, Snapshot};
use std::fmt;

/// A message between two replicas of a partition. A receiver in a later epoch ignores it, with the exceptions
/// of [`Message::is_stale`]. The sender learns of that epoch from the epoch's leader.
///
/// # Adding a message
///
/// 1. Add the variant here, with a field `epoch`. Add it to `epoch`, and to `Display`, because traces name a
///    message by its text. Add it to `stored/message.rs` as the last variant, with its row in the table
///    there.
/// 2. Give the message a `class`. Properties recognise votes and acknowledgements by their class, and no test
///    can tell whether it is right. Say in `is_stale` whether a later epoch ignores the message, and in
///    `Rules::waits_for_sync` whether it vouches for the sender's disk.
/// 3. In `validate.rs`, refuse the values that no correct peer sends. Handle the message from `step.rs`, and
///    name each early return of the handler as a `Branch` in `coverage.rs`.
/// 4. Write a golden script in `tests/scripts`, where `tests/golden/forged.rs` parses forged messages.
///    Generate the message with random fields in `tests/walks/garbage.rs`.
/// 5. Build the workspace. The compiler asks which action of the proof sends the message, for its names in
///    the coverage report and in expressions, whether its size needs a check, and what the sender's disk must
///    hold after sending it.
/// 6. If a receiver relies on the message, say which fact it claims in
///    `model/proof/src/refinement/claims.rs`. Add a witness and a mutant, and a scope if none sends the
///    message.
/// 7. Pin its bytes in `impl/driver/src/driver/tests/golden/peers.rs`. Send it only under a new wire version,
///    because an older node closes the connection on a message that it cannot decode.
/// 8. Add its row to the table of messages in `specs/protocol.md`, and run `.ci/regenerate`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Message {
    /// A candidate asks for a vote in `epoch` (Raft §5.2). The request is held until the candidate's own vote
    /// is synced, and with it the candidate's whole log.
    RequestVote {
        /// The epoch of the election.
        epoch: Epoch,
        /// The candidate's last entry, which shows how fresh its log is.
        last: EntryId,
    },
    /// A vote for the receiver in `epoch`. The sender has synced the vote.
    Vote {
        /// The epoch of the election.
        epoch: Epoch,
    },
    /// The leader of `epoch` replicates entries, or sends a heartbeat without entries (Raft §5.3).
    Append {
        /// The leader's epoch.
        epoch: Epoch,
        /// The entry just before `entries`. The receiver must have it.
        prev: EntryId,
        /// How far the leader knows the log to be committed.
        commit: Index,
        /// The entries that follow `prev`.
        entries: Entries,
        /// The index up to which the leader has synced its own log. The receiver records this as the leader's
        /// claim. Zero if `Limits::recall_attempts` is 0.
        durable: Index,
    },
    /// The sender's log is durable and equal to the leader's up to `matched`.
    Appended {
        /// The epoch of the append.
        epoch: Epoch,
        /// The last index that is known to match.
        matched: Index,
    },
    /// The sender does not have the entry `prev` of an append.
    Rejected {
        /// The epoch of the append.
        epoch: Epoch,
        /// The index of the append's `prev`. It identifies the rejected append.
        prev: Index,
        /// The sender's last entry at which the logs may agree.
        hint: EntryId,
    },
    /// A replica that hears no leader in `epoch` asks who would vote for it in the next one (pre-vote, §9.6).
    PreVote {
        /// The sender's epoch. Etcd names the next epoch, and exempts these messages from the rule of epochs.
        epoch: Epoch,
        /// The sender's last entry, which shows how fresh its log is.
        last: EntryId,
    },
    /// The sender hears no leader either, and would vote for the receiver.
    PreVoted {
        /// The epoch of the `PreVote` that this answers.
        epoch: Epoch,
    },
    /// The leader of `epoch` has dropped entries that the receiver needs, and sends a snapshot (Raft §7). The
    /// answer is `Appended`.
    Snapshot {
        /// The leader's epoch.
        epoch: Epoch,
        /// The state that the leader has applied.
        snapshot: Snapshot,
    },
    /// The leader of `epoch` asks whether it still leads: a round of ReadIndex.
    Confirm {
        /// The leader's epoch.
        epoch: Epoch,
        /// The number of the round.
        round: u64,
    },
    /// The sender followed the leader of `epoch` after `round` had begun.
    Confirmed {
        /// The leader's epoch.
        epoch: Epoch,
        /// The number of the round.
        round: u64,
    },
    /// The leader of `epoch` transfers its leadership. The receiver has its whole log, and campaigns at once
    /// (thesis, §3.10).
    TimeoutNow {
        /// The leader's epoch.
        epoch: Epoch,
    },
    /// `Appended` from a learner, whose copies do not count.
    LearnerAppended {
        /// The epoch of the append.
        epoch: Epoch,
        /// The sender's rebuild id.
        rebuild_id: u64,
        /// The last index that is known to match.
        reached: Index,
    },
    /// `Rejected` from a learner. The leader may not know yet that the sender has lost its disk.
    LearnerRejected {
        /// The epoch of the append.
        epoch: Epoch,
        /// The sender's rebuild id.
        rebuild_id: u64,
        /// As in `Rejected`.
        prev: Index,
        /// As in `Rejected`.
        hint: EntryId,
    },
    /// The sender has restarted, and asks what it had promised to the receiver (see `rollback_check.rs`).
    Restarted {
        /// The sender's epoch.
        epoch: Epoch,
    },
    /// The answer to `Restarted`: what the receiver had promised to the sender.
    Promised {
        /// The sender's epoch.
        epoch: Epoch,
        /// The receiver's claim, as the sender has recorded it.
        claim: PeerClaim,
        /// The last entry of the sender's log.
        last: EntryId,
    },
    /// `Promised` from a replica whose log has a [`Group`](crate::Group). The receiver's disk may have been
    /// rolled back to before that group, so the receiver asks these members, too.
    PromisedAmong {
        /// The sender's epoch.
        epoch: Epoch,
        /// The receiver's claim, as the sender has recorded it.
        claim: PeerClaim,
        /// The last entry of the sender's log.
        last: EntryId,
        /// The members, according to the sender's log.
        members: Members,
    },
    /// The receiver has asked for a vote or a pre-vote, and is no member (see `removal.rs`).
    Dismissed {
        /// The sender's epoch.
        epoch: Epoch,
        /// A committed entry.
        at: EntryId,
        /// The members as of that entry.
        members: Members,
    },
    /// A `Vote` that names the candidate's last entry. A replica sends this form after
    /// [`StartFact::NameVotes`](crate::StartFact::NameVotes).
    VoteFor {
        /// The epoch of the election.
        epoch: Epoch,
        /// The last entry that the vote request has named.
        last: EntryId,
    },
}

/// What a message means for safety. The protocol and the properties ask for the class, not for variants, so
/// that they also cover a new message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MessageClass {
    /// The sender has voted for itself, and asks for the receiver's vote.
    VoteRequest,
    /// The sender grants a vote or a pre-vote.
    Vote,
    /// The leader counts the sender towards the quorum of a commit or a read.
    Acknowledgement,
    /// A restarted replica asks what it had promised.
    Question,
    /// A peer answers a `Question`. The answer is valid only for the incarnation that has asked.
    Answer,
    /// None of these.
    Other,
}

impl Message {
    /// What the message means for safety.
    pub fn class(&self) -> MessageClass {
        match self {
            Message::RequestVote { .. } => MessageClass::VoteRequest,
            Message::Vote { .. } | Message::VoteFor { .. } | Message::PreVoted { .. } => MessageClass::Vote,
            Message::Appended { .. } | Message::Confirmed { .. } => MessageClass::Acknowledgement,
            Message::Restarted { .. } => MessageClass::Question,
            Message::Promised { .. } | Message::PromisedAmong { .. } => MessageClass::Answer,
            Message::PreVote { .. }
            | Message::Append { .. }
            | Message::Rejected { .. }
            | Message::LearnerAppended { .. }
            | Message::LearnerRejected { .. }
            | Message::Snapshot { .. }
            | Message::Confirm { .. }
            | Message::TimeoutNow { .. }
            | Message::Dismissed { .. } => MessageClass::Other,
        }
    }

    /// Whether this message is a restarted replica's question about what it had promised.
    pub fn is_question(&self) -> bool {
        self.class() == MessageClass::Question
    }

    /// Whether this message answers a restarted replica's question about what it had promised.
    pub fn is_answer(&self) -> bool {
        self.class() == MessageClass::Answer
    }

    /// The sender's epoch when it sent the message.
    pub fn epoch(&self) -> Epoch {
        match self {
            Message::RequestVote { epoch, .. }
            | Message::Vote { epoch }
            | Message::VoteFor { epoch, .. }
            | Message::Append { epoch, .. }
            | Message::Appended { epoch, .. }
            | Message::Rejected { epoch, .. }
            | Message::PreVote { epoch, .. }
            | Message::PreVoted { epoch }
            | Message::Snapshot { epoch, .. }
            | Message::Confirm { epoch, .. }
            | Message::Confirmed { epoch, .. }
            | Message::TimeoutNow { epoch }
            | Message::LearnerAppended { epoch, .. }
            | Message::LearnerRejected { epoch, .. }
            | Message::Restarted { epoch }
            | Message::PromisedAmong { epoch, .. }
            | Message::Dismissed { epoch, .. }
            | Message::Promised { epoch, .. } => *epoch,
        }
    }

    /// Whether a receiver in the epoch `own` ignores this message, because it is of an earlier epoch (Raft
    /// §5.1). There are two exceptions. The questions and answers after a restart count in any epoch, because
    /// a restarted replica may be behind. `Dismissed` does, too, because a removed replica may be ahead.
    pub fn is_stale(&self, own: Epoch) -> bool {
        match self {
            Message::Restarted { .. }
            | Message::Promised { .. }
            | Message::PromisedAmong { .. }
            | Message::Dismissed { .. } => false,
            Message::PreVote { .. }
            | Message::PreVoted { .. }
            | Message::RequestVote { .. }
            | Message::Vote { .. }
            | Message::VoteFor { .. }
            | Message::Append { .. }
            | Message::Appended { .. }
            | Message::Rejected { .. }
            | Message::LearnerAppended { .. }
            | Message::LearnerRejected { .. }
            | Message::Snapshot { .. }
            | Message::Confirm { .. }
            | Message::Confirmed { .. }
            | Message::TimeoutNow { .. } => self.epoch() < own,
        }
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let epoch = self.epoch();
        match self {
            Message::PreVote { last, .. } => write!(f, "PreVote {epoch} last {last}"),
            Message::PreVoted { .. } => write!(f, "PreVoted {epoch}"),
            Message::RequestVote { last, .. } => write!(f, "RequestVote {epoch} last {last}"),
            Message::Vote { .. } => write!(f, "Vote {epoch}"),
            Message::VoteFor { last, .. } => write!(f, "Vote {epoch} for {last}"),
            Message::Append {
                prev,
                commit,
                entries,
                durable,
                ..
            } => {
                let durable = match *durable {
                    Index::ZERO => String::new(),
                    durable => format!(" durable {durable}"),
                };
                let ids: Vec<String> = entries.iter().map(|entry| entry.id.to_string()).collect();
                let ids = ids.join(" ");
                write!(
                    f,
                    "Append {epoch} prev {prev} commit {commit} entries [{ids}]{durable}"
                )
            }
            Message::Appended { matched, .. } => write!(f, "Appended {epoch} matched {matched}"),
            Message::Rejected { prev, hint, .. } => write!(f, "Rejected {epoch} prev {prev} hint {hint}"),
            Message::Snapshot { snapshot, .. } => {
                let Snapshot { epoch_history, state } = snapshot;
                write!(f, "Snapshot {epoch} of {epoch_history} with {state}")
            }
            Message::Confirm { round, .. } => write!(f, "Confirm {epoch} round {round}"),
            Message::Confirmed { round, .. } => write!(f, "Confirmed {epoch} round {round}"),
            Message::TimeoutNow { .. } => write!(f, "TimeoutNow {epoch}"),
            Message::LearnerAppended {
                rebuild_id, reached, ..
            } => {
                write!(
                    f,
                    "LearnerAppended {epoch} rebuild {rebuild_id} reached {reached}"
                )
            }
            Message::LearnerRejected {
                rebuild_id,
                prev,
                hint,
                ..
            } => {
                write!(
                    f,
                    "LearnerRejected {epoch} rebuild {rebuild_id} prev {prev} hint {hint}"
                )
            }
            Message::PromisedAmong {
                claim, last, members, ..
            } => write!(f, "Promised {epoch}: {claim}, last {last}, members {members}"),
            Message::Dismissed { at, members, .. } => {
                write!(f, "Dismissed {epoch} as of {at}, members {members}")
            }
            Message::Restarted { .. } => write!(f, "Restarted {epoch}"),
            Message::Promised { claim, last, .. } => write!(f, "Promised {epoch}: {claim}, last {last}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_messages_after_a_restart_are_questions_and_answers() {
        let epoch = Epoch(1);
        let answer = Message::Promised {
            epoch,
            claim: PeerClaim::default(),
            last: EntryId::ZERO,
        };
        for (message, expected) in [
            (Message::Restarted { epoch }, (true, false)),
            (answer, (false, true)),
            (Message::Vote { epoch }, (false, false)),
        ] {
            assert_eq!(
                (message.is_question(), message.is_answer()),
                expected,
                "{message}"
            );
        }
    }
}
