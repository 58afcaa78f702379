//! A summary of a replica's faults, in one value.

use core::time::Duration;

/// What is wrong with a replica, or with its node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Condition {
    /// How the node's disk falls short of its peers' disks, if it does.
    pub sickness: Option<Sickness>,
    /// What is known of the node's files.
    pub files: Files,
    /// Whether a read of this partition has failed since the last [review](super::Leader::is_review).
    pub has_failed_read: bool,
    /// Whether the replica has stopped applying entries, because an entry depends on a key that it cannot read.
    pub halt: Option<Halt>,
}

impl Condition {
    /// Nothing is wrong. Such a replica serves everything, and has no reason of its own to hand over.
    pub const HEALTHY: Condition = Condition {
        sickness: None,
        files: Files::Intact,
        has_failed_read: false,
        halt: None,
    };
}

/// The cases of a [`HealthFault`](crate::health::HealthFault) that a leader must tell apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sickness {
    /// The node is slow, its disk is full, or it has hung a moment ago. The node can still finish a
    /// leadership transfer.
    Slow,
    /// Reads of the tables take so long that a transfer may never finish.
    ReadsCrawl,
    /// A write of the log has been hanging for this long.
    LogHangs(Duration),
}

/// What is known of a node's files. The variants are ordered from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Files {
    /// No fault is known.
    Intact,
    /// Some file is damaged or unreadable, so any read may fail. A peer also counts as faulty while it has no recent report.
    Faulty,
    /// The scrub has found damage in a table. An invalid block may be the edge of a range of stale sectors,
    /// but that is unlikely. A `Suspect` store counts as this once an operator has accepted the risk.
    FaultyTable,
    /// A table has valid blocks but a wrong checksum. Its values may be outdated, and no read would notice that.
    Suspect,
}

/// Whether the cause of a halt is still there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Halt {
    /// The table is damaged, or still unreadable.
    Lasts,
    /// The table is readable again.
    HasPassed,
}
