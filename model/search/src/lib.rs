//! Searches of KataKV's model.
//!
//! The searches use no partial-order reduction. Such a reduction may postpone a replica's steps only if they
//! send nothing to the chosen replica, and no property sees them. Here any step may send a message, and the
//! properties read all replicas. Sleep sets would be sound, but they save no states, only steps, which are
//! cached.
//!
//! | file | what it does |
//! |---|---|
//! | `check` | searches scopes, exhaustively or by random walks, and reports the result |
//! | `options`, `progress`, `scope_report` | a search's options, its progress, and its result |
//! | `explored` | the limits of the search that Stateright's Explorer runs |
//! | `reached` | how much of each bound a search has used |
//! | `exhaustive` | the evidence that a search has left nothing out |
//! | `shortest` | breadth-first search for the shortest path to a state |
//! | `find` | the shortest path, with progress reports and within the limits of a scope |
//! | `distinct` | several such paths that really differ |
//! | `graph`, `edge_class` | a scope's state graph, and paths that cover every edge; classes of edges |
//! | `shard` | one of several shares of the work |
//! | `verdicts` | the verdict on a property over several scopes |
//! | `scenarios` | the runs that answer the protocol's seven questions |
//! | `guarantee` | the verdict on one of the three guarantees |
//! | `trigger` | whether a mutant has changed anything in a search |
//! | `random_walks` | random walks that a seed reproduces |
//! | `mix` | searches combinations of features, in generated scopes |
//! | `shrink`, `outline` | shortens a path; which steps are similar |
//! | `recoverability` | from which states the replicas can recover |
//! | `liveness` | what happens in every fair run |
//! | `own`, `check_own` | a user's own properties and constraints; a check with them |
//! | `decisions` | which call of `Rules` a mutant answers wrongly |
//! | `play` | high-level commands, a client that notices harm, and random walks over the commands |
//! | `watchdog` | limits for work that cannot be asked to stop |
//! | `advice` | which limit has stopped a search, and which bounds to lower |
//! | `mutant_search`, `matrix` | which property catches which mutant |
//! | `coverage`, `unseen` | what a search covers of the protocol and its faults, and what no search does |

pub mod advice;
pub mod check;
pub mod check_own;
pub mod coverage;
pub mod decisions;
pub mod distinct;
#[allow(missing_docs, reason = "for the conformance suite alone")]
pub mod edge_class;
mod exhaustive;
pub mod explored;
pub mod find;
#[allow(missing_docs, reason = "for the conformance suite alone")]
pub mod graph;
pub mod guarantee;
pub mod liveness;
pub mod matrix;
pub mod mix;
pub mod mutant_search;
mod options;
pub mod outline;
pub mod own;
pub mod play;
mod progress;
pub mod random_walks;
pub mod reached;
pub mod recoverability;
pub mod scenarios;
mod scope_report;
pub mod shard;
pub mod shortest;
pub mod shrink;
pub mod trigger;
pub mod unseen;
mod verdict;
pub mod verdicts;
pub mod watchdog;

pub use random_walks::Walks;
