//! `katakv dev`, as a new user runs it.

use crate::support::collector::Collector;
use crate::{TEST_TIMEOUT, long_timeout};
use katakv::client::{AckLevel, Client, Session};
use katakv_testkit::cli::{Cli, katakv, words};
use katakv_testkit::nodes::signal;
use opentelemetry::Context;
use opentelemetry::context::FutureExt;
use opentelemetry::trace::{SpanContext, SpanId, TraceContextExt, TraceFlags, TraceId, TraceState};
use std::io::{BufRead, BufReader};
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::Path;
use std::process::{Child, Stdio};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

pub use katakv_testkit::nodes::free_ports;

/// A running `katakv dev`. It is killed when this is dropped, and its children end with it.
struct Dev {
    process: Child,
    port: u16,
    /// Of the nodes and the router, as printed.
    pids: Vec<u32>,
    /// The commands that it suggests.
    examples: Vec<String>,
    /// What it says after these, until it ends.
    notes: Option<JoinHandle<String>>,
}

impl Dev {
    /// Starts a cluster and waits until it is ready.
    async fn start(data: &Path) -> Dev {
        Dev::start_with("", data).await
    }

    async fn start_with(options: &str, data: &Path) -> Dev {
        Dev::start_in(&[], options, data).await
    }

    /// Starts it with these variables in its environment.
    async fn start_in(variables: &[(&str, String)], options: &str, data: &Path) -> Dev {
        let port = free_ports(6);
        let command = format!("dev {options} --port {port} --data {}", data.display());
        let mut command = katakv(&words(&command));
        command.envs(variables.iter().cloned()).stderr(Stdio::piped());
        let start = move || {
            let mut process = command.spawn().unwrap();
            let mut lines = BufReader::new(process.stderr.take().unwrap()).lines();
            let before_ready = lines
                .by_ref()
                .map(Result::unwrap)
                .take_while(|line| !line.starts_with("ready"));
            let pid = |line: String| line.split_once(" pid ")?.1.parse().ok();
            let pids: Vec<u32> = before_ready.filter_map(pid).collect();
            assert_eq!(pids.len(), 4);
            let is_command = |line: &String| line.starts_with("  katakv ");
            let examples = lines
                .by_ref()
                .map(Result::unwrap)
                .take_while(is_command)
                .collect();
            // Keeps reading, or the process would block.
            let notes = std::thread::spawn(move || lines.map_while(Result::ok).collect());
            Dev {
                process,
                port,
                pids,
                examples,
                notes: Some(notes),
            }
        };
        tokio::task::spawn_blocking(start).await.unwrap()
    }

    fn address(&self, offset: u16) -> SocketAddr {
        (Ipv4Addr::LOCALHOST, self.port + offset).into()
    }

    /// Waits until nobody listens at any of its ports.
    fn wait_until_children_end(&self) {
        let since = Instant::now();
        while (0..6).any(|offset| TcpListener::bind(self.address(offset)).is_err()) {
            assert!(since.elapsed() < TEST_TIMEOUT, "a child outlives its parent");
            std::thread::sleep(Duration::from_millis(20));
        }
    }
}

