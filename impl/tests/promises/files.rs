//! Damaged files of a node, and the files of a backup that does not end.

use crate::until;
use katakv::node::driver::{Driver, layout_file};
use katakv::placement::Layout;
use katakv_core::NodeId;
use katakv_test_support::cli::{Cli, katakv, words};
use katakv_test_support::nodes::{Nodes, signal};
use std::fs;
use std::process::Stdio;
use tokio::net::TcpListener;

#[tokio::test]
async fn a_flipped_bit_in_any_byte_of_a_small_file_is_refused() {
    let mut nodes = Nodes::start().await;
    nodes.put("k", "v").await;
    let node = NodeId(2);
    let data = nodes.data(node);
    until("the node has its version", async || data.join("version").exists()).await;
    nodes.kill(node);
    let placed = nodes.placed();
    layout_file::write(&data, placed.placement, Layout::of(&placed)).unwrap();
    for file in ["founding", "layout", "origin", "version"].map(|name| data.join(name)) {
        let (whole, damage) = (
            fs::read(&file).unwrap(),
            format!("{} is missing or damaged", file.display()),
        );
        for place in 0..whole.len() {
            let mut damaged = whole.clone();
            damaged[place] ^= 1 << (place % 8);
            fs::write(&file, damaged).unwrap();
            let refused = Driver::check_directory(&data).unwrap_err().to_string();
            assert!(refused.starts_with(&damage), "{place}: {refused}");
        }
        for command in [
            nodes.command("serve", node),
            format!("check-data {}", data.display()),
        ] {
            Cli::new("").run(&command, 7).await.notes(&damage);
        }
        fs::write(&file, whole).unwrap();
    }
    Driver::check_directory(&data).unwrap();
}

#[tokio::test]
async fn a_backup_that_is_stopped_by_a_signal_leaves_its_directory_empty() {
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let nodes = format!(" --node {}", silent.local_addr().unwrap()).repeat(3);
    let dir = tempfile::tempdir().unwrap();
    let is_empty = || fs::read_dir(dir.path()).unwrap().next().is_none();
    for name in ["-TERM", "-INT"] {
        let command = words(&format!("backup {}{nodes}", dir.path().display()));
        let mut backup = katakv(&command).stderr(Stdio::null()).spawn().unwrap();
        until("the backup has begun", async || !is_empty()).await;
        signal(name, backup.id());
        assert_eq!(backup.wait().unwrap().code(), Some(1), "{name}");
        assert!(is_empty(), "{name}");
    }
}
