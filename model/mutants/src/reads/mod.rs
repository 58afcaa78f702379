//! Mutants in session reads, linearizable reads and stale reads.

pub(super) mod client;
pub(super) mod lag_ignores_uncommitted;
pub(super) mod no_owner_check;
pub(super) mod no_token_check;
pub(super) mod reads_before_barrier;
pub(super) mod reads_join_a_round;
pub(super) mod reads_keep_old_token;
pub(super) mod reads_unapplied;
pub(super) mod reads_without_round;
pub(super) mod stale_read_of_the_log;
pub(super) mod write_hides_a_loss;
