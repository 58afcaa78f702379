use super::{Cluster, Property, State};

pub(super) const PROPERTY: Property = Property {
    name: "no id of a life is used twice",
    description: "Each time that a replica begins as a learner, it takes an id that no replica has had. Otherwise an old \
        promotion could make it a voter, although it has forgotten what it has promised since.",
    source: "Michael et al. 2017, Recovering Shared Objects Without Stable Storage; the directory id of Kafka's KRaft",
    why,
};

fn why(_: &Cluster, state: &State) -> Option<String> {
    let rebuild_ids = || {
        let pasts = state.all().map(|replica| (replica.node().id(), replica.past()));
        pasts.flat_map(|(node, past)| past.rebuild_ids.iter().map(move |id| (node, id)))
    };
    rebuild_ids().enumerate().find_map(|(place, (node, id))| {
        let (first, _) = rebuild_ids().take(place).find(|(_, earlier)| *earlier == id)?;
        let who = if first == node {
            format!("{node} has begun two rebuilds")
        } else {
            format!("{first} and {node} have each begun a rebuild")
        };
        Some(format!(
            "{who} under the same id, so a promotion entry for the first would count for the second"
        ))
    })
}
