//! Evaluated for every acknowledged write at every replica: the answer to a session is a function of one
//! replica.

use super::oracle::Oracle;
use super::queries::{entries, has_applied, nodes, session_answer, write_text};
use super::{Cluster, Property, State};
use katakv_core::{Bytes, SessionRead, Store};

pub(super) const PROPERTY: Property = Property {
    name: "read your writes",
    description: "A replica that answers a session has applied the session's write. It answers the value of \
        the last write of the key that it has applied.",
    source: "Terry et al., Session Guarantees for Weakly Consistent Replicated Data, 1994",
    why,
};

fn why(cluster: &Cluster, state: &State) -> Option<String> {
    state.history.acks.iter().find_map(|ack| {
        let answers = |node: &&_| session_answer(cluster, node, ack) == SessionRead::Answer;
        nodes(state).filter(answers).find_map(|node| {
            let id = node.id();
            let key = cluster.key();
            if !has_applied(cluster, state, node, ack) {
                let write = write_text(ack);
                return Some(format!(
                    "{id} would answer the session of {write} without having applied that write"
                ));
            }
            let applied = entries(state, node.log(), node.applied().index);
            let expected = Oracle::replay(applied).data.remove(key).map(|(value, _)| value);
            let found = node.store().get(key).map(|found| found.value);
            (found != expected).then(|| {
                let write = write_text(ack);
                let [found, expected] = [found, expected].map(value_text);
                format!(
                    "{id} would answer the session of {write} with {found}, although its applied entries \
                     give {expected}"
                )
            })
        })
    })
}

fn value_text(value: Option<Bytes>) -> String {
    value.map_or("no value".to_owned(), |value| value.to_string())
}
