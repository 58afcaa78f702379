//! `recover`: from the disks that are left to a new cluster.

use crate::support::cluster::{BOOTSTRAP_MEMBERS, key_in, settled, until};
use katakv::client::{ClusterId, Session};
use katakv_core::NodeId;
use katakv_testkit::cli::{Cli, Output};
use katakv_testkit::nodes::Nodes;
use katakv_testkit::samples::{self, files};
use std::path::{Path, PathBuf};

async fn recover(dirs: &[PathBuf], to: &Path, code: i32) -> Output {
    let dirs = String::from_iter(dirs.iter().map(|dir| format!("{} ", dir.display())));
    let command = format!("recover {dirs} --to {}", to.display());
    Cli::new("").run(&command, code).await
}

/// The value of each key in a cluster that is restored from `backup`, and whether it has a deadline.
async fn restored(backup: &Path, keys: &[&str]) -> Vec<(Option<String>, bool)> {
    let new = tempfile::tempdir().unwrap();
    for id in 0..3 {
        let (from, to) = (backup.display(), new.path().display());
        let command = format!("restore {from} --cluster 2 --id {id} --data {to}/node{id} --partial");
        Cli::new("").run(&command, 0).await;
    }
    let nodes = samples::Nodes::serve(new.path(), ClusterId(2), |_| {});
    let (client, mut found) = (nodes.client(), Vec::new());
    for key in keys {
        let got = client
            .get_linearizable(&mut Session::default(), *key)
            .await
            .unwrap();
        found.push((got.value.map(|value| value.to_string()), got.expires_ms.is_some()));
    }
    found
}

#[tokio::test]
async fn the_backup_has_the_writes_that_its_disks_promise_and_says_which_may_be_missing() {
    let (mut nodes, dir) = (settled().await, tempfile::tempdir().unwrap());
    for write in ["put lock mine --ttl 1h", "put gone soon", "delete gone"] {
        nodes.cli().write(&format!("{write} --level all")).await;
    }
    nodes.kill(NodeId(0));
    nodes.put("late", "yes").await;
    BOOTSTRAP_MEMBERS.into_iter().for_each(|node| nodes.kill(node));
    let [behind, one, other] = BOOTSTRAP_MEMBERS.map(|node| nodes.data(node));
    let before = files(&behind);
    for (name, dirs, missing, late) in [
        ("alone", vec![behind.clone()], "levels leader and quorum", None),
        ("first", vec![behind.clone(), one], "level leader", Some("yes")),
        ("last", vec![other, behind.clone()], "level leader", Some("yes")),
    ] {
        let backup = dir.path().join(name);
        let printed = recover(&dirs, &backup, 0).await.stdout;
        assert_eq!(
            printed.matches(&format!("writes at {missing} after")).count(),
            10,
            "{printed}"
        );
        assert!(!backup.join("stores.unfinished").exists());
        let expected = [(Some("mine"), true), (None, false), (late, false)];
        let expected = expected.map(|(value, expires)| (value.map(String::from), expires));
        assert_eq!(
            restored(&backup, &["lock", "gone", "late"]).await,
            expected,
            "{name}"
        );
    }
    assert!(files(&behind) == before, "the directory has changed");
}

#[tokio::test]
async fn directories_that_rebuilds_have_set_aside_give_their_writes_but_are_no_majority() {
    let (mut nodes, dir) = (settled().await, tempfile::tempdir().unwrap());
    nodes.kill(NodeId(0));
    nodes.put("late", "yes").await;
    BOOTSTRAP_MEMBERS.into_iter().for_each(|node| nodes.kill(node));
    std::fs::remove_file(nodes.data(NodeId(2)).join("origin")).unwrap();
    let mut dirs = Vec::from(BOOTSTRAP_MEMBERS.map(|node| nodes.data(node)));
    for node in Nodes::others(NodeId(0)) {
        Cli::new("").run(&nodes.command("rebuild", node), 0).await;
        dirs.push(nodes.data(node).with_extension("lost-1"));
    }
    let printed = recover(&dirs, dir.path(), 7).await.stdout;
    assert!(!printed.contains("writes at level leader after"), "{printed}");
    assert_eq!(
        restored(dir.path(), &["late"]).await,
        [(Some("yes".into()), false)]
    );
}

