//! The parts that can be left out of a run, so that a failing run becomes short enough to understand.

use super::fault::{Fault, FaultKind};
use super::seed::Seed;
use clap::ValueEnum;
use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Part {
    /// All faults of a kind.
    Kind(FaultKind),
    /// A fault, by its number.
    Fault(usize),
    /// A client, by its number.
    Client(u32),
}

/// The parts that are left out of a run.
pub type LeftOut = BTreeSet<Part>;

impl Seed {
    /// The command that runs this seed without the parts that are `left_out`.
    pub fn command(&self, left_out: &LeftOut) -> String {
        let command = format!("katakv-conformance simulate --seed {self}");
        if left_out.is_empty() {
            return command;
        }
        let parts: Vec<String> = left_out.iter().map(ToString::to_string).collect();
        format!("{command} --without {}", parts.join(","))
    }
}

/// The text names no part of a run.
#[derive(Debug, thiserror::Error)]
#[error(
    "expected a kind of fault, the number of a fault, such as 3, or a client, such as c4. Kinds: {}",
    fault_kind_names()
)]
pub struct NoSuchPart;

fn fault_kind_names() -> String {
    let kinds: Vec<String> = FaultKind::value_variants()
        .iter()
        .map(|kind| kind.name())
        .collect();
    kinds.join(", ")
}

pub fn has_fault(left_out: &LeftOut, fault: &Fault) -> bool {
    left_out.contains(&Part::Kind(fault.kind)) || left_out.contains(&Part::Fault(fault.number))
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Part::Kind(kind) => write!(f, "{kind}"),
            Part::Fault(number) => write!(f, "{number}"),
            Part::Client(number) => write!(f, "c{number}"),
        }
    }
}

impl FromStr for Part {
    type Err = NoSuchPart;

    fn from_str(text: &str) -> Result<Part, NoSuchPart> {
        let client = text.strip_prefix('c').and_then(|number| number.parse().ok());
        let fault = text.parse().ok().map(Part::Fault);
        let kind = || FaultKind::from_str(text, false).ok().map(Part::Kind);
        let part = client.map(Part::Client).or(fault);
        part.or_else(kind).ok_or(NoSuchPart)
    }
}
