//! A linearizable read.

use crate::{id, long_timeout, unused_address};
use katakv::session::Session;
use katakv_core::RequestBody;
use katakv_testkit::cli::Cli;
use katakv_testkit::fake_node::{FakeNode, Reaction, value};
use katakv_testkit::nodes::{Nodes, read};

#[tokio::test]
async fn a_linearizable_read_includes_the_writes_of_a_later_leader() {
    let nodes = Nodes::start().await;
    nodes.put("k", "one").await;
    let (value, leader) = read(&nodes.client(long_timeout()), "k").await;
    assert_eq!(value.as_deref(), Some("one"));

    let paused = nodes.pause(leader);
    let mut others = nodes.addresses;
    others[usize::from(leader.0)] = unused_address();
    Cli::with_nodes(others)
        .with("--timeout-ms 60000")
        .write("put k two")
        .await;
    drop(paused);
    // The old leader may still think that it leads.
    let got = nodes.cli().run("get k --linearizable", 0).await;
    assert_eq!(got.stdout, "two\n");
}

#[tokio::test]
async fn a_linearizable_read_never_returns_an_older_value_than_the_session_has_seen() {
    let node = FakeNode::start(0, |request, _| match request {
        RequestBody::LinearizableRead { .. } => Reaction::Reply(value(1, 4)),
        _ => Reaction::Reply(value(1, 5)),
    })
    .await;
    let (client, mut session) = (node.client(long_timeout()), Session::default());
    client.get(&mut session, "k").await.unwrap();
    let got = client.get_linearizable(&mut session, "k").await;
    assert!(!got.is_ok_and(|got| got.at < id(1, 5)));
}
