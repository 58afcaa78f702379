//! What holds for the writes of a connection when a failover loses some, or nobody knows what became of them.
//! Fake nodes say so.

use crate::route::router::{route_and_split, route_for_redis};
use crate::{id, key_elsewhere};
use katakv_core::{AckLevel, EntryId, Reply, RequestBody};
use katakv_testkit::fake_node::{FakeNode, Reaction, lost, value, written, written_on};
use katakv_testkit::redis_client::RedisClient;
use std::assert_matches;
use std::sync::atomic::{AtomicU8, Ordering};

/// A failover has truncated what the first reply includes.
async fn node_with_a_loss() -> FakeNode {
    let lost = Reply::Lost(lost(1, 4, 5));
    FakeNode::replying(0, [value(1, 5), lost, value(2, 6)]).await
}

/// A node that takes every write and answers every read.
async fn agreeable_node() -> FakeNode {
    FakeNode::start(0, |request, _| {
        Reaction::Reply(match request.write_level() {
            Some(_) => written(1, 5),
            None => value(1, 5),
        })
    })
    .await
}

#[tokio::test]
async fn of_commands_that_come_together_only_one_tells_of_a_loss() {
    let node = node_with_a_loss().await;
    let (_router, address) = route_for_redis(node.as_all_nodes()).await;
    let mut client = RedisClient::connect(address).await;
    client.ask("READONLY").await;
    assert_eq!(client.ask("GET k").await, "v");
    let answers = client
        .ask_together(&["GET k", "GET k", "GET k"].map(str::to_owned))
        .await;
    assert!(
        answers[0].starts_with("LOST a failover has truncated"),
        "{answers:?}"
    );
    assert_eq!(answers[1..], ["v", "v"]);
}

/// Without writes, `WAIT` asks about the ends of the logs, and not about the write at `e1:5`.
async fn assert_nothing_is_awaited(client: &mut RedisClient, node: &FakeNode) {
    assert_eq!(client.ask("WAIT 0 100").await, "0");
    let is_wait =
        |request: &RequestBody| matches!(request, RequestBody::AwaitLevel { at, .. } if *at == id(1, 5));
    assert!(!node.requests().iter().any(is_wait));
}

#[tokio::test]
async fn a_lost_write_is_told_once_and_the_connection_goes_on() {
    let node = FakeNode::replying(0, [written(1, 5), Reply::Lost(lost(1, 4, 5)), value(2, 6)]).await;
    let (_router, address) = route_for_redis(node.as_all_nodes()).await;
    let mut client = RedisClient::connect(address).await;
    client.ask("READONLY").await;
    assert_eq!(client.ask("SET k v").await, "OK");
    let answer = client.ask("GET k").await;
    assert!(answer.starts_with("LOST a failover has truncated"), "{answer}");
    assert_nothing_is_awaited(&mut client, &node).await;
    assert_eq!(client.ask("GET k").await, "v");
}

#[tokio::test]
async fn a_loss_in_one_of_several_partitions_is_reported_once() {
    let node = FakeNode::start(0, |request, _| {
        Reaction::Reply(match request {
            RequestBody::Read { seen, .. } if *seen == EntryId::ZERO => value(2, 6),
            _ if request.write_level().is_some() => written(1, 5),
            _ => Reply::Lost(lost(1, 4, 5)),
        })
    })
    .await;
    let (_router, address) = route_for_redis(node.as_all_nodes()).await;
    let mut client = RedisClient::connect(address).await;
    client.ask("READONLY").await;
    assert_eq!(client.ask("SET k v").await, "OK");
    let reads = ["GET k".to_owned(), format!("GET {}", key_elsewhere())];
    let answers = client.ask_together(&reads).await;
    assert!(
        answers[0].starts_with("LOST ") && answers[1] == "v",
        "{answers:?}"
    );
    assert_nothing_is_awaited(&mut client, &node).await;
}

/// Another client's write may be acknowledged, and not on the replica that is nearest.
#[tokio::test]
async fn what_decides_about_a_change_is_read_from_the_leader() {
    for command in ["DEL k", "GETDEL k", "SET k v XX", "EXPIRE k 9"] {
        let node = agreeable_node().await;
        let (_router, address) = route_for_redis(node.as_all_nodes()).await;
        RedisClient::connect(address).await.ask(command).await;
        let first = node.requests().remove(0);
        assert_matches!(
            first,
            RequestBody::LinearizableRead { .. },
            "{command}: {first:?}"
        );
    }
}

/// Of the reads that go together, a slow replica may answer one.
#[tokio::test]
async fn mget_reads_again_what_is_older_than_another_of_its_values() {
    let node = FakeNode::start(0, |request, _| {
        let RequestBody::Read { key, seen } = request else {
            return Reaction::Silence;
        };
        Reaction::Reply(match key.last() {
            Some(b'a') if *seen < id(1, 9) => value(1, 5),
            Some(b'c') if *seen < id(1, 9) => value(1, 7),
            _ => value(1, 9),
        })
    })
    .await;
    let (_router, address) = route_for_redis(node.as_all_nodes()).await;
    let mut client = RedisClient::connect(address).await;
    client.ask("READONLY").await;
    assert_eq!(client.ask("MGET {k}a {k}b {k}c").await, "[v v v]");
    assert_eq!(node.seen()[3..], [id(1, 9); 2]);
}

