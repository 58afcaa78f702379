//! The client of KataKV, and what it shares with the servers. Applications use it through the crate `katakv`.
//!
//! - [`client`]: sends operations to the right nodes, and retries them
//! - [`session`]: what a client has seen, as a token
//! - [`placement`]: which nodes hold which partition
//! - `stream`: what carries frames, plain or encrypted
//! - [`security`]: who may connect, and what they may do
//! - [`wire`]: the frames on the network
//! - `clock`: the time of the cluster, for nodes and routers
//! - `span`: how long a request takes where, for OpenTelemetry
//! - `text`: text files, as people save them

mod address;
pub mod client;
#[allow(missing_docs, reason = "for the other crates of the store alone")]
pub mod clock;
pub mod placement;
pub mod security;
pub mod session;
#[allow(missing_docs, reason = "for the other crates of the store alone")]
pub mod span;
#[allow(missing_docs, reason = "for the other crates of the store alone")]
pub mod stream;
#[allow(missing_docs, reason = "for the other crates of the store alone")]
pub mod text;
pub mod wire;

pub use address::{Address, AddressError};
