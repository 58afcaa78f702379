//! A follower installs a snapshot that arrives late, which would take its store back to an older state.

use crate::{CaughtBy, Mutant};
use katakv_core::{Epoch, Rules};

struct SnapshotAlwaysInstalled;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "snapshot-always-installed",
    description: "a follower installs a delayed snapshot although it already has all that is in it",
    source: "Raft figure 13, step 6; etcd's raft ignores such snapshots in `restore`",
    scope: "snapshot",
    rules: &SnapshotAlwaysInstalled,
    caught_by: CaughtBy::Properties(&["no valid message is refused"]),
};

impl Rules for SnapshotAlwaysInstalled {
    fn has_snapshot(&self, _: Option<Epoch>, _: Epoch) -> bool {
        false
    }
}
