//! Mutants in pre-vote, check-quorum, leadership transfer, and the publication of election results.

pub(super) mod busy_disks_not_heard;
pub(super) mod idle_heartbeats_not_counted;
pub(super) mod last_publication_wins;
pub(super) mod never_steps_down;
pub(super) mod pre_vote_against_a_leader;
pub(super) mod pre_vote_for_stale_log;
pub(super) mod pre_vote_keeps_epoch;
pub(super) mod pre_vote_needs_newer_log;
pub(super) mod pre_vote_on_transfer;
pub(super) mod router_never_corrected;
pub(super) mod sick_leader;
pub(super) mod stale_timeout_now_obeyed;
pub(super) mod transfer_before_caught_up;
pub(super) mod transfer_never_aborted;
pub(super) mod writes_during_transfer;
