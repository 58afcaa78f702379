//! The protocol in golden scripts: each file of `tests/scripts` shows one rule, as commands and their output.
//!
//! In the output, `→` is a message that arrives, `=>` is what has changed in the replica, `persist` is a
//! record that is appended and not yet synced, and `held` counts the effects that are held until synced.
//! `UPDATE_GOLDENFILES=1 cargo test -p katakv-core --test golden` writes the scripts again. After a change of
//! the protocol, run `.ci/regenerate` instead, which checks the model first. Then read the difference.

mod cluster;
mod golden {
    mod arguments;
    mod commands;
    mod forged;
    pub mod runner;
    mod steps;
    pub mod words;
}

use golden::runner::Runner;

/// One test for each script.
macro_rules! scripts {
    ($($name:ident)*) => {
        $(
            #[test]
            fn $name() {
                let path = concat!("tests/scripts/", stringify!($name));
                goldenscript::run(&mut Runner::default(), path).unwrap();
            }
        )*

        #[test]
        fn every_script_is_run() {
            let entries = std::fs::read_dir("tests/scripts").unwrap();
            let names = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap());
            let mut names: Vec<String> = names.collect();
            names.sort();
            assert_eq!(names, [$(stringify!($name)),*]);
        }
    };
}

scripts! {
    absence
    absence_and_compaction
    barrier
    batch
    busy
    busy_with_a_follower_down
    busy_with_a_slow_disk
    busy_with_retries
    client_forgotten
    client_in_flight_limit
    client_registered
    client_table_in_a_snapshot
    commit
    commit_figure_8
    commit_without_the_leaders_disk
    compaction
    copies_in_touch
    delete
    election
    election_epoch_before_index
    election_freshness
    election_late_messages
    election_lost_to_a_leader
    election_one_vote
    election_own_vote_is_lost
    expiry
    expiry_after_a_wrong_time
    expiry_delays_requests
    expiry_in_a_snapshot
    expiry_in_a_transaction
    expiry_of_a_changed_key
    expiry_of_a_retry
    expiry_of_many_keys
    expiry_out_of_turn
    expiry_truncated
    expiry_waits
    expiry_when_the_clock_steps_back
    expiry_with_a_slow_clock
    extend
    fate
    first_start
    first_start_after_a_loss
    halt
    increment
    leader_acks_bounded
    leader_cut_off
    level_status
    levels
    life_ids
    life_of_a_founder
    life_of_a_successor
    life_recall_survives_a_restart
    life_votes
    life_witnesses
    move_by_stages
    move_dismissal
    move_dismissal_by_a_stranger
    move_finished_by_the_newcomer
    move_in_a_snapshot
    move_leader_counts_itself
    move_levels
    move_newcomer_waits
    move_of_the_leader
    move_recall
    move_refused
    move_truncated
    move_undone
    move_validate
    pre_vote
    pre_vote_after_isolation
    pre_vote_freshness
    pre_vote_late_grant
    pre_vote_of_a_former_leader
    pre_vote_one_epoch_ahead
    quarantine
    quarantine_after_a_crash
    quarantine_beyond_a_snapshot
    quarantine_for_a_snapshot
    quorum_heard_by_confirmations
    quorum_heard_from_slow_disks
    quorum_lost
    read_keys
    reads_busy
    reads_confirmed
    reads_deposed
    reads_late_confirmation
    reads_lost_round
    rebuild
    rebuild_counts_for_the_quorum
    rebuild_forgets_its_leader
    rebuild_keeps_the_commit
    rebuild_late_acknowledgement
    rebuild_learner_takes_no_part
    rebuild_of_a_leader
    rebuild_skipped_promotion
    rebuild_skipped_promotion_not_compacted
    rebuild_twice
    recall
    recall_after_a_probe
    recall_after_a_snapshot
    recall_after_a_truncation
    recall_after_a_vote
    recall_after_an_acknowledgement
    recall_after_an_overtaken_message
    recall_after_new_promises
    recall_during_a_transfer
    recall_from_the_same_copy
    recall_in_a_later_epoch
    recall_of_a_former_learner
    recall_of_a_leader
    recall_of_a_rebuilt_voter
    recall_of_a_replaceable_entry
    recall_of_a_vote
    recall_of_an_acknowledgement
    recall_without_an_answer
    recovery
    recovery_of_a_leader
    replication_divergence
    replication_hint_beyond
    replication_late_rejection
    replication_long_absence
    replication_lost_append
    replication_pipeline
    replication_rejection
    replication_restarted_follower
    retry_after_a_failover
    retry_after_truncation
    retry_of_a_conflict
    retry_of_an_applied_write
    retry_of_an_unapplied_write
    retry_pipelined
    scan
    session_lost
    session_reads
    session_reads_of_a_learner
    sick_leader
    snapshot
    snapshot_lost_in_a_crash
    snapshot_names_the_leader
    snapshot_replaces_another_log
    stale_reads
    step_down
    sync_queue
    transaction
    transaction_of_a_truncated_version
    transfer
    transfer_catches_up
    transfer_gives_up
    transfer_late
    transfer_refused
    transfer_to_a_follower_that_answers
    truncation
    truncation_in_flight
    truncation_with_a_commit
    validate
}
