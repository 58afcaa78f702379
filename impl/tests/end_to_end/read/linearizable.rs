//! A linearizable read.

use crate::{id, long_timeout, unused_address};
use katakv::session::Session;
use katakv_core::{AckLevel, NodeId, RequestBody};
use katakv_testkit::cli::Cli;
use katakv_testkit::fake_node::{FakeNode, Reaction, value};
use katakv_testkit::nodes::{Nodes, read};

#[tokio::test]
async fn a_linearizable_read_includes_the_writes_of_a_later_leader() {
    let mut nodes = Nodes::start().await;
    nodes.put("k", "one").await;
    let (value, leader) = read(&nodes.client(long_timeout()), "k").await;
    assert_eq!(value.as_deref(), Some("one"));

    nodes.process(leader).pause();
    let mut others = nodes.addresses;
    others[usize::from(leader.0)] = unused_address();
    Cli::with_nodes(others)
        .with("--timeout-ms 60000")
        .write("put k two")
        .await;
    nodes.process(leader).resume();
    // The old leader may still think that it leads.
    for (command, printed) in [
        ("get k", "two\n"),
        ("get k --linearizable", "two\n"),
        ("scan k", "k\ttwo\n"),
    ] {
        assert_eq!(nodes.cli().run(command, 0).await.stdout, printed);
    }
}

#[tokio::test]
async fn a_lone_node_answers_only_reads_that_ask_for_stale_data() {
    let mut nodes = crate::support::cluster::settled().await;
    nodes.put("k", "one").await;
    nodes.cli().run("get k --prefer 2", 0).await.notes("from n2");
    nodes.kill(NodeId(0));
    nodes.kill(NodeId(1));
    let cli = Cli::with_nodes(nodes.addresses);
    for command in ["get k", "get k --prefer 2", "scan k"] {
        let refused = cli.run(&format!("{command} --timeout-ms 300"), 5).await;
        refused.notes("--stale");
        cli.run(&format!("{command} --stale --timeout-ms 60000"), 0)
            .await
            .prints("one");
    }
}

#[tokio::test]
async fn a_json_parser_gets_the_stored_bytes() {
    let nodes = Nodes::start().await;
    let (client, text) = (nodes.client(long_timeout()), "Zo\u{eb} \"\\\n\u{9b}");
    for (key, bytes, field, expected) in [
        ("a", text.as_bytes(), "value", text),
        ("b", b"\xff", "value_base64", "/w=="),
    ] {
        client
            .put(&mut Session::default(), key, bytes, AckLevel::Quorum)
            .await
            .unwrap();
        for command in ["get", "scan"] {
            let printed = nodes
                .cli()
                .run(&format!("{command} {key} --json"), 0)
                .await
                .stdout;
            let json: serde_json::Value = serde_json::from_str(&printed).unwrap();
            assert_eq!(
                (&json["key"], &json[field]),
                (&key.into(), &expected.into()),
                "{command}"
            );
        }
    }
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
