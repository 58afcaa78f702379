use super::oracle::Oracle;
use super::queries::{entries, nodes};
use super::{Cluster, Property, State};
use katakv_model_process::text::joined;

pub(super) const PROPERTY: Property = Property {
    name: "applied as specified",
    description: "A replica's store equals what a second, naive implementation makes of the same entries: \
        the values and their versions, every transaction as a whole or not at all, the client table, and \
        when each key expires.",
    source: "atomicity of a minitransaction, Aguilera et al., Sinfonia, 2007",
    why,
};

fn why(_: &Cluster, state: &State) -> Option<String> {
    nodes(state).find_map(|node| {
        let id = node.id();
        let applied = node.applied();
        let store = node.store();
        let expected = Oracle::replay(entries(state, node.log(), applied.index));
        if expected.matches_store(store) {
            return None;
        }
        let difference = if let Some(gone) = expected.describe_early_expiry(store) {
            gone
        } else if !expected.matches_data(store.data()) {
            let found = store.data().iter();
            let found = found.map(|(key, found)| format!("{key}={} ({})", found.value, found.version));
            let expected = expected.data.iter();
            let expected = expected.map(|(key, (value, version))| format!("{key}={value} ({version})"));
            format!(
                "its store holds [{}], where its log says [{}]",
                joined(found, ", "),
                joined(expected, ", ")
            )
        } else {
            let [expected, found] = expected.expected_and_found(store);
            let only = |one: &[String], other: &[String]| {
                joined(one.iter().filter(|it| !other.contains(it)), " and ")
            };
            match (only(&found, &expected), only(&expected, &found)) {
                (more, lacked) if more.is_empty() => format!("its store lacks what its log says: {lacked}"),
                (more, lacked) if lacked.is_empty() => {
                    format!("its store has what its log does not say: {more}")
                }
                (more, lacked) => format!("its store has {more}, where its log says {lacked}"),
            }
        };
        Some(format!("{id} has applied {applied}, and {difference}"))
    })
}
