//! A replica removes a key one millisecond before its deadline: an off-by-one error.

use crate::mutation::{MemNode, Mutation, with_data};
use crate::{CaughtBy, Mutant};
use katakv_core::{Index, Log, MemStore, Payload};

struct ExpiresEarly;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "expires-early",
    description: "a replica removes a key one millisecond before its time to live runs out",
    source: "a comparison of the deadline with the wrong end of the interval",
    scope: "expiry",
    rules: &ExpiresEarly,
    caught_by: CaughtBy::Properties(&["applied as specified"]),
};

impl Mutation for ExpiresEarly {
    fn edit_store(&self, before: &MemNode, after: &MemNode) -> Option<MemStore> {
        let applied = before.applied().index.next().0..=after.applied().index.0;
        let mut entries = applied.filter_map(|index| after.log().entry(Index(index)));
        let expires = entries.any(|entry| matches!(entry.payload, Payload::Expire { .. }));
        expires.then(|| {
            with_data(after.store(), |data| {
                for key in data.deadlines.due(data.clock_ms + 1, usize::MAX) {
                    data.data.remove(&key);
                    data.deadlines.set(&key, None);
                }
            })
        })
    }
}
