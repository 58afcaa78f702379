use super::queries::{entries, nodes};
use super::{Cluster, Property, State};
use katakv_core::{Log, Op, Payload};

pub(super) const PROPERTY: Property = Property {
    name: "log time is monotonic",
    description: "Along every log, no entry has an earlier time than an entry before it, whatever the clocks \
        of the leaders showed.",
    source: "Lamport, Time, Clocks, and the Ordering of Events in a Distributed System, 1978",
    why,
};

fn why(cluster: &Cluster, state: &State) -> Option<String> {
    cluster.scope.ttl?;
    nodes(state).find_map(|node| {
        let mut latest_ms = 0;
        let mut timed = entries(state, node.log(), node.log().last().index)
            .filter(|entry| has_time(&entry.payload))
            .map(|entry| (entry.id, entry.payload.time_ms()));
        let (at, time_ms) = timed.find(|(_, time_ms)| {
            let goes_back = *time_ms < latest_ms;
            latest_ms = latest_ms.max(*time_ms);
            goes_back
        })?;
        let id = node.id();
        Some(format!(
            "in the log of {id}, {at} has the time {time_ms}, and an entry before it {latest_ms}"
        ))
    })
}

/// Whether an entry carries a time. This does not call `Op::since_ms`, because a bug there would hide itself.
fn has_time(payload: &Payload) -> bool {
    let has_ttl = |op: &Op| match op {
        Op::PutWithTtl { .. } => true,
        Op::Put { .. }
        | Op::Delete { .. }
        | Op::Increment { .. }
        | Op::Extend { .. }
        | Op::Replace { .. } => false,
    };
    matches!(payload, Payload::Expire { .. }) || payload.ops().iter().any(has_ttl)
}
