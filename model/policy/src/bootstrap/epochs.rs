//! The first epoch of a new or restored cluster.
//!
//! A key's version is an epoch and an index, and names no cluster. A client may keep a version for longer
//! than the cluster exists, so each new or restored cluster begins at a random epoch. A replica accepts only
//! epochs that are at most `Epoch::AHEAD_MAX` ahead of its own. That leaves room for a chain of two thousand
//! restores, each from a backup of the previous one.

use katakv_core::Epoch;
use std::ops::Range;

/// The range of the first epoch of a cluster from `katakv init`. Clusters that have begun in epoch 1 stay
/// below this range.
const FIRST_EPOCH_RANGE: Range<u64> = 1 << 12..1 << 19;

/// The range of the number of epochs that a restore skips. The cluster that was backed up has continued after
/// the backup, and so has any cluster that was restored from the same backup before.
pub const RESTORE_JUMP: Range<u64> = 1 << 20..1 << 21;

/// The first epoch of the bootstrap with this random `id`.
pub(super) fn first(id: u64) -> Epoch {
    Epoch(FIRST_EPOCH_RANGE.start + id % (FIRST_EPOCH_RANGE.end - FIRST_EPOCH_RANGE.start))
}

/// Whether only a restore can have led from the `earlier` epoch to the `later` one: neither elections nor `katakv init` go so far.
pub fn is_after_restore(earlier: Epoch, later: Epoch) -> bool {
    later.0.saturating_sub(earlier.0) >= FIRST_EPOCH_RANGE.end.midpoint(RESTORE_JUMP.start)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_cluster_does_not_pass_for_a_restored_one() {
        let (lowest, highest) = (
            first(0),
            first(FIRST_EPOCH_RANGE.end - FIRST_EPOCH_RANGE.start - 1),
        );
        assert_eq!(
            (lowest.0, highest.0),
            (FIRST_EPOCH_RANGE.start, FIRST_EPOCH_RANGE.end - 1)
        );
        assert!(!is_after_restore(Epoch(1), Epoch(highest.0 + 100_000)));
        // The saved cluster has had many elections after the backup.
        let restored = Epoch(highest.0 + RESTORE_JUMP.start);
        assert!(is_after_restore(Epoch(highest.0 + 100_000), restored));
    }
}
