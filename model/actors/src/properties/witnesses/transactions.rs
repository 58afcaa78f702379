//! Transactions and their outcomes.

use super::Witness;
use crate::properties::queries::{leaders, nodes};
use katakv_core::{Absence, AckLevel, EntryId, Outcome, Store};

pub(super) const WITNESSES: &[Witness] = &[
    Witness::in_state("a transaction is applied", "applied as specified", |_, state| {
        let history = &state.history;
        history
            .acks
            .iter()
            .any(|ack| history.transactions.contains(&ack.write))
    }),
    Witness::in_state(
        "a transaction conflicts",
        "transaction outcomes are final",
        |_, state| {
            let mut outcomes = state.history.outcomes.iter();
            outcomes.any(|(_, outcome)| matches!(outcome, Outcome::Conflict { .. }))
        },
    ),
    Witness::in_state(
        "a transaction at level leader waits for its outcome",
        "transaction outcomes are final",
        |_, state| {
            leaders(state).any(|(node, leadership)| {
                let mut pending = leadership.pending.iter().filter(|write| write.outcome.is_none());
                pending.any(|write| write.level == AckLevel::Leader && write.index <= node.durable())
            })
        },
    ),
    Witness::in_state(
        "an unapplied entry ends an absence",
        "no absence hides a value",
        |cluster, state| {
            nodes(state).any(|node| {
                let key = cluster.key();
                let since = node.applied();
                since != EntryId::ZERO
                    && node.store().version(key).is_none()
                    && !node.confirms(&[(key.clone(), Absence { since })].into())
            })
        },
    ),
];
