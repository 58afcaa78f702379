//! Checks `read your writes` from the outside, by the replies that a client with a session token really gets.

use super::queries::{is_lost, nodes, write_text};
use super::{Cluster, Property, State};

pub(super) const PROPERTY: Property = Property {
    name: "client reads its writes",
    description: "A read of the client that is answered from a store includes the client's acknowledged \
        write. If that write is lost, the answer is LOST.",
    source: "Terry et al., Session Guarantees for Weakly Consistent Replicated Data, 1994",
    why,
};

fn why(cluster: &Cluster, state: &State) -> Option<String> {
    stale_read(cluster, state).or_else(|| unreported_loss(cluster, state))
}

/// Finds a lost write that a later read did not report. A session covers the whole partition, so a read must
/// also report the loss of a write to another key.
fn unreported_loss(cluster: &Cluster, state: &State) -> Option<String> {
    let lost = state.history.acks.iter().find(|ack| {
        state.clients().any(|client| client.relies_on(ack.at))
            && nodes(state).any(|node| is_lost(cluster, state, node, ack))
    })?;
    Some(format!(
        "the write {} was acknowledged to the client and is lost, but a later read of its session has \
         returned a value and not LOST",
        write_text(lost)
    ))
}

fn stale_read(cluster: &Cluster, state: &State) -> Option<String> {
    state.clients().find(|client| client.stale)?;
    let number = cluster.scope.first_client_write();
    let ack = state.history.acks.iter().find(|ack| ack.write == number);
    let write = ack.map_or(format!("v{number}"), write_text);
    Some(format!(
        "the write {write} was acknowledged to the client, and a later read of its session has missed it"
    ))
}
