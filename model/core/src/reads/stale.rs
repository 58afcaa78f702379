//! Stale reads: any replica answers with what it has applied, however old that is.
//!
//! Stale reads need neither a leader nor a session. The answer is a consistent prefix (Terry 2013,
//! *Replicated Data Consistency Explained Through Baseball*): the state after some committed entry, which the
//! answer names. The answer also reports how many entries of the replica's log are not in that state, and
//! which leader the replica hears. A replica that hears no leader may lack any number of further entries.

use crate::{Bytes, Log, Node, Refusal, Reply, Store};

/// The answer to a stale read: `StaleValue`, or `NotCaughtUp` at a learner, which cannot tell what it lacks.
pub fn stale_read<L: Log, S: Store>(node: &Node<L, S>, key: &Bytes) -> Reply {
    let applied = node.applied();
    if !node.membership().is_voter() {
        return Refusal::NotCaughtUp { applied }.into();
    }
    let found = match node.store().try_get(key) {
        Ok(found) => found,
        Err(refusal) => return refusal.into(),
    };
    let (value, version) = found.map(|found| (found.value, found.version)).unzip();
    Reply::StaleValue {
        value,
        version,
        at: applied,
        // The lag counts up to the end of the log, because the commit index of a replica that is cut off
        // stands still.
        lag: node.log().last().index.0 - applied.index.0,
        leader: node.leader(),
    }
}
