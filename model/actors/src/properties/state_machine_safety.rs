use super::queries::{entry_text, first_difference, pairs};
use super::{Cluster, Property, State};

pub(super) const PROPERTY: Property = Property {
    name: "state machine safety",
    description: "Any two replicas have applied the same entry at every index that both have applied.",
    source: "Raft §5.4.3",
    why,
};

fn why(_: &Cluster, state: &State) -> Option<String> {
    pairs(state).find_map(|(one, other)| {
        let to = one.applied().index.min(other.applied().index);
        let at = first_difference(state, one.log(), other.log(), to)?;
        Some(format!(
            "at index {at} {} has applied {}, and {} has applied {}",
            one.id(),
            entry_text(state, one.log(), at),
            other.id(),
            entry_text(state, other.log(), at)
        ))
    })
}
