use super::queries::{holds_write, last_committed_members, quorum_acks, write_text};
use super::{Cluster, Property, State};
use katakv_core::{AckLevel, Members, NodeId};
use katakv_model_process::text::listed;

pub(super) const PROPERTY: Property = Property {
    name: "moving loses nothing",
    description: "A write acknowledged at level quorum is on two synced disks of the last group that is committed, at level \
        all on three. During a move that is the old group or the new one. A copy on any other node does not count. A disk \
        that was lost or has gone back is left to the property about quorum acknowledgements.",
    source: "the meaning of the levels; Ongaro's thesis, §4.2.1",
    why,
};

fn why(cluster: &Cluster, state: &State) -> Option<String> {
    state.has_joining_nodes().then_some(())?;
    let members = last_committed_members(state);
    quorum_acks(state).find_map(|ack| {
        let has_it = |node: &NodeId| {
            state.history.has_lost_disk(*node)
                || holds_write(cluster, state, state.replica(*node).disk().log(), ack)
        };
        let copies = |group: Members| group.replicas.into_iter().filter(has_it).count();
        let copies = copies(members).max(copies(members.finished()));
        let promised = if ack.level == AckLevel::All { 3 } else { 2 };
        (copies < promised).then(|| {
            let write = write_text(ack);
            let level = ack.level;
            let without = listed(members.all().filter(|node| !has_it(node)));
            format!(
                "{write} was acknowledged at level {level}, and is on only {copies} of the disks of the \
                 members {members}: it is not synced on {without}"
            )
        })
    })
}
