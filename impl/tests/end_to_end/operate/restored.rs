//! A node comes back with an older state of its disk.

use crate::long_timeout;
use katakv::client::Error;
use katakv_core::NodeId;
use katakv_node::driver::Driver;
use katakv_server::config::ConfigFile;
use katakv_testkit::cli::Cli;
use katakv_testkit::fake_node::{FakeNode, Reaction, value};
use katakv_testkit::nodes::{Nodes, read};
use katakv_wire::wire::{ClientReply, ClusterId, PartitionStatus};
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use tokio::time::timeout;

/// Copies a directory with everything in it.
fn copy(from: &Path, to: &Path) {
    fs::create_dir(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let (path, to) = (
            entry.as_ref().unwrap().path(),
            to.join(entry.unwrap().file_name()),
        );
        match path.is_dir() {
            true => copy(&path, &to),
            false => drop(fs::copy(&path, &to).unwrap()),
        }
    }
}

/// n2 has acknowledged twenty writes that n1 has missed. Then it gets yesterday's copy of its directory. It must
/// not vote for n1, and the writes must not be lost.
#[tokio::test]
async fn a_node_with_an_old_disk_refuses_to_start_or_is_rebuilt() {
    let mut nodes = Nodes::start().await;
    let (leader, away, restored) = (NodeId(0), NodeId(1), NodeId(2));
    nodes.put("before", "before").await;
    nodes.kill(restored);
    let data = nodes.data(restored);
    let old = data.with_file_name("yesterday");
    copy(&data, &old);
    nodes.restart(restored);
    nodes.wait_for_voter(restored).await;
    nodes.kill(away);
    let keys = || (0..20).map(|number| format!("k{number}"));
    for key in keys() {
        nodes.put(&key, &key).await;
    }
    nodes.kill(restored);
    fs::remove_dir_all(&data).unwrap();
    fs::rename(&old, &data).unwrap();

    let serve = nodes.command("serve", restored);
    let refused = Cli::new("").run(&serve, 7).await;
    refused.notes("is a copy");
    refused.notes("katakv rebuild --id 2");

    // The same with the whole disk below the directory: nothing in it shows that it is old.
    Driver::accept_moved(&data).unwrap();
    nodes.restart(restored);
    let is_learner = |of: &PartitionStatus| !of.membership.is_voter();
    let has_forgotten = nodes.wait_for(restored, |partitions| partitions.iter().any(is_learner));
    timeout(long_timeout().timeout, has_forgotten)
        .await
        .expect("the leader remembers what the node has acknowledged");
    nodes.restart(away);
    nodes.wait_for_voter(restored).await;
    nodes.kill(leader);
    let client = nodes.client(long_timeout());
    for key in keys() {
        assert_eq!(read(&client, &key).await.0, Some(key));
    }
}

#[tokio::test]
async fn a_directory_without_one_of_its_parts_is_refused() {
    let mut nodes = Nodes::start().await;
    nodes.put("k", "v").await;
    let node = NodeId(2);
    nodes.kill(node);
    let data = nodes.data(node);
    for part in ["wal", "store", "origin"] {
        let (part, aside) = (data.join(part), data.join("aside"));
        fs::rename(&part, &aside).unwrap();
        let serve = nodes.command("serve", node);
        let refused = Cli::new("").run(&serve, 7).await;
        refused.notes(&format!("{} is missing", part.display()));
        refused.notes("katakv rebuild --id 2");
        assert!(!part.exists(), "nothing is created in its place");
        fs::rename(&aside, &part).unwrap();
    }
    nodes.restart(node);
    nodes.wait_for_voter(node).await;
}

/// The node still runs where the copy comes from.
#[tokio::test]
async fn a_copy_of_a_running_node_stays_a_copy() {
    let nodes = Nodes::start().await;
    nodes.put("k", "v").await;
    let node = NodeId(1);
    let data = nodes.data(node);
    let copied = data.with_file_name("copied");
    copy(&data, &copied);
    let serve = nodes
        .command("serve", node)
        .replace(&data.display().to_string(), &copied.display().to_string());
    for (options, code, why) in [("--moved", 1, "cannot listen"), ("", 7, "is a copy")] {
        Cli::new("")
            .run(format!("{serve} {options}").trim(), code)
            .await
            .notes(why);
    }
}

