//! The classes of steps that the coverage tables count.

use katakv_model_actors::{Action, StoreAfterCrash};
use serde::{Serialize, Serializer};
use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EdgeClass {
    Delivery,
    Timeout,
    Sync,
    Write,
    Read,
    CrashKeepsAll,
    CrashLosesRecords,
    CrashLosesStore,
    Compaction,
    /// A disk is lost, or a synced record is damaged.
    Loss,
    Transfer,
    NoOp,
    Router,
    /// A clock advances, or keys expire.
    Time,
    /// An operator asks for a membership change.
    Move,
}

impl EdgeClass {
    pub fn of(action: &Action) -> EdgeClass {
        match action {
            Action::Deliver { .. } => EdgeClass::Delivery,
            Action::Timeout { .. } => EdgeClass::Timeout,
            Action::Sync { .. } => EdgeClass::Sync,
            Action::Read { .. } => EdgeClass::Read,
            Action::Write { .. }
            | Action::Transact { .. }
            | Action::Idempotent { .. }
            | Action::Register { .. }
            | Action::ClientRequest { .. } => EdgeClass::Write,
            Action::Crash {
                store: StoreAfterCrash::Lost,
                ..
            } => EdgeClass::CrashLosesStore,
            Action::Crash { keep, of, .. } if keep < of => EdgeClass::CrashLosesRecords,
            Action::Crash { .. } => EdgeClass::CrashKeepsAll,
            Action::Compact { .. } => EdgeClass::Compaction,
            Action::Transfer { .. } | Action::StepDown { .. } => EdgeClass::Transfer,
            Action::Tick { .. } | Action::Expire { .. } => EdgeClass::Time,
            Action::Ask { .. } => EdgeClass::Move,
            Action::NoOp { .. } => EdgeClass::NoOp,
            Action::Lose { .. } => EdgeClass::Loss,
            Action::NotifyRouter { .. } | Action::ResetRouter => EdgeClass::Router,
        }
    }
}

impl fmt::Display for EdgeClass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            EdgeClass::Delivery => "message delivered",
            EdgeClass::Timeout => "timer fires",
            EdgeClass::Sync => "record synced",
            EdgeClass::Write => "client writes",
            EdgeClass::Read => "client reads",
            EdgeClass::CrashKeepsAll => "crash, every record kept",
            EdgeClass::CrashLosesRecords => "crash, records lost or torn",
            EdgeClass::CrashLosesStore => "crash, store lost",
            EdgeClass::Compaction => "log compacted",
            EdgeClass::Loss => "disk lost or damaged",
            EdgeClass::Transfer => "leadership transferred",
            EdgeClass::NoOp => "input without effect",
            EdgeClass::Router => "router notified or reset",
            EdgeClass::Time => "time passes",
            EdgeClass::Move => "move begun or undone",
        })
    }
}

/// JSON uses the same text as the tables.
impl Serialize for EdgeClass {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}
