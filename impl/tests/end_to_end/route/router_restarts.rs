//! Routers may be killed, late or wrong about the leader at any moment: sessions keep what they have seen.

use crate::route::router::route;
use crate::{TEST_TIMEOUT, k, long_timeout, short_timeout};
use katakv::client::{Client, Connection, Error};
use katakv::session::Session;
use katakv_core::{AckLevel, Epoch, NodeId};
use katakv_platform::loopback::unused_addresses;
use katakv_testkit::cli::Cli;
use katakv_testkit::fake_node::{FakeNode, Reaction, written};
use katakv_testkit::nodes::{Nodes, put, read};
use katakv_wire::wire::{ClientReply, ClientRequest, Elections};
use std::assert_matches;
use std::time::Duration;

#[tokio::test]
async fn a_session_survives_killed_routers_and_failovers() {
    let mut nodes = Nodes::start().await;
    let [address] = unused_addresses().unwrap();
    let directory = tempfile::tempdir().unwrap();
    let session = directory.path().join("session");
    let options = format!(
        "--timeout-ms 60000 --router {address} --session {}",
        session.display()
    );
    let cli = Cli::new(&options);

    let first = nodes.start_router(address);
    cli.write("put k one").await;
    drop(first);
    let second = nodes.start_router(address);
    assert_eq!(cli.run("get k", 0).await.stdout, "one\n");

    // The second time, the router knows the old leader.
    for value in ["two", "three"] {
        let (_, leader) = read(&nodes.client(long_timeout()), "k").await;
        nodes.kill(leader);
        cli.write(&format!("put k {value}")).await;
        nodes.restart(leader);
        assert_eq!(cli.run("get k", 0).await.stdout, format!("{value}\n"));
    }
    drop(second);
    let _third = nodes.start_router(address);
    assert_eq!(cli.run("get k", 0).await.stdout, "three\n");
}

/// The first router has died after it had got the write.
#[tokio::test]
async fn a_write_stays_in_doubt_although_the_next_router_reports_that_nothing_was_changed() {
    let router = FakeNode::start(0, |_, before| match before {
        0 => Reaction::Close,
        _ => {
            let attempts = "no leader".to_owned();
            Reaction::Other(ClientReply::Failed(Error::unanswered(attempts, false)))
        }
    })
    .await;
    let client = Client::with_router(router.address.into(), short_timeout());
    let session = &mut Session::default();
    let written = client.put(session, "k", "v", AckLevel::Quorum).await;
    assert_matches!(written, Err(Error::OutcomeUnknown { .. }));
}

#[tokio::test]
async fn a_router_follows_the_newest_election() {
    let leader = |id| FakeNode::replying(id, [written(1, 5)]);
    let (n0, n1, n2) = (leader(0).await, leader(1).await, leader(2).await);
    let router = route([n0.address, n1.address, n2.address], long_timeout()).await;
    let put = async || put(&router.client(), "k", "v").await.node;
    let win = async |node: &FakeNode, epoch: u64| {
        node.wins(k(), Epoch(epoch));
        while node.is_known_to_lead_in(k()) != Some(Epoch(epoch)) {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    // Without a known leader, the router asks the nodes in their order.
    assert_eq!(put().await, NodeId(0));
    win(&n2, 5).await;
    assert_eq!(put().await, NodeId(2));
    // An older election that is reported later changes nothing.
    win(&n1, 4).await;
    assert_eq!(put().await, NodeId(2));
    win(&n0, 6).await;
    assert_eq!(put().await, NodeId(0));
    assert!(n1.requests().is_empty());
}

#[tokio::test]
async fn a_real_leader_reports_its_election_to_watchers() {
    let nodes = Nodes::start().await;
    let client = nodes.client(long_timeout());
    loop {
        let (_, leader) = read(&client, "k").await;
        let address = nodes.addresses[usize::from(leader.0)];
        let connection = Connection::open(address).await.unwrap();
        let request = ClientRequest::Watch { known: Vec::new() };
        let reply = connection.call(None, request, TEST_TIMEOUT).await;
        let Ok(ClientReply::Elected(Elections { node, won, .. })) = reply else {
            panic!("{reply:?}");
        };
        assert_eq!(node, leader);
        // The leader may have been deposed in between.
        if won.iter().any(|(partition, _)| *partition == k()) {
            break;
        }
    }
}
