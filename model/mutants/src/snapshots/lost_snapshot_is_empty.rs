//! A replica treats missing snapshot data as an empty store. A server's log only refers to a snapshot, whose
//! data is in the store. So the log can be intact while the data is gone.

use crate::mutation::Mutation;
use crate::{CaughtBy, Mutant};
use katakv_core::{MemLog, Recovery, SnapshotData};

struct LostSnapshotIsEmpty;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "lost-snapshot-is-empty",
    description: "a replica whose snapshot data is gone after a crash restarts with an empty store, but claims to have \
                  applied that snapshot",
    source: "found on real nodes of 0.5.0: a restored node that had lost the files of its store voted, and \
        served no keys",
    scope: "rebuild-snapshot with heartbeats=1,losses=[1,[Record]],writes=1",
    rules: &LostSnapshotIsEmpty,
    caught_by: CaughtBy::Properties(&["applied as specified"]),
};

impl Mutation for LostSnapshotIsEmpty {
    fn edit_recovery(&self, found: &mut Recovery<MemLog>) {
        if let Some(data @ SnapshotData::Stored(_)) = found.staged_data_mut() {
            *data = SnapshotData::Inline(Box::default());
        }
    }
}
