//! Mutants in conditional writes, idempotent writes, and bounded queues.

pub(super) mod absent_now_is_enough;
pub(super) mod answered_before_applied;
pub(super) mod conflicts_not_remembered;
pub(super) mod increment_forgets_value;
pub(super) mod partial_transaction;
pub(super) mod queue_bound_off_by_one;
pub(super) mod results_forgotten_early;
pub(super) mod retries_before_barrier;
pub(super) mod retry_reports_own_epoch;
pub(super) mod unapplied_retries_missed;
pub(super) mod unknown_client_served;
pub(super) mod version_is_index;