impl Drop for Dev {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// A collector gets the spans of a write from each process that it has passed.
#[tokio::test]
async fn the_way_of_a_write_is_reported() {
    let collector = Collector::start().await;
    let variables = [
        (
            "OTEL_EXPORTER_OTLP_ENDPOINT",
            format!("http://{}", collector.address),
        ),
        ("OTEL_BSP_SCHEDULE_DELAY", "100".to_owned()),
    ];
    let data = tempfile::tempdir().unwrap();
    let dev = Dev::start_in(&variables, "", data.path()).await;
    let put = words(&format!("put k v --timeout-ms 60000 --router {}", dev.address(0)));
    let way = [
        ("request", 1),
        ("request router", 1),
        ("request router request", 1),
        ("request router request node", 1),
        ("request router request node log", 3),
    ];
    let put = async || {
        let mut put = katakv(&put);
        put.envs(variables.clone());
        let written = tokio::task::spawn_blocking(move || put.output()).await.unwrap();
        assert!(written.unwrap().status.success());
    };
    collector.repeat_until_reported(&way, put).await;

    // An application sees the same below a span of its own, which this collector does not get.
    let (trace, span, state) = (TraceId::from(1), SpanId::from(2), TraceState::default());
    let own = SpanContext::new(trace, span, TraceFlags::SAMPLED, true, state);
    let client = Client::with_router(dev.address(0).into(), long_timeout());
    let put = async || {
        let mut session = Session::default();
        let put = client.put(&mut session, "k", "v", AckLevel::Quorum);
        let context = Context::new().with_remote_span_context(own.clone());
        put.with_context(context).await.unwrap();
    };
    let way = [("router", 1), ("router request node log", 3)];
    collector.repeat_until_reported(&way, put).await;
}

#[tokio::test]
async fn a_session_reads_its_write_at_each_replica_and_after_a_kill() {
    let data = tempfile::tempdir().unwrap();
    let dev = Dev::start(data.path()).await;
    let session = format!(
        "--timeout-ms 60000 --session {}",
        data.path().join("session").display()
    );
    let routed = Cli::new(&format!("{session} --router {}", dev.address(0)));
    let direct = Cli::with_nodes([1, 2, 3].map(|node| dev.address(node))).with(&session);
    routed.write("put k one").await;
    for replica in 0..3 {
        let got = direct.run(&format!("get k --prefer {replica}"), 0).await;
        assert_eq!(got.stdout, "one\n", "at n{replica}: {}", got.stderr);
    }

    // Two of three nodes go on, even if the leader is gone.
    signal("-9", dev.pids[0]);
    routed.write("put k two").await;
    assert_eq!(routed.run("get k", 0).await.stdout, "two\n");
    let status = Cli::new(&format!("--router {}", dev.address(0)))
        .run("status", 0)
        .await;
    status.prints("n0 DOWN");
    routed.write("delete k").await;
    routed.run("get k", 3).await;
}

#[tokio::test]
async fn children_end_with_dev_and_the_next_dev_goes_on_with_the_data() {
    let data = tempfile::tempdir().unwrap();
    let session = format!(
        "--timeout-ms 60000 --session {}",
        data.path().join("session").display()
    );
    let cli = |dev: &Dev| Cli::new(&format!("{session} --router {}", dev.address(0)));
    let mut first = Dev::start(data.path()).await;
    cli(&first).write("put k one").await;
    let second = Cli::new("")
        .run(&format!("dev --port {} --data /nonexistent", first.port), 1)
        .await;
    second.notes("--port");
    let port = free_ports(6);
    let same_data = format!("dev --port {port} --data {}", data.path().display());
    Cli::new("")
        .run(&same_data, 1)
        .await
        .notes("another `katakv dev` uses");
    signal("-TERM", first.process.id());
    assert!(first.process.wait().unwrap().success());
    first.wait_until_children_end();
    let more_nodes = Cli::new("").run(&format!("{same_data} --nodes 5"), 2).await;
    more_nodes.notes("has a cluster of 3 nodes");

    // Under the same session: the cluster keeps its id.
    let mut next = Dev::start(data.path()).await;
    assert_eq!(cli(&next).run("get k", 0).await.stdout, "one\n");
    next.process.kill().unwrap();
    next.process.wait().unwrap();
    next.wait_until_children_end();
}

#[tokio::test]
async fn a_cluster_that_is_deleted_and_made_again_issues_no_version_twice() {
    let mut epochs = Vec::new();
    for _ in 0..2 {
        // Nothing is left of the cluster before, as in a new container.
        let data = tempfile::tempdir().unwrap();
        let mut dev = Dev::start(data.path()).await;
        let client = Client::with_router(dev.address(0).into(), long_timeout());
        let mut session = Session::default();
        let written = client.put(&mut session, "k", "v", AckLevel::Quorum).await;
        epochs.push(written.unwrap().at.epoch.0);
        signal("-TERM", dev.process.id());
        assert!(dev.process.wait().unwrap().success());
    }
    assert!(
        epochs.iter().all(|epoch| *epoch > 1000) && epochs[0] != epochs[1],
        "{epochs:?}"
    );
}

#[tokio::test]
async fn what_was_started_again_by_hand_is_named_at_the_end() {
    let data = tempfile::tempdir().unwrap();
    let mut dev = Dev::start(data.path()).await;
    let since = Instant::now();
    // Each stands for a new process: of the first node, and of the router.
    let _started_again = [(0, 1), (3, 0)].map(|(process, offset)| {
        signal("-9", dev.pids[process]);
        loop {
            match TcpListener::bind(dev.address(offset)) {
                Ok(listener) => break listener,
                Err(error) => assert!(since.elapsed() < TEST_TIMEOUT, "{error}"),
            }
            std::thread::sleep(Duration::from_millis(20));
        }
    });
    signal("-TERM", dev.process.id());
    assert!(dev.process.wait().unwrap().success());
    let notes = dev.notes.take().unwrap().join().unwrap();
    for (name, offset) in [("node0", 1), ("router", 0)] {
        let still_runs = format!("{name} still runs at {}", dev.address(offset));
        assert!(notes.contains(&still_runs), "{notes}");
    }
    assert_eq!(notes.matches("still runs").count(), 2, "{notes}");
}

#[tokio::test]
async fn with_tls_the_printed_commands_work_as_they_are() {
    let data = tempfile::tempdir().unwrap();
    let dev = Dev::start_with("--tls", data.path()).await;
    assert_eq!(dev.examples.len(), 3);
    let session = data.path().join("session").display().to_string();
    for example in &dev.examples {
        let command = example.replace("s.txt", &session);
        Cli::new("")
            .write(command.trim_start().trim_start_matches("katakv "))
            .await;
    }
}

/// It has forgotten its votes, so it must be rebuilt.
#[tokio::test]
async fn a_node_that_has_lost_its_disk_is_not_taken_for_a_new_one() {
    let data = tempfile::tempdir().unwrap();
    let mut first = Dev::start(data.path()).await;
    signal("-TERM", first.process.id());
    assert!(first.process.wait().unwrap().success());
    first.wait_until_children_end();
    let lost = data.path().join("node1");
    std::fs::remove_dir_all(&lost).unwrap();
    let _next = Dev::start(data.path()).await;
    assert!(!lost.exists());
}
