//! With default settings, no history is replaced or rewound unnoticed.

use crate::long_timeout;
use crate::route::router::route_for_redis;
use crate::support::cluster::{BOOTSTRAP_MEMBERS, settled};
use katakv::client::{ClusterId, Error, Session};
use katakv_core::{AckLevel, Limits, NodeId};
use katakv_node::driver::{Driver, DriverConfig};
use katakv_storage::wal::WalConfig;
use katakv_testkit::cli::Cli;
use katakv_testkit::nodes::Nodes;
use katakv_testkit::redis_client::RedisClient;
use katakv_testkit::samples::{self, files};
use katakv_wire::placement::Placement;
use std::assert_matches;
use std::collections::BTreeSet;
use std::fs;

/// Gives each of these nodes an empty disk, and starts it as a start script would.
pub async fn start_anew(nodes: &mut Nodes, which: &[NodeId]) {
    for node in which.iter().copied() {
        fs::remove_dir_all(nodes.data(node)).unwrap();
        Cli::new("").run(&nodes.command("init", node), 0).await;
        nodes.restart(node);
    }
}

/// Replaces the cluster by one that begins in epoch 1, as that of `katakv dev` does. Two such clusters have the same entry ids.
fn replace_from_epoch_1(nodes: &mut Nodes) {
    BOOTSTRAP_MEMBERS.into_iter().for_each(|node| nodes.kill(node));
    for id in BOOTSTRAP_MEMBERS {
        let config = DriverConfig {
            cluster: ClusterId(1),
            id,
            placement: Placement::THREE_NODES,
            limits: Limits::default(),
            wal: WalConfig::default(),
        };
        fs::remove_dir_all(nodes.data(id)).unwrap();
        Driver::init(&nodes.data(id), config).unwrap();
        nodes.restart(id);
    }
}

#[tokio::test]
async fn two_empty_disks_bootstrap_no_cluster_while_the_third_node_is_down() {
    let mut nodes = settled().await;
    nodes.put("k", "v").await;
    BOOTSTRAP_MEMBERS.into_iter().for_each(|node| nodes.kill(node));
    start_anew(&mut nodes, &BOOTSTRAP_MEMBERS[..2]).await;
    // With --wait-for-quorum they would begin after five seconds.
    nodes.cli_with("--timeout-ms 9000").run("put k other", 5).await;
}

#[tokio::test]
async fn a_node_refuses_a_log_that_has_lost_synced_records() {
    let mut nodes = settled().await;
    for (node, is_zeroed) in [(NodeId(1), true), (NodeId(2), false)] {
        let data = nodes.data(node);
        nodes.kill(node);
        let earlier = ["wal", "store"].map(|part| files(&data.join(part)));
        nodes.restart(node);
        nodes.wait_for_voter(node).await;
        let marker = format!("<{node}>");
        nodes.cli().write(&format!("put k {marker} --level all")).await;
        nodes.kill(node);

        let [earlier_log, earlier_store] = earlier;
        let log = match is_zeroed {
            true => files(&data.join("wal")),
            false => earlier_log,
        };
        for (file, mut content) in log {
            let found = content
                .windows(marker.len())
                .position(|bytes| bytes == marker.as_bytes());
            found.into_iter().for_each(|at| content[at / 512 * 512..].fill(0));
            fs::write(file, content).unwrap();
        }
        // A store that was flushed meanwhile would show the loss by itself.
        fs::remove_dir_all(data.join("store")).unwrap();
        fs::create_dir_all(data.join("store/tables")).unwrap();
        for (file, content) in earlier_store {
            fs::write(file, content).unwrap();
        }

        let cli = Cli::new("");
        for command in [
            format!("check-data {}", data.display()),
            nodes.command("serve", node),
        ] {
            cli.run(&command, 7).await.notes("but was synced up to record");
        }
        cli.run(&nodes.command("rebuild", node), 0).await;
        nodes.restart(node);
        nodes.wait_for_voter(node).await;
    }
}

