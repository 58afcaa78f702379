//! One node: the replicas of its partitions, and the threads around them.
//!
//! - `worker` is the thread around a `driver`, which runs the protocol and comes from the crate `katakv-driver`.
//! - `lockstep` is a driver that a test steps.
//! - `service` is the node's side of the connections that it accepts.
//! - `inbox` brings events to the workers; `peer_connection` and `reply_slot` take messages and replies away, and
//!   `dial` connects to the peers.
//! - `snapshots` sends and receives snapshots page by page.
//! - `event_log` records what the node does, and `recording` begins that; `metrics`, `worker_progress` and `gather` are for operators.
//! - `health` knows whether this node and its peers are healthy, and `peer_reports` whom the peers reach.
//! - `peers` follows the cluster's layout, `addresses` finds peers whose addresses have changed, and `rates`
//!   limits how fast a partition moves.
//! - `bootstrap_state` knows the cluster's bootstrap, and stops partitions that meet another history.
//! - `dir_lock` keeps the data directory locked until the node's last write has ended.
//! - `directory_watch` keeps the data directory distinct from its copies, and notices if it is deleted.
//! - `scrub` looks for damaged files in the background.
//! - `upgrade` has the version that the node uses.
//! - `config`, `timing`, `bounds` and `disk_space` are its limits, `error` says why it ends.

#![allow(missing_docs, reason = "for the other crates of the store alone")]

pub mod addresses;
pub mod bootstrap_state;
pub mod bounds;
pub mod config;
pub mod dial;
pub mod dir_lock;
mod directory_watch;
pub mod disk_space;
pub mod error;
#[warn(missing_docs)]
pub mod event_log;
pub(crate) mod gather;
pub mod health;
pub mod inbox;
pub mod lockstep;
pub mod metrics;
pub mod peer_connection;
mod peer_link;
pub mod peer_reports;
pub mod peers;
pub(crate) mod rates;
mod recording;
pub(crate) mod reply_slot;
pub mod scrub;
pub mod service;
pub mod snapshots;
mod timing;
pub mod upgrade;
pub mod worker;
pub(crate) mod worker_progress;

pub use katakv_driver::driver;
