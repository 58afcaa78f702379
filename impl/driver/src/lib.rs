//! The replicas of one node on their disk: [`driver`] opens a data directory, runs the protocol on it, and returns what to do.
//! Nothing here has a socket, or a clock that decides anything.

pub mod driver;