#[tokio::test]
async fn what_cannot_be_recovered_is_refused_and_leaves_nothing() {
    let (mut nodes, dir) = (settled().await, tempfile::tempdir().unwrap());
    for partition in 0..10 {
        nodes
            .cli()
            .write(&format!("put {} v --level all", key_in(partition)))
            .await;
    }
    let (data, backup) = (nodes.data(NodeId(0)), dir.path().join("backup"));
    let only = std::slice::from_ref(&data);
    recover(only, &backup, 1).await.notes("in use");
    BOOTSTRAP_MEMBERS.into_iter().for_each(|node| nodes.kill(node));
    recover(only, &data.join("a/b"), 2).await.notes("somewhere else");
    recover(only, &nodes.data(NodeId(1)), 1).await.notes("not empty");

    let five = Nodes::<5>::placement();
    let five = Vec::from_iter(katakv_core::Partition::all().map(|of| five.replicas(of).map(|node| node.0)));
    let addresses = Vec::from_iter((1..=5).map(|port| format!("127.0.0.1:{port}")));
    let config = dir.path().join("five.toml");
    std::fs::write(
        &config,
        format!("cluster = \"1\"\nnodes = {addresses:?}\nplacement = {five:?}\n"),
    )
    .unwrap();
    for (name, options, why) in [
        ("twin", "--cluster 1 --id 0".to_owned(), "different nodes"),
        ("stranger", "--cluster 9 --id 1".to_owned(), "one cluster"),
        (
            "misplaced",
            format!("--config {} --id 1", config.display()),
            "another placement",
        ),
    ] {
        let other = dir.path().join(name);
        Cli::new(&options)
            .run(&format!("init --data {}", other.display()), 0)
            .await;
        recover(&[data.clone(), other], &backup, 2).await.notes(why);
    }

    let (segment, mut bytes) = files(&data.join("wal"))
        .into_iter()
        .find(|(_, bytes)| bytes.len() > 1 << 16)
        .unwrap();
    bytes[4096..4160].fill(0xff);
    std::fs::write(segment, bytes).unwrap();
    recover(only, &backup, 7).await;
    assert!(!backup.exists());
    let partly = recover(
        &[data.clone(), nodes.data(NodeId(1))],
        &dir.path().join("partly"),
        0,
    )
    .await;
    partly.notes(&format!("leaving out {}", data.display()));
    assert_eq!(partly.stdout.matches("WARNING").count(), 10);
    let printed = recover(&[dir.path().join("twin")], &backup, 7).await.stdout;
    assert_eq!(printed.matches("EMPTY").count(), 10, "{printed}");

    // What the log has dropped is in the store alone, so that is read, too.
    let [own, other] = ["twin/store", "stranger/store"].map(|store| dir.path().join(store));
    std::fs::remove_dir_all(&own).unwrap();
    std::fs::rename(other, own).unwrap();
    let command = format!("recover {0}/twin --to {0}/mixed", dir.path().display());
    assert_ne!(Cli::new("").output(&command).await.code, Some(0));
    assert!(files(&dir.path().join("mixed")).is_empty());
}

/// A log that has dropped its first segments has no record of the partitions that are elsewhere.
#[tokio::test]
async fn a_disk_with_some_of_the_partitions_is_recovered_after_a_checkpoint() {
    let (mut nodes, dir) = (Nodes::<5>::start_all().await, tempfile::tempdir().unwrap());
    let (node, key) = (NodeId(0), key_in(0));
    let config = std::fs::read_to_string(nodes.file()).unwrap();
    let small = "[wal]\nsegment_bytes = 10485760\ncheckpoint_bytes = 16777216\n";
    std::fs::write(nodes.file(), format!("{config}\n{small}")).unwrap();
    nodes.wait_for_voter(node).await;
    nodes.restart_with(node, "");
    nodes.wait_for_voter(node).await;
    let first = nodes.data(node).join("wal/wal-00000001.seg");
    assert!(first.exists());
    until("the log is purged", async || {
        nodes.put(&key, &"v".repeat(1 << 20)).await;
        !first.exists()
    })
    .await;
    nodes.cli().write(&format!("put {key} last --level all")).await;
    nodes.kill(node);
    let printed = recover(&[nodes.data(node)], dir.path(), 7).await.stdout;
    assert_eq!(printed.matches("EMPTY").count(), 4, "{printed}");
    let check = format!("restore {}", dir.path().display());
    Cli::new("").run(&check, 7).await.notes("lacks all keys of p");
    assert_eq!(
        restored(dir.path(), &[&key]).await,
        [(Some("last".into()), false)]
    );
}

#[tokio::test]
async fn directories_of_two_bootstraps_are_listed_and_not_mixed() {
    let (mut clusters, dir) = ([settled().await, settled().await], tempfile::tempdir().unwrap());
    for nodes in &mut clusters {
        nodes.cli().write("put k v --level all").await;
        BOOTSTRAP_MEMBERS.into_iter().for_each(|node| nodes.kill(node));
    }
    let [kept, one, other] =
        [(0, 0), (1, 1), (1, 2)].map(|(cluster, node)| clusters[cluster].data(NodeId(node)));
    let backup = dir.path().join("backup");
    let refused = recover(&[one.clone(), kept.clone(), other.clone()], &backup, 2).await;
    refused.notes("2 histories");
    refused.notes(&format!("), {} (n2: ", other.display()));
    refused.notes(&format!("\n  {} (n0: ", kept.display()));
    assert!(!backup.exists());

    std::fs::remove_file(other.join("founding")).unwrap();
    recover(&[one, other.clone()], &backup, 2)
        .await
        .notes("its history is unknown");
    std::fs::write(other.join("version"), "").unwrap();
    recover(&[other], &backup, 0).await;
}