#[tokio::test]
async fn tokens_and_cursors_are_refused_by_a_new_cluster_with_the_same_id() {
    let (mut nodes, mut session) = (settled().await, Session::default());
    replace_from_epoch_1(&mut nodes);
    nodes.put("k", "v").await;
    let client = nodes.client(long_timeout());
    for key in ["{a}1", "{a}2"] {
        client
            .put(&mut session, key, "v", AckLevel::Quorum)
            .await
            .unwrap();
    }
    let cursor = client
        .scan(&mut session, "{a}", None, 1)
        .await
        .unwrap()
        .next
        .unwrap();
    let (token, cursor) = (session.to_string(), cursor.to_string());
    let uses = [
        format!("get {{a}}1 --token {token}"),
        format!("scan {{a}} --cursor {cursor}"),
        format!("put {{a}}3 v --token {token}"),
    ];
    for command in &uses {
        nodes.cli().run(command, 0).await;
    }

    replace_from_epoch_1(&mut nodes);
    // The new log has every entry id that the token names.
    for _ in 0..10 {
        nodes.put("{a}4", "v").await;
    }
    for command in &uses {
        nodes.cli().run(command, 1).await.notes("made anew");
    }
    nodes.cli().run("get {a}3", 3).await;

    // The client still has a write id of the old cluster, which is now that of another client.
    let first = client
        .put(&mut Session::default(), "{a}5", "v", AckLevel::Quorum)
        .await;
    assert_matches!(first, Err(Error::OutcomeUnknown { .. }));
    client
        .put(&mut Session::default(), "{a}5", "v", AckLevel::Quorum)
        .await
        .unwrap();
    nodes.cli().run("get {a}5", 0).await;
    assert_matches!(
        client.get(&mut session, "{a}1").await,
        Err(Error::WrongCluster(_))
    );
}

#[tokio::test]
async fn a_redis_connection_does_not_outlive_its_cluster() {
    let mut nodes = settled().await;
    replace_from_epoch_1(&mut nodes);
    nodes.put("k", "v").await;
    let (_router, address) = route_for_redis(nodes.addresses).await;
    let mut plain = RedisClient::connect(address).await;
    let mut shared = RedisClient::connect(address).await;
    assert_eq!(plain.ask("SET {a}1 v").await, "OK");
    let token = plain.ask("KATAKV TOKEN").await;
    let written = shared.ask(&format!("KATAKV WITH {token} SET {{a}}2 v")).await;
    assert!(written.contains("OK"), "{written}");

    replace_from_epoch_1(&mut nodes);
    // The new log has every entry id that the connections know.
    for _ in 0..10 {
        nodes.put("{a}3", "v").await;
    }
    for (client, command) in [(&mut plain, "WAIT 1 20000"), (&mut shared, "GET {a}2")] {
        let answer = client.ask(command).await;
        assert!(answer.contains("made anew"), "{command}: {answer}");
        assert!(!client.is_open().await, "{command}");
    }
}

#[tokio::test]
async fn a_cluster_that_is_made_anew_issues_no_version_of_the_earlier_one() {
    let mut nodes = settled().await;
    let held = nodes.put("k", "seen").await.at;
    BOOTSTRAP_MEMBERS.into_iter().for_each(|node| nodes.kill(node));
    start_anew(&mut nodes, &BOOTSTRAP_MEMBERS).await;
    let issued = nodes.put("k", "never seen").await.at;
    assert_ne!(issued.epoch, held.epoch);
    nodes.cli().run(&format!("cas k lost --expect {held}"), 8).await;
}

#[tokio::test]
async fn a_restored_cluster_issues_no_version_of_the_saved_one_or_of_another_restore() {
    let (mut nodes, dir) = (settled().await, tempfile::tempdir().unwrap());
    let backup = dir.path().join("backup");
    nodes.cli().run(&format!("backup {}", backup.display()), 0).await;
    let mut issued = BTreeSet::new();
    for _ in 0..2 {
        let written = nodes.put("k", "after the backup").await;
        issued.insert(written.at.epoch);
        nodes.restart_with(written.node, "");
    }
    for cluster in [2, 3] {
        let new = dir.path().join(cluster.to_string());
        fs::create_dir(&new).unwrap();
        for id in 0..3 {
            let (from, to) = (backup.display(), new.display());
            let restore = format!("restore {from} --cluster {cluster} --id {id} --data {to}/node{id}");
            Cli::new("").run(&restore, 0).await;
        }
        let restored = samples::Nodes::serve(&new, ClusterId(cluster), |_| {});
        let written = katakv_testkit::nodes::put(&restored.client(), "k", "restored").await;
        assert!(issued.insert(written.at.epoch), "{} is in {issued:?}", written.at);
    }
}
