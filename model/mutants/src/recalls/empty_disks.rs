use crate::{Killer, Mutant};
use katakv_core::{NodeId, Rules};

struct InitIsBelieved;

pub(crate) const INIT_IS_BELIEVED: Mutant = Mutant {
    name: "init-is-believed",
    description: "a replica with an empty disk is a voter unless a peer remembers a promise",
    source: "a peer that has restarted remembers no promise, and a new volume looks like a new node",
    scope: "init",
    rules: &InitIsBelieved,
    killed_by: Killer::Properties(&["quorum acknowledgements durable", "leader completeness"]),
};

impl Rules for InitIsBelieved {
    fn doubts_empty_disk(&self) -> bool {
        false
    }
}

struct EmptyDiskVotesAgain;

pub(crate) const EMPTY_DISK_VOTES_AGAIN: Mutant = Mutant {
    name: "empty-disk-votes-again",
    description: "a replica with an empty disk votes in an election that had begun before",
    source: "Raft §5.2: one vote in an epoch. Empty logs do not show that nobody has voted",
    scope: "init-early",
    rules: &EmptyDiskVotesAgain,
    killed_by: Killer::Properties(&["forgotten promises never count"]),
};

impl Rules for EmptyDiskVotesAgain {
    fn vote_of_empty_disk(&self, _own: NodeId) -> Option<NodeId> {
        None
    }
}
