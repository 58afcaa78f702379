//! Queries that properties and witnesses run on a state, and the text for entries and writes in their
//! explanations.

use crate::cluster::Cluster;
use crate::cluster::state::State;
use crate::world::history::Ack;
use crate::world::nodes::MEMBERS;
use crate::world::replica::Replica;
use katakv_core::{
    AckLevel, Entry, Index, Leadership, Log, MemLog, MemStore, Members, Node, NodeId, Payload, Role,
    SessionRead,
};

/// A replica's protocol state, as the model holds it.
pub(super) type MemNode = Node<MemLog, MemStore>;

/// The protocol state of each replica.
pub(super) fn nodes(state: &State) -> impl Iterator<Item = &MemNode> {
    state.all().map(|replica| replica.node())
}

/// Whether a replica is being rebuilt. For a lost disk this goes by the history, whatever the replica says.
/// After a rollback it goes by the replica, which has to find that out by itself.
pub(super) fn is_learner(state: &State, node: NodeId) -> bool {
    state.history.is_rebuilding(node) || !state.replica(node).node().membership().is_voter()
}

/// Whether a replica has lost synced records, and is not yet a voter again in a way that survives a crash.
pub(crate) fn is_recovering(state: &State, node: NodeId) -> bool {
    let replica = state.replica(node);
    let checks_rollback = state.history.has_gone_back(node) && replica.node().checks_rollback();
    state.history.has_lost_disk(node)
        && (is_learner(state, node)
            || replica.disk().hard().membership != replica.node().membership()
            || checks_rollback)
}

/// Each pair of replicas, once.
pub(super) fn pairs(state: &State) -> impl Iterator<Item = (&MemNode, &MemNode)> {
    let with_later = move |(place, one)| nodes(state).skip(place + 1).map(move |other| (one, other));
    nodes(state).enumerate().flat_map(with_later)
}

/// The last group that any replica has committed, with the index of its entry. It counts even if all replicas
/// have restarted since, and no longer know that it is committed.
pub(super) fn last_committed_group(state: &State) -> Option<(Index, Members)> {
    state
        .all()
        .filter_map(|replica| replica.last_known_committed_group())
        .max()
}

pub(super) fn last_committed_members(state: &State) -> Members {
    last_committed_group(state).map_or(Members::new(MEMBERS), |(_, members)| members)
}

/// Whether `node` is in the last committed group, or in a later one of any log.
pub fn is_member(state: &State, node: NodeId) -> bool {
    let committed = last_committed_group(state).map(|(at, _)| at);
    let mut later = nodes(state)
        .filter_map(MemNode::group)
        .filter(|group| Some(group.at) > committed);
    last_committed_members(state).contains(node) || later.any(|group| group.members.contains(node))
}

/// The replicas that lead, in whichever epoch.
pub(super) fn leaders(state: &State) -> impl Iterator<Item = (&MemNode, &Leadership)> {
    nodes(state).filter_map(|node| match node.role() {
        Role::Leader(leadership) => Some((node, leadership)),
        _ => None,
    })
}

/// The writes that were acknowledged at level leader: a failover may lose them.
pub(super) fn leader_acks(state: &State) -> impl Iterator<Item = &Ack> {
    let acks = state.history.acks.iter();
    acks.filter(|ack| ack.level == AckLevel::Leader)
}

/// The writes that were acknowledged at level quorum or all: nothing may lose them.
pub(super) fn quorum_acks(state: &State) -> impl Iterator<Item = &Ack> {
    let acks = state.history.acks.iter();
    acks.filter(|ack| ack.level != AckLevel::Leader)
}

/// The entry that `log` has at `index`. Where the log is compacted, that is the dropped entry of the epoch
/// that the log's epoch history names.
pub fn entry_at<'a>(state: &'a State, log: &'a MemLog, index: Index) -> Option<&'a Entry> {
    if index > log.compacted().index {
        return log.entry(index);
    }
    let dropped = state.history.dropped.get(index.previous().0 as usize)?;
    (log.epoch_at(index) == Some(dropped.id.epoch)).then_some(dropped)
}

/// The entries of `log` up to `to`, including those that compaction has dropped.
pub(super) fn entries<'a>(state: &'a State, log: &'a MemLog, to: Index) -> impl Iterator<Item = &'a Entry> {
    (1..=to.0).filter_map(move |index| entry_at(state, log, Index(index)))
}

/// The first index, up to `to`, at which two logs have different entries.
pub(super) fn first_difference(state: &State, one: &MemLog, other: &MemLog, to: Index) -> Option<Index> {
    (1..=to.0).map(Index).find(|index| {
        one.epoch_at(*index) != other.epoch_at(*index)
            || entry_at(state, one, *index) != entry_at(state, other, *index)
    })
}

/// Whether `log` holds the acknowledged write: the same entry id, with the same operation.
pub fn holds_write(cluster: &Cluster, state: &State, log: &MemLog, ack: &Ack) -> bool {
    entry_at(state, log, ack.at.index)
        .is_some_and(|entry| entry.id == ack.at && is_payload_of(cluster, &entry.payload, ack))
}

/// Whether a payload contains the operation of the acknowledged write.
pub(super) fn is_payload_of(cluster: &Cluster, payload: &Payload, ack: &Ack) -> bool {
    payload.ops().iter().any(|op| cluster.is_op_of(op, ack.write))
}

/// The number of synced disks that have the acknowledged write.
pub(super) fn synced_copies(cluster: &Cluster, state: &State, ack: &Ack) -> usize {
    let has_copy = |replica: &&Replica| holds_write(cluster, state, replica.disk().log(), ack);
    state.all().map(|replica| &**replica).filter(has_copy).count()
}

/// Whether a replica has applied the acknowledged write.
pub(super) fn has_applied(cluster: &Cluster, state: &State, node: &MemNode, ack: &Ack) -> bool {
    node.applied().index >= ack.at.index && holds_write(cluster, state, node.log(), ack)
}

/// Whether the replica can tell that the write will never be in its committed log.
pub(super) fn is_lost(cluster: &Cluster, state: &State, node: &MemNode, ack: &Ack) -> bool {
    let applied = node.applied();
    let has_passed = applied.index >= ack.at.index || applied.epoch > ack.at.epoch;
    has_passed && !has_applied(cluster, state, node, ack)
}

/// What a replica answers a session whose token is the acknowledged write.
pub(super) fn session_answer(cluster: &Cluster, node: &MemNode, ack: &Ack) -> SessionRead {
    cluster.rules.session_read(node.log(), node.applied(), ack.at)
}

/// What a log has at an index: `e2:3 put k=v0`, or `nothing`.
pub(super) fn entry_text(state: &State, log: &MemLog, at: Index) -> String {
    match (entry_at(state, log, at), log.epoch_at(at)) {
        (Some(entry), _) => entry.to_string(),
        (None, Some(epoch)) => format!("{epoch}:{at}, compacted"),
        (None, None) => "nothing".into(),
    }
}

/// An acknowledged write: `v0 (e1:2)`.
pub(super) fn write_text(ack: &Ack) -> String {
    format!("v{} ({})", ack.write, ack.at)
}
