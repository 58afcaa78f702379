//! How writes find the leader, and their errors when they do not.

use crate::{TEST_TIMEOUT, client, id, k, long_timeout, short_timeout, unused_address};
use katakv::client::{Client, Cluster, Error};
use katakv::session::Session;
use katakv_core::{
    AckLevel, AckLevel::Quorum, NodeId, Op, Outcome, Refusal, Reply, RequestBody, WRITES_IN_FLIGHT_MAX,
    WriteId,
};
use katakv_testkit::fake_node::{CLIENT_ID, CLUSTER, FakeNode, Reaction, lost, not_leader, value, written};
use katakv_wire::wire::{ClientReply, ClusterId};
use std::assert_matches;
use std::time::Duration;
use tokio::time::timeout;

#[tokio::test]
async fn follows_a_redirect_and_remembers_the_leader() {
    let n0 = FakeNode::replying(0, [not_leader(Some(2))]).await;
    let n1 = FakeNode::replying(1, [not_leader(Some(2))]).await;
    let n2 = FakeNode::replying(2, [written(1, 2), written(1, 3)]).await;
    let client = client([&n0, &n1, &n2], long_timeout());
    let mut session = Session::default();
    let first = client.put(&mut session, "k", "v", Quorum).await.unwrap();
    assert_eq!((first.at, first.node), (id(1, 2), NodeId(2)));
    client.delete(&mut session, "k", Quorum).await.unwrap();
    assert_eq!([n0, n1, n2].map(|node| node.requests().len()), [1, 0, 2]);
    assert_eq!(session.seen(k()), id(1, 3));
    assert_eq!(session.cluster(), Some(CLUSTER));
}

#[tokio::test]
async fn finds_the_new_leader_after_the_old_one_dies() {
    // n1 hears of the election while the client searches for the leader.
    let n1 = FakeNode::replying(1, [0, 0, 2].map(|leader| not_leader(Some(leader)))).await;
    let [not_serving, busy] = [Refusal::NotServing, Refusal::Busy].map(Reply::from);
    let electing = [not_leader(None), not_serving, busy, written(2, 7)];
    let n2 = FakeNode::replying(2, electing).await;
    let client = Client::with_nodes([unused_address(), n1.address, n2.address], long_timeout());
    let written = client.put(&mut Session::default(), "k", "v", Quorum).await;
    assert_eq!(written.unwrap().at, id(2, 7));
}

/// A node with too many clients replies `Busy`, whether it leads or not.
#[tokio::test]
async fn finds_the_leader_beside_a_busy_follower() {
    let n0 = FakeNode::replying(0, [Refusal::Busy.into()]).await;
    let n1 = FakeNode::replying(1, [written(2, 7)]).await;
    let client = Client::with_nodes([n0.address, n1.address, unused_address()], long_timeout());
    let written = client.put(&mut Session::default(), "k", "v", Quorum).await;
    assert_eq!(written.unwrap().at, id(2, 7));
}

#[tokio::test]
async fn a_write_that_every_node_rejected_was_not_applied() {
    let n1 = FakeNode::replying(1, [not_leader(Some(0))]).await;
    let n2 = FakeNode::replying(2, [Refusal::NotServing.into()]).await;
    let client = Client::with_nodes([unused_address(), n1.address, n2.address], short_timeout());
    let mut session = Session::default();
    let error = client.put(&mut session, "k", "v", Quorum).await.unwrap_err();
    let Error::Unavailable { attempts } = error else {
        panic!("{error}");
    };
    for part in [
        "n0: cannot connect",
        "n1: not the leader, n0 is",
        "n2: leads, but does not serve yet",
    ] {
        assert!(attempts.contains(part), "{attempts}");
    }
    assert_eq!(session, Session::default());
}

