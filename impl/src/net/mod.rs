//! The connections that a node or a router accepts: all of them in the same way, and within the same bounds.
//!
//! - `listener` is where they come from: a port, or a Unix socket.
//! - `accept` gives each new connection a place, or makes room: `capacity` finds the one that has been idle
//!   for longest, and `handle` closes it. `closing` ends all of them.
//! - `opening` reads the first frames of a connection, and agrees on a version.
//! - `exchange` carries a client's requests and replies (`replies`), for nodes and routers.
//! - `connection` is a node's side of it: `client` has requests executed, `peer` passes on messages, and
//!   `admission` bounds both. `upgrade` answers requests about versions.
//! - `bounds` has the constants.

pub(crate) mod accept;
pub(crate) mod admission;
pub(crate) mod bounds;
pub(crate) mod capacity;
pub(crate) mod client;
pub(crate) mod closing;
pub(crate) mod connection;
pub(crate) mod exchange;
pub(crate) mod handle;
pub(crate) mod listener;
pub(crate) mod opening;
pub(crate) mod peer;
pub(crate) mod replies;
mod upgrade;
