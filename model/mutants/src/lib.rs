//! Mutants: the protocol with one deliberate bug, which a property must catch. They show that each property
//! is needed, and that each decision of the protocol is checked.
//!
//! - `mutation.rs`: what a mutant can break: a decision of the core, or what is around it
//! - `guarantees.rs`: which of the three guarantees must catch each mutant
//! - one folder for each part of the protocol, and one file for each mutant

mod durability;
mod expiry;
mod fates;
pub mod guarantees;
mod leadership;
mod liveness;
mod moves;
mod mutation;
mod reads;
mod rebuilds;
mod replication;
mod rollback_checks;
mod snapshots;
mod votes;
mod writes;

pub use rollback_checks::former::Former;
pub use rollback_checks::former::RELEASED;
use rollback_checks::former::{RULES_OF_0_2_0, RULES_OF_0_3_0};

use katakv_model_actors::DynRules;

/// A wrong protocol.
pub struct Mutant {
    /// The mutant's name on the command line.
    pub name: &'static str,
    /// What the mutant does wrong.
    pub description: &'static str,
    /// The source of the correct rule, or a system that had this bug.
    pub source: &'static str,
    /// The scope in which the mutant is searched.
    pub scope: &'static str,
    /// How the mutant changes the protocol.
    pub rules: &'static DynRules,
    /// The check that must catch the mutant.
    pub caught_by: CaughtBy,
}

/// What catches a mutant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CaughtBy {
    /// The properties that the mutant violates in its scope. The last state of the shortest counterexample
    /// violates the first of them. The list may instead have one liveness property, whose counterexample ends
    /// in a cycle.
    Properties(&'static [&'static str]),
    /// A witness that occurs in no state of the scope: the mutant is safe, but something never happens.
    Witness(&'static str),
    /// A state from which the replicas cannot recover, although every property holds and every witness
    /// occurs.
    Stuck,
}

/// The name of the check that finds stuck states.
pub const STUCK: &str = "recoverability";

impl CaughtBy {
    /// The name of the first property, of the witness, or of the check that finds stuck states.
    pub fn name(&self) -> &'static str {
        match self {
            CaughtBy::Properties(names) => names[0],
            CaughtBy::Witness(name) => name,
            CaughtBy::Stuck => STUCK,
        }
    }
}

