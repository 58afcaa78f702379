//! One node: the replicas of its partitions, and the threads around them.
//!
//! - `driver` runs the protocol, without sockets and clocks; `worker` is the thread around a driver.
//! - `inbox` brings events to the workers; `peer_connection` and `reply_slot` take messages and replies away.
//! - `snapshots` sends and receives snapshots page by page.
//! - `event_log` records what the node does; `metrics`, `worker_progress` and `gather` are for operators.
//! - `upgrade` has the version that the node uses.
//! - `config`, `bounds` and `disk_space` are its limits, `error` says why it ends.

pub(crate) mod bounds;
pub(crate) mod config;
pub(crate) mod disk_space;
pub mod driver;
pub(crate) mod error;
pub mod event_log;
pub(crate) mod gather;
pub(crate) mod inbox;
pub(crate) mod metrics;
pub(crate) mod peer_connection;
pub(crate) mod reply_slot;
pub(crate) mod snapshots;
pub(crate) mod upgrade;
pub(crate) mod worker;
pub(crate) mod worker_progress;
