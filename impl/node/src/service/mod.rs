//! A node's side of the connections that it accepts.
//!
//! `connection` finds out who has connected. Then `client` has requests executed, `peer` passes on messages, or
//! `upgrade` answers requests about versions, and `layout` those about nodes and placement.

pub mod client;
pub mod connection;
mod layout;
pub mod peer;
mod upgrade;
