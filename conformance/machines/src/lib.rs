//! The simulated environment: machines, and the network between them.
//!
//! - `machine.rs`: a machine has a disk, a clock and randomness, and runs one process at a time
//! - `machine/files.rs`: files, and what of them is not on the disk
//! - `machine/disk_faults.rs`: how a disk hangs, crawls, fails, returns damage or loses its power
//! - `machine/port.rs`: lets a process listen where a killed one did
//! - `machine/told.rs`: checks that a node tells its peers only what its small files hold
//! - `machine/tree.rs`: the LSM tree of the store, in memory
//! - `machine/platform.rs`: what the store finds here instead of the operating system
//! - `network.rs`: carries packets between machines, or not
//! - `branching/`: another disk, for a search that branches at each operation
//!
//! Everything runs on one thread. Each process has its own runtime, whose time stands still while it works. So
//! the same seed always leads to the same bytes.
#![allow(missing_docs, reason = "only `katakv-simulation` depends on this crate")]

pub mod branching;
mod machine;
mod network;

use std::time::Duration;

pub use machine::port::accept_and_close;
pub use machine::{Disk, DiskConditions, Injection, Machine, Power, Process};
pub use network::{Fate, Network};
pub use turmoil_net::shim::tokio::net::TcpStream;

/// The data directory of each node.
pub const DATA: &str = "/data";

/// How long a step is, and how long a packet takes at least.
pub const STEP: Duration = Duration::from_millis(10);
