//! Mutants that count data before it is synced, or fail to keep truncated entries in quarantine.

pub(super) mod acknowledge_before_sync;
pub(super) mod append_acknowledged_before_sync;
pub(super) mod held_forever;
pub(super) mod leader_acks_unbounded;
pub(super) mod own_copy_unsynced;
pub(super) mod quarantine_forgotten_at_restart;
pub(super) mod quarantine_skipped_by_snapshot;
pub(super) mod quarantine_without_deletes;
pub(super) mod truncation_keeps_durable;
