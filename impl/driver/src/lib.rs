//! Runs the replicas of one node on its disk. The [`driver`] opens a data directory, runs the protocol on it,
//! and returns what its caller must do. This crate has no sockets, and no decision in it depends on a clock.

pub mod driver;
