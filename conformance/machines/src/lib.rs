//! The simulated environment: machines, and the network between them.
//!
//! - `machine.rs`: a machine has a disk, a clock and randomness, and runs one process at a time
//! - `machine/files.rs`: files, and their unsynced writes
//! - `machine/disk_faults.rs`: how a disk hangs, crawls, fails, returns damage or loses its power
//! - `machine/port.rs`: lets a process listen where a killed one did
//! - `machine/told.rs`: checks that a node tells its peers only what its small files hold
//! - `machine/tree.rs`: the LSM tree of the store, in memory
//! - `machine/platform.rs`: replaces the operating system for a simulated process
//! - `network.rs`: carries packets between machines, or delays or drops them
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

/// The length of one step of the simulation, which is also the minimum latency of a packet.
pub const STEP: Duration = Duration::from_millis(10);
