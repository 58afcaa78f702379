//! A follower ignores a snapshot because its log reaches the snapshot's last index. Its entries there are
//! from an older leader, and it commits them.

use crate::{CaughtBy, Mutant};
use katakv_core::{Epoch, Rules};

struct SnapshotEpochUnchecked;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "snapshot-epoch-unchecked",
    description: "a follower ignores a snapshot if it has any entry at the snapshot's last index, and so takes its \
                  own, different entry for committed",
    source: "Raft figure 13, step 6: same index and term",
    scope: "snapshot",
    rules: &SnapshotEpochUnchecked,
    caught_by: CaughtBy::Properties(&["leader completeness", "state machine safety", "no silent loss"]),
};

impl Rules for SnapshotEpochUnchecked {
    fn has_snapshot(&self, own: Option<Epoch>, _: Epoch) -> bool {
        own.is_some()
    }
}
