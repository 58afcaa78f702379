//! Mistakes in the rollback check, in which a restarted replica asks what it had promised.

pub(super) mod empty_disks;
pub(super) mod former;
pub(super) mod one_answer_is_enough;
pub(super) mod rebuild_id_used_again;
pub(super) mod restarts;
pub(super) mod restarts_without_asking;
pub(super) mod sent_taken_for_synced;
pub(super) mod votes_not_remembered;
