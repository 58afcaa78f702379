//! Evaluated at every replica for every entry that is or was in some log, and for every acknowledged one.

use super::forgotten_promises_never_count::{has_forgotten, lacks_claim};
use super::queries::{MemNode, nodes, quorum_acks};
use super::{Cluster, Property, State};
use katakv_core::{EntryId, Fate, Log, MemLog, Members, NodeId};
use katakv_model_process::text::{joined, listed};

pub(super) const PROPERTY: Property = Property {
    name: "reported fates are correct",
    description: "A replica reports an entry as committed only if its committed log holds it. It reports an \
        entry as truncated only if the entry was never acknowledged at level quorum or all, and no replica \
        that holds it can win an election. It reports no entry as unknown that its own committed log \
        decides.",
    source: "the meaning of a fate; Raft §5.4.1 for who can win an election",
    why,
};

fn why(cluster: &Cluster, state: &State) -> Option<String> {
    known_entry_ids(state).find_map(|id| nodes(state).find_map(|node| wrong_fate(cluster, state, node, id)))
}

/// What is wrong with the fate that the replica reports.
fn wrong_fate(cluster: &Cluster, state: &State, node: &MemNode, id: EntryId) -> Option<String> {
    let applied = node.applied();
    let fate = cluster.rules.fate(node.log(), applied, id);
    let acked = |id| quorum_acks(state).any(|ack| ack.at == id);
    let wrong = match fate {
        // The properties about leaders check that a committed entry stays committed.
        Fate::Committed if !has(node.log(), id) || id.index > node.commit() => {
            "which its committed log does not hold".to_owned()
        }
        Fate::Truncated if acked(id) => "which was acknowledged at level quorum or all".to_owned(),
        Fate::Truncated => {
            let (candidate, last) = electable_holder(cluster, state, id)?;
            let votes = votes_text(cluster, state, candidate, last);
            format!(
                "but {} holds it and can still win an election {votes}",
                candidate.id()
            )
        }
        Fate::Unknown if applied.index >= id.index || applied.epoch > id.epoch => {
            "although its own committed log decides it".to_owned()
        }
        _ => return None,
    };
    Some(format!(
        "{} would report the fate of {id} as {fate}, {wrong}",
        node.id()
    ))
}

/// Every entry in a log, in memory or on a disk, every entry that a log has dropped, and every acknowledged
/// one.
fn known_entry_ids(state: &State) -> impl Iterator<Item = EntryId> {
    let logs = move || {
        nodes(state)
            .map(MemNode::log)
            .chain(state.all().map(|replica| replica.disk().log()))
    };
    let in_logs = logs().enumerate().flat_map(move |(place, log)| {
        // List each entry once, because most entries are in all six logs.
        let lists = |log: &MemLog, id: EntryId| log.entry(id.index).is_some_and(|entry| entry.id == id);
        let is_new = move |id: &EntryId| !logs().take(place).any(|earlier| lists(earlier, *id));
        log.all().iter().map(|entry| entry.id).filter(is_new)
    });
    let dropped = state.history.dropped.iter().map(|entry| entry.id);
    let acknowledged = state.history.acks.iter().map(|ack| ack.at);
    in_logs.chain(dropped).chain(acknowledged)
}

/// A replica that holds the entry and can still win an election, and the last entry of the log with which it
/// can win.
fn electable_holder<'a>(cluster: &Cluster, state: &'a State, id: EntryId) -> Option<(&'a MemNode, EntryId)> {
    state.all().find_map(|holder| {
        let logs = [holder.node().log(), holder.disk().log()];
        let last = logs.into_iter().find(|log| has(log, id))?.last();
        can_win(cluster, state, holder.node(), last).then_some((holder.node(), last))
    })
}

/// Whether a replica can win an election with a log that ends at `last`: its own disk is not lost, and those of a quorum are
/// neither lost nor more up to date.
pub(super) fn can_win(cluster: &Cluster, state: &State, candidate: &MemNode, last: EntryId) -> bool {
    let own = candidate.id();
    candidate.members().counts(own)
        && is_voter(state, own)
        && electors(cluster, candidate).quorum(|id| would_vote(state, id, own, last))
}

/// Describes the votes with which `candidate` can win an election, and the majority that it needs.
pub(super) fn votes_text(cluster: &Cluster, state: &State, candidate: &MemNode, last: EntryId) -> String {
    let electors = electors(cluster, candidate);
    let votes = |id: &NodeId| electors.counts(*id) && would_vote(state, *id, candidate.id(), last);
    // `would_vote` goes by the synced log, so a voter with a fresher log in memory would have to crash first.
    let name = |id: NodeId| {
        if id != candidate.id() && state.replica(id).node().log().last() > last {
            return format!("{id} (after a crash that takes its unsynced entries)");
        }
        id.to_string()
    };
    let voters = listed(electors.all().filter(votes).map(name));
    let old = joined(electors.replicas, " ");
    match electors.moving {
        _ if !state.has_joining_nodes() => format!("with the votes of {voters}"),
        _ if electors.is_joint() => {
            format!(
                "with the votes of {voters}, a majority of both {old} and {}",
                electors.finished()
            )
        }
        _ => format!("with the votes of {voters}, a majority of {old}"),
    }
}

fn electors(cluster: &Cluster, candidate: &MemNode) -> Members {
    cluster
        .rules
        .rules()
        .electors(candidate.members(), candidate.committed_members())
}

fn would_vote(state: &State, id: NodeId, candidate: NodeId, last: EntryId) -> bool {
    is_voter(state, id) && (id == candidate || state.replica(id).disk().log().last() <= last)
}

/// Whether a replica can vote. A disk that has forgotten a claim counts as lost.
fn is_voter(state: &State, id: NodeId) -> bool {
    let node = state.replica(id).node();
    let disk = state.replica(id).disk();
    // Go by the disk, which may still lack what the replica has received again in memory.
    if state.history.has_lost_disk(id)
        && (!disk.hard().membership.is_voter() || lacks_claim(state, id, disk.hard(), disk.log()))
    {
        return false;
    }
    let may_start_over = state.history.has_gone_back(id) || state.has_joining_nodes();
    let starts_over = may_start_over
        && ((node.is_new() && state.history.has_gone_back(id)) || !node.membership().is_voter());
    // Without a lost disk or a move, a replica that lacks a claim has made a false one. It still counts as a
    // voter.
    let may_forget = state.history.has_lost_disk(id) || state.has_joining_nodes();
    !(state.history.is_rebuilding(id) || (may_forget && has_forgotten(state, id)) || starts_over)
}

fn has(log: &MemLog, id: EntryId) -> bool {
    log.epoch_at(id.index) == Some(id.epoch)
}
