//! `read your writes` from outside: what a client with a session token really gets, through messages.

use super::queries::write_text;
use super::{Property, State, System};

pub(super) const PROPERTY: Property = Property {
    name: "client reads its writes",
    description: "A read of the client that is answered from a store includes the client's acknowledged \
        write. If that write is lost, the answer is LOST.",
    source: "Terry et al., Session Guarantees for Weakly Consistent Replicated Data, 1994",
    why,
};

fn why(_: &System, state: &State) -> Option<String> {
    state.clients().find(|client| client.stale)?;
    let write = state.ledger.acks.first().map_or("v0".to_owned(), write_text);
    Some(format!(
        "the write {write} was acknowledged to the client, and a later read of its session has missed it"
    ))
}