#[tokio::test]
async fn a_level_holds_for_commands_on_several_partitions_at_once() {
    let node = FakeNode::replying(0, [written(1, 5)]).await;
    let (_router, address) = route_and_split(node.as_all_nodes()).await;
    let mut client = RedisClient::connect(address).await;
    client.ask("KATAKV LEVEL all").await;
    assert_eq!(client.ask("MSET a 1 b 2 c 3").await, "OK");
    let requests = node.requests();
    assert!(requests.len() > 1, "{requests:?}");
    for request in requests {
        assert_eq!(request.write_level(), Some(AckLevel::All), "{request:?}");
    }
}

/// They may have been executed, and another client may have written since.
#[tokio::test]
async fn writes_that_came_together_and_are_in_doubt_are_not_repeated_as_new_ones() {
    let node = FakeNode::start(0, |_, before| match before {
        0 => Reaction::Close,
        1 => Reaction::Reply(Reply::ClientExpired),
        _ => Reaction::Reply(written(1, 9)),
    })
    .await;
    let (_router, address) = route_for_redis(node.as_all_nodes()).await;
    let mut client = RedisClient::connect(address).await;
    client.ask("PING").await;
    let commands = ["SET k 1", "SET k 2"].map(str::to_owned);
    let answers = client.ask_together(&commands).await;
    let are_unknown = answers.iter().all(|answer| answer.starts_with("UNKNOWN "));
    assert!(are_unknown, "{answers:?}");
    let requests = node.requests();
    assert_eq!((requests.len(), &requests[0]), (2, &requests[1]));
}

/// Another client may have written between two reads. So the cluster has to confirm them together.
#[tokio::test]
async fn the_reads_of_a_transaction_are_of_one_moment() {
    let node = agreeable_node().await;
    let (_router, address) = route_for_redis(node.as_all_nodes()).await;
    let mut client = RedisClient::connect(address).await;
    for command in ["MULTI", "GET {k}a", "GET {k}b"] {
        client.ask(command).await;
    }
    assert_eq!(client.ask("EXEC").await, "[v v]");
    let last = node.requests().pop().unwrap();
    let conditions = &last.transaction().unwrap().conditions;
    assert!(
        conditions
            .iter()
            .all(|condition| condition.version == Some(id(1, 5)))
    );
    assert_eq!(conditions.len(), 2);
}

#[tokio::test]
async fn writes_that_come_together_are_one_request() {
    let node = FakeNode::replying(0, [written(1, 5)]).await;
    let (_router, address) = route_for_redis(node.as_all_nodes()).await;
    let mut client = RedisClient::connect(address).await;
    // The server takes more at once when a client has answered well so far.
    for _ in 0..2 {
        client.ask("PING").await;
    }
    let commands = ["SET k 1", "SET k 2", "SET k 3"].map(str::to_owned);
    assert_eq!(client.ask_together(&commands).await, ["OK"; 3]);
    assert_eq!(node.requests().len(), 1);
}

#[tokio::test]
async fn waiting_includes_commands_on_several_partitions_at_once() {
    let node = FakeNode::start(0, |request, _| {
        let (at, copies) = (id(1, 5), 2);
        Reaction::Reply(match request.write_level() {
            Some(_) => written(1, 5),
            None if matches!(
                request,
                RequestBody::AwaitLevel {
                    level: AckLevel::All,
                    ..
                }
            ) =>
            {
                Reply::NotYet { at, copies }
            }
            None => written_on(at, copies),
        })
    })
    .await;
    let (_router, address) = route_for_redis(node.as_all_nodes()).await;
    let mut client = RedisClient::connect(address).await;
    for key in ["a", "b", "c"] {
        assert_eq!(client.ask(&format!("SET {key} 1")).await, "OK");
    }
    assert_eq!(client.ask("WAIT 2 100").await, "1");
}

#[tokio::test]
async fn waiting_ends_as_soon_as_so_many_followers_have_the_writes() {
    for (followers, awaited) in [(0, AckLevel::Leader), (1, AckLevel::Quorum), (2, AckLevel::All)] {
        for (command, prefix) in [("WAIT", ""), ("WAITAOF 1", "[1 ")] {
            // The followers get the write only once somebody waits for them.
            let copies = AtomicU8::new(1);
            let node = FakeNode::start(0, move |request, _| {
                if matches!(request, RequestBody::AwaitLevel { level, .. } if *level == awaited) {
                    copies.store(awaited.copies(), Ordering::Relaxed);
                }
                Reaction::Reply(written_on(id(1, 5), copies.load(Ordering::Relaxed)))
            })
            .await;
            let (_router, address) = route_for_redis(node.as_all_nodes()).await;
            let mut client = RedisClient::connect(address).await;
            client.ask("SET k v").await;
            let answer = client.ask(&format!("{command} {followers} 60000")).await;
            assert!(answer.starts_with(&format!("{prefix}{followers}")), "{answer}");
        }
    }
}

