use super::forgotten_promises_never_count::has_forgotten;
use super::queries::{MemNode, nodes};
use super::{Cluster, Property, State};
use crate::world::scope::Start;
use katakv_core::{EntryId, Log, Membership};

pub(super) const PROPERTY: Property = Property {
    name: "a partition is founded once",
    description: "Once a partition has other members than its initial ones, no initial member that has lost its disk takes the partition \
        for a new one. Two that did would begin a second history.",
    source: "the cluster id and the bootstrap snapshot of Kafka's KRaft",
    why,
};

fn why(cluster: &Cluster, state: &State) -> Option<String> {
    let is_empty = |node: &&MemNode| {
        node.membership() == Membership::Original
            && node.log().last() == EntryId::ZERO
            && !node.checks_rollback()
    };
    // One bootstrap member may lag with an empty log, because the other two are a quorum. In a scope that
    // begins with a leader, that member must still have its first directory, and every claim that a peer
    // remembers. A rollback can leave the first leader in that state, and so can a crash before its barrier
    // is synced.
    let may_lag = |id| {
        cluster.scope.start == Start::Fresh
            || (state.replica(id).past().is_bootstrap_member && !has_forgotten(state, id))
    };
    let begins_again = |node: &&MemNode| {
        state.history.has_lost_disk(node.id())
            && is_empty(node)
            && (!may_lag(node.id()) || nodes(state).filter(is_empty).count() > 1)
    };
    let witness = nodes(state).find(|node| node.committed_group().is_some())?;
    let member = nodes(state).find(begins_again)?.id();
    Some(format!(
        "{member} has lost its disk and takes itself for a voter of a new partition, although {} has \
         committed the members {}",
        witness.id(),
        witness.committed_members()
    ))
}
