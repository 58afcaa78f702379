//! The combinations of faults that the model and the simulation explore. The fault model includes lost disks.
//! Disk rollbacks are outside the fault model, and are explored only as far as the rollback check can catch
//! them.

use katakv_core::NodeId;

/// The class of one replica's fault. The caller knows how long each fault lasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultClass {
    /// The replica restarts, and so forgets what its peers have promised to it.
    Restart,
    /// The replica does not answer a restarted peer before that peer stops waiting.
    Silence,
    /// The replica has lost records. Either the replica knows that, or the log of any peer shows it. The
    /// fault lasts until the replica is a voter again, or no member. A replica that was not there at the
    /// bootstrap begins with this fault.
    LostDisk,
    /// A rollback: the replica has lost records, and only the memory of its peers shows that. The fault lasts
    /// from the first of these records until the replica has found out and synced that. From then on it is a
    /// [`FaultClass::LostDisk`].
    OldDisk,
}

/// Whether every write at level `quorum` survives if the two faults overlap in time. Events outside these
/// classes may happen at any time.
pub fn survives((node, one): (NodeId, FaultClass), (other_node, other): (NodeId, FaultClass)) -> bool {
    use FaultClass::{LostDisk, OldDisk};
    node == other_node || !matches!((one, other), (OldDisk, _) | (_, OldDisk) | (LostDisk, LostDisk))
}

#[cfg(test)]
mod tests {
    use super::*;
    use FaultClass::*;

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