/// What can go wrong after a write was sent, so that its outcome is unknown.
const FAULTS: [fn() -> Reaction; 8] = [
    || Reaction::Close,
    || Reaction::Silence,
    // Another protocol. As a frame, it would have 1.2 GB.
    || Reaction::Raw(b"HTTP/1.1 400 Bad Request\r\n\r\n".to_vec()),
    // An empty frame, an unknown version, a value that does not decode.
    || Reaction::Raw(vec![0, 0, 0, 0]),
    || Reaction::Raw(vec![2, 0, 0, 0, 99, 0]),
    || Reaction::Raw(vec![3, 0, 0, 0, 1, 0xff, 0xff]),
    // A reply, but not to a write.
    || {
        let (at, copies) = (id(1, 1), 1);
        Reaction::Reply(Reply::NotYet { at, copies })
    },
    || Reaction::Reply(Reply::Unknown { at: id(1, 9) }),
];

/// The client sends exactly the same request to the new leader, whose reply counts.
#[tokio::test]
async fn a_write_without_a_reply_is_sent_again_under_the_same_id() {
    for fault in FAULTS {
        let n0 = FakeNode::start(0, move |_, count| match count {
            0 => fault(),
            _ => Reaction::Reply(not_leader(Some(1))),
        })
        .await;
        let n1 = FakeNode::replying(1, [written(1, 9)]).await;
        let client = client([&n0, &n1, &n0], long_timeout());
        let mut session = Session::default();
        let done = client.put(&mut session, "k", "v", Quorum).await.unwrap();
        assert_eq!((done.at, done.node), (id(1, 9), NodeId(1)));
        assert_eq!(n0.requests()[0], n1.requests()[0]);
        let RequestBody::Idempotent { write, .. } = &n1.requests()[0] else {
            panic!("it has no id");
        };
        let (client, seq, done) = (CLIENT_ID, 1, 0);
        assert_eq!(write.write_id, WriteId { client, seq, done });
        assert_eq!(session.seen(k()), id(1, 9));
    }
}

#[tokio::test]
async fn a_write_without_any_reply_has_an_unknown_outcome() {
    for fault in FAULTS {
        let n0 = FakeNode::start(0, move |_, _| fault()).await;
        let mut session = Session::default();
        session.record_read(k(), id(1, 4));
        let client = n0.client(short_timeout());
        let error = client.put(&mut session, "k", "v", Quorum).await.unwrap_err();
        assert_matches!(error, Error::OutcomeUnknown { .. });
        assert!(error.to_string().contains("n0"), "{error}");
        assert_eq!(session.seen(k()), id(1, 4));
    }
}

/// A token may be revoked between two attempts. The rejection of the second one says nothing about the first.
#[tokio::test]
async fn a_rejection_after_an_attempt_without_a_reply_leaves_the_outcome_unknown() {
    for (before, is_known) in [(0, true), (1, false)] {
        let n0 = FakeNode::start(0, move |_, count| match count {
            _ if count < before => Reaction::Close,
            _ => Reaction::Other(ClientReply::Failed(Error::Invalid("it is refused".into()))),
        })
        .await;
        let client = n0.client(long_timeout());
        let result = client.put(&mut Session::default(), "k", "v", Quorum).await;
        match result {
            Err(Error::Invalid(_)) if is_known => {}
            Err(Error::OutcomeUnknown { .. }) if !is_known => {}
            other => panic!("{other:?} after {before} attempts"),
        }
    }
}

/// The entry of a write is named if only one can be its own: who asks for its fate must not hear `truncated` while
/// another attempt is applied.
#[tokio::test]
async fn an_entry_is_named_only_if_no_other_attempt_can_have_left_one() {
    let (named, other) = (id(1, 9), id(1, 8));
    // What each attempt hears. `None` is a broken connection.
    for (heard, expected) in [
        (vec![Some(named)], Some(named)),
        (vec![Some(named), Some(named)], Some(named)),
        (vec![Some(other), Some(named)], None),
        (vec![None, Some(named)], None),
    ] {
        let n0 = FakeNode::start(0, move |_, count| match heard.get(count) {
            Some(Some(at)) => Reaction::Reply(Reply::Unknown { at: *at }),
            Some(None) => Reaction::Close,
            // The client gives up.
            None => Reaction::Reply(Reply::ClientExpired),
        })
        .await;
        let client = n0.client(long_timeout());
        let result = client.put(&mut Session::default(), "k", "v", Quorum).await;
        assert_matches!(result, Err(Error::OutcomeUnknown { at, .. }) if at == expected);
    }
}

