//! What travels between nodes, routers and clients: frames on TCP connections.
//!
//! A connection begins with a [`Hello`]. A peer connection then carries [`NodeFrame`]s in one direction. A
//! client connection carries [`ClientFrame`]s one way and [`ServerFrame`]s the other. Replies come in any
//! order and are matched by number.
//!
//! Requests to a partition and their replies are the core's own types: `request.rs` and `reply.rs` only wrap
//! them, beside the few requests that concern a node. Each needs a role (`role.rs`), which an access token
//! can give (`access_token.rs`). `error.rs` says why an operation failed, `status.rs` how a node is.
//! `items.rs` are the rows of a snapshot. `limits.rs` bounds messages and records, `frame.rs` the frames.

mod access_token;
mod cluster_id;
mod error;
pub mod frame;
mod hello;
mod items;
#[cfg(feature = "server")]
pub mod limits;
mod peer;
mod reply;
mod request;
mod role;
mod status;

pub use access_token::AccessToken;
pub use cluster_id::{ClusterId, InvalidClusterId, WrongCluster};
pub use error::Error;
pub use hello::Hello;
pub use items::Items;
pub use peer::{NodeFrame, PeerFrame, SnapshotFrame, SnapshotPart};
pub use reply::{ClientReply, Elections, QuarantinePage, Response, ServerFrame};
pub use request::{ClientFrame, ClientRequest};
pub use role::{InvalidRole, Role};
pub use status::{ClusterStatus, DiskUsage, FollowerLag, PartitionStatus, Status};
