//! A follower installs a snapshot before its record is synced. A power failure loses the record, and leaves
//! the store ahead of the log.

use crate::mutation::{MemNode, Mutation};
use crate::{CaughtBy, Mutant};

struct SnapshotBeforeSync;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "snapshot-before-sync",
    description: "a follower puts a snapshot into its store before its log has synced the record of that snapshot",
    source: "Raft figure 2: persistent state is updated first; etcd saves a snapshot before it applies it",
    scope: "snapshot-crash with levels=[Quorum]",
    rules: &SnapshotBeforeSync,
    caught_by: CaughtBy::Properties(&["no valid message is refused"]),
};

impl Mutation for SnapshotBeforeSync {
    fn disk_lies(&self, node: &MemNode) -> bool {
        node.staged().is_some()
    }
}
