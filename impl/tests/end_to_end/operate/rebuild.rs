//! A node that has lost its disk, or finds it damaged, refuses to serve. `katakv rebuild` brings it back.

use crate::long_timeout;
use katakv::client::Client;
use katakv::session::Session;
use katakv_core::{AckLevel, NodeId};
use katakv_testkit::cli::Cli;
use katakv_testkit::nodes::{Nodes, put, read};
use std::fs;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// In the payload of the first record, after the headers of the segment and of the record. More records
/// follow.
const DAMAGED_AT: u64 = 48 + 25 + 1;

async fn expect_all(client: &Client, keys: impl Iterator<Item = String>) {
    for key in keys {
        assert_eq!(read(client, &key).await.0, Some(key));
    }
}

/// Rebuilds and starts `node`, and waits until it is a voter in every partition.
async fn rebuild(nodes: &mut Nodes, node: NodeId) {
    // With the slash that a shell adds.
    let command = nodes.command("rebuild", node) + "/";
    Cli::new("").run(&command, 0).await;
    nodes.restart(node);
    nodes.wait_for_voter(node).await;
}

/// Every file below `dir`, with its content.
fn files(dir: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let paths = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let mut found: Vec<_> = paths
        .flat_map(|path| match path.is_dir() {
            true => files(&path),
            false => vec![(path.clone(), fs::read(&path).unwrap())],
        })
        .collect();
    found.sort();
    found
}

#[tokio::test]
async fn a_wiped_node_is_rebuilt_during_writes_and_nothing_is_lost() {
    let mut nodes = Nodes::start().await;
    let keys = |name: &'static str, count| (0..count).map(move |number| format!("{name}{number}"));
    for key in keys("before", 30) {
        nodes.put(&key, &key).await;
    }
    let wiped = NodeId(2);
    nodes.kill(wiped);
    fs::remove_dir_all(nodes.data(wiped)).unwrap();
    // An empty directory could be a lost disk.
    let serve = nodes.command("serve", wiped);
    Cli::new("").run(&serve, 1).await.notes("katakv rebuild");
    assert!(!nodes.data(wiped).exists());

    let stop = Arc::new(AtomicBool::new(false));
    let (client, stopped) = (nodes.client(long_timeout()), Arc::clone(&stop));
    let writer = tokio::spawn(async move {
        let mut written = 0;
        while !stopped.load(Ordering::Relaxed) {
            let key = format!("during{written}");
            put(&client, &key, &key).await;
            written += 1;
        }
        written
    });
    rebuild(&mut nodes, wiped).await;
    stop.store(true, Ordering::Relaxed);
    let written = writer.await.unwrap();

    // The disk took one copy of every write with it. The rebuilt node has replaced these copies.
    nodes.kill(NodeId(0));
    let client = nodes.client(long_timeout());
    expect_all(&client, keys("before", 30).chain(keys("during", written))).await;
    nodes.put("after", "after").await;
}

#[tokio::test]
async fn a_damaged_node_says_what_to_do_and_changes_nothing() {
    let mut nodes = Nodes::start().await;
    for key in (0..30).map(|number| format!("k{number}")) {
        nodes.put(&key, &key).await;
    }
    // Later records follow the damaged one on the disk. Otherwise the damage would look like an unfinished
    // write.
    let client = nodes.client(long_timeout());
    for _ in 0..2 {
        let session = &mut Session::default();
        while client.put(session, "k0", "k0", AckLevel::All).await.is_err() {}
    }
    let damaged = NodeId(2);
    nodes.kill(damaged);
    let data = nodes.data(damaged);
    let segment = data.join("wal/wal-00000001.seg");
    let segment = fs::File::options().write(true).read(true).open(segment).unwrap();
    let mut byte = [0];
    segment.read_exact_at(&mut byte, DAMAGED_AT).unwrap();
    segment.write_all_at(&[byte[0] ^ 1], DAMAGED_AT).unwrap();

    let before = files(&data);
    let serve = nodes.command("serve", damaged);
    let output = Cli::new("").run(&serve, 7).await;
    output.notes(&format!(
        "\n  katakv rebuild --id 2 --data {} --cluster 0000000000000001 --config {}\n",
        data.display(),
        nodes.file().display()
    ));
    assert_eq!(files(&data), before);

    rebuild(&mut nodes, damaged).await;
    let old_data = data.with_file_name("n2.lost-1");
    assert!(
        old_data.join("wal/wal-00000001.seg").exists(),
        "the damaged data is kept"
    );
    nodes.kill(NodeId(1));
    let client = nodes.client(long_timeout());
    expect_all(&client, (0..30).map(|number| format!("k{number}"))).await;
}
