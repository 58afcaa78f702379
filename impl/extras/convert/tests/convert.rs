//! Converts the data directories that commit 03a69246 has written.

#![allow(clippy::unwrap_used)]

use katakv::client::{AckLevel, Session};
use katakv_core::Epoch;
use katakv_node::driver::{Driver, inspect};
use katakv_storage::wal::Wal;
use katakv_testkit::samples::{CLUSTER, Nodes, Samples, files};
use katakv_wire::wire::ClusterId;
use std::fs;
use std::io::{BufRead, BufReader};
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};

const ALL: &str = "node2 node0 node1 --into new --cluster 2";

fn command(samples: &Samples, arguments: &str) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_katakv-convert"));
    command.args(arguments.split(' ')).current_dir(samples.dir.path());
    command
}

/// Expects an exit code, and returns what it has said.
#[track_caller]
fn convert(samples: &Samples, arguments: &str, code: i32) -> String {
    let output = command(samples, arguments).output().unwrap();
    let said = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(code), "{arguments}: {said}");
    said
}

async fn serve_converted(samples: &Samples) -> Nodes {
    assert_eq!(
        fs::read_dir(samples.path("new")).unwrap().count(),
        3,
        "nothing else is left"
    );
    for node in ["new/node0", "new/node1", "new/node2"].map(|node| samples.path(node)) {
        Driver::check_directory(&node).unwrap();
        assert!(inspect(&node).unwrap().is_valid());
    }
    let nodes = Nodes::serve(&samples.path("new"), ClusterId(2), |_| {});
    nodes.assert_keys(&samples.expected["data"]).await;
    nodes
}

#[tokio::test]
async fn every_key_arrives_and_the_old_directories_stay_as_they_are_even_after_crashes() {
    let samples = Samples::of("03a69246");
    let old = || ["node0", "node1", "node2"].map(|node| files(&samples.path(node)));
    let before = old();
    for step in ["reading the store of n1", "p5: ", "writing and checking n0"] {
        let mut running = command(&samples, ALL).stderr(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(running.stderr.take().unwrap()).lines();
        assert!(lines.any(|line| line.unwrap().starts_with(step)), "{step}");
        running.kill().unwrap();
        if running.wait().unwrap().success() {
            // It was faster than this test.
            fs::remove_dir_all(samples.path("new")).unwrap();
        }
    }
    convert(&samples, ALL, 0);
    assert!(old() == before && !samples.path("new.converting").exists());
    let mode = samples.path("new").metadata().unwrap().permissions().mode();
    assert_eq!(mode & 0o077, 0, "others cannot read it");
    assert!(convert(&samples, ALL, 1).contains("exists already"));
    let nodes = serve_converted(&samples).await;
    nodes.assert_quarantine(&samples).await;
    let (client, mut session) = (nodes.client(), Session::default());
    let written = client.put(&mut session, "first", "later", AckLevel::Quorum).await;
    assert!(
        written.unwrap().at.epoch >= Epoch(1000),
        "its version is newer than any old one"
    );
}

/// The logs of these two have lost their first segments, and have entries that their stores lack.
#[tokio::test]
async fn two_of_three_nodes_are_enough() {
    let samples = Samples::of("03a69246");
    convert(&samples, "node0 node1 --into new --cluster 2", 0);
    serve_converted(&samples).await;
}

#[test]
fn what_could_lose_data_is_refused() {
    let (samples, later) = (Samples::of("03a69246"), Samples::of("8eb902ca"));
    let prepare = r#"
        cp -r node0 copy; mkdir mixed; cp -r node0/wal node1/store mixed
        echo 'cluster = "2"
        nodes = ["a:1", "b:1", "c:1", "d:1"]
        placement = [[0,1,2], [0,1,2], [0,1,2], [0,1,2], [0,1,2], [0,1,2], [0,1,2], [0,1,2], [0,1,2], [0,1,3]]' > four.toml"#;
    let prepared = Command::new("sh")
        .args(["-ec", prepare])
        .current_dir(samples.dir.path())
        .status();
    assert!(prepared.unwrap().success());
    for (arguments, why) in [
        ("node0 copy --into new --cluster 2", "Name each node once"),
        (
            "mixed node1 --into new --cluster 2",
            "belongs to another node than its log",
        ),
        (
            "node0 node1 --into new --cluster 2 --config four.toml",
            "another placement",
        ),
        ("node0 --into new --cluster 2", "1 of the 3 voters"),
        ("node0 node0/../node0 --into new --cluster 2", "is in use"),
        ("node0 backup --into new --cluster 2", "not the data directory"),
        ("node0 node1 --into node1/new --cluster 2", "must stay as it is"),
        (
            &format!("node0 node1 --into new --cluster {CLUSTER}"),
            "Choose a new --cluster",
        ),
        (
            &format!("{} --into new --cluster 2", later.path("node0").display()),
            "needs no conversion",
        ),
    ] {
        let said = convert(&samples, arguments, 1);
        assert!(
            said.contains(why) && !samples.path("new").exists(),
            "{arguments}: {said}"
        );
    }
    let _running = Wal::lock(&samples.path("node1/wal")).unwrap();
    assert!(convert(&samples, ALL, 1).contains("is in use"));
}
