//! The guarantees, and the other reasons why a search ends.

use super::nodes::Exchange;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// What a node guarantees, whatever its design. The flag `--promises` and the JSON of a verdict call it a
/// promise.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum Guarantee {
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
    /// A read shows all that any client was told before it began
    Linearizable,
}

impl Guarantee {
    pub(super) const ALL: [Guarantee; 6] = [
        Guarantee::OneLeader,
        Guarantee::Durability,
        Guarantee::Agreement,
        Guarantee::Sessions,
        Guarantee::Progress,
        Guarantee::Linearizable,
    ];

    /// The guarantee's name on the command line.
    pub(super) fn name(self) -> &'static str {
        [
            "one-leader",
            "durability",
            "agreement",
            "sessions",
            "progress",
            "linearizable",
        ][self as usize]
    }

    pub(super) fn sentence(self) -> &'static str {
        match self {
            Guarantee::OneLeader => "an epoch has one leader",
            Guarantee::Durability => "an acknowledged write survives the faults that its level allows",
            Guarantee::Agreement => "replicas agree",
            Guarantee::Sessions => "a session reads its writes, or is told LOST truthfully",
            Guarantee::Progress => "after the faults end, a new write reaches every replica",
            Guarantee::Linearizable => "a read shows all that any client was told before it began",
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Kind {
    Breaks(Guarantee),
    Exits,
    Hangs,
    /// The node prints a line that is not a valid answer.
    Garbles,
    NotDeterministic,
    CannotStart,
    /// The user has overridden one of the node's declared features with an invalid value, by `--offer`.
    InvalidOffer,
    /// The budget has run out. This is never a finding.
    Interrupted,
    /// The budget has run out during a long wait for progress. Only a full wait can distinguish a stalled
    /// node from a slow one.
    Undecided,
}

impl Kind {
    pub fn name(self) -> &'static str {
        match self {
            Kind::Breaks(guarantee) => guarantee.name(),
            Kind::Exits => "exits",
            Kind::Undecided => "undecided",
            Kind::Interrupted => "interrupted",
            Kind::Hangs => "hangs",
            Kind::Garbles => "no-answer",
            Kind::NotDeterministic => "not-deterministic",
            Kind::CannotStart | Kind::InvalidOffer => "cannot-start",
        }
    }
}

/// Why a path cannot go on: a broken guarantee, or another [`Kind`] of failure or interruption.
#[derive(Clone, Debug)]
pub struct Violation {
    pub kind: Kind,
    /// What has happened, in a sentence or two.
    pub why: String,
    /// If one process is at fault: its inputs since its last `start`.
    pub inputs: Vec<String>,
    /// What that process has answered to the last input: nothing, one line, or two that differ.
    pub answers: Vec<String>,
    /// The head and the tail of the process's stderr.
    pub stderr: String,
    /// Every input and answer of the execution that has led to the violation. They are kept because a
    /// nondeterministic node may never repeat them.
    pub history: Box<[Arc<Exchange>]>,
}

impl Violation {
    pub fn new(kind: Kind, why: String) -> Violation {
        Violation {
            kind,
            why,
            inputs: Vec::new(),
            answers: Vec::new(),
            stderr: String::new(),
            history: Box::default(),
        }
    }

    /// Whether both violations count as the same finding: they break the same guarantee, or the node fails
    /// with the same message, apart from numbers.
    pub fn is_same_finding(&self, other: &Violation) -> bool {
        self.kind == other.kind && self.symptom() == other.symptom()
    }

    /// The line of stderr that probably says why the process has exited.
    pub fn cause(&self) -> Option<&str> {
        let lines = || self.stderr.trim_end().lines();
        let of_go = lines().find(|line| line.starts_with("panic: ") || line.starts_with("fatal error: "));
        // Rust ends each panic with the same note.
        let last = lines().rfind(|line| !line.starts_with("note:"));
        of_go.or(last).filter(|_| self.kind == Kind::Exits)
    }

    fn symptom(&self) -> String {
        let words = match self.kind {
            Kind::Garbles => Some(self.why.as_str()),
            _ => self.cause(),
        };
        words.unwrap_or_default().replace(char::is_numeric, "")
    }
}
