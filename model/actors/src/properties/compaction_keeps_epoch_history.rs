//! Evaluated for every acknowledged write at every replica whose log is compacted.

use super::queries::{nodes, write_text};
use super::{Cluster, Property, State};
use katakv_core::{Index, Log, MemLog, SessionRead};

pub(super) const PROPERTY: Property = Property {
    name: "compaction keeps the epoch history",
    description: "A replica with a compacted log answers every session exactly as it would with its whole \
        log: it answers the read, or NotCaughtUp, or LOST with the same range.",
    source: "the meaning of a session token",
    why,
};

fn why(cluster: &Cluster, state: &State) -> Option<String> {
    let mut compacted = nodes(state).filter(|node| node.log().compacted().index > Index::ZERO);
    compacted.find_map(|node| {
        let whole = whole(state, node.log());
        state.history.acks.iter().find_map(|ack| {
            let answer = cluster.rules.session_read(node.log(), node.applied(), ack.at);
            let expected = cluster.rules.session_read(&whole, node.applied(), ack.at);
            (answer != expected).then(|| {
                let id = node.id();
                let write = write_text(ack);
                let answer = answer_text(answer);
                let expected = answer_text(expected);
                let expected = format!("{expected} with its whole log");
                format!("{id} would answer the session of {write} with {answer}, but {expected}")
            })
        })
    })
}

/// The log as it would be if no entry had ever been dropped.
fn whole(state: &State, log: &MemLog) -> MemLog {
    let compacted = log.compacted().index.0 as usize;
    let mut whole = MemLog::default();
    for entry in state.history.dropped.iter().take(compacted).chain(log.all()) {
        whole.append(entry.clone());
    }
    whole
}

fn answer_text(answer: SessionRead) -> String {
    match answer {
        SessionRead::Answer => "a value".into(),
        SessionRead::NotCaughtUp => "NotCaughtUp".into(),
        SessionRead::Lost(range) => format!("LOST {range}"),
    }
}
