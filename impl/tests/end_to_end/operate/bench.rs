//! `bench` on a running cluster.

use crate::dev::free_ports;
use katakv_testkit::cli::Cli;
use katakv_testkit::nodes::Nodes;
use serde_json::Value;

#[tokio::test]
async fn a_benchmark_measures_each_load_that_it_was_asked_for() {
    let nodes = Nodes::start().await;
    let loads = "--clients 2,3 --value-bytes 100,200 --keys 10,20 --reads 50 --warm-up 0 --seconds 1";
    let output = nodes.cli().run(&format!("bench {loads} --json"), 0).await;
    let reports: Vec<Value> = serde_json::from_str(&output.stdout).unwrap();
    let measured = |report: &Value| {
        let [clients, bytes, keys] =
            ["clients", "value_bytes", "keys"].map(|name| report[name].as_u64().unwrap());
        (clients, bytes, keys)
    };
    let expected = [(2, 100, 10), (3, 100, 10), (2, 100, 20), (2, 200, 10)];
    assert_eq!(reports.iter().map(measured).collect::<Vec<_>>(), expected);
    for report in reports {
        let [puts, gets] = ["puts", "gets"].map(|what| report[what]["count"].as_u64().unwrap());
        assert!(puts > 0 && gets > 0 && report["failed"] == 0, "{report}");
    }
}

#[tokio::test]
async fn a_benchmark_of_reads_writes_every_key_first() {
    let nodes = Nodes::start().await;
    let bench = "bench --clients 2 --keys 70 --value-bytes 1 --reads 100 --warm-up 0 --seconds 1";
    nodes.cli().run(bench, 0).await;
    for (key, code) in [(0, 0), (63, 0), (69, 0), (70, 3)] {
        nodes
            .cli()
            .run(&format!("get bench/{key:012} --linearizable"), code)
            .await;
    }
}

#[tokio::test]
async fn each_kind_of_write_has_its_effect_and_its_name_in_the_report() {
    let nodes = Nodes::start().await;
    let (cli, key) = (nodes.cli(), format!("bench/{:012}", 0));
    let bench = "bench --clients 1 --keys 1 --warm-up 0 --seconds 1";
    for (options, name, probe, code) in [
        (
            "--write transaction",
            "transaction",
            format!("get {{{key}}} --json"),
            0,
        ),
        ("--write delete", "delete", format!("get {key} --json"), 3),
        (
            "--write ttl --reads 50 --read scan",
            "ttl, scan",
            format!("get {key} --json"),
            0,
        ),
    ] {
        let report = cli.run(&format!("{bench} {options}"), 0).await.stdout;
        assert!(report.contains(&format!("level quorum, {name} ")), "{report}");
        cli.run(&probe, code).await;
    }
    cli.run(&format!("{bench} --read scan"), 2).await;
}

/// Nodes that are started for the run: on ports of their own, and with data that goes with them.
#[tokio::test]
async fn a_benchmark_starts_as_many_nodes_as_it_was_asked_for_and_restarts_them() {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("bench");
    let port = free_ports(7);
    let local = Cli::new(&format!("--local --json --port {port} --data {}", data.display()));
    let output = local
        .run("bench --nodes 3,4 --clients 2 --warm-up 0 --seconds 1", 0)
        .await;
    let reports: Vec<Value> = serde_json::from_str(&output.stdout).unwrap();
    let nodes: Vec<_> = reports.iter().map(|report| report["nodes"].as_u64()).collect();
    assert_eq!(nodes, [Some(3), Some(4)]);
    assert!(reports.iter().all(|report| report["failed"] == 0), "{reports:?}");

    let output = local.run("bench --restart 2,1", 0).await;
    let restarts: Vec<Value> = serde_json::from_str(&output.stdout).unwrap();
    let written: Vec<_> = restarts
        .iter()
        .map(|restart| restart["written_mib"].as_u64())
        .collect();
    assert_eq!(written, [Some(1), Some(2)]);

    let output = local.run("bench --pairs 3000", 0).await;
    let measured: Value = serde_json::from_str(&output.stdout).unwrap();
    for figure in ["memory_mib", "rebuild_mb_per_second"] {
        assert!(measured[figure].as_f64() > Some(0.0), "{measured}");
    }
    assert!(!data.exists());
}

/// Otherwise it would wait for ever for a leader.
#[tokio::test]
async fn a_benchmark_whose_nodes_do_not_start_says_why() {
    let dir = tempfile::tempdir().unwrap();
    let (port, data) = (free_ports(6), dir.path().join("bench"));
    let local = Cli::new(&format!("--local --port {port} --data {}", data.display()));
    let output = local.run("bench --record /dev/null/events", 1).await;
    assert!(
        output.stderr.contains("has ended") && output.stderr.contains("cannot record"),
        "{}",
        output.stderr
    );
}
