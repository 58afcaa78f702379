//! Writes that a failover has truncated: their fate, and the quarantine that keeps them.

use super::compaction::installs_snapshot;
use super::{Step, Witness};
use crate::cluster::Cluster;
use crate::cluster::action::Action;
use crate::cluster::state::State;
use crate::properties::queries::nodes;
use crate::world::losses::StoreAfterCrash;
use katakv_core::{EntryId, Fate, Log, MemLog, Op};

pub(super) const WITNESSES: &[Witness] = &[
    Witness::in_state(
        "a write's fate is reported as committed",
        "reported fates are correct",
        |cluster, state| any_fate(cluster, state, Fate::Committed),
    ),
    Witness::in_state(
        "a write's fate is reported as truncated",
        "reported fates are correct",
        |cluster, state| any_fate(cluster, state, Fate::Truncated),
    ),
    Witness::in_state(
        "a write's fate is reported as unknown",
        "reported fates are correct",
        |cluster, state| any_fate(cluster, state, Fate::Unknown),
    ),
    Witness::in_state(
        "an entry is truncated in favour of an older one",
        "reported fates are correct",
        |_, state| {
            nodes(state).any(|node| {
                let is_older = |id: EntryId| node.log().epoch_at(id.index).is_some_and(|own| own < id.epoch);
                let loses = |id: EntryId| id.index <= node.applied().index && is_older(id);
                nodes(state).any(|other| other.log().all().iter().any(|entry| loses(entry.id)))
            })
        },
    ),
    Witness::in_state(
        "a lost write's operation is reported",
        "lost writes are in quarantine",
        |_, state| {
            nodes(state).any(|node| {
                !node
                    .quarantine(EntryId::ZERO, usize::MAX, usize::MAX)
                    .0
                    .is_empty()
            })
        },
    ),
    Witness::in_state(
        "a delete is in quarantine",
        "lost writes are in quarantine",
        |_, state| {
            nodes(state).any(|node| {
                let mut ops = node
                    .store()
                    .in_quarantine()
                    .iter()
                    .flat_map(|entry| entry.payload.ops());
                ops.any(|op| matches!(op, Op::Delete { .. }))
            })
        },
    ),
    Witness::in_step(
        "a crash undoes a truncation",
        "lost writes are in quarantine",
        |step| {
            step.replica().is_some_and(|(before, after)| {
                let holds = |log: &MemLog, id: EntryId| log.epoch_at(id.index) == Some(id.epoch);
                let before = before.node().log();
                let after = after.node().log();
                let mut acks = step.before.history.acks.iter();
                matches!(step.action, Action::Crash { .. })
                    && acks.any(|ack| !holds(before, ack.at) && holds(after, ack.at))
            })
        },
    ),
    Witness::in_step(
        "a quarantine is recovered from the log",
        "lost writes are in quarantine",
        |step| loses_store(step) && matches!(step.quarantine_sizes(), Some([0, _, kept]) if kept > 0),
    ),
    Witness::in_step(
        "a quarantine outlives its log",
        "lost writes are in quarantine",
        |step| loses_store(step) && matches!(step.quarantine_sizes(), Some([_, 0, kept]) if kept > 0),
    ),
    Witness::in_step(
        "a snapshot replaces a lost write",
        "lost writes are in quarantine",
        |step| installs_snapshot(step) && matches!(step.quarantine_sizes(), Some([_, _, kept]) if kept > 0),
    ),
];

fn loses_store(step: &Step<'_>) -> bool {
    let lost = StoreAfterCrash::Lost;
    matches!(step.action, Action::Crash { store, .. } if *store == lost)
}

fn any_fate(cluster: &Cluster, state: &State, wanted: Fate) -> bool {
    nodes(state).any(|node| {
        let fate = |at| cluster.rules.fate(node.log(), node.applied(), at);
        state.history.acks.iter().any(|ack| fate(ack.at) == wanted)
    })
}
