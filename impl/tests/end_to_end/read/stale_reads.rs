//! Stale reads: the first replica that answers is enough, and it says how old its answer is.

use crate::{TEST_TIMEOUT, client, id, long_timeout, reading_from, short_timeout, unused_address};
use katakv::client::{Client, Error};
use katakv_core::{NodeId, Refusal, Reply};
use katakv_testkit::fake_node::{FakeNode, value};
use katakv_testkit::nodes::Nodes;
use std::assert_matches;
use std::time::Instant;

fn stale_value(lag: u64, leader: Option<NodeId>) -> Reply {
    Reply::StaleValue {
        value: Some("v".into()),
        version: Some(id(1, 2)),
        at: id(1, 5),
        lag,
        leader,
    }
}

#[tokio::test]
async fn takes_the_first_answer_however_old_it_is() {
    let n0 = FakeNode::replying(0, [stale_value(0, Some(NodeId(0)))]).await;
    let n1 = FakeNode::replying(1, [stale_value(7, None)]).await;
    let client = client([&n0, &n1, &n0], reading_from(1));
    let got = client.get_stale("k").await.unwrap();
    assert_eq!((got.at, got.lag, got.leader), (id(1, 5), 7, None));
    assert_eq!((got.value, got.node), (Some("v".into()), NodeId(1)));
    assert!(n0.requests().is_empty());
}

#[tokio::test]
async fn tries_the_next_replica_during_a_rebuild() {
    let behind = Refusal::NotCaughtUp { applied: id(0, 0) };
    let n0 = FakeNode::replying(0, [behind.into()]).await;
    let n2 = FakeNode::replying(2, [stale_value(1, Some(NodeId(0)))]).await;
    let client = Client::with_nodes([n0.address, unused_address(), n2.address], long_timeout());
    let got = client.get_stale("k").await.unwrap();
    assert_eq!((got.node, n0.requests().len()), (NodeId(2), 1));
}

#[tokio::test]
async fn a_reply_to_another_kind_of_read_is_an_error() {
    let n0 = FakeNode::replying(0, [value(1, 5)]).await;
    let error = n0.client(short_timeout()).get_stale("k").await.unwrap_err();
    assert_matches!(error, Error::Unavailable { .. });
}

#[tokio::test]
async fn one_of_three_nodes_answers_and_reports_that_it_knows_no_leader() {
    let mut nodes = Nodes::start().await;
    nodes.put("k", "one").await;
    let at_n2 = "get k --stale --prefer 2";
    let since = Instant::now();
    // n2 applies the write. Then it is left alone.
    loop {
        let got = nodes.cli().output(at_n2).await;
        if got.stdout == "one\n" && got.stderr.contains("from n2") {
            break;
        }
        assert!(since.elapsed() < TEST_TIMEOUT);
    }
    (0..2).for_each(|node| nodes.process(NodeId(node)).pause());
    loop {
        let got = nodes.cli().run(at_n2, 0).await;
        assert_eq!(got.stdout, "one\n");
        got.notes("behind its log");
        if got.stderr.contains("it knows no leader") {
            break;
        }
        assert!(since.elapsed() < TEST_TIMEOUT, "{}", got.stderr);
    }
}
