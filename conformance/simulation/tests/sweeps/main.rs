//! The long simulations: each fault, leader or seed in turn, and every short life of a data directory.

#![allow(clippy::unwrap_used)]

mod addresses;
mod branches;
mod directories;
mod operations;
mod probes;
