use super::oracle::Oracle;
use super::queries::{entries, nodes};
use super::{Cluster, Property, State};
use katakv_core::{EntryId, Log, Outcome};

pub(super) const PROPERTY: Property = Property {
    name: "transaction outcomes are final",
    description: "When a client gets the outcome of a transaction or an increment, every replica that has \
        applied its entry finds the same outcome: applied, in conflict with the same version, or the same \
        number. This holds at every level.",
    source: "linearizable compare-and-swap, Herlihy 1991; Raft §8",
    why,
};

fn why(_: &Cluster, state: &State) -> Option<String> {
    let history = &state.history;
    if history.transactions.is_empty() && history.outcomes.is_empty() {
        return None;
    }
    let done = || {
        history
            .acks
            .iter()
            .filter(|ack| history.transactions.contains(&ack.write))
    };
    nodes(state).find_map(|node| {
        let oracle = Oracle::replay(entries(state, node.log(), node.applied().index));
        let has_applied = |at: EntryId| node.applied().index >= at.index;
        let holds = |at: EntryId| node.log().epoch_at(at.index) == Some(at.epoch);
        let undone = done()
            .map(|ack| ack.at)
            .find(|at| has_applied(*at) && (!holds(*at) || !oracle.outcome(*at).is_done()));
        let mut reported = history.outcomes.iter().filter(|(at, _)| has_applied(*at));
        let other = reported.find(|(at, outcome)| oracle.outcome(*at) != *outcome);
        let (at, told) = undone.map(|at| (at, Outcome::Done)).or(other.copied())?;
        let found = if holds(at) {
            format!(
                "has applied a log in which its outcome is “{}”",
                oracle.outcome(at)
            )
        } else {
            "has applied another entry at that index".to_owned()
        };
        Some(format!(
            "the reply to {at} was “{told}”, and {} {found}",
            node.id()
        ))
    })
}
