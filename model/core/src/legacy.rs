//! What earlier releases did differently. Their traces and event logs must still replay, so the rollback check and
//! the rules around it ask [`Rules::has_legacy`](crate::Rules::has_legacy). Elections and replication never do.

/// A fault of an earlier release. The correct protocol has none of them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Legacy {
    /// A replica with an empty disk does not ask whether its cluster has begun, although the disk may replace a
    /// lost one.
    TrustsEmptyDisk,
    /// A later epoch excuses the loss of an acknowledged entry, although that entry may be committed.
    ExcusesEarlierEpochs,
    /// A restarted replica goes on without the answers of a quorum, unless its disk is empty and no peer has
    /// answered.
    GoesOnWithoutQuorum,
    /// A vote does not name the candidate's last entry, so it may count after the candidate was rebuilt.
    SendsUnnamedVotes,
    /// A replica records claims on which nothing rests: an entry that a later leader may replace, and the own vote
    /// of a candidate that it has refused. A peer with an intact disk may lack these, and is rebuilt for nothing.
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
