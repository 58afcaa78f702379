//! KataKV, the store: nodes, routers and clients around the protocol of [`katakv_core`].
//!
//! Applications need [`client`], [`session`] and [`security`]. Programs that run a cluster themselves need
//! [`server`], [`router`], [`placement`], [`config`] and [`ops`], or [`cli`], which has all commands. The
//! other modules are for benchmarks, and for tools that read what a node has stored.
//!
//! This crate has the command line, and `bench`, its load generator. Everything else comes from the crates below it,
//! which `CONTRIBUTING.md` draws. What they export beyond these paths may change with any version.
//!
//! # The client alone
//! With `default-features = false`, this crate has [`client`], [`session`], [`security`] and what
//! they need, with a third of the dependencies. The feature `server` has everything else.

#[cfg(feature = "server")]
mod bench;
#[cfg(feature = "server")]
pub mod cli;

#[doc(inline)]
pub use katakv_client::client;
#[doc(inline)]
pub use katakv_codec as codec;
#[doc(inline)]
pub use katakv_platform::loopback;
#[cfg(feature = "server")]
#[doc(inline)]
pub use katakv_server::{config, ops, router, server};
#[cfg(feature = "server")]
#[doc(inline)]
pub use katakv_storage::{store, wal};
#[doc(inline)]
pub use katakv_wire::{Address, AddressError, placement, security, session, wire};

/// One node: [`driver`](node::driver) calls the protocol, without sockets or clocks, and
/// [`event_log`](node::event_log) records what happens, so that it can be validated later.
#[cfg(feature = "server")]
pub mod node {
    #[doc(inline)]
    pub use katakv_node::{driver, event_log};
}
