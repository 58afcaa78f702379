//! Keys with a TTL.

use super::Witness;
use crate::properties::queries::{MemNode, nodes};
use katakv_core::{Entry, Index, Log, Payload, Store};

pub(super) const WITNESSES: &[Witness] = &[
    Witness::in_step("a key expires", "no key expires early", |step| {
        step.replica().is_some_and(|(before, after)| {
            let before = before.node();
            let after = after.node();
            let from = before.applied().index;
            let to = after.applied().index;
            let applies = expiry_entries(after).any(|entry| entry.id.index > from && entry.id.index <= to);
            applies && after.store().data().len() < before.store().data().len()
        })
    }),
    Witness::in_step("an expiry is truncated", "one expiry at a time", |step| {
        step.replica().is_some_and(|(before, after)| {
            let epoch_at = |index: Index| after.node().log().epoch_at(index);
            expiry_entries(before.node()).any(|entry| epoch_at(entry.id.index) != Some(entry.id.epoch))
        })
    }),
    Witness::in_state(
        "a due key is overwritten first and stays",
        "applied as specified",
        |_, state| {
            nodes(state).any(|node| {
                // An expiry is applied, and a key that was written before it is still there.
                let mut applied = expiry_entries(node).filter(|entry| entry.id.index <= node.applied().index);
                applied.any(|entry| {
                    let mut found = node.store().data().values();
                    found.any(|found| found.version.index < entry.id.index)
                })
            })
        },
    ),
    Witness::in_state(
        "the clock of a leader is behind its log",
        "log time is monotonic",
        |_, state| {
            let mut replicas = state.all().filter(|replica| replica.node().serving());
            replicas.any(|replica| replica.clock_ms() < replica.node().store().clock_ms())
        },
    ),
    Witness::in_state(
        "an expiry leaves a backlog",
        "no overdue key is served",
        |_, state| {
            nodes(state).filter(|node| node.serving()).any(|node| {
                let last = expiry_entries(node).find(|entry| entry.id == node.applied());
                last.is_some_and(|entry| {
                    !node
                        .store()
                        .deadlines()
                        .due(entry.payload.time_ms(), 1)
                        .is_empty()
                })
            })
        },
    ),
];

fn expiry_entries(node: &MemNode) -> impl Iterator<Item = &Entry> {
    let entries = node.log().all().iter();
    entries.filter(|entry| matches!(entry.payload, Payload::Expire { .. }))
}
