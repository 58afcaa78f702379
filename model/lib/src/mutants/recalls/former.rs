//! The rules by which 0.2.0 lost acknowledged writes: each alone, and all together.

use crate::mutants::{Killer, Mutant};
use katakv_core::{EntryId, Index, Membership, Rules};

struct LearnerIsAWitness;

pub(in crate::mutants) const LEARNER_IS_A_WITNESS: Mutant = Mutant {
    name: "learner-is-a-witness",
    description: "a new replica takes the empty log of a rebuilt founder for proof that its partition is new",
    source: "KataKV 0.2.0",
    scope: "moved-init",
    rules: &LearnerIsAWitness,
    killed_by: Killer::Properties(&["a partition is founded once"]),
};

pub(in crate::mutants) const FOUNDERS_BEGIN_AGAIN: Mutant = Mutant {
    name: "founders-begin-again",
    description: "founders that have lost their disks one at a time believe each other, and found a partition that has left them",
    scope: "moved-away",
    killed_by: Killer::Properties(&["a partition is founded once"]),
    ..LEARNER_IS_A_WITNESS
};

impl Rules for LearnerIsAWitness {
    fn is_witness(&self, _: Membership) -> bool {
        true
    }
}

struct LaterEpochExcuses;

pub(in crate::mutants) const LATER_EPOCH_EXCUSES: Mutant = Mutant {
    name: "later-epoch-excuses",
    description: "a restarted replica that finds a later epoch on its disk need not have what it had acknowledged",
    source: "KataKV 0.2.0",
    scope: "restored-crash",
    rules: &LaterEpochExcuses,
    killed_by: Killer::Properties(&["quorum acknowledgements durable"]),
};

impl Rules for LaterEpochExcuses {
    fn acknowledgements_outlast_epoch(&self) -> bool {
        false
    }
}

struct LifeIdFromLogs;

pub(in crate::mutants) const LIFE_ID_FROM_LOGS: Mutant = Mutant {
    name: "life-id-from-logs",
    description: "the id of a life is the entry that a peer has named, so a late dismissal repeats it",
    source: "KataKV 0.2.0",
    scope: "move-back",
    rules: &LifeIdFromLogs,
    killed_by: Killer::Properties(&["no id of a life is used twice"]),
};

impl Rules for LifeIdFromLogs {
    fn life_id(&self, _: Option<u64>, by_logs: u64) -> u64 {
        by_logs
    }
}

struct OldVoteCounts;

pub(in crate::mutants) const OLD_VOTE_COUNTS: Mutant = Mutant {
    name: "old-vote-counts",
    description: "a candidate counts a vote that it had asked for before it lost its disk",
    source: "KataKV 0.2.0",
    scope: "move-rebuild with append_entries_max=9,epochs=2,network=Unordered,push_commit=true,unsteady=[2]",
    rules: &OldVoteCounts,
    killed_by: Killer::Properties(&["forgotten promises never count"]),
};

impl Rules for OldVoteCounts {
    fn counts_vote(&self, _: EntryId, _: EntryId) -> bool {
        true
    }
}

/// The protocol of an earlier release. Its traces and event logs follow it.
#[doc(hidden)]
pub struct Former {
    doubts_empty_disk: bool,
}

impl Former {
    /// That of 0.1.0.
    pub const OF_0_1_0: Former = Former {
        doubts_empty_disk: false,
    };
    /// That of 0.2.0.
    pub const OF_0_2_0: Former = Former {
        doubts_empty_disk: true,
    };
}

/// The rules under which a trace of release 0.2.0 is possible.
pub const RULES_OF_0_2_0: Mutant = Mutant {
    name: "rules-of-0-2-0",
    description: "replicas decide as in KataKV 0.2.0 whether they may count",
    rules: &Former::OF_0_2_0,
    killed_by: Killer::Properties(&["no id of a life is used twice", "quorum acknowledgements durable"]),
    ..LATER_EPOCH_EXCUSES
};

impl Rules for Former {
    fn doubts_empty_disk(&self) -> bool {
        self.doubts_empty_disk
    }

    fn is_witness(&self, membership: Membership) -> bool {
        LearnerIsAWitness.is_witness(membership)
    }

    fn waits_out(&self, _: bool, is_new_and_alone: bool) -> bool {
        !(is_new_and_alone && self.doubts_empty_disk)
    }

    fn acknowledgements_outlast_epoch(&self) -> bool {
        LaterEpochExcuses.acknowledgements_outlast_epoch()
    }

    fn life_id(&self, unused: Option<u64>, by_logs: u64) -> u64 {
        LifeIdFromLogs.life_id(unused, by_logs)
    }

    fn names_votes(&self) -> bool {
        false
    }

    fn feeds_newcomer(&self, _: Index, _: Index) -> bool {
        true
    }
}
