//! The ways in which earlier releases behaved differently. Their traces and event logs must still replay, so
//! the rollback check and the rules around it call [`Rules::has_legacy`](crate::Rules::has_legacy). Elections
//! and replication never call it.

/// A fault of an earlier release. The correct protocol has none of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Legacy {
    /// A replica with an empty disk does not ask whether its cluster has begun, although the disk may replace a
    /// lost one.
    TrustsEmptyDisk,
    /// The rollback check ignores the loss of an acknowledged entry if the replica is in a later epoch,
    /// although that entry may be committed.
    ExcusesEarlierEpochs,
    /// A restarted replica stops waiting without the answers of a quorum, unless its disk is empty and no
    /// peer has answered.
    GoesOnWithoutQuorum,
    /// A vote does not name the candidate's last entry, so it may count after the candidate was rebuilt.
    SendsUnnamedVotes,
    /// A replica records claims that safety does not need: an entry that a later leader may replace, and a
    /// refused candidate's vote for itself. A peer with an intact disk may lack these, and is then rebuilt
    /// needlessly.
    RecordsVoidClaims,
    /// A replica accepts a message from a peer's earlier connection after it has answered that peer's rollback
    /// check. The message may be a claim that the answer has left out.
    AdmitsOvertakenMessage,
    /// A replica accepts an answer that was meant for an earlier start of its node. The answer leaves out what
    /// that start has claimed afterwards.
    AdmitsStaleAnswer,
    /// A bootstrap member becomes a learner if its partition has begun while its disk was still empty.
    DistrustsBootstrapMember,
}
