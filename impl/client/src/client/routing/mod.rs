//! Finds the node that can answer a request.
//!
//! - `cluster.rs`: the nodes, and who answers what. A router's requests come in here, too;
//! - `to_leader.rs` and `to_replicas.rs`: the two ways to get an answer;
//! - `detours.rs`: the way to a leader that only its peers can reach;
//! - `distances.rs`: which nodes need more time than a first attempt gives them;
//! - `never_written.rs`: ends a read that waits for an entry which does not exist;
//! - `one_node.rs` and `all_nodes.rs`: a request to one node, and to each;
//! - `leader_cache.rs` with `watch_elections.rs`: who leads;
//! - `spread.rs`, or `nearest.rs` with `latency.rs` and `probe.rs`: which replica to read from;
//! - `follow.rs`: finds out when nodes and placement have changed; `routes.rs`: the addresses of each node;
//! - `via_router.rs`: leaves all of it to a router.

mod all_nodes;
mod avoided;
pub(crate) mod cluster;
mod detours;
mod distances;
mod follow;
pub(crate) mod latency;
pub(crate) mod latest_bootstrap;
pub(crate) mod leader_cache;
pub(crate) mod nearest;
pub(crate) mod never_written;
mod one_node;
pub(crate) mod probe;
mod routes;
mod spread;
pub(crate) mod to_leader;
pub(crate) mod to_replicas;
pub(crate) mod via_router;
pub(crate) mod watch_elections;
