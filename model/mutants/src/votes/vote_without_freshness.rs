//! A replica votes without comparing logs, so a quorum can elect a leader that lacks a committed entry.

use crate::{CaughtBy, Mutant};
use katakv_core::{EntryId, Rules};

struct VoteWithoutFreshness;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "vote-without-freshness",
    description: "a replica votes for a candidate whose log is behind its own",
    source: "Raft §5.4.1",
    scope: "crash-and-failover",
    rules: &VoteWithoutFreshness,
    caught_by: CaughtBy::Properties(&["leader completeness"]),
};

impl Rules for VoteWithoutFreshness {
    fn fresh_enough(&self, _: EntryId, _: EntryId) -> bool {
        true
    }
}
