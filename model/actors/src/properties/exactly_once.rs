use super::queries::{entries, nodes};
use super::{Cluster, Property, State};
use crate::world::scope::Start;
use katakv_core::{Entry, EntryId, Log, Payload};

pub(super) const PROPERTY: Property = Property {
    name: "exactly once",
    description: "No log holds the same idempotent write twice, however often the client sends it.",
    source: "Lee et al., Implementing Linearizability at Large Scale and Low Latency (RIFL), 2015",
    why,
};

fn why(cluster: &Cluster, state: &State) -> Option<String> {
    if cluster.scope.start != Start::Registered {
        return None;
    }
    nodes(state).find_map(|node| {
        let log = node.log();
        let entries = entries(state, log, log.last().index);
        let mut writes = Vec::from_iter(entries.filter_map(|entry| Some((write_id(entry)?, entry.id))));
        writes.sort();
        let twice = writes.array_windows().find(|[one, next]| one.0 == next.0)?;
        let [((_, seq), first), (_, second)] = *twice;
        Some(format!(
            "the log of {} holds write {seq} of the client twice, as {first} and as {second}",
            node.id()
        ))
    })
}

/// Client id and sequence number of an idempotent write.
pub(super) fn write_id(entry: &Entry) -> Option<(EntryId, u64)> {
    match &entry.payload {
        Payload::Idempotent(write) => Some((write.write_id.client, write.write_id.seq)),
        _ => None,
    }
}
