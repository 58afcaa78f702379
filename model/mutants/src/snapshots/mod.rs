//! Mutants in compaction and snapshots (Raft §7).

pub(super) mod compacts_unapplied;
pub(super) mod epoch_history_forgotten;
pub(super) mod lost_snapshot_is_empty;
pub(super) mod snapshot_always_installed;
pub(super) mod snapshot_before_sync;
pub(super) mod snapshot_epoch_unchecked;
pub(super) mod snapshot_never_sent;
pub(super) mod snapshot_without_client_table;
pub(super) mod snapshot_without_deadlines;
