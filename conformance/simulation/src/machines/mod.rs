//! The simulated environment: machines, and the network between them.
//!
//! - `machine.rs`: a machine has a disk, a clock and randomness, and runs one process at a time
//! - `files.rs`: files, and what of them is not on the disk
//! - `disk_faults.rs`: how a disk hangs, crawls, fails, returns damage or loses its power
//! - `network.rs`: carries packets between machines, or not
//! - `port.rs`: lets a process listen where a killed one did
//! - `told.rs`: checks that a node tells its peers only what its small files hold
//! - `tree.rs`: the LSM tree of the store, in memory
//! - `branching/`: another disk, for a search that branches at each operation
//! - `platform.rs`: what the store finds here instead of the operating system
//!
//! Everything runs on one thread. Each process has its own runtime, whose time stands still while it works. So
//! the same seed always leads to the same bytes.

#[cfg(test)]
pub mod branching;
mod disk_faults;
mod files;
mod machine;
mod network;
mod platform;
mod port;
mod told;
mod tree;

use std::time::Duration;

pub use disk_faults::{DiskConditions, Power};
pub use machine::{Disk, Machine, Process};
pub use network::{Fate, Network};
pub use port::accept_and_close;
pub use turmoil_net::shim::tokio::net::TcpStream;

/// The data directory of each node.
pub const DATA: &str = "/data";

/// How long a step is, and how long a packet takes at least.
pub const STEP: Duration = Duration::from_millis(10);
