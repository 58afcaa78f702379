//! The two kinds of servers, put together from their parts.
//!
//! - [`server`]: starts all parts of a node, and stops them
//! - [`router`]: one address for many clients
//! - [`config`]: the configuration file
//! - [`ops`]: backups, metrics and health checks
//! - [`child`]: a server in a process of its own; [`local_nodes`]: a cluster of such processes

pub mod child;
pub mod config;
pub mod local_nodes;
pub mod ops;
pub mod router;
pub mod server;
