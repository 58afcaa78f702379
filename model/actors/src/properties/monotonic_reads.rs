use super::{Cluster, Property, State};

pub(super) const PROPERTY: Property = Property {
    name: "monotonic reads",
    description: "No reply that the client actor gets is older than an earlier one, neither by its entry nor \
        by its value.",
    source: "Terry et al., Session Guarantees for Weakly Consistent Replicated Data, 1994",
    why,
};

fn why(cluster: &Cluster, state: &State) -> Option<String> {
    let client = state.clients().find(|client| client.non_monotonic)?;
    Some(if client.has_read {
        let write = cluster.scope.first_client_write();
        format!("the client has read v{write}, and then got a reply from an older state")
    } else {
        format!(
            "the client has seen {}, and then got a reply from an older state",
            client.newest_reported_position()
        )
    })
}
