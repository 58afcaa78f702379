//! Tests any design by its promises: `katakv-conformance test --promises`, described in `specs/promises.md`.
//!
//! The program runs three times, as all three replicas. The suite is their network, clock, disks and clients.
//! Messages and records are opaque, so the judge knows only what clients are told, who says that it leads,
//! and what can have reached which disk.
//!
//! | file | what it holds |
//! |---|---|
//! | `offers` | what a node declares, and the limits that a walk gives it |
//! | `answer`, `payload` | a node's line; a message or record in it |
//! | `alarm` | the promises, and what else ends a search |
//! | `nodes` | the three processes, as a function from a replica's inputs to its next answer |
//! | `action`, `world` | the steps; the disks, timers and links that they change |
//! | `judge` | what clients were told, and whether that fits together |
//! | `recovery` | the faults end, and a new write must reach every replica |
//! | `schedule`, `search` | which steps a walk takes; where walks begin, and their branches |
//! | `figure_eight` | five leaderships that a walk seldom takes in a row |
//! | `path`, `shrink` | steps as a file, and their replay; a shorter path to the same alarm |
//! | `story`, `finding`, `explore` | steps in words; a finding, told and saved; the same in the Explorer |
//! | `verdict` | what was searched and found, for people and programs |

mod action;
mod alarm;
mod answer;
mod explore;
mod figure_eight;
mod finding;
mod judge;
mod nodes;
mod offers;
mod path;
mod payload;
mod recovery;
mod schedule;
mod search;
mod shrink;
mod story;
#[cfg(test)]
mod tests;
mod verdict;
mod world;

pub use alarm::Promise;
pub use explore::explore;
pub use finding::Finding;
pub use search::Plan;
pub use verdict::Verdict;
