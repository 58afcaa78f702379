//! What the store assumes about faults. The model and the simulation explore what this allows, and nothing else.

use crate::NodeId;

/// What befalls a replica. Each lasts for a time, which the caller knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Mishap {
    /// It restarts, and so forgets what its peers have promised to it.
    Restart,
    /// It does not answer a peer in doubt for as long as that one waits.
    Silence,
    /// It has lost records, and knows that or finds it out from any log. This lasts until it is a voter again, or no member.
    LostDisk,
    /// It has lost records, and only the memory of its peers shows that. This lasts from the first of these records until
    /// the replica has found out, and has synced the record of that. From then on it is a [`Mishap::LostDisk`].
    OldDisk,
}

/// Whether no write at level `quorum` is lost if both happen at the same time. Anything else may happen at any time.
pub fn survives((node, one): (NodeId, Mishap), (other_node, other): (NodeId, Mishap)) -> bool {
    use Mishap::{LostDisk, OldDisk};
    node == other_node || !matches!((one, other), (OldDisk, _) | (_, OldDisk) | (LostDisk, LostDisk))
}

#[cfg(test)]
mod tests {
    use super::*;
    use Mishap::*;

    #[test]
    fn one_replica_may_forget_and_an_old_disk_needs_its_peers() {
        let all = [Restart, Silence, LostDisk, OldDisk];
        let table =
            |other_node| all.map(|one| all.map(|other| survives((NodeId(0), one), (other_node, other))));
        assert_eq!(table(NodeId(0)), [[true; 4]; 4]);
        let apart = [
            [true, true, true, false],
            [true, true, true, false],
            [true, true, false, false],
            [false; 4],
        ];
        assert_eq!(table(NodeId(1)), apart);
    }
}
