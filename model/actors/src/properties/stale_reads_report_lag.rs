//! Evaluated at every replica: a stale read is a function of one replica.

use super::queries::{MemNode, nodes};
use super::{Cluster, Property, State};
use katakv_core::{Log, Reply, Store};

pub(super) const PROPERTY: Property = Property {
    name: "stale reads report their lag",
    description: "A replica answers a stale read from what it has applied. It names the last applied entry, \
        and counts every later entry in its log as lag. A learner does not answer: it may lack entries that \
        it once had.",
    source: "Terry 2013, Replicated Data Consistency Explained Through Baseball: consistent prefix, bounded \
        staleness",
    why,
};

fn why(cluster: &Cluster, state: &State) -> Option<String> {
    nodes(state).find_map(|node| wrong_reply(cluster, node))
}

/// What is wrong with the replica's reply. Other properties check that applied entries are committed, and
/// that the store matches them.
fn wrong_reply(cluster: &Cluster, node: &MemNode) -> Option<String> {
    let key = cluster.key();
    let Reply::StaleValue { value, at, lag, .. } = cluster.rules.stale_read(node, key) else {
        return None;
    };
    let id = node.id();
    let applied = node.applied();
    let last = node.log().last();
    if !node.membership().is_voter() {
        return Some(format!("{id} is a learner and would answer a stale read"));
    }
    if at != applied || value != node.store().get(key).map(|found| found.value) {
        return Some(format!(
            "{id} has applied {applied}, and would answer a stale read as of {at}"
        ));
    }
    (lag < last.index.0 - at.index.0).then(|| {
        format!("{id} would answer a stale read as of {at} with a lag of {lag}, but its log ends with {last}")
    })
}
