//! KataKV, the store: the client library, and the program `katakv`.
//!
//! Applications need [`client`], and for some of its methods [`session`], [`security`] and [`placement`]. With
//! `default-features = false`, this crate has only these, and a third of the dependencies. The feature `server` adds the
//! command line and its load generator. The nodes and routers are in the crates that `CONTRIBUTING.md` draws.

#[cfg(feature = "server")]
mod bench;
#[cfg(feature = "server")]
pub mod cli;

#[doc(inline)]
pub use katakv_client::client;
#[doc(inline)]
pub use katakv_wire::{Address, AddressError, placement, security, session};
