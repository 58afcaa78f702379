//! `read your writes` from outside: what a client with a session token really gets, through messages.

use super::{Property, State, System};

pub(super) const PROPERTY: Property = Property {
    name: "client reads its writes",
    description: "Every reply to a read of the client actor includes the client's acknowledged write.",
    source: "Terry et al., Session Guarantees for Weakly Consistent Replicated Data, 1994",
    why,
};

fn why(_: &System, state: &State) -> Option<String> {
    let is_violated = state.clients().any(|client| client.stale);
    is_violated.then(|| "the client got a reply without its own acknowledged write".into())
}
