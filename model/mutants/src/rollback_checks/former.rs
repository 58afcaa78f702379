//! Mutants from earlier releases: each rule by which 0.2.0 lost acknowledged writes, and the whole protocol
//! of each release.

use super::restarts::OVERTAKEN_MESSAGE_COUNTS;
use crate::{CaughtBy, Mutant};
use katakv_core::{Correct, EntryId, Index, Legacy, Membership, Rules};

struct LearnerIsAWitness;

pub(crate) const LEARNER_IS_A_WITNESS: Mutant = Mutant {
    name: "learner-is-a-witness",
    description: "nodes that have lost their disks tell a restarted peer that they remember nothing, which the peer \
                  takes for proof that the cluster is new",
    source: "KataKV 0.2.0",
    scope: "moved-init",
    rules: &LearnerIsAWitness,
    caught_by: CaughtBy::Properties(&["a partition is founded once"]),
};

pub(crate) const FOUNDERS_BEGIN_AGAIN: Mutant = Mutant {
    name: "founders-begin-again",
    description: "former members that have all lost their disks tell each other that they remember nothing, and take \
                  that for proof that the cluster is new",
    scope: "moved-away",
    caught_by: CaughtBy::Properties(&["a partition is founded once"]),
    ..LEARNER_IS_A_WITNESS
};

impl Rules for LearnerIsAWitness {
    fn answers_rollback_check(&self, _: Membership) -> bool {
        true
    }
}

struct LaterEpochExcuses;

pub(crate) const LATER_EPOCH_EXCUSES: Mutant = Mutant {
    name: "later-epoch-excuses",
    description: "a replica whose disk has lost an acknowledged entry stays a voter, because that disk already has a later epoch",
    source: "KataKV 0.2.0",
    scope: "restored-crash",
    rules: &LaterEpochExcuses,
    caught_by: CaughtBy::Properties(&["quorum acknowledgements durable"]),
};

impl Rules for LaterEpochExcuses {
    fn has_legacy(&self, fault: Legacy) -> bool {
        fault == Legacy::ExcusesEarlierEpochs
    }
}

struct LifeIdFromLogs;

pub(crate) const LIFE_ID_FROM_LOGS: Mutant = Mutant {
    name: "life-id-from-logs",
    description: "a removed replica erases its data and takes its rebuild id from the removal message, so a second, \
                  delayed removal message repeats the id",
    source: "KataKV 0.2.0",
    scope: "move-back",
    rules: &LifeIdFromLogs,
    caught_by: CaughtBy::Properties(&["no id of a life is used twice"]),
};

impl Rules for LifeIdFromLogs {
    fn rebuild_id(&self, _: Option<u64>, by_logs: u64) -> u64 {
        by_logs
    }
}

struct OldVoteCounts;

pub(crate) const OLD_VOTE_COUNTS: Mutant = Mutant {
    name: "old-vote-counts",
    description: "a candidate counts a delayed vote that it had asked for before it lost its disk",
    source: "KataKV 0.2.0",
    scope: "move-rebuild with append_entries_max=9,epochs=2,network=Unordered,push_commit=true,unsteady=[2]",
    rules: &OldVoteCounts,
    caught_by: CaughtBy::Properties(&["forgotten promises never count"]),
};

impl Rules for OldVoteCounts {
    fn counts_vote(&self, _: EntryId, _: EntryId) -> bool {
        true
    }
}

/// The protocol of an earlier release, which that release's traces and event logs follow.
pub struct Former {
    /// The release's minor version: 2 for 0.2.0.
    minor: u8,
}

impl Former {
    /// The protocol of 0.1.0.
    pub const OF_0_1_0: Former = Former { minor: 1 };
    /// The protocol of 0.2.0.
    pub const OF_0_2_0: Former = Former { minor: 2 };
    /// The protocol of 0.3.0.
    pub const OF_0_3_0: Former = Former { minor: 3 };

    /// Returns `former` if this release is older than 0.3.0, which fixed that rule. Otherwise returns the
    /// correct rules.
    fn before_0_3_0<'a>(&self, former: &'a dyn Rules) -> &'a dyn Rules {
        if self.minor < 3 { former } else { &Correct }
    }
}

pub(crate) const RULES_OF_0_2_0: Mutant = Mutant {
    name: "rules-of-0-2-0",
    description: "as in KataKV 0.2.0, a replica that has lost data computes the id of its rebuild from the logs, so a \
                  second rebuild can get the same id",
    rules: &Former::OF_0_2_0,
    caught_by: CaughtBy::Properties(&["no id of a life is used twice", "quorum acknowledgements durable"]),
    ..LATER_EPOCH_EXCUSES
};

/// These rules also break `a whole disk needs no rebuild`, but only after five epochs. This search finds that in a few minutes:
///
/// ```sh
/// katakv-model check epochs --mutant rules-of-0-3-0 --only 'n2.role == "follower" && (crashes == 0 || n2.epoch == 5)' \
///     --with crashes=1,recall_attempts=1,start=Leading,writes=1,network=Ordered,symmetry=false
/// ```
pub(crate) const RULES_OF_0_3_0: Mutant = Mutant {
    name: "rules-of-0-3-0",
    description: "as in KataKV 0.3.0, a replica tells a restarted peer what it remembers of that peer's votes and \
                  entries, but still accepts a delayed message from before the restart, which the answer does not \
                  cover",
    rules: &Former::OF_0_3_0,
    ..OVERTAKEN_MESSAGE_COUNTS
};

/// The mutants that have the rules of an earlier release, the newest first. A trace that only such rules
/// allow is read with that mutant.
pub const RELEASED: [Mutant; 2] = [RULES_OF_0_3_0, RULES_OF_0_2_0];

impl Rules for Former {
    fn has_legacy(&self, fault: Legacy) -> bool {
        match fault {
            Legacy::TrustsEmptyDisk => self.minor == 1,
            Legacy::GoesOnWithoutQuorum => self.minor == 2,
            Legacy::ExcusesEarlierEpochs | Legacy::SendsUnnamedVotes => self.minor < 3,
            Legacy::RecordsVoidClaims
            | Legacy::AdmitsOvertakenMessage
            | Legacy::AdmitsStaleAnswer
            | Legacy::DistrustsBootstrapMember => true,
        }
    }

    fn answers_rollback_check(&self, membership: Membership) -> bool {
        self.before_0_3_0(&LearnerIsAWitness)
            .answers_rollback_check(membership)
    }

    fn waits_out(&self, has_quorum: bool) -> bool {
        self.minor == 1 || Correct.waits_out(has_quorum)
    }

    fn rebuild_id(&self, unused: Option<u64>, by_logs: u64) -> u64 {
        self.before_0_3_0(&LifeIdFromLogs).rebuild_id(unused, by_logs)
    }

    fn feeds_joining_replica(&self, barrier: Index, commit: Index) -> bool {
        self.minor < 3 || Correct.feeds_joining_replica(barrier, commit)
    }
}
