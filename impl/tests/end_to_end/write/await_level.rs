//! Waiting for a write's level answers for that write and that level.

use crate::operate::quarantine::{keys_beside_k, lose_writes};
use crate::{TEST_TIMEOUT, client, id, k, long_timeout, short_timeout};
use katakv::client::{ClientOptions, Cluster, Error, WriteResponse};
use katakv::session::Session;
use katakv_core::{AckLevel, NodeId, Partition, Reply, RequestBody};
use katakv_testkit::cli::Cli;
use katakv_testkit::fake_node::{FakeNode, Reaction, lost, not_leader, written, written_on};
use katakv_testkit::nodes::{Nodes, put};
use std::assert_matches;
use std::time::Duration;
use tokio::time::timeout;

const P: Partition = Partition(3);

#[tokio::test]
async fn asks_the_leader_until_the_level_is_reached() {
    let at = id(2, 7);
    let not_yet = Reply::NotYet { at, copies: 1 };
    let leader = FakeNode::replying(1, [not_yet.clone(), not_yet, written(2, 7)]).await;
    let n0 = FakeNode::replying(0, [not_leader(Some(1))]).await;
    let client = client([&n0, &leader, &n0], long_timeout());
    let (copies, node, value) = (2, NodeId(1), None);
    let reached = client.await_level(P, at, AckLevel::Quorum).await;
    let expected = WriteResponse {
        at,
        copies,
        node,
        value,
    };
    assert_eq!(reached, Ok(expected));
}

/// Otherwise a client with less time than the router would learn nothing.
#[tokio::test]
async fn a_router_says_not_yet_after_each_round() {
    let (at, level) = (id(2, 7), AckLevel::Quorum);
    let not_yet = Reply::NotYet { at, copies: 1 };
    let leader = FakeNode::replying(1, [not_yet.clone()]).await;
    let n0 = FakeNode::replying(0, [not_leader(Some(1))]).await;
    let options = ClientOptions {
        timeout: Duration::MAX,
        ..long_timeout()
    };
    let cluster = Cluster::new([n0.address, leader.address, n0.address], options);
    let body = RequestBody::AwaitLevel { at, level };
    let response = timeout(TEST_TIMEOUT, cluster.request(P, &body, 0)).await.unwrap();
    assert_eq!(response.unwrap().reply, not_yet);
}

/// Later requests have only the time that is left. Then the last reply still holds.
#[tokio::test]
async fn a_level_is_not_reached_yet_if_the_nodes_fall_silent() {
    let at = id(2, 7);
    // Each of the three nodes is asked once in the first round.
    let script = move |_: &RequestBody, before: usize| match before < 3 {
        true => Reaction::Reply(Reply::NotYet { at, copies: 1 }),
        false => Reaction::Silence,
    };
    let node = FakeNode::start(0, script).await;
    let reached = node
        .client(short_timeout())
        .await_level(P, at, AckLevel::All)
        .await;
    assert_matches!(reached, Err(Error::NotYet { copies: 1, .. }));
}

#[tokio::test]
async fn replies_about_another_entry_are_ignored() {
    let (at, copies) = (id(2, 8), 3);
    for reply in [
        written(3, 7),
        Reply::Lost(lost(2, 1, 8)),
        Reply::NotYet { at, copies },
    ] {
        let node = FakeNode::replying(0, [reply]).await;
        let client = node.client(short_timeout());
        let error = client.await_level(P, id(2, 7), AckLevel::All).await;
        assert_matches!(error, Err(Error::Unavailable { .. }));
    }
}

#[tokio::test]
async fn each_outcome_has_its_exit_code() {
    let at = id(2, 7);
    for (reply, code) in [
        (written_on(at, 3), 0),
        (Reply::Lost(lost(2, 1, 7)), 4),
        (not_leader(None), 5),
        (Reply::NotYet { at, copies: 2 }, 6),
    ] {
        let node = FakeNode::replying(0, [reply]).await;
        // Only those that ask again and again take as long.
        let timeout_ms = if code < 5 { 60_000 } else { 300 };
        let cli = Cli::with_nodes(node.as_all_nodes()).with(&format!("--timeout-ms {timeout_ms}"));
        cli.run("await-level e2:7 --partition p3 --level all", code).await;
    }
}

#[tokio::test]
async fn a_level_is_reached_when_the_followers_return() {
    let mut nodes = Nodes::start().await;
    let (leader, at) = loop {
        let alone = nodes.client(short_timeout());
        let leader = put(&alone, "k", "kept").await.node;
        Nodes::others(leader)
            .into_iter()
            .for_each(|node| nodes.kill(node));
        let session = &mut Session::default();
        if let Ok(written) = alone.put(session, "k", "alone", AckLevel::Leader).await {
            break (written.node, written.at);
        }
        Nodes::others(leader)
            .into_iter()
            .for_each(|node| nodes.restart(node));
    };

    // The leader knows of no copy but its own, or knows that it does not lead any more.
    let early = nodes
        .client(short_timeout())
        .await_level(k(), at, AckLevel::Quorum)
        .await;
    assert_matches!(
        early,
        Err(Error::NotYet { copies: 1, .. } | Error::Unavailable { .. })
    );

    // The first node to return lacks the write. So the old leader wins the election, perhaps in another
    // epoch.
    let [first, second] = Nodes::others(leader);
    nodes.restart(first);
    let client = nodes.client(long_timeout());
    let quorum = client.await_level(k(), at, AckLevel::Quorum).await.unwrap();
    assert_eq!((quorum.copies, quorum.node), (2, leader));
    let all = format!("await-level {at} --key k --level all");
    nodes
        .cli_with("--timeout-ms 1000")
        .run(&all, 6)
        .await
        .notes("2 of 3");
    nodes.restart(second);
    nodes.cli().run(&all, 0).await.prints("on 3 copies");
}

#[tokio::test]
async fn waiting_for_a_truncated_write_reports_it_as_lost() {
    let mut nodes = Nodes::start().await;
    let other = keys_beside_k().next().unwrap();
    let (_, [at, _]) = lose_writes(&mut nodes, &other).await;
    let client = nodes.client(long_timeout());
    for level in [AckLevel::Quorum, AckLevel::All] {
        let reached = client.await_level(k(), at, level).await;
        assert_matches!(reached, Err(Error::Lost { range, .. }) if range.last == at.index);
    }
}
