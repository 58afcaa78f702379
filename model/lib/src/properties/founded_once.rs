use super::queries::{MemNode, nodes};
use super::{Property, State, System};
use crate::world::scope::Start;
use katakv_core::{EntryId, Log, Membership};

pub(super) const PROPERTY: Property = Property {
    name: "a partition is founded once",
    description: "Once a partition has other members than its initial ones, no initial member that has lost its disk takes the partition \
        for a new one. Two that did would begin a second history.",
    source: "the cluster id and the bootstrap snapshot of Kafka's KRaft",
    why,
};

fn why(system: &System, state: &State) -> Option<String> {
    let is_empty = |node: &&MemNode| {
        node.membership() == Membership::Original
            && node.log().last() == EntryId::ZERO
            && !node.is_recalling()
    };
    // Unless the scope begins with a leader, one founder may never have had an entry.
    let founds = |node: &&MemNode| {
        state.ledger.has_lost_disk(node.id())
            && is_empty(node)
            && (system.scope.start != Start::Fresh || nodes(state).filter(is_empty).count() > 1)
    };
    let witness = nodes(state).find(|node| node.committed_group().is_some())?;
    let founder = nodes(state).find(founds)?.id();
    Some(format!(
        "{founder} has lost its disk and takes itself for a voter of a new partition, although {} has \
         committed the members {}",
        witness.id(),
        witness.committed_members()
    ))
}
