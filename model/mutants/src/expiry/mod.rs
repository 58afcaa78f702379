//! Mutants in the expiry of keys with a TTL.

pub(super) mod backlog;
pub(super) mod clock_rounded_up;
pub(super) mod expires_early;
pub(super) mod expiries_pile_up;
pub(super) mod served_without_leader;
pub(super) mod time_before_barrier;
pub(super) mod ttl_from_log_time;
pub(super) mod ttl_from_own_clock;
