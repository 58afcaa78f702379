//! The frames that nodes, routers and clients exchange over TCP connections.
//!
//! A connection begins with a [`Hello`]. A peer connection then carries [`NodeFrame`]s in one direction. A
//! client connection carries [`ClientFrame`]s one way and [`ServerFrame`]s the other. Replies come in any
//! order and are matched by number.
//!
//! Requests to a partition and their replies are the core's own types: `request.rs` and `reply.rs` only wrap
//! them, beside the few requests that concern a node. Each needs a role (`role.rs`), which an access token
//! can give (`access_token.rs`). `error.rs` says why an operation failed, `status.rs` how a node is.
//! [`Items`] are the rows of a snapshot. `limits.rs` bounds messages and records, `frame.rs` the frames.
//! [`greeting`] says how two programs agree on a version, and `upgrade.rs` what an operator asks about that.
//! `layout.rs` has what is said about nodes and placement, and `progress.rs` how a server says that requests are under way.
//! `wait.rs` says how long a replica may keep a request, or where it forwards it.

mod access_token;
mod cluster_id;
mod error;
pub mod frame;
pub mod greeting;
pub mod health;
mod hello;
mod layout;
pub mod limits;
mod peer;
pub mod progress;
mod reply;
mod request;
mod role;
mod status;
mod upgrade;
mod wait;

pub use access_token::AccessToken;
pub use cluster_id::{BootstrapId, ClusterId, HistoryId, InvalidClusterId, WrongCluster};
pub use error::{Attempted, Cause, Error};
pub use hello::Hello;
#[doc(inline)]
pub use katakv_codec::Items;
pub use layout::LayoutChange;
pub use layout::{LAYOUT_FOLLOWS, LAYOUT_WAIT, PeerNote};
pub use peer::{Introduction, PeerNews, Starts};
pub use peer::{NodeFrame, PeerFrame, SnapshotFrame, SnapshotPart};
pub use reply::{ClientReply, Elections, QuarantinePage, Response, ServerFrame};
pub use request::{ClientFrame, ClientRequest};
pub use role::{InvalidRole, Role};
pub use status::{ClusterStatus, DiskUsage, FollowerLag, PartitionStatus, Status};
pub use upgrade::{ClusterVersions, NodeVersions, UpgradeStep};
pub use upgrade::{HealthReport, Hindrances, ScrubReport, UpgradeFrame, UpgradeReply, UpgradeRequest};
pub use wait::Wait;
