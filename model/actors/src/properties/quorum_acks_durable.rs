use super::queries::{
    MemNode, entries, holds_write, is_member, is_recovering, leaders, nodes, quorum_acks, synced_copies,
    write_text,
};
use super::{Cluster, Property, State};
use crate::world::history::Ack;
use crate::world::replica::Replica;
use katakv_core::{AckLevel, Entry, Membership, NodeId, Payload, REPLICAS};
use std::sync::Arc;

pub(super) const PROPERTY: Property = Property {
    name: "quorum acknowledgements durable",
    description: "A write acknowledged at level quorum stays on at least two synced disks, at level all on \
        three. Every leader of the same or a later epoch holds it. One disk at a time may be lost or go \
        back. While its replica is still recovering from that, one copy fewer is enough for the writes \
        before its promotion entry.",
    source: "Raft §5.4.3; the meaning of the levels",
    why,
};

fn why(cluster: &Cluster, state: &State) -> Option<String> {
    let mut acks = quorum_acks(state);
    acks.find_map(|ack| {
        let level = ack.level;
        let copies = synced_copies(cluster, state, ack);
        if copies < copies_promised(cluster, state, ack) {
            let write = write_text(ack);
            let voters = match &without(cluster, state, ack)[..] {
                [one, .., other] => format!(": {one} and {other} could elect a leader without it"),
                _ => String::new(),
            };
            return Some(format!(
                "{write} was acknowledged at level {level} and is on {copies} of 3 synced disks{voters}"
            ));
        }
        // A retry may be acknowledged in a later epoch than that of its entry. The leader of an epoch in
        // between may lack the entry, but never serves.
        // A leader serves only once its barrier is committed.
        let is_between = |leader: &MemNode| {
            state.history.idempotent_writes.retries > 0
                && !leader.serving()
                && nodes(state).any(|other| other.epoch() > leader.epoch())
        };
        let mut later =
            leaders(state).filter(|(leader, _)| leader.epoch() >= ack.at.epoch && !is_between(leader));
        let (leader, _) = later.find(|(leader, _)| !holds_write(cluster, state, leader.log(), ack))?;
        Some(format!(
            "{} was acknowledged at level {level}, and {} leads epoch {} without it",
            write_text(ack),
            leader.id(),
            leader.epoch().0
        ))
    })
}

/// The replicas whose synced disks lack the write. Two of them are a majority.
fn without(cluster: &Cluster, state: &State, ack: &Ack) -> Vec<NodeId> {
    let replicas = state.all();
    let without = replicas.filter(|replica| !holds_write(cluster, state, replica.disk().log(), ack));
    without.map(|replica| replica.node().id()).collect()
}

/// The number of synced disks that must have the acknowledged write. A lost disk excuses one copy until its
/// replica is a voter again. A disk that has gone back may excuse one for just as long.
fn copies_promised(cluster: &Cluster, state: &State, ack: &Ack) -> usize {
    let copies = match ack.level {
        AckLevel::All => REPLICAS,
        AckLevel::Quorum | AckLevel::Leader => REPLICAS / 2 + 1,
    };
    let is_excused = |replica: &&Arc<Replica>| {
        let node = replica.node();
        let has_lost_it = match state.history.is_rebuilding(node.id()) {
            true => !follows_promotion(cluster, state, replica, ack),
            false => {
                is_recovering(state, node.id()) && !holds_write(cluster, state, replica.disk().log(), ack)
            }
        };
        has_lost_it && is_member(state, node.id())
    };
    // Disks that are lost at once excuse only one copy together, so that such a scope shows what the
    // guarantee does not cover.
    let excused_max = if cluster.scope.losses_at_once { 1 } else { REPLICAS };
    copies.saturating_sub(state.all().filter(is_excused).take(excused_max).count())
}

/// Whether the write comes after the learner's promotion entry. If so, the learner's lost disk never had the
/// write.
fn follows_promotion(cluster: &Cluster, state: &State, learner: &Replica, ack: &Ack) -> bool {
    let Membership::Learner { rebuild_id } = learner.node().membership() else {
        return false;
    };
    let promotes = |entry: &Entry| entry.payload == Payload::Promote { rebuild_id };
    let mut logs = state.all().map(|replica| replica.node().log());
    logs.any(|log| holds_write(cluster, state, log, ack) && entries(state, log, ack.at.index).any(promotes))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scopes;
    use katakv_core::Correct;

    /// n1 is a learner until it hears that its promotion is committed.
    const WRITE_AFTER_PROMOTION: &str = "\
   1. n0 sends heartbeats
   2. n1 loses its disk, and is rebuilt
   3. n0 → n1: Append e1 prev e1:1 commit 1 entries []
   4. n1 → n0: LearnerRejected e1 rebuild 1 prev 1 hint e0:0
   5. n0 → n2: Append e1 prev e1:1 commit 1 entries [e1:2]: promote the learner of rebuild 1
   6. n2 → n0: Appended e1 matched 2
   7. a client writes at n0, to be acknowledged at level quorum
   8. n0 → n2: Append e1 prev e1:2 commit 2 entries [e1:3]: put k=v0
   9. n2 → n0: Appended e1 matched 3
";

    /// The write is on the disks of n0 and n2.
    fn written() -> (Cluster, Vec<State>) {
        let cluster = Cluster::new(scopes::find("rebuild").expect("it is a scope"), &Correct);
        let mut states = vec![cluster.initial()];
        for line in WRITE_AFTER_PROMOTION.lines() {
            let (state, mut enabled) = (&states[states.len() - 1], Vec::new());
            cluster.enabled(state, &mut enabled);
            let action = enabled.iter().find(|action| line.ends_with(&action.to_string()));
            let step = action.and_then(|action| cluster.perform(state, action));
            states.push(step.expect("each step is possible").state);
        }
        (cluster, states)
    }

    #[test]
    fn a_lost_disk_excuses_no_later_write() {
        let (cluster, states) = written();
        let mut state = states[9].clone();
        assert_eq!(why(&cluster, &state), None);
        // n2 forgets the write that it has acknowledged.
        state.actors.actor_states[2] = Arc::clone(&states[6].actors.actor_states[2]);
        assert!(why(&cluster, &state).is_some());
    }

    #[test]
    fn a_write_at_level_all_needs_every_disk() {
        let (cluster, states) = written();
        let mut state = states[9].clone();
        state.history_mut().acks[0].level = AckLevel::All;
        assert!(why(&cluster, &state).is_some());
    }
}
