//! A follower adopts the leader's commit index, although its own entries up to there may not be the leader's.

use crate::{CaughtBy, Mutant};
use katakv_core::{Index, Rules};

struct CommitBeyondMatch;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "commit-beyond-match",
    description: "a follower adopts the leader's commit index even for entries that it has not received",
    source: "Raft, figure 2, step 5 of AppendEntries; Gjengset, Students' Guide to Raft, 2016",
    scope: "heartbeats",
    rules: &CommitBeyondMatch,
    caught_by: CaughtBy::Properties(&["no valid message is refused", "leader completeness"]),
};

impl Rules for CommitBeyondMatch {
    fn follower_commit(&self, commit: Index, _: Index) -> Index {
        commit
    }
}
