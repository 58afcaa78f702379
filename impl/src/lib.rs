//! KataKV, the store: nodes, routers and clients around the protocol of [`katakv_core`].
//!
//! # Map
//! A node, from the disk upwards:
//! - [`wal`]: the write-ahead log, which makes records durable
//! - [`store`]: the keys and values of each partition
//! - [`codec`]: turns values into bytes and back
//! - [`node`]: the partition workers. [`node::driver`] calls the protocol, without sockets or clocks;
//!   [`node::event_log`] records what happens, so that it can be validated later
//! - [`wire`]: the frames on the network; `stream`: what carries them, plain or encrypted; `net`: the
//!   connections that nodes and routers accept
//! - [`security`]: who may connect, and what they may do
//! - [`server`]: starts all parts of a node, and stops them
//! - [`ops`]: backups, metrics and health checks
//!
//! Around the nodes:
//! - [`client`]: sends operations to the right nodes, and retries them
//! - [`session`]: what a client has seen, as a token
//! - [`router`]: one address for many clients
//! - `redis`: the same operations for clients of Redis
//! - [`placement`]: which nodes hold which partition
//! - `span`: how long a request takes where, for OpenTelemetry
//! - `platform`: what a simulation replaces: files, network, clocks, randomness, threads
//! - [`config`]: the configuration file
//! - [`cli`]: the command line; `bench`: its load generator; `loopback`: addresses for servers on this machine
//!
//! # What is public, and why
//! Applications need [`client`], [`session`] and [`security`]. Programs that run a cluster themselves need
//! [`server`], [`router`], [`placement`], [`config`] and [`ops`], or [`cli`], which has all commands. The
//! other modules are public for `katakv-conformance`, which compares real nodes with the model, and for the
//! benchmarks.
//!
//! # The client alone
//! With `default-features = false`, this crate has [`client`], [`session`], [`security`] and what
//! they need, with a quarter of the dependencies. The feature `server` has everything else.

#![cfg_attr(
    not(feature = "server"),
    allow(
        dead_code,
        reason = "client, server and simulation share modules, and use different parts"
    )
)]

mod address;
#[cfg(feature = "server")]
mod bench;
#[cfg(feature = "server")]
mod blocks;
#[cfg(feature = "server")]
pub mod cli;
pub mod client;
pub mod codec;
#[cfg(feature = "server")]
pub mod config;
#[cfg(feature = "server")]
pub mod disk;
#[cfg(feature = "server")]
mod merge;
#[cfg(feature = "server")]
mod net;
#[cfg(feature = "server")]
pub mod node;
#[cfg(feature = "server")]
pub mod ops;
pub mod placement;
pub mod platform;
#[cfg(feature = "server")]
mod redis;
#[cfg(feature = "server")]
pub mod router;
pub mod security;
#[cfg(feature = "server")]
pub mod server;
pub mod session;
mod span;
#[cfg(feature = "server")]
pub mod store;
mod stream;
#[cfg(feature = "server")]
pub mod wal;
pub mod wire;

pub use address::{Address, AddressError};
pub use platform::loopback;
