//! Mutants in how entries are replicated and committed (Raft §5.3 and §5.4.2).

pub(super) mod acknowledges_its_last_index;
pub(super) mod append_without_prev_check;
pub(super) mod commit_beyond_match;
pub(super) mod commit_on_one_copy;
pub(super) mod count_older_epochs;
pub(super) mod stale_append_truncates;
pub(super) mod window_blocks_probe;
