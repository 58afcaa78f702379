use super::queries::{holds_write, is_recovering, leader_acks, write_text};
use super::{Cluster, Property, State};
use crate::world::history::Ack;
use katakv_core::REPLICAS;
use katakv_model_process::text::listed;

pub(super) const PROPERTY: Property = Property {
    name: "leader acknowledgements bounded",
    description: "Of the writes that one leader has acknowledged at level leader, at most `leader_acks_max` \
        are not yet on a majority of synced disks. A failover loses no more than those. A disk that is being \
        rebuilt, or has gone back, may have had any of them.",
    source: "the meaning of the levels",
    why,
};

fn why(cluster: &Cluster, state: &State) -> Option<String> {
    let bound = cluster.scope.limits.leader_acks_max;
    let is_at_risk = |ack: &&Ack| {
        let had_it = state.all().filter(|replica| {
            let id = replica.node().id();
            is_recovering(state, id)
                || state.history.has_gone_back(id)
                || holds_write(cluster, state, replica.disk().log(), ack)
        });
        had_it.count() <= REPLICAS / 2
    };
    let at_risk = |epoch| {
        leader_acks(state)
            .filter(move |ack| ack.at.epoch == epoch)
            .filter(is_at_risk)
    };
    let over = leader_acks(state).find(|ack| at_risk(ack.at.epoch).count() > bound as usize)?;
    Some(format!(
        "{} has acknowledged {} at level leader, which no majority of disks has. The bound for such writes \
         is {bound}",
        over.node,
        listed(at_risk(over.at.epoch).map(write_text))
    ))
}
