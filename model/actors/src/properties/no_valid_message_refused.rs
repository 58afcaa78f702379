use super::{Cluster, Property, State};

pub(super) const PROPERTY: Property = Property {
    name: "no valid message is refused",
    description: "No replica refuses a message of a well-behaved peer, refuses its own disk after a crash, \
        or fails an assertion.",
    source: "the rules by which a replica validates messages and its disk",
    why,
};

fn why(_: &Cluster, state: &State) -> Option<String> {
    state.all().find_map(|replica| {
        let id = replica.node().id();
        if let Some(error) = replica.disk().damage() {
            return Some(format!(
                "the disk of {id} holds a record that its own recovery refuses: {error}"
            ));
        }
        Some(format!("{id} {}", replica.refusal()?))
    })
}
