//! Connections, routers, and placement on more than three nodes.

mod addresses;
mod connection;
mod placement;
pub(crate) mod router;
mod router_gives_up;
mod router_restarts;
mod stopping;
mod timeouts;
