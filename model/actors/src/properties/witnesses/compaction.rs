//! Compacted logs, and the snapshots that leaders send instead of compacted entries.

use super::{Step, Witness};
use crate::cluster::Cluster;
use crate::cluster::action::Action;
use crate::cluster::state::State;
use crate::properties::queries::{nodes, session_answer};
use crate::world::losses::StoreAfterCrash;
use katakv_core::{Base, Log, Message, SessionRead, Store};

pub(super) const WITNESSES: &[Witness] = &[
    Witness::in_state(
        "a session whose token is compacted is answered",
        "compaction keeps the epoch history",
        |cluster, state| any_compacted_answer(cluster, state, |answer| answer == SessionRead::Answer),
    ),
    Witness::in_state(
        "a session whose token is compacted gets LOST",
        "compaction keeps the epoch history",
        |cluster, state| {
            any_compacted_answer(cluster, state, |answer| matches!(answer, SessionRead::Lost(_)))
        },
    ),
    Witness::in_state(
        "a snapshot waits for the disk",
        "no valid message is refused",
        |_, state| nodes(state).any(|node| node.staged().is_some()),
    ),
    Witness::in_step(
        "a follower installs a snapshot",
        "leader completeness",
        installs_snapshot,
    ),
    Witness::in_step("a snapshot is stale", "leader completeness", |step| {
        matches!(step.delivered(), Some((_, _, Message::Snapshot { .. }))) && !installs_snapshot(step)
    }),
    Witness::in_step("a snapshot ends at a conflicting entry", "log matching", |step| {
        step.replica().is_some_and(|(before, _)| {
            step.persisted_bases().any(|base| {
                let Base::Installed(snapshot) = base else {
                    return false;
                };
                let own = before.node().log().epoch_at(snapshot.last().index);
                own.is_some_and(|own| own != snapshot.last().epoch)
            })
        })
    }),
    Witness::in_step(
        "a store installs a snapshot at recovery",
        "no valid message is refused",
        |step| {
            step.replica().is_some_and(|(before, after)| {
                matches!(step.action, Action::Crash { .. })
                    && before.node().staged().is_some()
                    && after.node().applied() > before.node().applied()
            })
        },
    ),
    Witness::in_step(
        "after a crash, only the store has a value",
        "applied as specified",
        |step| {
            step.replica().is_some_and(|(_, after)| {
                let log = after.node().log();
                let store = after.node().store();
                matches!(
                    step.action,
                    Action::Crash {
                        store: StoreAfterCrash::Lost,
                        ..
                    }
                ) && !store.contents().data.is_empty()
                    && log.compacted() == store.applied()
            })
        },
    ),
];

/// Whether a replica gives a matching answer to a session whose token is in the compacted part of its log.
fn any_compacted_answer(cluster: &Cluster, state: &State, is_it: impl Fn(SessionRead) -> bool) -> bool {
    nodes(state).any(|node| {
        let compacted = node.log().compacted().index;
        let mut acks = state.history.acks.iter().filter(|ack| ack.at.index <= compacted);
        acks.any(|ack| is_it(session_answer(cluster, node, ack)))
    })
}

/// Whether a replica installs a snapshot of its leader.
pub(super) fn installs_snapshot(step: &Step<'_>) -> bool {
    step.persisted_bases()
        .any(|base| matches!(base, Base::Installed(_)))
}
