//! Mutants in the rebuild of a replica that has lost its disk (thesis, §4.2.1).

pub(super) mod damage_is_a_torn_tail;
pub(super) mod empty_disk_is_a_voter;
pub(super) mod learner_acknowledges;
pub(super) mod learner_answers_stale_reads;
pub(super) mod learner_campaigns;
pub(super) mod learner_confirms;
pub(super) mod learner_is_counted;
pub(super) mod learner_votes;
pub(super) mod promoted_when_appended;
pub(super) mod snapshot_taken_for_compacted;
