//! What nodes and routers do when their machine is not as it should be.

use crate::TEST_TIMEOUT;
use katakv::client::Connection;
use katakv_core::NodeId;
use katakv_platform::loopback::unused_addresses;
use katakv_testkit::nodes::{Nodes, Process};
use std::fs::{self, File};
use std::time::Duration;
use tokio::time::{sleep, timeout};

const NODE: NodeId = NodeId(0);

/// Otherwise clients could keep a node from opening the next file of its log, and a router from reaching the nodes.
#[tokio::test]
async fn a_process_that_may_open_few_files_keeps_few_clients() {
    // Fewer than either process has places for by default.
    const CLIENTS: usize = 64;
    let mut nodes = Nodes::start().await;
    nodes.kill(NODE);
    let [listen] = unused_addresses().unwrap();
    let router = format!("router --config {} --listen {listen}", nodes.file().display());
    for (command, address) in [
        (nodes.command("serve", NODE), nodes.address(NODE)),
        (router, listen),
    ] {
        let _process = Process::start_with_files(&command, 256);
        let one_is_closed = async {
            let mut clients = Vec::new();
            while clients.len() < CLIENTS {
                match Connection::open(address).await {
                    Ok(client) => clients.push(client),
                    // The process has just started.
                    Err(_) => sleep(Duration::from_millis(10)).await,
                }
            }
            while clients.iter().all(Connection::is_open) {
                sleep(Duration::from_millis(10)).await;
            }
        };
        let closed = timeout(TEST_TIMEOUT, one_is_closed).await;
        assert!(closed.is_ok(), "{command}");
    }
}

/// Otherwise nobody would notice a wrong address.
#[tokio::test]
async fn a_node_warns_of_a_peer_that_it_cannot_reach() {
    let mut nodes = Nodes::start().await;
    for node in Nodes::<3>::placement().nodes() {
        nodes.kill(node);
    }
    let log = nodes.log("node0");
    let _process = Process::start_logging(&nodes.command("serve", NODE), File::create(&log).unwrap());
    let warned = async {
        while !fs::read_to_string(&log)
            .unwrap()
            .contains("cannot connect, and keeps trying")
        {
            sleep(Duration::from_millis(10)).await;
        }
    };
    let warned = timeout(TEST_TIMEOUT, warned).await;
    assert!(warned.is_ok(), "{}", fs::read_to_string(&log).unwrap());
}