/// A second copy could overwrite what another client wrote in between.
#[tokio::test]
async fn a_write_without_an_id_is_never_sent_again() {
    for fault in FAULTS {
        let n0 = FakeNode::start(0, move |_, _| fault()).await;
        let n1 = FakeNode::replying(1, [written(2, 2)]).await;
        let cluster = Cluster::new([n0.address, n1.address, n1.address], short_timeout());
        let (key, value) = ("k".into(), "v".into());
        let (op, level) = (Op::Put { key, value }, Quorum);
        match cluster.request(k(), &RequestBody::Write { op, level }, 0).await {
            Ok(response) => assert_matches!(response.reply, Reply::Unknown { .. }),
            Err(error) => assert_matches!(error, Error::OutcomeUnknown { .. }),
        }
        assert_eq!((n0.requests().len(), n1.requests().len()), (1, 0));
    }
}

/// A node that stops says so. It has executed nothing that it has not answered.
#[tokio::test]
async fn a_write_without_an_id_goes_to_the_next_node_if_one_stops() {
    let n0 = FakeNode::start(0, |_, _| Reaction::Other(ClientReply::GoAway)).await;
    let n1 = FakeNode::replying(1, [written(2, 2)]).await;
    let cluster = Cluster::new([n0.address, n1.address, n1.address], long_timeout());
    let (op, level) = (Op::Delete { key: "k".into() }, Quorum);
    let response = cluster.request(k(), &RequestBody::Write { op, level }, 0).await;
    assert_eq!(response.unwrap().reply, written(2, 2));
}

/// Keys expire when they are due, and not because somebody waits.
#[tokio::test]
async fn a_write_does_not_wait_for_keys_to_expire() {
    let node = FakeNode::replying(0, [Refusal::TooManyTtlKeys.into()]).await;
    let (client, ttl) = (node.client(long_timeout()), Duration::from_secs(1));
    let session = &mut Session::default();
    let put = client.put_with_ttl(session, "k", "v", ttl, Quorum).await;
    let error = put.unwrap_err();
    assert_matches!(error, Error::Unavailable { .. });
    assert_eq!(node.requests().len(), 1);
}

/// While it waited, it would keep its sequence number, and deletes might have to wait for one.
#[tokio::test]
async fn a_write_does_not_wait_for_room_on_the_disk() {
    let node = FakeNode::replying(0, [Refusal::DiskFull.into()]).await;
    let client = node.client(long_timeout());
    let put = client.put(&mut Session::default(), "k", "v", Quorum).await;
    let error = put.unwrap_err();
    assert_matches!(error, Error::Unavailable { .. });
    // A follower may be the one without room, so each node is asked once.
    assert_eq!(node.requests().len(), 3);
}

/// If an earlier attempt may have been applied, the outcome is unknown. Otherwise the client registers again.
#[tokio::test]
async fn an_expired_client_registers_again_if_that_is_safe() {
    let mut session = Session::default();
    let n0 = FakeNode::replying(0, [Reply::ClientExpired, written(1, 9)]).await;
    let client = n0.client(long_timeout());
    client.put(&mut session, "k", "v", Quorum).await.unwrap();
    // A client that has just registered counts its writes from one.
    let requests = n0.requests();
    assert_eq!(requests[0], requests[1]);

    let n0 = FakeNode::start(0, |_, count| match count {
        0 => Reaction::Close,
        _ => Reaction::Reply(Reply::ClientExpired),
    })
    .await;
    let client = n0.client(long_timeout());
    let error = client.put(&mut session, "k", "v", Quorum).await.unwrap_err();
    assert_matches!(error, Error::OutcomeUnknown { .. });
}

