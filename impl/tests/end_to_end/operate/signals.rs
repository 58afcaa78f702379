//! What a server does about signals, its environment, and a disk that was lost.

use crate::support::cluster::{key_in, settled, until};
use crate::unused_address;
use katakv_core::{Membership, NodeId};
use katakv_server::child::Child;
use katakv_testkit::cli::{Cli, katakv, words};
use katakv_testkit::nodes::{Nodes, signal};
use katakv_testkit::redis_client::RedisClient;
use katakv_wire::wire::PartitionStatus;
use std::fs;
use std::process::Command;

#[tokio::test]
async fn a_server_goes_on_after_the_signals_of_log_rotation_and_stops_in_good_order_after_others() {
    for stop in ["-TERM", "-INT", "-QUIT"] {
        let (log, redis) = (tempfile::NamedTempFile::new().unwrap(), unused_address());
        let others =
            ["listen", "node", "node", "node"].map(|option| format!(" --{option} {}", unused_address()));
        let command = format!("router --exit-with-parent --redis {redis}{}", others.concat());
        let mut router = Child::start(katakv(&words(&command)), log.path()).unwrap();
        let mut client = RedisClient::connect(redis).await;
        for (before, ignored) in ["-HUP", "-USR1", "-USR2", "-XFSZ"].into_iter().enumerate() {
            assert_eq!(client.ask("PING").await, "PONG");
            signal(ignored, router.pid());
            until("it has said so", async || {
                assert_eq!(router.ended(), None, "{ignored}");
                fs::read_to_string(&log)
                    .unwrap()
                    .matches("ignoring a signal")
                    .count()
                    > before
            })
            .await;
        }
        drop(client);
        signal(stop, router.pid());
        until("it has ended", async || router.ended().is_some()).await;
        assert!(router.ended().unwrap().success(), "{stop}");
    }
}

#[test]
fn a_collector_that_cannot_be_used_is_reported_unless_spans_are_off() {
    let nobody = unused_address();
    for (disabled, is_reported) in [("", true), ("TRUE", false)] {
        let mut get = katakv(&words(&format!("get k --router {nobody} --timeout-ms 1")));
        get.env("OTEL_EXPORTER_OTLP_ENDPOINT", format!("http://{nobody}"));
        get.env("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", format!("https://{nobody}"));
        let said =
            String::from_utf8(get.env("OTEL_SDK_DISABLED", disabled).output().unwrap().stderr).unwrap();
        assert_eq!(said.contains("no spans are reported"), is_reported, "{said}");
    }
}

#[tokio::test]
async fn init_on_a_lost_disk_makes_a_node_that_is_rebuilt() {
    let (mut nodes, lost) = (settled().await, NodeId(1));
    nodes.cli().write("put k kept --level all").await;
    nodes.kill(lost);
    fs::remove_dir_all(nodes.data(lost)).unwrap();
    Cli::new("").run(&nodes.command("init", lost), 0).await;
    nodes.restart(lost);
    nodes.wait_for_voter(lost).await;
    let is_rebuilt = |of: &PartitionStatus| matches!(of.membership, Membership::Rebuilt { .. });
    nodes
        .wait_for(lost, |all| {
            assert!(all.iter().all(is_rebuilt), "{all:?}");
            true
        })
        .await;
}

/// Restarts `node` as a process that the test controls. Returns the process and the file with its output.
async fn restart_as_child(nodes: &mut Nodes, node: NodeId) -> (Child, tempfile::NamedTempFile) {
    nodes.kill(node);
    let log = tempfile::NamedTempFile::new().unwrap();
    let serve = nodes.command("serve --exit-with-parent", node);
    let process = Child::start(katakv(&words(&serve)), log.path()).unwrap();
    nodes.wait_for_voter(node).await;
    (process, log)
}

#[tokio::test]
async fn a_node_that_has_failed_exits_with_the_cause_although_a_write_hangs() {
    let (mut nodes, node) = (settled().await, NodeId(0));
    let (mut process, log) = restart_as_child(&mut nodes, node).await;

    // Opening a named pipe blocks while it has no reader.
    let pipe = nodes.data(node).join("layout.unfinished");
    assert!(Command::new("mkfifo").arg(pipe).status().unwrap().success());
    nodes
        .cli()
        .run(&format!("node add {}", unused_address()), 0)
        .await;
    // The whole log goes, because a write in progress could put a single file back.
    fs::rename(nodes.data(node).join("wal"), nodes.data(node).join("moved")).unwrap();
    until("the node has exited", async || process.ended().is_some()).await;
    let said = fs::read_to_string(&log).unwrap();
    assert_eq!(process.ended().unwrap().code(), Some(7), "{said}");
    assert!(said.contains("wal/newest is missing"), "{said}");
}

#[tokio::test]
async fn a_node_that_could_not_save_the_layout_saves_it_at_its_next_start() {
    let (mut nodes, node) = (settled().await, NodeId(0));
    let (mut process, _log) = restart_as_child(&mut nodes, node).await;
    let [file, in_the_way] = ["layout", "layout.unfinished"].map(|name| nodes.data(node).join(name));
    fs::create_dir(&in_the_way).unwrap();
    let add = format!("node add {}", unused_address());
    nodes.cli().run(&add, 0).await;

    // The node applies the change, which is in the log of p0, and flushes its store when it stops. So it
    // recovers the new layout from its own disk, and no peer has news for it.
    let later = nodes.put(&key_in(0), "later").await.at;
    nodes
        .wait_for(node, |all| all[0].applied.index >= later.index)
        .await;
    signal("-TERM", process.pid());
    until("the node has exited", async || process.ended().is_some()).await;
    assert!(!file.exists());

    fs::remove_dir(&in_the_way).unwrap();
    nodes.restart(node);
    until("the layout is saved", async || file.exists()).await;
}
