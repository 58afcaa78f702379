use super::queries::{entry_text, holds_write, leader_acks, write_text};
use super::{Cluster, Property, State};

pub(super) const PROPERTY: Property = Property {
    name: "leader acknowledgements durable",
    description: "A write acknowledged at level leader is on the synced disk of the replica that \
        acknowledged it, until that disk durably enters a later epoch or is lost. A rebuilt replica \
        promises the same again.",
    source: "the meaning of the levels",
    why,
};

fn why(cluster: &Cluster, state: &State) -> Option<String> {
    let mut acks = leader_acks(state);
    let missing = acks.find(|ack| {
        let disk = state.replica(ack.node).disk();
        !ack.is_disk_lost
            && disk.hard().epoch <= ack.at.epoch
            && !holds_write(cluster, state, disk.log(), ack)
    })?;
    Some(format!(
        "{} was acknowledged by {} at level leader, and its synced disk has {} at that index",
        write_text(missing),
        missing.node,
        entry_text(state, state.replica(missing.node).disk().log(), missing.at.index)
    ))
}
