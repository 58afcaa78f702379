//! Whether an election may be under way. A server asks that to choose how long the election timer runs.

use crate::{Node, Role};

impl<L, S> Node<L, S> {
    /// Whether an election may be under way in this replica's epoch. The replica's next election timeout
    /// would then cut that election short.
    pub fn awaits_votes(&self) -> bool {
        match self.role {
            Role::Candidate { .. } => true,
            // A follower that has voted for itself is a former leader or candidate, so its election is over.
            Role::Follower { leader: None } => !self.checks_rollback() && self.hard.vote != Some(self.id()),
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Config, Limits, MemLog, MemStore, NodeId, recover};

    #[test]
    fn only_candidates_and_their_voters_wait_for_disks() {
        let follower = |leader| Role::Follower { leader };
        for (role, vote, limits, waits) in [
            (Role::Candidate { votes: Vec::new() }, 0, Limits::default(), true),
            (follower(None), 1, Limits::default(), true),
            (follower(None), 0, Limits::default(), false),
            (follower(None), 1, Limits::of_server(), false),
            (follower(Some(NodeId(1))), 1, Limits::default(), false),
        ] {
            let config = Config::new(NodeId(0), [0, 1, 2].map(NodeId), limits);
            let mut node = recover(
                config,
                [],
                MemLog::default(),
                MemStore::default(),
                &mut Vec::new(),
            )
            .unwrap();
            (node.role, node.hard.vote) = (role, Some(NodeId(vote)));
            assert_eq!(node.awaits_votes(), waits, "{:?}", node.role);
        }
    }
}
