//! Judges the value that a session read returns. Unlike a property, this ignores all that the reader cannot
//! notice, such as a lost write that a later one has overwritten.

use super::oracle::Oracle;
use super::queries::{entries, has_applied, is_payload_of, write_text};
use super::{State, System, names, violated};
use crate::world::ledger::Ack;
use crate::world::scope::Start;
use katakv_core::{AckLevel, EntryId, NodeId, Store};

/// What is wrong if the replica `id` answers a session that has seen `seen` from its store, as a sentence.
pub fn wrong_value(system: &System, state: &State, id: NodeId, seen: EntryId) -> Option<String> {
    let node = state.replica(id).node();
    let applied = || entries(state, node.log(), node.applied().index);
    let found = node.store().get(system.key());
    let value = found.as_ref().map(|found| &found.value);
    let returns = format!(
        "{id} returns {}",
        value.map_or("no value".into(), ToString::to_string)
    );

    // A write at level leader is promised only while the token names it: the client may have accepted its loss.
    let is_promised = |ack: &&Ack| ack.at == seen || (ack.level != AckLevel::Leader && ack.at <= seen);
    let is_of_key = |ack: &&Ack| system.op(ack.write, 0).key() == system.key();
    let ack = state.ledger.acks.iter().filter(is_of_key).rfind(is_promised)?;
    let write = write_text(ack);

    let is_overwritten = value.and_then(|value| system.write_of(value)) >= Some(ack.write);
    let is_older = found.as_ref().is_some_and(|found| found.version < ack.at);
    if !is_overwritten && (is_older || !has_applied(system, state, node, ack)) {
        let harm = if node.applied().index < ack.at.index {
            "A read is stale"
        } else {
            "An acknowledged write is gone"
        };
        return Some(format!(
            "{harm}: {write} was acknowledged at level {}, but {returns}.",
            ack.level
        ));
    }
    let copies = Vec::from_iter(applied().filter(|entry| is_payload_of(system, &entry.payload, ack)));
    if let ([first, second, ..], Start::Registered) = (&copies[..], system.scope.start) {
        return Some(format!(
            "A write is applied twice: {id} has applied v{} as {}, and its retry as {}.",
            ack.write, first.id, second.id
        ));
    }
    match Oracle::replay(applied()).data.remove(system.key()) {
        Some((expected, _)) if value != Some(&expected) => Some(format!(
            "A read is wrong: {returns}, although the committed writes leave {expected}."
        )),
        None if value.is_some() => Some(format!("A read is wrong: {returns}, although the key is gone.")),
        None if names(violated(system, state)).contains(&"no key expires early") => {
            Some(format!("A key is gone before its TTL is over: {returns}."))
        }
        _ => None,
    }
}
