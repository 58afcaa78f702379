//! Generated outages. Each combines a kind of fault, the work that the fault interrupts, and a workload.
//!
//! An outage has four stages. The first three repeat: for a leader, a follower, and sometimes the router.
//!
//! 1. The work is provoked until a node reports it. The test fails if none does.
//! 2. The fault begins. If the cluster must mask it, it lasts until a write has succeeded.
//! 3. The fault ends, and the replicas must agree.
//! 4. All nodes lose power and restart, and the clients' results are checked.
//!
//! | file | what it does |
//! |---|---|
//! | this one | says which combinations are feasible, and names them |
//! | `inject` | provokes the work, waits for its [`Mechanism`], and begins the fault |
//! | `probe` | a client that makes that work due, and checks that the cluster serves and recovers |
//! | `lasting` | keeps a fault, adds a second one, and checks meanwhile how soon clients are served |
//! | `random` | runs an outage under the simulation's clients. `replay` has the scripted ones |

mod inject;
mod lasting;
pub mod probe;
pub(crate) mod random;

pub(crate) use inject::Injector;
pub use inject::{BULK_BYTES, UNTIL_HEALED};

use crate::plan::FaultKind;
use anyhow::Context;
use clap::ValueEnum;
use katakv_core::REPLICAS;
use katakv_platform::Mechanism;
use std::fmt;

/// What a node is doing when the fault is injected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Work {
    Flush,
    Checkpoint,
    Election,
    /// A deposed leader removes the writes that a failover has lost.
    Rollback,
    CatchUp,
    SnapshotTransfer,
    SnapshotInstall,
    Rotation,
    /// A node starts after a power failure.
    Recovery,
    /// A new replica receives its data.
    Move,
    /// Links have stalled and are slow, so the nodes stretch their timers.
    Congestion,
    /// No client is active, so the log is sealed and the heartbeats slow down.
    Idleness,
}

/// What the clients do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Load {
    /// Rust clients send every kind of request. The next four prefer some requests.
    Transactions,
    OnlyWrites,
    Deletes,
    Scans,
    LargeValues,
    /// Redis clients send pipelines, transactions and scripts.
    Pipelines,
    /// The users of a web application keep their tokens in cookies.
    Cookies,
    /// After a trace of the model, Rust and Redis sessions write as the fault begins. No operation may fail.
    Sessions,
    /// The same, with enough sessions for most combinations of commands.
    ManySessions,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Outage {
    pub kind: FaultKind,
    pub work: Work,
    pub load: Load,
    /// If set, the outage is a *lasting* one: the servers run as in production, with the default election
    /// timeouts multiplied by this factor, and must serve within the guaranteed time while the fault stays.
    pub timeouts: Option<u32>,
}

impl Work {
    /// The event that shows the work to be under way.
    fn mechanism(self) -> Mechanism {
        match self {
            Work::Flush => Mechanism::Flush,
            Work::Checkpoint => Mechanism::Checkpoint,
            Work::Election => Mechanism::VoteRequested,
            Work::Rollback => Mechanism::Rollback,
            Work::CatchUp => Mechanism::CatchUp,
            Work::SnapshotTransfer | Work::Move => Mechanism::SnapshotStaged,
            Work::SnapshotInstall => Mechanism::SnapshotInstalled,
            Work::Rotation => Mechanism::Rotation,
            Work::Recovery => Mechanism::LogRepair,
            Work::Congestion => Mechanism::TimeoutStretched,
            Work::Idleness => Mechanism::Seal,
        }
    }
}

impl Load {
    pub fn follows_trace(self) -> bool {
        matches!(self, Load::Sessions | Load::ManySessions)
    }
}

impl Outage {
    /// A checkpoint's record must fit into a segment, with all entries that pile up during the fault.
    pub const SEGMENT_BYTES: u64 = 64 << 10;

    /// The values of [`Outage::timeouts`].
    const TIMEOUTS: [Option<u32>; 4] = [None, Some(1), Some(10), Some(40)];

    /// Every feasible combination.
    pub fn all() -> Vec<Outage> {
        let mut all = Vec::new();
        for timeouts in Outage::TIMEOUTS {
            for &kind in FaultKind::value_variants() {
                for &work in Work::value_variants() {
                    let outages = Load::value_variants().iter().map(|&load| Outage {
                        kind,
                        work,
                        load,
                        timeouts,
                    });
                    all.extend(outages.filter(|outage| outage.is_feasible()));
                }
            }
        }
        all
    }

    pub fn named(name: &str) -> anyhow::Result<Outage> {
        let found = Outage::all().into_iter().find(|it| it.to_string() == name);
        found.with_context(|| {
            format!("there is no outage {name:?}; name one such as \"kill during catch-up with scans\"")
        })
    }

    fn is_feasible(self) -> bool {
        if self.timeouts.is_some() {
            return self.can_last();
        }
        if FaultKind::ONLY_IN_LASTING_OUTAGES.contains(&self.kind) {
            return false;
        }
        // The scripted sessions have the model's three nodes, and accept no failure.
        let suits_load = !self.load.follows_trace() || self.kind.is_masked() && self.nodes() == REPLICAS;
        // A partition has one move at a time.
        suits_load && (self.kind, self.work) != (FaultKind::Move, Work::Move)
    }

    fn nodes(self) -> usize {
        REPLICAS + usize::from(self.kind == FaultKind::Move || self.work == Work::Move)
    }

    /// How often the fault is injected. It hits a leader and a follower in turn, and each time a later disk
    /// call.
    pub(crate) fn rounds(self) -> u32 {
        match self.kind {
            kind if self.timeouts.is_some() => 2 + u32::from(kind.fails_reads() || kind.slows_disk()),
            _ if self.work == Work::Idleness || self.load == Load::ManySessions => 1,
            kind if kind.is_momentary() => 5,
            FaultKind::LostSegment => 3,
            _ => 2 + u32::from(self.hits_router()),
        }
    }

    /// Whether a third round hits the router. Scripted sessions and web applications are spared, because they
    /// would not reconnect.
    fn hits_router(self) -> bool {
        self.timeouts.is_none()
            && !self.kind.hits_only_nodes()
            && !self.load.follows_trace()
            && self.load != Load::Cookies
    }
}

impl fmt::Display for Outage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let work = self.work.to_possible_value().ok_or(fmt::Error)?;
        let load = self.load.to_possible_value().ok_or(fmt::Error)?;
        write!(f, "{}", self.kind)?;
        if let Some(timeouts) = self.timeouts {
            write!(f, " at {timeouts}x timeouts")?;
        }
        write!(f, " during {} with {}", work.get_name(), load.get_name())
    }
}
