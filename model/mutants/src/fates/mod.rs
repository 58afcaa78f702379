//! Mutants in a replica's answers about an earlier write: its fate, and whether it has reached a level.

pub(super) mod fate_committed_from_log;
pub(super) mod fate_only_higher_truncates;
pub(super) mod fate_truncated_from_log;
pub(super) mod level_status_by_index;
pub(super) mod level_status_downgraded;
pub(super) mod level_status_lost_from_log;
