use super::queries::leaders;
use super::{Cluster, Property, State};
use katakv_core::{Entry, Payload};

pub(super) const PROPERTY: Property = Property {
    name: "one expiry at a time",
    description: "A leader appends no expiry while it has another one that is not applied. So a leader that \
        is cut off does not append expiries for as long as its clock runs.",
    source: "bounded memory; etcd's lessor revokes expired leases at a bounded rate",
    why,
};

fn why(cluster: &Cluster, state: &State) -> Option<String> {
    cluster.scope.ttl?;
    leaders(state).find_map(|(node, _)| {
        let is_pending = |entry: &&Entry| {
            let is_own = entry.id.epoch == node.epoch() && entry.id.index > node.applied().index;
            is_own && matches!(entry.payload, Payload::Expire { .. })
        };
        let second = node.log().all().iter().filter(is_pending).nth(1)?;
        Some(format!(
            "{} has appended the expiry {}, and an earlier one is not applied",
            node.id(),
            second.id
        ))
    })
}
