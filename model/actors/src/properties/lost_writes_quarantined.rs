use super::queries::{holds_write, is_payload_of, leader_acks, write_text};
use super::{Cluster, Property, State};
use crate::world::history::Ack;
use katakv_core::Entry;

pub(super) const PROPERTY: Property = Property {
    name: "lost writes are in quarantine",
    description: "A replica that has acknowledged a write at level leader keeps its operation in its log or \
        in quarantine, until its disk is lost or it is removed. It does so both in memory and durably.",
    source: "the meaning of the quarantine; MongoDB's rollback files, which leave deletes out",
    why,
};

/// Checks only writes at level `leader`. Writes at the other levels are never lost, and may be acknowledged
/// before the leader's own disk has them.
fn why(cluster: &Cluster, state: &State) -> Option<String> {
    if !cluster.scope.limits.quarantine {
        return None;
    }
    let mut acks = leader_acks(state).filter(|ack| !ack.is_disk_lost);
    acks.find_map(|ack| {
        let place = where_write_is_missing(cluster, state, ack)?;
        Some(format!(
            "{} acknowledged {} and has it neither {place}",
            ack.node,
            write_text(ack)
        ))
    })
}

/// Says where the replica that acknowledged a write lacks it: in memory or on disk. `None` if both have the
/// write.
fn where_write_is_missing(cluster: &Cluster, state: &State, ack: &Ack) -> Option<&'static str> {
    let replica = state.replica(ack.node);
    let node = replica.node();
    let disk = replica.disk();
    let contains = |quarantine: &[Entry]| {
        let is_it = |entry: &Entry| entry.id == ack.at && is_payload_of(cluster, &entry.payload, ack);
        quarantine.iter().any(is_it)
    };
    if !holds_write(cluster, state, node.log(), ack) && !contains(node.store().in_quarantine()) {
        return Some("in its log nor in quarantine");
    }
    let truncated = disk.quarantined().get(&ack.at);
    let on_disk = holds_write(cluster, state, disk.log(), ack)
        || truncated.is_some_and(|payload| is_payload_of(cluster, payload, ack))
        || contains(replica.flushed().in_quarantine());
    (!on_disk).then_some("on its disk nor in quarantine there")
}
