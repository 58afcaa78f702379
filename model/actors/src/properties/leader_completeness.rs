use super::queries::{entry_text, first_difference, leaders, nodes};
use super::{Cluster, Property, State};

pub(super) const PROPERTY: Property = Property {
    name: "leader completeness",
    description: "A leader holds every entry that a replica of the same or an earlier epoch knows to be \
        committed.",
    source: "Raft §5.4",
    why,
};

fn why(_: &Cluster, state: &State) -> Option<String> {
    leaders(state).find_map(|(leader, _)| {
        let mut earlier = nodes(state).filter(|node| node.epoch() <= leader.epoch());
        earlier.find_map(|node| {
            let at = first_difference(state, leader.log(), node.log(), node.commit())?;
            Some(format!(
                "{} leads epoch {} and has {} at index {at}, where {} knows that {} is committed",
                leader.id(),
                leader.epoch().0,
                entry_text(state, leader.log(), at),
                node.id(),
                entry_text(state, node.log(), at)
            ))
        })
    })
}
