//! The branches that the checker counts, so that `check --coverage` reports those that no scope takes.
//!
//! The checker counts inputs, messages, requests, replies and entries by their kind, from outside. The
//! branches here are the forks that it cannot see from there: above all the early returns.
//! `tests/branches.rs` finds an early return without a name, and a name that is used twice or not at all.

/// Counts the branches that steps take.
pub trait Coverage {
    /// A step has taken this branch.
    fn reached(&self, branch: Branch);
}

/// Declares the branches, their list and their names.
macro_rules! branches {
    ($($branch:ident,)*) => {
        /// A branch that a step can take. Its name says what has happened.
        #[expect(missing_docs, reason = "the names say it")]
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Branch { $($branch,)* }

        impl Branch {
            /// Every branch, in the order of the enum.
            pub const ALL: &[Branch] = &[$(Branch::$branch),*];

            /// The name of the branch.
            pub fn name(self) -> &'static str {
                match self {
                    $(Branch::$branch => stringify!($branch),)*
                }
            }
        }
    };
}

branches! {
    // step.rs
    LaterEpochEntered, StaleEpochIgnored, LogTruncated,
    // requests.rs
    WriteDuringTransfer, TooManyWrites,
    // election/pre_vote.rs
    ElectionTimerLate, LearnerWaits, PreVoteDenied, PreVoteLate, PreVoteWon,
    // election/campaign.rs
    NonVoterAsked, VoteDenied, VoteRepeated, VoteLate, ElectionWon, LeaderStepsDown, CandidateGivesUp,
    PreCandidateGivesUp,
    // election/transfer.rs
    NothingToTransfer, TransferTargetReady, CannotCampaignYet,
    // replication/leader.rs
    HeartbeatTimerLate, QuorumLost, AcknowledgementLate, RejectionLate, RejectionStale, WindowFull,
    SnapshotNeeded, Probed, CommitPushed,
    // replication/follower.rs
    AppendRejected, LearnerPromoted, AcknowledgedLater,
    // replication/commit.rs
    Committed,
    // replication/snapshots.rs
    NothingToCompact, SnapshotNotNeeded,
    // rebuild/promotion.rs
    LearnerAcknowledgementLate, LearnerRejectionLate, LearnerKnown,
    // state_machine/apply.rs
    OutcomeDecided,
    // state_machine/deduplication.rs
    NoRoomForClient, RetryOfAppliedWrite, TooManyRetries, RetryOfUnappliedWrite,
    // state_machine/expiry.rs
    ClockWithoutLeadership, ClockDuringTransfer, ExpiryInProgress, NothingDue,
    // rebuild/rollback_check.rs
    AskedAgain, RecalledAlready, PromiseForgotten,
    // reads/linearizable.rs
    TooManyReads, LearnerDoesNotConfirm, ConfirmationLate,
    // moves/
    LeaderLeaves, DismissalLate, Vacating,
}
