//! `Client::confirm`: which writes of a session are lost.

use crate::{id, k, long_timeout, short_timeout};
use katakv::client::{Client, Error, Partition, Session};
use katakv_core::{Refusal, RequestBody};
use katakv_testkit::fake_node::{FakeNode, Reaction, lost, value};
use std::assert_matches;

/// A session that has written in two epochs of one partition, and has read in another partition.
fn session() -> Session {
    let mut session = Session::default();
    session.record_write(k(), id(1, 5));
    session.record_write(k(), id(2, 6));
    session.record_read(Partition((k().0 + 1) % 10), id(1, 3));
    session
}

/// A client of a node that has lost these entries, and has committed all others.
async fn client_of_node_without(gone: &'static [(u64, u64)]) -> (FakeNode, Client) {
    let node = FakeNode::start(0, |request: &RequestBody, _| {
        let seen = request.seen().unwrap();
        let range = gone.iter().find(|(epoch, index)| seen == id(*epoch, *index));
        Reaction::Reply(match range {
            Some((epoch, index)) => katakv_core::Reply::Lost(lost(*epoch, *index, *index)),
            None => value(3, 9),
        })
    })
    .await;
    let client = node.client(long_timeout());
    (node, client)
}

#[tokio::test]
async fn every_lost_range_is_returned_until_the_session_forgets_it() {
    let (node, client) = client_of_node_without(&[(1, 5), (2, 6)]).await;
    let mut session = session();
    let both = vec![(k(), lost(1, 5, 5)), (k(), lost(2, 6, 6))];
    for _ in 0..2 {
        assert_eq!(client.confirm(&mut session).await.unwrap(), both);
    }
    assert_eq!(node.seen().len(), 6);
    for (partition, range) in both {
        session.forget(partition, &range);
    }
    assert_eq!(client.confirm(&mut session).await.unwrap(), []);
}

#[tokio::test]
async fn a_committed_position_is_no_longer_in_doubt() {
    let (_node, client) = client_of_node_without(&[]).await;
    let mut session = session();
    assert_eq!(session.in_doubt(k()), Some(id(1, 5)));
    assert_eq!(client.confirm(&mut session).await.unwrap(), []);
    assert_eq!((session.in_doubt(k()), session.seen(k())), (None, id(2, 6)));
}

/// What is committed in a later epoch says nothing about it.
#[tokio::test]
async fn a_lost_position_stays_in_doubt() {
    let (_node, client) = client_of_node_without(&[(1, 5)]).await;
    let mut session = session();
    let lost = vec![(k(), lost(1, 5, 5))];
    assert_eq!(client.confirm(&mut session).await.unwrap(), lost);
    assert_eq!(session.in_doubt(k()), Some(id(1, 5)));
}

#[tokio::test]
async fn an_undecided_position_is_an_error_and_changes_nothing() {
    let behind = Refusal::NotCaughtUp { applied: id(1, 3) }.into();
    let node = FakeNode::replying(0, [behind]).await;
    let mut after = session();
    let error = node.client(short_timeout()).confirm(&mut after).await;
    assert_matches!(error, Err(Error::Unavailable { .. }));
    assert_eq!(after, session());
}
