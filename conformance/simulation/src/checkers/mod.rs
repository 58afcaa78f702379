//! Checks the answers that clients got against the store's guarantees.
//!
//! No checker looks into a node. Each answer names the position of its write or read in the partition's log.
//! So only one order can explain the answers, and no search is needed. `evidence.rs` collects what the
//! answers say about the logs. Each guarantee has a checker in its own file, which is a function of that
//! evidence.

mod committed_stays;
mod evidence;
mod exactly_once;
mod excuses;
mod expiry;
mod linearizable;
mod quarantine;
mod recovery;
pub mod redis;
mod scans;
mod service;
mod sessions;
mod states;
#[cfg(test)]
mod tests;
pub mod web;

use super::history::Operation;
use evidence::Evidence;
pub use excuses::Excuses;

type Checker = fn(&Evidence<'_>) -> Vec<String>;

const CHECKERS: [(&str, Checker); 10] = [
    ("what is committed stays", committed_stays::check),
    ("a read shows one committed state", states::check),
    ("linearizable", linearizable::check),
    ("a session reads what it has seen, or LOST", sessions::check),
    ("a write is executed once, or not at all", exactly_once::check),
    ("a lost write is in quarantine", quarantine::check),
    ("a key exists for its TTL", expiry::check),
    ("a scan is complete and in order", scans::check),
    ("a healthy majority serves", service::check),
    ("the cluster recovers", recovery::check),
];

/// Returns each violation as the guarantee's name and the operations that cannot both be right. The history
/// must be complete, so it must include the last reader's answers.
pub fn broken_guarantees(operations: &[Operation], excuses: Excuses<'_>) -> Vec<String> {
    let evidence = Evidence::new(operations, excuses);
    let broken = |(name, check): (&str, Checker)| {
        let violations = check(&evidence).into_iter();
        violations
            .map(move |violation| format!("broken: {name}\n{violation}"))
            .collect::<Vec<_>>()
    };
    CHECKERS.into_iter().flat_map(broken).collect()
}
