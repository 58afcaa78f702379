//! How session reads find a replica, and their errors when none can answer.

use crate::{client, id, k, long_timeout, reading_from, short_timeout, unused_address};
use katakv::client::{Client, Error};
use katakv::session::Session;
use katakv_core::{AckLevel, NodeId, Refusal, Reply, RequestBody};
use katakv_testkit::fake_node::{FakeNode, Reaction, lost, not_leader, value, written};
use katakv_wire::wire::ClusterId;
use std::assert_matches;

fn behind() -> Reply {
    Refusal::NotCaughtUp { applied: id(1, 3) }.into()
}

fn session_at(epoch: u64, index: u64) -> Session {
    let mut session = Session::default();
    session.record_read(k(), id(epoch, index));
    session
}

#[tokio::test]
async fn tries_the_next_replica_if_one_is_behind() {
    let n0 = FakeNode::replying(0, [value(2, 9)]).await;
    let [n1, n2] = [
        FakeNode::replying(1, [behind()]).await,
        FakeNode::replying(2, [behind()]).await,
    ];
    let client = client([&n0, &n1, &n2], reading_from(2));
    let mut session = session_at(1, 5);
    let got = client.get(&mut session, "k").await.unwrap();
    assert_eq!(
        (got.value, got.at, got.node),
        (Some("v".into()), id(2, 9), NodeId(0))
    );
    assert_eq!(
        [n0, n1, n2].map(|node| node.seen()),
        [vec![id(1, 5)], vec![], vec![id(1, 5)]]
    );
    assert_eq!(session.seen(k()), id(2, 9));
}

#[tokio::test]
async fn tries_the_next_replica_if_one_is_dead_or_does_not_answer() {
    let silent = FakeNode::start(0, |_, _| Reaction::Silence).await;
    let n2 = FakeNode::replying(2, [value(1, 5)]).await;
    let client = Client::with_nodes([silent.address, unused_address(), n2.address], long_timeout());
    let got = client.get(&mut session_at(1, 5), "k").await.unwrap();
    assert_eq!((got.node, silent.requests().len()), (NodeId(2), 1));
}

#[tokio::test]
async fn tries_the_leader_last() {
    let n0 = FakeNode::replying(0, [written(1, 5), value(1, 5)]).await;
    let [n1, n2] = [
        FakeNode::replying(1, [behind()]).await,
        FakeNode::replying(2, [behind()]).await,
    ];
    let client = client([&n0, &n1, &n2], long_timeout());
    let mut session = Session::default();
    let written = client.put(&mut session, "k", "v", AckLevel::Leader).await;
    written.unwrap();
    let got = client.get(&mut session, "k").await.unwrap();
    assert_eq!(got.node, NodeId(0));
    assert_eq!([n0, n1, n2].map(|node| node.seen().len()), [1, 1, 1]);
}

#[tokio::test]
async fn the_error_names_every_replica_if_none_has_caught_up() {
    let [n0, n1] = [
        FakeNode::replying(0, [behind()]).await,
        FakeNode::replying(1, [behind()]).await,
    ];
    let client = Client::with_nodes([n0.address, n1.address, unused_address()], short_timeout());
    let mut session = session_at(1, 5);
    let error = client.get(&mut session, "k").await.unwrap_err();
    let Error::Unavailable { attempts } = error else {
        panic!("{error}");
    };
    for part in [
        "n0: not caught up, has applied e1:3",
        "n1: not caught up",
        "n2: cannot connect",
    ] {
        assert!(attempts.contains(part), "{attempts}");
    }
    // Every request had the token.
    assert!(n0.seen().iter().chain(&n1.seen()).all(|seen| *seen == id(1, 5)));
    assert_eq!(session, session_at(1, 5));
}

