//! The event logs of all nodes.

pub mod network;
pub mod reader;
