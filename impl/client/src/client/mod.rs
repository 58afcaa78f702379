//! The client: sends operations to a cluster, directly or through a router, and advances the caller's
//! session.
//!
//! The client promises:
//! - An acknowledged write is in the session. A read in the session includes it, or fails with LOST.
//! - A write is executed once, however often it had to be sent. If nobody answers in time, the error says
//!   whether the write may have been executed.
//! - [`Client::confirm`] finds every acknowledged write of a session that a failover has lost. Call it before
//!   the program ends, if it writes at level `leader`.
//! - Every operation ends within its deadline, with a result or with one [`Error`] that names what was tried.
//!
//! ```no_run
//! # use katakv_client as katakv;
//! use katakv::client::{AckLevel, Client, ClientOptions, Session};
//!
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let client = Client::with_router("127.0.0.1:7100".parse()?, ClientOptions::default());
//! let mut session = Session::default();
//! client.put(&mut session, "greeting", "hello", AckLevel::Quorum).await?;
//! assert_eq!(client.get(&mut session, "greeting").await?.value, Some("hello".into()));
//! # Ok(())
//! # }
//! ```
//!
//! The folder `examples` has a counter, a job queue, and a session that moves between two services. Keys and
//! values can be `&str`, `String`, `&[u8]` or `Vec<u8>`.
//!
//! The crate `katakv` is this library if you turn its default features off. The library needs tokio. Run an
//! example against `katakv dev`, as in `cargo run -p katakv --example counter`.
//!
//! Create one [`Client`], with the address of a router or with those of all nodes, and clone it for your
//! tasks. The clones share their connections. Give the client your cluster's id with
//! [`Client::with_cluster_id`], so that another cluster refuses its requests if an address is reused.
//!
//! Give each user or task its own [`Session`], which makes its reads see its earlier writes. A session can be
//! printed as a token, and [`Client::merge`] combines the sessions of parallel tasks.
//!
//! The client finds the leader, follows failovers and retries by itself, until the timeout of its
//! [`ClientOptions`]. Do not put your own retry loop around a write that is not idempotent, such as an
//! increment: each call is a new write.
//!
//! A request passes through these modules:
//! - `operations/`: a method of [`Client`] makes the request, and turns the reply into a result and an
//!   advance of the session;
//! - `routing/`: [`Cluster`] finds the node that can answer, or leaves that to a router, whose own `Cluster`
//!   does the same;
//! - `connection/`, in the crate below: carries the request, and says whether it can have arrived when there
//!   is no reply.
//!
//! `admin/` has the requests of operators.

pub(crate) mod admin;
mod operations;
pub(crate) mod routing;

pub use crate::client::admin::quarantine::{Reapplied, Reapply};
pub use crate::client::operations::absence::Stayed;
pub use crate::client::operations::cursor::{Cursor, InvalidCursor};
pub use crate::client::operations::read::{FateReport, GetResponse, StaleGetResponse};
pub use crate::client::operations::scan::ScanResponse;
pub use crate::client::operations::write::{WriteResponse, put_with_ttl};
pub use crate::client::routing::cluster::Cluster;
pub use katakv_core::{
    AckLevel, Bytes, Condition, Entry, EntryId, Epoch, Fate, Index, LostRange, NodeId, Op, Partition,
    Payload, Transaction, Versioned,
};
#[doc(inline)]
pub use katakv_wire::connection::attempts::{AttemptError, Attempts};
#[doc(inline)]
pub use katakv_wire::connection::calls::CallError;
#[doc(inline)]
pub use katakv_wire::connection::{CONNECT_TIMEOUT, Connection, IN_FLIGHT_MAX};
#[doc(inline)]
pub use katakv_wire::options::ClientOptions;
#[doc(inline)]
pub use katakv_wire::read_preference::{InvalidReadPreference, NoSuchNode, ReadPreference};
#[doc(inline)]
pub use katakv_wire::session::Session;
#[doc(inline)]
pub use katakv_wire::wire::{
    ClusterId, ClusterStatus, ClusterVersions, Error, HistoryId, LayoutChange, NodeVersions, UpgradeStep,
};
pub use operations::Client;
pub use operations::keys::any_key_in;
