use super::oracle::Oracle;
use super::queries::entries;
use super::steps::StepProperty;
use crate::cluster::Cluster;
use crate::cluster::action::Action;
use crate::cluster::step::Step;
use crate::world::history::History;
use katakv_core::{Bytes, Effect, Entry, EntryId, Log, Op, Payload, RequestBody, Store};

pub(super) const PROPERTY: StepProperty = StepProperty {
    name: "no key expires early",
    description: "A leader expires no key that it has written itself before its own clock has counted the \
        whole TTL, whatever other clocks show and whatever time its log says.",
    source: "Gray and Cheriton, Leases: An Efficient Fault-Tolerant Mechanism for Distributed File Cache \
        Consistency, 1989: a term counts from when it is granted",
    why,
    holds: |cluster, step| {
        write_expired_early(cluster, step).is_none() && key_removed_early(cluster, step).is_none()
    },
};

fn why(cluster: &Cluster, step: &Step<'_>) -> Option<String> {
    if let Some(key) = key_removed_early(cluster, step) {
        let id = step.action.node();
        return Some(format!(
            "for a waiting request, {id} would remove {key} although that key is not due, or a client has written it again in between"
        ));
    }
    let (at, accepted_ms) = write_expired_early(cluster, step)?;
    let id = step.action.node();
    let ttl = cluster.scope.ttl?;
    Some(format!(
        "{id} has accepted {at} at the time {accepted_ms} of its clock, with a TTL of {ttl}, and expires it \
         at the time {}",
        step.before.replica(id).clock_ms()
    ))
}

/// Returns a key that a leader's removal for a waiting request would delete before its deadline, or after a
/// client has written it again. A leader that can expire keys can also remove them out of turn in this way.
fn key_removed_early(cluster: &Cluster, step: &Step<'_>) -> Option<Bytes> {
    let Action::Expire { node } = step.action else {
        return None;
    };
    let replica = step.before.replica(*node);
    let node = replica.node();
    let keys = || node.store().data().keys().cloned();
    let reads = Vec::from_iter(keys().map(|key| RequestBody::LinearizableRead { key }));
    let removal = cluster.rules.removal_for(node, &reads, replica.clock_ms())?;
    let removal = Payload::Transaction(removal.transaction()?.clone().into());
    let due = node.store().deadlines().due(replica.clock_ms(), usize::MAX);
    keys().find(|key| {
        let mut id = node.log().last();
        let mut oracle = Oracle::replay(entries(step.before, node.log(), node.applied().index));
        let renewal = due.contains(key).then(|| {
            Payload::Op(Op::Put {
                key: key.clone(),
                value: "renewed".into(),
            })
        });
        for payload in renewal.into_iter().chain([removal.clone()]) {
            id.index = id.index.next();
            oracle.apply(&Entry { id, payload });
        }
        !oracle.data.contains_key(key)
    })
}

/// A write that the step expires too early, and what the leader's clock showed when it accepted that write.
fn write_expired_early(cluster: &Cluster, step: &Step<'_>) -> Option<(EntryId, u64)> {
    let (Action::Expire { node }, Some(ttl)) = (step.action, cluster.scope.ttl) else {
        return None;
    };
    let state = &step.transition.state;
    let clock_ms = step.before.replica(*node).clock_ms();
    let log = state.replica(*node).node().log();
    // Check what the expiry entry will remove once it is applied. The entries before it need not be applied
    // yet.
    let too_early = |expiry: &Entry, time_ms: u64| {
        let before = Oracle::replay(entries(state, log, expiry.id.index.previous()));
        before.due(time_ms).find_map(|(value, version)| {
            let write = cluster
                .write_with_value(value)
                .filter(|_| version.epoch == expiry.id.epoch)?;
            let place = History::first_accept_time_index(&cluster.scope, version.epoch) + usize::from(write);
            // The client actor's writes have no recorded time: their TTLs all count from 0.
            let accepted_ms = *state.history.accepted_at_ms.get(place).unwrap_or(&0);
            (clock_ms < accepted_ms + u64::from(ttl)).then_some((*version, accepted_ms))
        })
    };
    let mut appended = step.effects().flat_map(|effect| match effect {
        Effect::Persist(record) => record.tail.iter().flat_map(|tail| tail.entries.iter()).collect(),
        _ => Vec::new(),
    });
    appended.find_map(|entry| match &entry.payload {
        Payload::Expire { time_ms, .. } => too_early(entry, *time_ms),
        _ => None,
    })
}
