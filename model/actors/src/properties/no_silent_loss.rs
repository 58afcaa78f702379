//! Evaluated for every acknowledged write at every replica: the answer to a session is a function of one
//! replica.

use super::queries::{has_applied, is_lost, nodes, session_answer, write_text};
use super::{Cluster, Property, State};
use katakv_core::SessionRead;

pub(super) const PROPERTY: Property = Property {
    name: "no silent loss",
    description: "If a replica's committed log has passed the index of a session's write without that write, \
        it answers LOST. No replica answers LOST for a write that some replica has applied.",
    source: "the meaning of a session token",
    why,
};

fn why(cluster: &Cluster, state: &State) -> Option<String> {
    state.history.acks.iter().find_map(|ack| {
        nodes(state).find_map(|node| {
            if matches!(session_answer(cluster, node, ack), SessionRead::Lost(_)) {
                let other = nodes(state).find(|other| has_applied(cluster, state, other, ack))?;
                let id = node.id();
                let other = other.id();
                return Some(format!(
                    "{id} would answer that {} is LOST, and {other} has applied it",
                    write_text(ack)
                ));
            }
            is_lost(cluster, state, node, ack).then(|| {
                let id = node.id();
                let write = write_text(ack);
                format!("{id} has committed past the index of {write} without it, and would not answer LOST")
            })
        })
    })
}
