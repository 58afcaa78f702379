use super::oracle::Oracle;
use super::queries::entries;
use super::steps::StepProperty;
use crate::system::action::Action;
use crate::world::ledger::Ledger;
use katakv_core::{Effect, Entry, Payload};

pub(super) const PROPERTY: StepProperty = StepProperty {
    name: "no key expires early",
    description: "A leader expires no key that it has written itself before its own clock has counted the \
        whole TTL, whatever other clocks show and whatever time its log says.",
    source: "Gray and Cheriton, Leases: An Efficient Fault-Tolerant Mechanism for Distributed File Cache \
        Consistency, 1989: a term counts from when it is granted",
    violation: "a leader has expired a key before its clock had counted the whole TTL",
    holds: |system, step| {
        let (Action::Expire { node }, Some(ttl)) = (step.action, system.scope.ttl) else {
            return true;
        };
        let (state, clock_ms) = (&step.transition.state, step.before.replica(*node).clock_ms());
        let log = state.replica(*node).node().log();
        // What counts is what the entry will remove. The entries before it need not be applied yet.
        let is_over = |expiry: &Entry, time_ms: u64| {
            let before = Oracle::replay(entries(state, log, expiry.id.index.previous()));
            before.due(time_ms).all(|(value, version)| {
                let is_own = version.epoch == expiry.id.epoch;
                let write = system.write_of(value).filter(|_| is_own);
                // The client actor's writes all count from 0.
                let place = |write| Ledger::first_clock(&system.scope, version.epoch) + usize::from(write);
                let accepted = write.map(|write| state.ledger.accepted_at_ms.get(place(write)).unwrap_or(&0));
                accepted.is_none_or(|accepted| accepted + u64::from(ttl) <= clock_ms)
            })
        };
        let mut appended = step.effects().flat_map(|effect| match effect {
            Effect::Persist(record) => record.tail.iter().flat_map(|tail| tail.entries.iter()).collect(),
            _ => Vec::new(),
        });
        appended.all(|entry| match &entry.payload {
            Payload::Expire { time_ms, .. } => is_over(entry, *time_ms),
            _ => true,
        })
    },
};
