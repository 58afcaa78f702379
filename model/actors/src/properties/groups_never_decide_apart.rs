use super::queries::{entry_text, first_difference, nodes};
use super::reported_fates_correct::{can_win, votes_text};
use super::{Cluster, Property, State};
use katakv_core::Log;

pub(super) const PROPERTY: Property = Property {
    name: "two groups never decide apart",
    description: "Where replicas move: a replica that could win an election by its own count \
        holds every entry that any replica knows to be committed.",
    source: "Raft §6, figure 10; Ongaro 2015, bug in single-server membership changes",
    why,
};

fn why(cluster: &Cluster, state: &State) -> Option<String> {
    state.has_joining_nodes().then_some(())?;
    let mut electable = nodes(state).filter(|node| can_win(cluster, state, node, node.log().last()));
    electable.find_map(|candidate| {
        nodes(state).find_map(|node| {
            let at = first_difference(state, candidate.log(), node.log(), node.commit())?;
            Some(format!(
                "{} has committed {}, and {} lacks that entry but can win an election {}",
                node.id(),
                entry_text(state, node.log(), at),
                candidate.id(),
                votes_text(cluster, state, candidate, candidate.log().last())
            ))
        })
    })
}