#[tokio::test]
async fn a_backup_is_restored_as_another_cluster_for_its_owner_alone() {
    let nodes = Nodes::start().await;
    nodes.put("k", "v").await;
    let dir = tempfile::tempdir().unwrap();
    let (backup, data) = (dir.path().join("backup"), dir.path().join("node0"));
    let config = nodes.file();
    let command = format!("backup {} --config {}", backup.display(), config.display());
    // As `mkdir` makes it.
    fs::create_dir(&backup).unwrap();
    fs::set_permissions(&backup, fs::Permissions::from_mode(0o755)).unwrap();
    Cli::new("").run(&command, 0).await;
    for file in fs::read_dir(&backup).unwrap() {
        let mode = file.unwrap().metadata().unwrap().permissions().mode();
        assert_eq!(mode & 0o077, 0, "others can read a backup");
    }
    // With the slash that a shell adds.
    let restore = format!(
        "restore {} --id 0 --data {}/ --cluster",
        backup.display(),
        data.display()
    );
    let refused = Cli::new("").run(&format!("{restore} 1"), 2).await;
    refused.notes("katakv rebuild");
    assert!(!data.exists());
    Cli::new("").run(&format!("{restore} 2"), 0).await;
    let permissions = fs::metadata(&data).unwrap().permissions();
    assert_eq!(permissions.mode() & 0o777, 0o700);
    // Without a data directory, it reads the whole backup, too.
    let verify = format!("restore {}", backup.display());
    Cli::new("").run(&verify, 0).await;
    let state = backup.join("p0.state");
    let mut bytes = fs::read(&state).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    fs::write(&state, bytes).unwrap();
    Cli::new("").run(&verify, 7).await;
    fs::write(backup.join("manifest"), "damaged").unwrap();
    Cli::new("").run(&format!("{restore} 2"), 7).await;
}

#[tokio::test]
async fn a_backup_that_fails_can_be_made_again_in_the_same_directory() {
    // The first partition can be copied once.
    let node = FakeNode::start(0, |_, before| match before {
        0 => Reaction::Reply(value(0, 0)),
        _ => Reaction::Other(ClientReply::Failed(Error::Invalid("no\x07more".to_owned()))),
    })
    .await;
    let dir = tempfile::tempdir().unwrap();
    let backup = format!("backup {}", dir.path().display());
    // What a node says does not control the terminal.
    for why in ["whether its values are sound", "no?more"] {
        Cli::with_nodes(node.as_all_nodes())
            .run(&backup, 5)
            .await
            .notes(why);
        assert!(fs::read_dir(dir.path()).unwrap().next().is_none());
    }
}

/// The leader confirms an entry, and every replica's snapshot is empty.
#[tokio::test]
async fn a_backup_does_not_copy_a_replica_that_is_behind() {
    let node = FakeNode::replying(0, [value(1, 5)]).await;
    let dir = tempfile::tempdir().unwrap();
    let backup = format!("backup {}", dir.path().display());
    Cli::with_nodes(node.as_all_nodes()).run(&backup, 5).await;
}

#[tokio::test]
async fn a_node_is_restored_under_the_placement_of_its_cluster() {
    let nodes = Nodes::<5>::start_all().await;
    nodes.put("k", "v").await;
    let dir = tempfile::tempdir().unwrap();
    let (backup, data, config) = (dir.path().join("backup"), dir.path().join("n0"), nodes.file());
    let with_file = Cli::new(&format!("--config {}", config.display()));
    with_file.run(&format!("backup {}", backup.display()), 0).await;
    let (from, to) = (backup.display(), data.display());
    let restore = format!("restore {from} --id 0 --data {to} --cluster 2");
    with_file.run(&restore, 0).await;
    let mut server = ConfigFile::load(&config).unwrap().server(NodeId(0), data.clone());
    server.cluster = ClusterId(2);
    Driver::open(&data, server.driver(), &mut Vec::new()).unwrap();
}
