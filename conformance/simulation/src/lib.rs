//! Simulates a whole cluster with faults in one process. One seed decides everything that happens.
//!
//! The nodes, the router and the clients are the real ones. They run on [`katakv_machines`], whose
//! network, disks and clocks are simulated. So the same seed gives the same bytes, and every failure can be
//! seen again.
//!
//! Simulated nodes have tiny buffers and files. So a few keys trigger what a real server does rarely, such as
//! backpressure. The report marks a mechanism that no run has triggered with NEVER.
//!
//! The simulation has these limits:
//!
//! - It leaves out the real storage engine, a standard error that blocks, and stale sectors. Where a read of
//!   a table would hang, the whole process pauses.
//! - Seeded runs record their events, so a node exits where it would halt a replica. They also use the
//!   default election timeouts and Redis settings. The lasting outages cover these three cases.
//! - A rebuild always finds an empty disk, and operations runs have no Redis clients.
//!
//! | folder | what it does |
//! |---|---|
//! | `plan` | what happens in a run, as the seed decides |
//! | `cluster` | the machines, their processes, and the faults |
//! | `operations` | instead of `cluster`: long operation of a cluster whose nodes and addresses change |
//! | `workload` | random clients that get in each other's way, and a last reader when the faults are over |
//! | `history` | what each of them asked, when, and what came back: one line of text an operation |
//! | `checkers` | checks the answers against the guarantees, with one file for each guarantee |
//! | `run` | one seed: runs it, and checks everything |
//! | `replay` | instead of `run`: a trace of the model decides what happens |
//! | `outage` | instead of `run`: one kind of fault, aimed at one piece of work |
//! | `watchdog` | names a seed that hangs |
//! | `search` | many seeds: those that reach something new are continued |
//! | `shrink` | leaves out the parts of a run without which it still fails |
//! | `story` | what happened in a failing run |
//! | `saved` | a backup to start from |
//! | `data_dir` | temporary directories for recordings, which the other checks use, too |
#![allow(
    missing_docs,
    reason = "only `katakv-conformance` depends on this crate, and most names say it all"
)]

mod checkers;
pub mod cluster;
pub mod data_dir;
pub mod history;
pub mod operations;
pub mod outage;
pub mod plan;
pub mod replay;
pub mod run;
pub mod saved;
pub mod search;
pub mod shrink;
pub mod story;
pub mod watchdog;
mod workload;

pub use cluster::process::CLUSTER;
pub use workload::SharedConnection;
