use crate::{CaughtBy, Mutant};
use katakv_core::{Legacy, NodeId, Rules};

struct InitIsBelieved;

pub(crate) const INIT_IS_BELIEVED: Mutant = Mutant {
    name: "init-is-believed",
    description: "a replica that has lost its disk stays a voter if no peer remembers a vote or an acknowledgement of it",
    source: "a peer that has restarted remembers no claim, and a new volume looks like a new node",
    scope: "init",
    rules: &InitIsBelieved,
    caught_by: CaughtBy::Properties(&["quorum acknowledgements durable", "leader completeness"]),
};

impl Rules for InitIsBelieved {
    fn has_legacy(&self, fault: Legacy) -> bool {
        fault == Legacy::TrustsEmptyDisk
    }
}

struct EmptyDiskVotesAgain;

pub(crate) const EMPTY_DISK_VOTES_AGAIN: Mutant = Mutant {
    name: "empty-disk-votes-again",
    description: "a replica that has lost its disk feels free to vote in an epoch in which it may have voted before, \
                  instead of recording a vote for itself to prevent that",
    source: "Raft §5.2: one vote in an epoch. Empty logs do not show that nobody has voted",
    scope: "init-early",
    rules: &EmptyDiskVotesAgain,
    caught_by: CaughtBy::Properties(&["forgotten promises never count"]),
};

impl Rules for EmptyDiskVotesAgain {
    fn vote_of_empty_disk(&self, _own: NodeId) -> Option<NodeId> {
        None
    }
}
