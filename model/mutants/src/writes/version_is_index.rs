//! A condition compares only the index of a key's version. After a failover, another entry has that index.

use crate::{CaughtBy, Mutant};
use katakv_core::{EntryId, Rules};

struct VersionIsIndex;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "version-is-index",
    description: "a compare-and-set names the key's last write by epoch and index, but the replica compares only the \
                  index, which a failover has given to another write",
    source: "etcd's revisions, which are sound there: clients never see one that is not committed",
    scope: "versions",
    rules: &VersionIsIndex,
    caught_by: CaughtBy::Properties(&["applied as specified"]),
};

impl Rules for VersionIsIndex {
    fn condition_holds(&self, found: Option<EntryId>, expected: Option<EntryId>) -> bool {
        found.map(|found| found.index) == expected.map(|expected| expected.index)
    }
}