#[tokio::test]
async fn reads_that_come_together_include_what_the_connection_has_written() {
    let node = agreeable_node().await;
    let (_router, address) = route_for_redis(node.as_all_nodes()).await;
    let mut client = RedisClient::connect(address).await;
    client.ask("READONLY").await;
    client.ask("SET k v").await;
    let elsewhere = key_elsewhere();
    let answers = client
        .ask_together(&["GET k".to_owned(), format!("GET {elsewhere}")])
        .await;
    assert_eq!(answers, ["v", "v"]);
    let mut seen = node.seen();
    seen.sort();
    assert_eq!(seen, [EntryId::ZERO, id(1, 5)]);
}

#[tokio::test]
async fn a_confirmed_loss_is_not_reported_again() {
    let node = FakeNode::start(0, |request, _| {
        Reaction::Reply(match request.seen() {
            _ if request.write_level().is_some() => written(1, 5),
            Some(seen) if seen == id(1, 5) => Reply::Lost(lost(1, 4, 5)),
            _ => value(2, 6),
        })
    })
    .await;
    let (_router, address) = route_for_redis(node.as_all_nodes()).await;
    let mut client = RedisClient::connect(address).await;
    assert_eq!(client.ask("SET k v").await, "OK");
    assert_ne!(client.ask("KATAKV CONFIRM").await, "[]");
    assert_eq!(client.ask("KATAKV CONFIRM").await, "[]");
    assert_eq!(client.ask("GET k").await, "v");
}

#[tokio::test]
async fn without_a_limit_a_client_waits_for_as_long_as_it_takes() {
    let node = FakeNode::start(0, |request, before| {
        let (at, copies) = (id(1, 5), 2);
        Reaction::Reply(match request.write_level() {
            None if before < 20 => Reply::NotYet { at, copies },
            _ => written_on(at, 3),
        })
    })
    .await;
    let (_router, address) = route_for_redis(node.as_all_nodes()).await;
    let mut client = RedisClient::connect(address).await;
    client.ask("SET k v").await;
    assert_eq!(client.ask("WAIT 2 0").await, "2");
}

/// The leader of the connection's own epoch has what that has seen. One of a later epoch may not.
#[tokio::test]
async fn a_read_of_the_leader_asks_about_the_session_only_after_a_failover() {
    for (epoch, expected, requests) in [(1, "v", 2), (2, "LOST", 3)] {
        let node = FakeNode::start(0, move |request, _| {
            Reaction::Reply(match request {
                RequestBody::LinearizableRead { .. } => value(epoch, 6),
                RequestBody::Read { seen, .. } if *seen == id(1, 5) => Reply::Lost(lost(1, 4, 5)),
                RequestBody::Read { .. } => value(2, 6),
                _ => written(1, 5),
            })
        })
        .await;
        let (_router, address) = route_for_redis(node.as_all_nodes()).await;
        let mut client = RedisClient::connect(address).await;
        client.ask("SET k v").await;
        assert!(client.ask("GET k").await.starts_with(expected));
        assert_eq!(node.requests().len(), requests);
        let mut client = RedisClient::connect(address).await;
        client.ask("SET k v").await;
        client.ask("PING").await;
        let reads = [
            "GET k".to_owned(),
            "GET k".to_owned(),
            format!("GET {}", key_elsewhere()),
        ];
        let answers = client.ask_together(&reads).await;
        assert!(
            answers[0].starts_with(expected) && answers[1..] == ["v", "v"],
            "{answers:?}"
        );
    }
}

/// Otherwise another client could see the second one without the first.
#[tokio::test]
async fn writes_to_several_partitions_go_in_their_order() {
    let node = agreeable_node().await;
    let (_router, address) = route_for_redis(node.as_all_nodes()).await;
    let mut client = RedisClient::connect(address).await;
    for _ in 0..2 {
        client.ask("PING").await;
    }
    let keys = ["k".to_owned(), key_elsewhere().to_string(), "k".to_owned()];
    client
        .ask_together(&keys.clone().map(|key| format!("SET {key} 1")))
        .await;
    let requests = node.requests();
    let written = requests
        .iter()
        .flat_map(RequestBody::keys)
        .map(|key| key.to_string());
    assert_eq!(written.collect::<Vec<_>>(), keys);
}

/// The second one may have been answered before the first.
#[tokio::test]
async fn reads_of_several_partitions_are_confirmed() {
    let node = agreeable_node().await;
    let (_router, address) = route_for_redis(node.as_all_nodes()).await;
    let mut client = RedisClient::connect(address).await;
    client.ask("PING").await;
    let reads = ["GET k".to_owned(), format!("GET {}", key_elsewhere())];
    assert_eq!(client.ask_together(&reads).await, ["v", "v"]);
    assert_eq!(node.requests().len(), 3);
}
