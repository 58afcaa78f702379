//! The keys of one partition share a request: they are of one moment, and none of them keeps the others from being read.

use super::start;
use crate::route::router::route_for_redis;
use katakv_testkit::nodes::Nodes;
use katakv_testkit::redis_client::RedisClient;
use std::collections::BTreeSet;
use std::time::Duration;

/// The keys of one `MSET`, each followed by `value`. All groups are in one partition.
fn group(number: usize, value: &str) -> String {
    String::from_iter((0..1000).map(|key| format!(" {{a}}{number}:{key} {value}")))
}

#[tokio::test]
async fn thousands_of_keys_are_read_while_another_router_rewrites_all_of_them() {
    let (nodes, _router, address) = start().await;
    let (_other, elsewhere) = route_for_redis(nodes.addresses).await;
    let rewrite = async |number| {
        let mut writer = RedisClient::connect(elsewhere).await;
        for value in 0_u64.. {
            let mset = format!("\"MSET\"{}", group(number, &value.to_string()));
            assert_eq!(writer.ask(mset.trim_end()).await, "OK");
        }
    };
    let reads = async {
        let mut reader = RedisClient::connect(address).await;
        let keys = String::from_iter((0..3).map(|number| group(number, "")));
        let mget = format!("\"MGET\" {}", Vec::from_iter(keys.split_whitespace()).join(" "));
        let mut moments = BTreeSet::new();
        while moments.len() < 5 {
            let answer = reader.ask(&mget).await;
            let values = Vec::from_iter(answer.trim_matches(['[', ']']).split(' '));
            assert_eq!(values.len(), 3000, "{answer:.200}");
            for group in values.chunks(1000) {
                assert!(group.iter().all(|value| *value == group[0]), "half of an MSET");
            }
            moments.insert(values[0].to_owned());
        }
    };
    tokio::select! {
        _ = async { tokio::join!(rewrite(0), rewrite(1), rewrite(2)) } => unreachable!("they never end"),
        () = reads => {}
    }
}

#[tokio::test]
async fn values_that_are_too_large_for_one_reply_are_read_one_by_one() {
    let (_nodes, _router, address) = start().await;
    let mut client = RedisClient::connect(address).await;
    let values = ["a", "b", "c", "d"].map(|letter| letter.repeat(300_000));
    for (key, value) in values.iter().enumerate() {
        assert_eq!(client.ask(&format!("SET {{a}}{key} \"{value}\"")).await, "OK");
    }
    let answer = client.ask("MGET {a}0 {a}1 {a}2 {a}3").await;
    assert!(answer == format!("[{}]", values.join(" ")), "{answer:.200}");
}

#[tokio::test]
async fn without_a_leader_an_overdue_key_fails_no_other_read_of_its_pipeline() {
    let (mut nodes, _router, address) = start().await;
    let mut client = RedisClient::connect(address).await;
    assert_eq!(client.ask("MSET {a}1 1 {a}2 2 {a}3 3").await, "OK");
    let ttl = Duration::from_secs(3);
    let set = format!("SET {{a}}due 4 PX {}", ttl.as_millis());
    assert_eq!(client.ask(&set).await, "OK");
    let written = nodes.put("{a}last", "5").await;
    // The leader has applied all of that.
    Nodes::others(written.node)
        .into_iter()
        .for_each(|node| nodes.kill(node));
    tokio::time::sleep(ttl).await;

    assert_eq!(client.ask("READONLY").await, "OK");
    let gets = ["1", "2", "3", "due"].map(|key| format!("GET {{a}}{key}"));
    let answers = client.ask_together(&gets).await;
    assert_eq!(answers[..3], ["1", "2", "3"]);
    assert!(answers[3].starts_with("CLUSTERDOWN"), "{}", answers[3]);
}
