//! Writes at level `leader` of a client that cannot register, because there is no majority.

use crate::{id, short_timeout};
use katakv::client::Error;
use katakv::session::Session;
use katakv_core::{AckLevel, RequestBody};
use katakv_testkit::fake_node::{CLUSTER, FakeNode, Reaction, written_on};
use std::assert_matches;

#[tokio::test]
async fn only_writes_at_level_leader_are_sent_without_an_id() {
    let (at, copies) = (id(1, 5), 1);
    let reply = move |_: &RequestBody, _| Reaction::Reply(written_on(at, copies));
    let leader = FakeNode::start_as(0, CLUSTER, false, reply).await;
    let client = leader.client(short_timeout());
    let mut session = Session::default();
    let written = client.put(&mut session, "k", "v", AckLevel::Leader).await;
    let written = written.unwrap();
    assert_eq!((written.at, written.copies), (at, copies));

    let error = client.put(&mut session, "k", "v", AckLevel::Quorum).await;
    let error = error.unwrap_err();
    assert_matches!(error, Error::Unavailable { .. });
    let requests = leader.requests();
    assert_matches!(requests[..], [RequestBody::Transact { .. }], "{requests:?}");
}

#[tokio::test]
async fn a_write_without_an_id_is_not_sent_again() {
    let leader = FakeNode::start_as(0, CLUSTER, false, |_, _| Reaction::Close).await;
    let client = leader.client(short_timeout());
    let error = client
        .put(&mut Session::default(), "k", "v", AckLevel::Leader)
        .await;
    let error = error.unwrap_err();
    assert_matches!(error, Error::OutcomeUnknown { .. });
    assert_eq!(leader.requests().len(), 1);
}
