//! Which of the model's properties are checked over a recording, and which cannot be.

use std::fmt;

macro_rules! properties {
    ($($property:ident = $name:literal,)*) => {
        /// A property, by the name that the model has for it.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Property {
            $($property,)*
        }

        pub const PROPERTIES: [(Property, &str); [$($name,)*].len()] = [$((Property::$property, $name),)*];
    };
}

properties! {
    ElectionSafety = "election safety",
    LogMatching = "log matching",
    LeaderCompleteness = "leader completeness",
    StateMachineSafety = "state machine safety",
    QuorumAcksDurable = "quorum acknowledgements durable",
    LeaderAcksDurable = "leader acknowledgements durable",
    ReadYourWrites = "read your writes",
    NoSilentLoss = "no silent loss",
    ReportedFatesCorrect = "reported fates are correct",
    Linearizable = "linearizable",
    DeposedNeverAcknowledges = "a deposed leader acknowledges no lost write",
    LeaderAcksBounded = "leader acknowledgements bounded",
    LostWritesQuarantined = "lost writes are in quarantine",
    StaleReadsReportLag = "stale reads report their lag",
    AppliedAsSpecified = "applied as specified",
    TransactionOutcomesFinal = "transaction outcomes are final",
    ExactlyOnce = "exactly once",
    NoFalseDuplicate = "no false duplicate",
    CompactionKeepsEpochHistory = "compaction keeps the epoch history",
    NoValidMessageRefused = "no valid message is refused",
    RefusalsChangeNothing = "refusals change nothing",
    TransferTargetCaughtUp = "a transfer target is caught up",
    NoWriteDuringTransfer = "no write during a transfer",
    OnlyALeaderTransfers = "only the leader transfers leadership",
    LearnerNeverVotes = "a learner never votes",
    LearnerNeverCounted = "a learner is never counted",
    LearnerNeverCampaigns = "a learner never campaigns",
    LifeIdsUnique = "no id of a life is used twice",
    NoNeedlessRebuild = "a whole disk needs no rebuild",
    LevelStatusCorrect = "level status is correct",
    LogTimeMonotonic = "log time is monotonic",
    OneExpiryAtATime = "one expiry at a time",
    GroupsNeverDecideApart = "two groups never decide apart",
    MovingLosesNothing = "moving loses nothing",
    DismissedStaysOut = "a dismissed replica neither wins nor disturbs",
    Refinement = "steps refine the proved protocol",
}

/// The model's other properties, and why a recording does not show whether they hold.
pub const NOT_CHECKED: [(&str, &str); 14] = [
    (
        "the durable index is synced",
        "an event log has what the node was told of its disk, and not the disk",
    ),
    (
        "a partition is founded once",
        "it compares two replicas at the same moment, and event logs have no moment in common",
    ),
    (
        "a sick leader steps down",
        "it is one step of the core, and each step is compared with the core's",
    ),
    ("client reads its writes", "clients have no event log"),
    ("tokens always merge", "clients have no event log"),
    (
        "no overdue key is served",
        "it depends on time, and an event log has no clock",
    ),
    (
        "no absence hides a value",
        "an event log has a request only after its absences were resolved",
    ),
    (
        "monotonic reads",
        "a request has a token, but not whose it is: `read your writes` checks each reply against it",
    ),
    (
        "a connected leader stays",
        "it depends on time, and an event log has no clock",
    ),
    (
        "a pre-vote predicts the vote",
        "it compares a step with one that was not taken",
    ),
    (
        "a learner is promoted",
        "it compares two replicas at the same moment, and event logs have no moment in common",
    ),
    (
        "forgotten promises never count",
        "a recording in which a disk goes back is refused",
    ),
    (
        "publication is monotonic",
        "routers and clients have no event log",
    ),
    (
        "no key expires early",
        "the recording does not have what the leader's clock showed at the write",
    ),
];

impl fmt::Display for Property {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(PROPERTIES[*self as usize].1)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{property} does not hold: {how}")]
pub struct BrokenProperty {
    pub property: Property,
    pub how: String,
}

/// How often each property was checked.
#[derive(Clone, Debug)]
pub struct CheckCounts(pub [u64; PROPERTIES.len()]);

impl Default for CheckCounts {
    fn default() -> CheckCounts {
        CheckCounts([0; PROPERTIES.len()])
    }
}

impl CheckCounts {
    pub fn require(
        &mut self,
        property: Property,
        holds: bool,
        how: impl FnOnce() -> String,
    ) -> Result<(), BrokenProperty> {
        self.0[property as usize] += 1;
        if holds {
            return Ok(());
        }
        Err(BrokenProperty { property, how: how() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_model_actors::properties;
    use std::collections::BTreeSet;

    #[test]
    fn every_property_of_the_model_is_in_one_of_the_lists() {
        let checked = PROPERTIES.iter().map(|(_, name)| *name);
        let known: BTreeSet<&str> = checked.chain(NOT_CHECKED.map(|(name, _)| name)).collect();
        let all: BTreeSet<&str> = properties::ALL.iter().map(|property| property.name).collect();
        assert_eq!(known, all);
    }
}
