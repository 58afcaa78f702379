//! Checks the value that a session read returns. The model's properties inspect internal state, but this
//! check reports only what a client can notice. For example, it ignores a lost write that was overwritten
//! anyway.

use super::oracle::Oracle;
use super::queries::{MemNode, entries, has_applied, is_payload_of, write_text};
use super::{Cluster, State, names, violated};
use crate::world::history::Ack;
use crate::world::scope::Start;
use katakv_core::{AckLevel, EntryId, NodeId, Store};

/// Describes what would be wrong if replica `id` served a read from its current store, to a session whose
/// token is at `seen`. Returns `None` if the value is correct.
pub fn wrong_value(cluster: &Cluster, state: &State, id: NodeId, seen: EntryId) -> Option<String> {
    let node = state.replica(id).node();
    let value = node.store().get(cluster.key()).map(|found| found.value);
    let returns = format!(
        "{id} returns {}",
        value.as_ref().map_or("no value".into(), ToString::to_string)
    );

    // The read must include the acknowledged writes up to `seen`. A write at level `leader` counts only if it
    // is exactly at `seen`: the client may have accepted the loss of an earlier one.
    let is_promised = |ack: &&Ack| ack.at == seen || (ack.level != AckLevel::Leader && ack.at <= seen);
    let is_of_key = |ack: &&Ack| cluster.op(ack.write, 0).key() == cluster.key();
    let newest = state.history.acks.iter().filter(is_of_key).rfind(is_promised);
    if let Some(ack) = newest.filter(|ack| misses(cluster, state, node, ack)) {
        let harm = if node.applied().index < ack.at.index {
            "A read is stale"
        } else {
            "An acknowledged write is gone"
        };
        let write = write_text(ack);
        return Some(format!(
            "{harm}: {write} was acknowledged at level {}, but {returns}.",
            ack.level
        ));
    }
    let applied = || entries(state, node.log(), node.applied().index);
    if let Some(ack) = newest.filter(|_| cluster.scope.start == Start::Registered) {
        // The client sees both copies only in their acknowledgements.
        let mut copies = applied()
            .filter(|entry| is_payload_of(cluster, &entry.payload, ack))
            .filter(|entry| state.history.acks.iter().any(|ack| ack.at == entry.id));
        if let Some((first, second)) = copies.next().zip(copies.next()) {
            return Some(format!(
                "A write is applied twice: {id} has applied v{} as {}, and its retry as {}.",
                ack.write, first.id, second.id
            ));
        }
    }
    let expected = Oracle::replay(applied())
        .data
        .remove(cluster.key())
        .map(|(value, _)| value);
    if value != expected {
        let expected = expected.map_or("no value".into(), |value| value.to_string());
        return Some(format!(
            "A read is wrong: {returns}, although the committed writes leave {expected}."
        ));
    }
    let has_expired = newest.is_some() && value.is_none();
    (has_expired && names(violated(cluster, state)).contains(&"no key expires early"))
        .then(|| format!("A key is gone before its TTL is over: {returns}."))
}

/// Whether a read at `node` would reveal that the acknowledged write `ack` is missing. If the key has the
/// value of a later write, the reader cannot tell.
fn misses(cluster: &Cluster, state: &State, node: &MemNode, ack: &Ack) -> bool {
    let found = node.store().get(cluster.key());
    let shown = found
        .as_ref()
        .and_then(|found| cluster.write_with_value(&found.value));
    let is_older = found.is_some_and(|found| found.version < ack.at);
    shown < Some(ack.write) && (is_older || !has_applied(cluster, state, node, ack))
}
