//! Tests of the client, the router and the command line.
//!
//! Most of them use fake nodes that give the replies that a test wants. The others run real node processes.
//! No test depends on the speed of the machine: its timeouts only end a test that hangs.

#![allow(clippy::unwrap_used)]

mod cli;
mod corpora;
mod dev;
mod examples;
mod operate;
mod read;
mod redis;
mod route;
mod secure;
mod support;
mod write;

/// What is fuzzed.
#[path = "../../fuzz/targets/mod.rs"]
mod targets;

use katakv::client::{Client, ClientOptions, ReadPreference};
use katakv_core::{EntryId, Epoch, Index, NodeId, Partition};
use katakv_testkit::TEST_TIMEOUT;
use katakv_testkit::fake_node::FakeNode;
use std::net::SocketAddr;
use std::time::Duration;

/// The entry of `epoch` at `index`.
fn id(epoch: u64, index: u64) -> EntryId {
    EntryId::new(Epoch(epoch), Index(index))
}

/// The partition of the key `k`.
fn k() -> Partition {
    Partition::of_key(b"k")
}

/// A key of another partition than `k`.
fn key_elsewhere() -> String {
    let mut keys = (0..).map(|number| format!("o{number}"));
    keys.find(|key| Partition::of_key(key.as_bytes()) != k()).unwrap()
}

/// For operations that fail. Those that succeed must not depend on it.
fn short_timeout() -> ClientOptions {
    ClientOptions {
        timeout: Duration::from_millis(1500),
        ..long_timeout()
    }
}

/// Long enough on any machine.
fn long_timeout() -> ClientOptions {
    ClientOptions {
        timeout: Duration::from_secs(60),
        catch_up_timeout: Duration::from_millis(20),
        prefer: ReadPreference::Follower,
    }
}

fn reading_from(node: u8) -> ClientOptions {
    ClientOptions {
        prefer: ReadPreference::Node(NodeId(node)),
        ..long_timeout()
    }
}

fn client(nodes: [&FakeNode; 3], options: ClientOptions) -> Client {
    Client::with_nodes(nodes.map(|node| node.address), options)
}

/// An address at which nobody listens.
fn unused_address() -> SocketAddr {
    let [address] = katakv_platform::loopback::unused_addresses().unwrap();
    address
}
