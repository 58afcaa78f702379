//! The connections that a node or a router accepts: all of them in the same way, and within the same bounds.
//!
//! - `listener` is where they come from: a port, or a Unix socket.
//! - `accept` gives each new connection a slot, or makes room: `capacity` finds the connection that has been
//!   idle for longest, and `handle` closes it. `closing` ends all connections.
//! - `opening` reads the first frames of a connection, and agrees on a version.
//! - `exchange` carries a client's requests and replies (`replies`), for nodes and routers.
//! - `admission` bounds how much is worked on at a time.
//! - `bounds` has the constants, and `error` says why a connection is closed.

#![allow(missing_docs, reason = "for the other crates of the store alone")]

pub mod accept;
pub mod admission;
pub mod bounds;
pub mod capacity;
pub mod closing;
pub mod error;
pub mod exchange;
pub mod handle;
pub mod listener;
pub mod opening;
pub mod replies;
