//! Mutants in votes and epochs (Raft §5.1, §5.2 and §5.4.1).

pub(super) mod early_vote_request;
pub(super) mod epoch_not_persisted;
pub(super) mod forget_vote_on_restart;
pub(super) mod stale_epoch_heard;
pub(super) mod two_votes_an_epoch;
pub(super) mod vote_not_persisted;
pub(super) mod vote_sent_before_sync;
pub(super) mod vote_without_freshness;
