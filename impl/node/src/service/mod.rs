//! A node's side of the connections that it accepts.
//!
//! `connection` finds out who has connected. Then `client` has requests executed, `peer` passes on messages, or
//! `upgrade` answers requests about versions, and `layout` those about nodes and placement. `forward` passes a
//! client's request on to the leader.

pub mod client;
pub mod connection;
mod forward;
mod from_peer;
mod layout;
pub mod peer;
mod upgrade;
