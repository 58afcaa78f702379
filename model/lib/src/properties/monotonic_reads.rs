use super::{Property, State, System};

pub(super) const PROPERTY: Property = Property {
    name: "monotonic reads",
    description: "No reply that the client actor gets is older than an earlier one, neither by its entry nor \
        by its value.",
    source: "Terry et al., Session Guarantees for Weakly Consistent Replicated Data, 1994",
    why,
};

fn why(_: &System, state: &State) -> Option<String> {
    let is_violated = state.clients().any(|client| client.non_monotonic);
    is_violated.then(|| "the client got a reply that is older than an earlier one".into())
}
