//! A replica applies entries, and a leader counts its own copy, up to the durable index. A wrong index does harm
//! only after a rare order of messages and a crash, so this property checks the index itself.

use super::queries::entry_text;
use super::{Cluster, Property, State};
use katakv_core::Log;

pub(super) const PROPERTY: Property = Property {
    name: "the durable index is synced",
    description: "A replica's synced disk has the entry up to which the replica takes its log for durable.",
    source: "Ongaro, thesis, §10.2.1",
    why,
};

fn why(_: &Cluster, state: &State) -> Option<String> {
    // Skip a replica that has failed, because it keeps its last state whatever has become of its disk. Also
    // skip a disk that recovery refuses, because it has no log to compare. Both violate
    // `no valid message is refused`.
    state
        .all()
        .filter(|replica| !replica.refused() && replica.disk().damage().is_none())
        .find_map(|replica| {
            let node = replica.node();
            let entry = node.log().entry(node.durable())?;
            let disk = replica.disk().log();
            (disk.epoch_at(entry.id.index) != Some(entry.id.epoch)).then(|| {
                let synced = entry_text(state, disk, entry.id.index);
                format!(
                    "{} takes {entry} for durable, and its synced disk has {synced} at that index",
                    node.id()
                )
            })
        })
}