#[tokio::test]
async fn lost_is_reported_at_once_and_changes_nothing() {
    let range = lost(1, 4, 5);
    let n0 = FakeNode::replying(0, [Reply::Lost(range), Reply::Lost(range), value(2, 4)]).await;
    let n1 = FakeNode::replying(1, [value(2, 9)]).await;
    let client = client([&n0, &n1, &n1], long_timeout());
    let mut session = session_at(1, 5);
    for _ in 0..2 {
        let error = client.get(&mut session, "k").await.unwrap_err();
        let partition = k();
        assert_eq!(error, Error::Lost { partition, range });
        assert_eq!(session.seen(k()), id(1, 5));
    }
    assert!(n1.requests().is_empty());
    session.forget(k(), &range);
    client.get(&mut session, "k").await.unwrap();
    assert_eq!(n0.seen(), [id(1, 5), id(1, 5), id(1, 3)]);
}

#[tokio::test]
async fn tries_the_next_replica_after_an_older_value_or_invalid_bytes() {
    let useless: [fn() -> Reaction; 7] = [
        || Reaction::Reply(value(1, 4)),
        || Reaction::Reply(value(2, 4)),
        || Reaction::Reply(value(0, 9)),
        || Reaction::Raw(b"\xff\xff\xff\xff\x01".to_vec()),
        || Reaction::Raw(b"\0\0\0\0".to_vec()),
        || Reaction::Raw(b"\x05\0\0\0\x02abcd".to_vec()),
        || Reaction::Raw(b"\x03\0\0\0\x01\xfe\xfe".to_vec()),
    ];
    for reaction in useless {
        let n0 = FakeNode::start(0, move |_, _| reaction()).await;
        let n1 = FakeNode::replying(1, [value(1, 5)]).await;
        let client = client([&n0, &n1, &n1], long_timeout());
        let got = client.get(&mut session_at(1, 5), "k").await.unwrap();
        assert_eq!((got.at, got.node), (id(1, 5), NodeId(1)));
        assert_eq!(n0.requests().len(), 1);
    }
}

#[tokio::test]
async fn replies_of_another_cluster_are_rejected() {
    let n0 = FakeNode::replying(0, [value(1, 5)]).await;
    let other = FakeNode::start_as(1, ClusterId(7), true, |_, _| Reaction::Reply(value(9, 9))).await;
    let client = client([&n0, &other, &n0], reading_from(0));
    client.get(&mut Session::default(), "k").await.unwrap();
    let mut session = Session::default();
    session.bind_cluster(ClusterId(7)).unwrap();
    let error = client.get(&mut session, "k").await.unwrap_err();
    assert_matches!(error, Error::WrongCluster(_));
}

#[tokio::test]
async fn a_linearizable_read_comes_after_a_session_read() {
    let reads = |linearizable: Reply| {
        move |request: &RequestBody, _: usize| match request {
            RequestBody::LinearizableRead { .. } => Reaction::Reply(linearizable.clone()),
            _ => Reaction::Reply(value(1, 6)),
        }
    };
    let n0 = FakeNode::start(0, reads(not_leader(Some(2)))).await;
    let n1 = FakeNode::start(1, reads(Refusal::NotServing.into())).await;
    let n2 = FakeNode::start(2, reads(value(2, 9))).await;
    let client = client([&n0, &n1, &n2], reading_from(1));
    let mut session = session_at(1, 5);
    let got = client.get_linearizable(&mut session, "k").await.unwrap();
    assert_eq!((got.at, got.node), (id(2, 9), NodeId(2)));
    assert_eq!(
        [&n0, &n1, &n2].map(|node| node.seen()),
        [vec![], vec![id(1, 5)], vec![]]
    );
    assert_eq!(session.seen(k()), id(2, 9));
    // A new session has seen nothing that could be lost, so it needs no session read.
    let got = client.get_linearizable(&mut Session::default(), "k").await;
    assert_eq!((got.unwrap().node, n1.seen().len()), (NodeId(2), 1));
}

/// A router may be older than the client, or broken.
#[tokio::test]
async fn a_state_without_what_was_seen_is_no_answer() {
    let router = FakeNode::replying(0, [value(1, 4), value(1, 5)]).await;
    let client = Client::with_router(router.address.into(), long_timeout());
    let mut session = session_at(1, 5);
    client.get(&mut session, "k").await.unwrap_err();
    assert_eq!(client.get(&mut session, "k").await.unwrap().at, id(1, 5));
}