#[tokio::test]
async fn a_conflict_reports_the_version_and_advances_the_session() {
    let (at, condition, version) = (id(1, 9), 0, Some(id(1, 5)));
    let conflict = Reply::Written {
        at,
        copies: 2,
        outcome: Outcome::Conflict { condition, version },
    };
    let n0 = FakeNode::replying(0, [conflict]).await;
    let client = n0.client(long_timeout());
    let mut session = Session::default();
    let result = client.compare_and_set(&mut session, "k", None, "v", Quorum).await;
    let conflict = Error::Conflict {
        at,
        condition,
        version,
    };
    assert_eq!(result, Err(conflict));
    assert_eq!(session.seen(k()), id(1, 9));
}

#[tokio::test]
async fn invalid_requests_are_not_sent() {
    let n0 = FakeNode::replying(0, [written(1, 2)]).await;
    let client = n0.client(long_timeout());
    let mut session = Session::default();
    for (key, value) in [(1, 16 << 20), (1 << 20, 1)].map(|(key, value)| (vec![0; key], vec![0; value])) {
        let error = client.put(&mut session, key, value, Quorum).await.unwrap_err();
        assert_matches!(error, Error::Invalid(_));
    }
    session.bind_cluster(ClusterId(7)).unwrap();
    let error = client.put(&mut session, "k", "v", Quorum).await.unwrap_err();
    assert_matches!(error, Error::WrongCluster(_));
    assert!(n0.requests().is_empty());
}

#[tokio::test]
async fn the_next_read_resolves_what_a_write_left_in_doubt() {
    let n0 = FakeNode::replying(0, [written(1, 5), written(2, 7), value(2, 7)]).await;
    let client = n0.client(long_timeout());
    let mut session = Session::default();
    client.put(&mut session, "k", "1", Quorum).await.unwrap();
    client.put(&mut session, "k", "2", Quorum).await.unwrap();
    let in_doubt = Some(id(1, 5));
    assert_eq!((session.seen(k()), session.in_doubt(k())), (id(2, 7), in_doubt));
    client.get(&mut session, "k").await.unwrap();
    assert_eq!(n0.seen(), [id(1, 5), id(2, 7)]);
    assert_eq!((session.seen(k()), session.in_doubt(k())), (id(2, 7), None));
}

#[tokio::test]
async fn a_write_is_not_sent_while_an_earlier_one_is_lost() {
    let range = lost(1, 4, 5);
    let (first, second) = (written(1, 5), written(2, 7));
    let replies = [
        first,
        second,
        Reply::Lost(range),
        Reply::Lost(range),
        written(2, 8),
    ];
    let n0 = FakeNode::replying(0, replies).await;
    let client = n0.client(long_timeout());
    let mut session = Session::default();
    client.put(&mut session, "k", "1", Quorum).await.unwrap();
    client.put(&mut session, "k", "2", Quorum).await.unwrap();
    client.get(&mut session, "k").await.unwrap_err();
    let error = client.put(&mut session, "k", "3", Quorum).await.unwrap_err();
    let partition = k();
    assert_eq!(error, Error::Lost { partition, range });
    session.forget(k(), &range);
    client.put(&mut session, "k", "3", Quorum).await.unwrap();
    assert_eq!((session.seen(k()), session.in_doubt(k())), (id(2, 8), None));
}

/// While a replica is away, a write at level `all` has no answer for long.
#[tokio::test]
async fn a_write_that_waits_for_all_replicas_does_not_hold_up_the_others() {
    let node = FakeNode::start(0, |request, _| match request.write_level() {
        Some(AckLevel::All) => Reaction::Silence,
        _ => Reaction::Reply(written(1, 5)),
    })
    .await;
    let client = node.client(long_timeout());
    let waiting = tokio::spawn({
        let client = client.clone();
        async move {
            let mut session = Session::default();
            client.put(&mut session, "k", "v", AckLevel::All).await
        }
    });
    while node.requests().is_empty() {
        tokio::task::yield_now().await;
    }
    for _ in 0..2 * WRITES_IN_FLIGHT_MAX {
        let mut session = Session::default();
        let put = client.put(&mut session, "k", "v", Quorum);
        timeout(TEST_TIMEOUT, put).await.unwrap().unwrap();
    }
    waiting.abort();
}
