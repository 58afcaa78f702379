//! Evaluated at every replica for every entry that is or was in some log, and for every acknowledged one.

use super::forgotten_promises_never_count::has_forgotten;
use super::queries::{MemNode, nodes, quorum_acks};
use super::{Property, State, System};
use crate::world::replica::Replica;
use katakv_core::{EntryId, Fate, Log, MemLog, NodeId};
use std::sync::Arc;

pub(super) const PROPERTY: Property = Property {
    name: "reported fates are correct",
    description: "A replica reports an entry as committed only if its committed log holds it. It reports an \
        entry as truncated only if the entry was never acknowledged at level quorum or all, and no replica \
        that holds it can win an election. It reports no entry as unknown that its own committed log \
        decides.",
    source: "the meaning of a fate; Raft §5.4.1 for who can win an election",
    why,
};

fn why(system: &System, state: &State) -> Option<String> {
    listed_entries(state).find_map(|id| nodes(state).find_map(|node| wrong_fate(system, state, node, id)))
}

/// What is wrong with the fate that the replica reports.
fn wrong_fate(system: &System, state: &State, node: &MemNode, id: EntryId) -> Option<String> {
    let applied = node.applied();
    let fate = system.rules.fate(node.log(), applied, id);
    let acked = |id| quorum_acks(state).any(|ack| ack.at == id);
    let wrong = match fate {
        // That it stays committed is covered by the properties of leaders.
        Fate::Committed if !has(node.log(), id) || id.index > node.commit() => {
            "which its committed log does not hold".to_owned()
        }
        Fate::Truncated if acked(id) => "which was acknowledged at level quorum or all".to_owned(),
        Fate::Truncated => {
            let candidate = electable_holder(state, id)?;
            format!("but {candidate} holds it and can still win an election")
        }
        Fate::Unknown if applied.index >= id.index || applied.epoch > id.epoch => {
            "although its own committed log decides it".to_owned()
        }
        _ => return None,
    };
    Some(format!(
        "{} reports the fate of {id} as {fate}, {wrong}",
        node.id()
    ))
}

/// Every entry in a log, in memory or on a disk, every entry that a log has dropped, and every acknowledged
/// one.
fn listed_entries(state: &State) -> impl Iterator<Item = EntryId> {
    let in_memory = state.replicas.each_ref().map(|replica| replica.node().log());
    let on_disks = state.replicas.each_ref().map(|replica| replica.disk().log());
    let logs = move || in_memory.into_iter().chain(on_disks);
    let in_logs = logs().enumerate().flat_map(move |(place, log)| {
        // Each entry once: most of them are in all six logs.
        let lists = |log: &MemLog, id: EntryId| log.entry(id.index).is_some_and(|entry| entry.id == id);
        let is_new = move |id: &EntryId| !logs().take(place).any(|earlier| lists(earlier, *id));
        log.all().iter().map(|entry| entry.id).filter(is_new)
    });
    let dropped = state.ledger.dropped.iter().map(|entry| entry.id);
    let acknowledged = state.ledger.acks.iter().map(|ack| ack.at);
    in_logs.chain(dropped).chain(acknowledged)
}

/// A replica that holds the entry and can still win an election. It cannot if the disks of both others are lost
/// or more up to date than all that it has, nor if its own disk is lost. A disk that has forgotten a promise is
/// as good as lost.
fn electable_holder(state: &State, id: EntryId) -> Option<NodeId> {
    let is_no_voter = |replica: &Replica| {
        let (node, id) = (replica.node(), replica.node().id());
        let starts_over = state.ledger.has_gone_back(id) && (node.is_new() || !node.membership().is_voter());
        state.ledger.is_rebuilding(id) || has_forgotten(state, id) || starts_over
    };
    let is_electable = |holder: &&Arc<Replica>| {
        let logs = [holder.node().log(), holder.disk().log()];
        let Some(last) = logs.into_iter().find(|log| has(log, id)).map(Log::last) else {
            return false;
        };
        let votes = |other: &Replica| !is_no_voter(other) && other.disk().log().last() <= last;
        let mut others = state
            .replicas
            .iter()
            .filter(|other| other.node().id() != holder.node().id());
        !is_no_voter(holder) && others.any(|other| votes(other))
    };
    let holder = state.replicas.iter().find(is_electable)?;
    Some(holder.node().id())
}

fn has(log: &MemLog, id: EntryId) -> bool {
    log.epoch_at(id.index) == Some(id.epoch)
}
