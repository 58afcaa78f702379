use super::queries::nodes;
use super::{Cluster, Property, State};
use katakv_core::{Fate, fate};

pub(super) const PROPERTY: Property = Property {
    name: "tokens always merge",
    description: "A merge of two session tokens is never refused, however many epochs they name. A position \
        that the merge neither keeps nor reports as lost is committed.",
    source: "Terry et al., Session Guarantees for Weakly Consistent Replicated Data, 1994",
    why,
};

fn why(_: &Cluster, state: &State) -> Option<String> {
    let client = state.second_client()?;
    if client.was_refused_merge {
        return Some(format!(
            "the second client has seen {}, and its merge of the first client's token was refused",
            client.seen
        ));
    }
    let is_lost = |at| nodes(state).any(|node| fate(node.log(), node.applied(), at) == Fate::Truncated);
    let lost = client.dropped.iter().find(|at| is_lost(**at))?;
    Some(format!(
        "{lost} is lost, but the second client's merge has dropped it without a report"
    ))
}
