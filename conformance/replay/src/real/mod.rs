//! Real nodes under the harness's control: the server's driver, with WAL files and stores in directories, and
//! encoded bytes between them. The worker's loop, timers and connections are left to the replay on whole servers.
//!
//! | file | what it holds |
//! |---|---|
//! | `cluster` | three nodes, stepped and compared with the model |
//! | `cluster/fork` | how several traces share one restart |
//! | `cluster/server_steps` | the steps that only a server has, and their checks |
//! | `background` | a node's group commit, flusher and garbage collector, step by step |
//! | `node` | one node: its input, its crashes, its state in the model's terms |
//! | `program` | runs a node's code, in this process or in a child process |
//! | `mistake` | runs a mutant's bug in a node |
//! | `records` | which records of a node's log a crash can lose |
//! | `crash` | what a crash leaves behind the last surviving record |
//! | `network` | the bytes in flight |
//! | `snapshots` | snapshots as frames |
//! | `enabled_steps` | which steps are possible next, by the nodes and by the model |
//! | `budget` | how often the scope still allows each step |
//! | `mismatch` | the differences that end a replay |

mod background;
mod budget;
mod cluster;
mod crash;
mod enabled_steps;
mod mismatch;
mod mistake;
mod network;
mod node;
mod program;
mod records;
mod snapshots;

pub(super) use background::on_stepped_platform;
pub use cluster::RealCluster;
pub use cluster::server_steps::{Moment, ServerStep};
pub(super) use cluster::{fork, is_at_client};
pub use mismatch::Mismatch;
pub use mistake::substitute_mutant_replies;
pub use program::Process;
