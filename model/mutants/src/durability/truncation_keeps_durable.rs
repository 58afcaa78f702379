//! A follower keeps its durable index when it replaces entries. So it applies the new entries before they are
//! synced, and after a crash its store is ahead of its log.

use crate::{CaughtBy, Mutant};
use katakv_core::{Index, Rules};

struct TruncationKeepsDurable;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "truncation-keeps-durable",
    description: "a follower that replaces a synced entry counts the new one as synced too",
    source: "a watermark that only ever rises",
    scope: "restart",
    rules: &TruncationKeepsDurable,
    caught_by: CaughtBy::Properties(&["the durable index is synced"]),
};

impl Rules for TruncationKeepsDurable {
    fn durable_after_truncation(&self, durable: Index, _: Index) -> Index {
        durable
    }
}
