//! Session tokens rest on this property: an epoch and an index name one entry.

use super::queries::{entry_text, first_difference, pairs};
use super::{Cluster, Property, State};
use katakv_core::{EntryId, Index, Log};

pub(super) const PROPERTY: Property = Property {
    name: "log matching",
    description: "If two logs hold an entry with the same epoch and index, they are equal up to that entry.",
    source: "Raft §5.3",
    why,
};

fn why(_: &Cluster, state: &State) -> Option<String> {
    pairs(state).find_map(|(one, other)| {
        // Compare by index, because the two logs may have compacted different numbers of entries.
        let shorter = one.log().last().index.min(other.log().last().index);
        let is_common = |at: &Index| one.log().epoch_at(*at) == other.log().epoch_at(*at);
        let in_common = (1..=shorter.0).rev().map(Index).find(is_common)?;
        let at = first_difference(state, one.log(), other.log(), in_common)?;
        Some(format!(
            "{} and {} both hold {}, but at index {at} one has {} and the other {}",
            one.id(),
            other.id(),
            EntryId::new(one.log().epoch_at(in_common)?, in_common),
            entry_text(state, one.log(), at),
            entry_text(state, other.log(), at)
        ))
    })
}
