use super::oracle::Oracle;
use super::queries::{entries, nodes};
use super::{Property, State, System};
use crate::process::text::joined;

pub(super) const PROPERTY: Property = Property {
    name: "applied as specified",
    description: "A replica's store equals what a second, naive implementation makes of the same entries: \
        the values and their versions, every transaction as a whole or not at all, the client table, and \
        when each key expires.",
    source: "atomicity of a minitransaction, Aguilera et al., Sinfonia, 2007",
    why,
};

fn why(_: &System, state: &State) -> Option<String> {
    nodes(state).find_map(|node| {
        let (id, applied, store) = (node.id(), node.applied(), node.store());
        let expected = Oracle::replay(entries(state, node.log(), applied.index));
        if expected.matches_store(store) {
            return None;
        }
        let difference = if !expected.matches_data(store.data()) {
            let found = store.data().iter();
            let found = found.map(|(key, found)| format!("{key}={} ({})", found.value, found.version));
            let expected = expected.data.iter();
            let expected = expected.map(|(key, (value, version))| format!("{key}={value} ({version})"));
            format!(
                "its store holds [{}], its log says [{}]",
                joined(found, ", "),
                joined(expected, ", ")
            )
        } else if !expected.matches_clock(store) {
            "its store has other deadlines, or another time, than its log".into()
        } else {
            "its client table differs from its log".into()
        };
        Some(format!("{id} has applied {applied}, and {difference}"))
    })
}
