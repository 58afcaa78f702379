//! The types that the clients and the servers of KataKV share. Applications use them through the crate
//! `katakv`.
//!
//! - [`session`]: what a client has seen, as a token
//! - [`placement`]: which nodes hold which partition
//! - `stream`: the byte streams that carry frames, plain or encrypted
//! - [`security`]: who may connect, and what they may do
//! - [`wire`]: the frames on the network
//! - `connection`: requests to one server; `options`, `read_preference`: a caller's settings; `find`: finds
//!   the nodes of a cluster
//! - `clock`: the time of the cluster, for nodes and routers
//! - `span`: how long a request takes in each process, for OpenTelemetry
//! - `text`: text files, as people save them; [`replacement`]: replaces a file as a whole

mod address;
#[allow(missing_docs, reason = "for the other crates of the store alone")]
pub mod clock;
#[allow(missing_docs, reason = "for the other crates of the store alone")]
pub mod connection;
pub mod find;
pub mod local_leaders;
pub mod options;
pub mod placement;
pub mod read_preference;
pub mod replacement;
pub mod security;
pub mod session;
mod side_by_side;
#[allow(missing_docs, reason = "for the other crates of the store alone")]
pub mod span;
#[allow(missing_docs, reason = "for the other crates of the store alone")]
pub mod stream;
#[allow(missing_docs, reason = "for the other crates of the store alone")]
pub mod text;
pub mod timeout;
pub mod wire;

pub use address::{Address, AddressError};
