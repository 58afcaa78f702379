//! Clients of Redis find what they know, and what this store adds.

mod commands;
mod connections;
mod conversation;
mod guarantees;
mod moments;
mod port;

use crate::route::router::route_for_redis;
use katakv_testkit::nodes::Nodes;
use std::net::SocketAddr;

/// Real nodes, and a router that listens for clients of Redis.
async fn start() -> (Nodes, impl Drop, SocketAddr) {
    let nodes = Nodes::start().await;
    let (router, address) = route_for_redis(nodes.addresses).await;
    (nodes, router, address)
}
