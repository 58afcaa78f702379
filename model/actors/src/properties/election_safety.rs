use super::queries::{MemNode, pairs};
use super::{Cluster, Property, State};
use katakv_core::Role;

pub(super) const PROPERTY: Property = Property {
    name: "election safety",
    description: "No two replicas lead in the same epoch.",
    source: "Raft §5.2",
    why,
};

fn why(_: &Cluster, state: &State) -> Option<String> {
    let leads = |node: &MemNode| matches!(node.role(), Role::Leader(_));
    let (one, other) =
        pairs(state).find(|(one, other)| one.epoch() == other.epoch() && leads(one) && leads(other))?;
    let epoch = one.epoch().0;
    Some(format!(
        "{} and {} both lead in epoch {epoch}",
        one.id(),
        other.id()
    ))
}
