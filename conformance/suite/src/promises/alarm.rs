//! The promises, and what else ends a search.

use serde::{Deserialize, Serialize};

/// What a node promises, whatever its design.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Promise {
    /// An epoch has one leader
    OneLeader,
    /// An acknowledged write survives the faults that its level allows
    Durability,
    /// Replicas agree
    Agreement,
    /// A session reads its writes, or is told LOST truthfully
    Sessions,
    /// After the faults end, a new write reaches every replica
    Progress,
}

impl Promise {
    pub(super) const ALL: [Promise; 5] = [
        Promise::OneLeader,
        Promise::Durability,
        Promise::Agreement,
        Promise::Sessions,
        Promise::Progress,
    ];

    /// Its name on the command line.
    pub(super) fn name(self) -> &'static str {
        ["one-leader", "durability", "agreement", "sessions", "progress"][self as usize]
    }

    pub(super) fn sentence(self) -> &'static str {
        match self {
            Promise::OneLeader => "an epoch has one leader",
            Promise::Durability => "an acknowledged write survives the faults that its level allows",
            Promise::Agreement => "replicas agree",
            Promise::Sessions => "a session reads its writes, or is told LOST truthfully",
            Promise::Progress => "after the faults end, a new write reaches every replica",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Kind {
    Breaks(Promise),
    Exits,
    Hangs,
    /// The node prints what is no answer.
    Garbles,
    NotDeterministic,
    CannotStart,
}

impl Kind {
    pub fn name(self) -> &'static str {
        match self {
            Kind::Breaks(promise) => promise.name(),
            Kind::Exits => "exits",
            Kind::Hangs => "hangs",
            Kind::Garbles => "no-answer",
            Kind::NotDeterministic => "not-deterministic",
            Kind::CannotStart => "cannot-start",
        }
    }
}

/// Why a path cannot go on.
#[derive(Clone, Debug)]
pub struct Alarm {
    pub kind: Kind,
    /// What has happened, in a sentence or two.
    pub why: String,
    /// If one process is at fault: its inputs since its last `start`.
    pub inputs: Vec<String>,
    /// What that process has answered to the last input: nothing, one line, or two that differ.
    pub answers: Vec<String>,
    /// The end of its stderr.
    pub stderr: String,
}

impl Alarm {
    pub fn new(kind: Kind, why: String) -> Alarm {
        Alarm {
            kind,
            why,
            inputs: Vec::new(),
            answers: Vec::new(),
            stderr: String::new(),
        }
    }
}
