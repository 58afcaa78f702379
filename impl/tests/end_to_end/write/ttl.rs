//! Keys with a TTL on real nodes: they expire on every replica, under any leader, and nothing else does. The
//! tests wait until a key has expired, and do not care when.

use crate::{long_timeout, reading_from};
use katakv::client::Client;
use katakv::session::Session;
use katakv_core::{AckLevel, Bytes, EntryId, NodeId};
use katakv_testkit::nodes::Nodes;
use std::time::Duration;

/// Expires before the test reads the key.
const SHORT: Duration = Duration::from_millis(1);
/// Some keys still exist when the leader of their partition is killed.
const MEDIUM: Duration = Duration::from_millis(700);
/// Longer than any test.
const LONG: Duration = Duration::from_secs(24 * 60 * 60);

/// `kept0`, `kept1`, ...
fn keys(name: &str) -> impl Iterator<Item = String> + '_ {
    (0..24).map(move |number| format!("{name}{number}"))
}

/// Waits until a read under the session does not find the key any more.
async fn wait_until_expired(client: &Client, session: &mut Session, key: &str) {
    loop {
        match client.get(session, key).await {
            Ok(got) if got.value.is_none() => return,
            _ => tokio::time::sleep(Duration::from_millis(20)).await,
        }
    }
}

/// All keys with their values and versions.
async fn scan_all(client: &Client, session: &mut Session) -> Vec<(Bytes, Bytes, EntryId)> {
    let (mut cursor, mut found) = (None, Vec::new());
    loop {
        let Ok(page) = client.scan(session, "", cursor.as_ref(), 100).await else {
            continue;
        };
        let items = page.items.into_iter();
        found.extend(items.map(|(key, found)| (key, found.value, found.version)));
        cursor = page.next;
        if cursor.is_none() {
            return found;
        }
    }
}

#[tokio::test]
async fn keys_expire_on_every_replica_after_failovers_and_restarts() {
    let mut nodes = Nodes::start().await;
    let client = nodes.client(long_timeout());
    let session = &mut Session::default();
    for (name, ttl) in [
        ("short", SHORT),
        ("medium", MEDIUM),
        ("kept", LONG),
        ("rewritten", MEDIUM),
    ] {
        for key in keys(name) {
            let key = key.as_str();
            let written = client
                .put_with_ttl(session, key, key, ttl, AckLevel::Quorum)
                .await;
            written.unwrap();
            if name == "rewritten" {
                // Without a TTL: the last write counts.
                let written = client.put(session, key, key, AckLevel::Quorum).await;
                written.unwrap();
            }
        }
    }

    nodes.kill(NodeId(0));
    for key in keys("short").chain(keys("medium")) {
        wait_until_expired(&client, session, &key).await;
    }
    (0..3).map(NodeId).for_each(|node| nodes.kill(node));
    (0..3).map(NodeId).for_each(|node| nodes.restart(node));

    // The session has seen that these keys have expired, so no replica may return them.
    let found = scan_all(&nodes.client(reading_from(0)), session).await;
    for replica in 1..3 {
        let other = scan_all(&nodes.client(reading_from(replica)), session).await;
        assert_eq!(
            other, found,
            "n{replica} has other keys, values or versions than n0"
        );
    }
    let mut found: Vec<String> = found.iter().map(|(key, ..)| key.to_string()).collect();
    found.sort();
    let mut expected: Vec<String> = keys("kept").chain(keys("rewritten")).collect();
    expected.sort();
    assert_eq!(found, expected);
}

#[tokio::test]
async fn put_and_cas_take_a_ttl_on_the_command_line() {
    let nodes = Nodes::start().await;
    let cli = nodes.cli();
    cli.write("put greeting hello --ttl 24h").await;
    let got = cli.run("get greeting --linearizable --json", 0).await;
    let got: serde_json::Value = serde_json::from_str(&got.stdout).unwrap();
    assert_eq!(got["value"], "hello");
    let version = got["version"].as_str().unwrap();
    cli.write(&format!("cas greeting bye --expect {version} --ttl 1ms"))
        .await;
    while cli.output("get greeting --linearizable").await.code != Some(3) {}
    cli.run(&format!("cas greeting again --expect {version}"), 8)
        .await;
}
