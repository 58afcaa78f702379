//! What differs between a process and a simulation: the network, files, clocks, randomness, the storage engine,
//! and where work is done that blocks. This file chooses; everything above is the same code.
//!
//! `production.rs` is the operating system. `simulated` decides everything from one seed. The package
//! `katakv-simulated` builds this crate with it, for `katakv-conformance simulate`.

#[cfg(not(simulated))]
mod keepalive;
#[cfg(not(simulated))]
mod production;
#[cfg(simulated)]
pub mod simulated;
#[cfg(all(not(simulated), feature = "server"))]
pub(crate) mod tree;

#[cfg(not(simulated))]
pub(crate) use production::*;
#[cfg(simulated)]
pub(crate) use simulated::leaves::*;

/// The system's clock, in milliseconds since the Unix epoch; 0 before it.
#[cfg(feature = "server")]
pub(crate) fn unix_ms() -> u64 {
    u64::try_from(unix_time().as_millis()).unwrap_or(u64::MAX)
}