/// Every mutant.
pub const ALL: &[Mutant] = &[
    votes::vote_without_freshness::MUTANT,
    votes::two_votes_an_epoch::MUTANT,
    votes::vote_not_persisted::MUTANT,
    votes::vote_sent_before_sync::MUTANT,
    votes::forget_vote_on_restart::MUTANT,
    votes::early_vote_request::MUTANT,
    votes::epoch_not_persisted::MUTANT,
    votes::stale_epoch_heard::MUTANT,
    leadership::pre_vote_against_a_leader::MUTANT,
    leadership::pre_vote_for_stale_log::MUTANT,
    leadership::pre_vote_needs_newer_log::MUTANT,
    leadership::pre_vote_keeps_epoch::MUTANT,
    leadership::never_steps_down::MUTANT,
    leadership::idle_heartbeats_not_counted::MUTANT,
    leadership::busy_disks_not_heard::MUTANT,
    leadership::transfer_before_caught_up::MUTANT,
    leadership::writes_during_transfer::MUTANT,
    leadership::transfer_never_aborted::MUTANT,
    leadership::pre_vote_on_transfer::MUTANT,
    leadership::sick_leader::WAITS_FOR_ITS_DISK,
    leadership::sick_leader::REFUSES_ITS_WRITES,
    leadership::stale_timeout_now_obeyed::MUTANT,
    leadership::last_publication_wins::MUTANT,
    leadership::router_never_corrected::MUTANT,
    replication::append_without_prev_check::MUTANT,
    replication::stale_append_truncates::MUTANT,
    replication::acknowledges_its_last_index::MUTANT,
    replication::commit_beyond_match::MUTANT,
    replication::window_blocks_probe::MUTANT,
    replication::commit_on_one_copy::MUTANT,
    replication::count_older_epochs::MUTANT,
    durability::acknowledge_before_sync::MUTANT,
    durability::own_copy_unsynced::MUTANT,
    durability::append_acknowledged_before_sync::MUTANT,
    durability::truncation_keeps_durable::MUTANT,
    durability::held_forever::MUTANT,
    durability::leader_acks_unbounded::MUTANT,
    durability::quarantine_without_deletes::MUTANT,
    durability::quarantine_forgotten_at_restart::MUTANT,
    durability::quarantine_skipped_by_snapshot::MUTANT,
    snapshots::epoch_history_forgotten::MUTANT,
    snapshots::compacts_unapplied::MUTANT,
    snapshots::snapshot_never_sent::MUTANT,
    snapshots::snapshot_epoch_unchecked::MUTANT,
    snapshots::snapshot_always_installed::MUTANT,
    snapshots::snapshot_before_sync::MUTANT,
    snapshots::snapshot_without_client_table::MUTANT,
    snapshots::snapshot_without_deadlines::MUTANT,
    snapshots::lost_snapshot_is_empty::MUTANT,
    rebuilds::learner_votes::MUTANT,
    rebuilds::learner_campaigns::MUTANT,
    rebuilds::learner_acknowledges::MUTANT,
    rebuilds::learner_confirms::MUTANT,
    rebuilds::learner_is_counted::MUTANT,
    rebuilds::promoted_when_appended::MUTANT,
    rebuilds::snapshot_taken_for_compacted::MUTANT,
    rebuilds::empty_disk_is_a_voter::MUTANT,
    rebuilds::damage_is_a_torn_tail::MUTANT,
    rebuilds::learner_answers_stale_reads::MUTANT,
    rollback_checks::restarts_without_asking::MUTANT,
    rollback_checks::one_answer_is_enough::MUTANT,
    rollback_checks::votes_not_remembered::MUTANT,
    rollback_checks::sent_taken_for_synced::MUTANT,
    rollback_checks::rebuild_id_used_again::MUTANT,
    rollback_checks::empty_disks::INIT_IS_BELIEVED,
    rollback_checks::empty_disks::EMPTY_DISK_VOTES_AGAIN,
    rollback_checks::former::LEARNER_IS_A_WITNESS,
    rollback_checks::former::FOUNDERS_BEGIN_AGAIN,
    rollback_checks::former::LATER_EPOCH_EXCUSES,
    rollback_checks::former::LIFE_ID_FROM_LOGS,
    rollback_checks::former::OLD_VOTE_COUNTS,
    RULES_OF_0_2_0,
    rollback_checks::restarts::OVERTAKEN_MESSAGE_COUNTS,
    rollback_checks::restarts::STALE_ANSWER_COUNTS,
    rollback_checks::restarts::FOUNDER_IS_DOUBTED,
    RULES_OF_0_3_0,
    moves::quorums::OLD_GROUP_ELECTS,
    moves::quorums::NEW_GROUP_ELECTS,
    moves::quorums::NEW_GROUP_COMMITS,
    moves::quorums::IN_FORCE_WHEN_COMMITTED,
    moves::stages::REGROUPS_BEFORE_BARRIER,
    moves::stages::NEWCOMER_FED_EARLY,
    moves::stages::TWO_STAGES_AT_ONCE,
    moves::stages::NO_JOINT_STAGE,
    moves::stages::NEWCOMER_NOT_AWAITED,
    moves::stages::MOVE_ABANDONED,
    moves::stages::SNAPSHOT_WITHOUT_MEMBERS,
    moves::stages::COMPACTION_FORGETS_MEMBERS,
    moves::removals::DISMISSED_EARLY,
    moves::removals::DISMISSED_IS_HEARD,
    moves::removals::LATE_DISMISSAL_OBEYED,
    reads::no_token_check::MUTANT,
    reads::no_owner_check::MUTANT,
    reads::reads_keep_old_token::MUTANT,
    reads::write_hides_a_loss::MUTANT,
    reads::client::FALLBACK_DROPS_TOKEN,
    reads::client::LOST_RESETS_SESSION,
    reads::client::LATER_LEADER_IS_TRUSTED,
    reads::client::DEPOSED_WRITE_UNTRACKED,
    reads::client::MERGE_REFUSED,
    reads::client::MERGE_DROPS_DOUBT,
    reads::reads_before_barrier::MUTANT,
    reads::reads_without_round::MUTANT,
    reads::reads_join_a_round::MUTANT,
    reads::reads_unapplied::MUTANT,
    reads::stale_read_of_the_log::MUTANT,
    reads::lag_ignores_uncommitted::MUTANT,
    fates::fate_committed_from_log::MUTANT,
    fates::fate_truncated_from_log::MUTANT,
    fates::fate_only_higher_truncates::MUTANT,
    fates::level_status_by_index::MUTANT,
    fates::level_status_lost_from_log::MUTANT,
    fates::level_status_downgraded::MUTANT,
    writes::answered_before_applied::MUTANT,
    writes::partial_transaction::MUTANT,
    writes::version_is_index::MUTANT,
    writes::retries_before_barrier::MUTANT,
    writes::unapplied_retries_missed::MUTANT,
    writes::unknown_client_served::MUTANT,
    writes::results_forgotten_early::MUTANT,
    writes::conflicts_not_remembered::MUTANT,
    writes::increment_forgets_value::MUTANT,
    writes::retry_reports_own_epoch::MUTANT,
    writes::queue_bound_off_by_one::MUTANT,
    writes::absent_now_is_enough::MUTANT,
    expiry::ttl_from_own_clock::MUTANT,
    expiry::ttl_from_log_time::MUTANT,
    expiry::expires_early::MUTANT,
    expiry::clock_rounded_up::MUTANT,
    expiry::time_before_barrier::MUTANT,
    expiry::expiries_pile_up::MUTANT,
    expiry::backlog::BACKLOG_IS_SERVED,
    expiry::served_without_leader::MUTANT,
    liveness::WAITS_FOR_EVERY_PEER,
    liveness::HEARTBEAT_DELAYS_THE_QUESTION,
    liveness::FRESHER_MUST_BE_LONGER,
    liveness::HEARTBEAT_HIDES_A_GAP,
    liveness::TOKEN_MUST_BE_PASSED,
    liveness::NEWCOMER_ASKED_ONCE,
];

/// The mutant called `name`, ignoring case.
pub fn find(name: &str) -> Option<&'static Mutant> {
    ALL.iter().find(|mutant| mutant.name.eq_ignore_ascii_case(name))
}
