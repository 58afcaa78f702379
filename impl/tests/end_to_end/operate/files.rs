//! Damaged files of a node, and the files of a backup that does not end.

use crate::support::cluster::until;
use katakv::placement::Layout;
use katakv_core::NodeId;
use katakv_node::driver::{Driver, layout_file};
use katakv_testkit::cli::{Cli, katakv, words};
use katakv_testkit::nodes::{Nodes, signal};
use std::fs;
use std::process::Stdio;
use tokio::net::TcpListener;

#[tokio::test]
async fn a_flipped_bit_in_any_byte_of_a_small_file_is_refused() {
    let mut nodes = Nodes::start().await;
    nodes.put("k", "v").await;
    let node = NodeId(2);
    let data = nodes.data(node);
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
async fn a_directory_that_has_lost_a_file_or_was_set_aside_is_refused_by_every_command() {
    let mut nodes = Nodes::start().await;
    nodes.cli().write("put k v --level all").await;
    let node = NodeId(2);
    let (data, cli) = (nodes.data(node), Cli::new(""));
    nodes.kill(node);
    let (serve, check) = (
        nodes.command("serve", node),
        format!("check-data {}", data.display()),
    );
    for name in [
        "founding",
        "version",
        "origin",
        "wal/wal-00000001.seg",
        "wal/newest",
        "store/current",
    ] {
        let (file, aside) = (data.join(name), data.with_file_name("aside"));
        fs::rename(&file, &aside).unwrap();
        for command in [&serve, &check] {
            let refused = cli.run(command, 7).await;
            refused.notes(name);
            refused.notes("katakv rebuild");
        }
        if name.contains('/') {
            let recover = format!("recover {0} --to {0}.backup", data.display());
            cli.run(&recover, 7).await.notes(name);
        }
        cli.run(&nodes.command("init", node), 1).await.notes("not empty");
        fs::rename(aside, file).unwrap();
    }

    cli.run(&nodes.command("rebuild", node), 0).await;
    fs::remove_dir_all(&data).unwrap();
    fs::rename(data.with_file_name("n2.lost-1"), &data).unwrap();
    cli.run(&serve, 7).await.notes("set it aside");
    cli.run(&check, 0).await.notes("--moved");
    nodes.restart_with(node, "--moved");
    nodes.wait_for_voter(node).await;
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
