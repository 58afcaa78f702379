//! A node keeps its data directory locked until its last write has ended, however the node itself ends.

use super::{Cluster, RunningNode, client_options, found_as_first_release, guarded, isolate, upgrade};
use katakv_client::client::Client;
use katakv_storage::disk::disk;
use katakv_storage::wal::{Wal, WalError};
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;
use tokio::time::sleep;

const POLL: Duration = Duration::from_millis(10);

/// A named pipe in the place of a file. A thread that opens it for writing blocks until the gate is dropped.
struct Gate(PathBuf);

impl Gate {
    fn at(path: PathBuf) -> Gate {
        assert!(Command::new("mkfifo").arg(&path).status().unwrap().success());
        Gate(path)
    }
}

impl Drop for Gate {
    fn drop(&mut self) {
        let _reader = File::options().read(true).write(true).open(&self.0).unwrap();
        std::fs::remove_file(&self.0).unwrap();
    }
}

/// Starts a cluster, and returns when n0 is in the middle of writing its file `version`.
async fn with_blocked_write() -> (Cluster, PathBuf, Gate) {
    let cluster = Cluster::start_with(|config| {
        found_as_first_release(config);
        isolate(config);
        // A stopping node renews `origin`. That write would queue behind the gate, and delay a wrong node, too.
        std::fs::remove_file(config.data.join("origin")).unwrap();
    })
    .await;
    cluster.client(0).await.status().await;
    let data = cluster.data_dir.path().join("0");
    let gate = Gate::at(data.join("version.unfinished"));
    let client = Client::with_nodes(cluster.addrs, client_options());
    // The write fences the log with this segment first.
    let fence = data.join("wal/wal-00000000.seg");
    tokio::select! {
        finished = upgrade::finish(&client, None) => panic!("the gate did not block: {finished:?}"),
        () = until(|| fence.exists()) => {}
    }
    (cluster, data, gate)
}

async fn until(holds: impl Fn() -> bool) {
    guarded(async {
        while !holds() {
            sleep(POLL).await;
        }
    })
    .await;
}

fn is_locked(data: &Path) -> bool {
    matches!(Wal::lock(&data.join("wal")), Err(WalError::InUse { .. }))
}

/// Waits until the node has closed its store, and checks that its directory is still locked.
async fn assert_stays_locked(data: &Path) {
    let store = data.join("store");
    until(|| disk().lock(&store).unwrap().is_some()).await;
    // A correct node passes with any delay. The delay gives a wrong node time to close its log.
    sleep(10 * POLL).await;
    assert!(
        is_locked(data),
        "another process could open the directory during the write"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_is_stopped_returns_only_after_its_last_write() {
    let (mut cluster, data, gate) = with_blocked_write().await;
    let RunningNode { stop, ended } = cluster.nodes[0].take().unwrap();
    stop.send(()).unwrap();
    assert_stays_locked(&data).await;
    assert!(!ended.is_finished());
    drop(gate);
    guarded(ended).await.unwrap().unwrap();
    assert!(!is_locked(&data));
    cluster.stop_all().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_whose_future_is_dropped_keeps_the_lock_until_its_last_write() {
    let (mut cluster, data, gate) = with_blocked_write().await;
    let node = cluster.nodes[0].take().unwrap();
    node.ended.abort();
    assert_stays_locked(&data).await;
    drop(gate);
    until(|| !is_locked(&data)).await;
    cluster.stop_all().await;
}
