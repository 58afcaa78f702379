//! Tests any design by its guarantees: `katakv-conformance test --promises`, described in
//! `specs/your-code/your-node.md`.
//!
//! The program runs once for each replica. The suite is their network, clock, disks and clients.
//! Messages and records are opaque, so the checker knows only what clients are told, who says that it leads,
//! and what can have reached which disk.
//!
//! | file | what it holds |
//! |---|---|
//! | `offers`, `settings` | what a node declares; the limits that each round gives it |
//! | `answer`, `payload`, `schema` | a node's line; a message or record in it; the JSON Schema |
//! | `violation` | the guarantees, and the other reasons why a search ends |
//! | `nodes` | the processes, as a function from a replica's inputs to its next answer |
//! | `action`, `world` | the steps; the disks, timers and links that they change |
//! | `closest`, `renaming` | the possible step that is most like a planned one; the same under other names |
//! | `connections` | links that report each loss to both ends |
//! | `checker` | the replies to clients, and whether they are consistent |
//! | `recovery` | the faults end, except perhaps one, and a new write must succeed |
//! | `plan`, `search` | what to search; where walks begin, and their branches |
//! | `budget` | the limits of steps and time, and the line of progress |
//! | `schedule` | which steps a walk takes |
//! | `scripted` | guided scenarios, made of whole elections and partitions |
//! | `path`, `shrink` | steps as a file, and their replay; a shorter path to the same violation |
//! | `story`, `finding`, `explore` | steps in words; a finding's report and files; its Explorer view |
//! | `verdict` | what was searched and found, for people and programs |

mod action;
mod answer;
mod budget;
mod checker;
mod closest;
mod connections;
mod explore;
mod finding;
mod nodes;
mod offers;
mod path;
mod payload;
mod plan;
mod recovery;
mod renaming;
mod schedule;
#[cfg(test)]
pub(crate) mod schema;
mod scripted;
mod search;
mod settings;
mod shrink;
mod story;
#[cfg(test)]
mod tests;
mod verdict;
mod violation;
mod world;

pub use explore::explore;
pub use finding::Finding;
pub use plan::{Plan, UsageError};
pub use verdict::Verdict;
pub use violation::Guarantee;
