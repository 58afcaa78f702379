//! Scripts and programs from before 0.1.0.

#![allow(deprecated, reason = "the former names are the subject")]

use super::run_in;
use super::samples::{CLUSTER, Nodes};
use katakv::client::{
    Client, Cluster, Got, GotAny, Options, Prefer, ReadError, Scanned, Told, TransactError, WriteError,
    Written, put_for,
};
use katakv::session::{OtherCluster, Session};
use katakv_core::{AckLevel, Fate, NodeId, Partition, Reply, Transaction};
use std::assert_matches;
use std::time::Duration;

const HOUR: Duration = Duration::from_secs(3600);

fn options() -> Options {
    Options {
        deadline: Duration::from_secs(60),
        prefer: Prefer::Node(NodeId(1)),
        ..Options::default()
    }
}

#[tokio::test]
async fn a_program_on_the_former_client_runs() -> Result<(), Box<dyn std::error::Error>> {
    let dir = tempfile::tempdir()?;
    let nodes = Nodes::serve(dir.path(), CLUSTER, |_| {});
    let (client, mut session) = (Client::nodes(nodes.addresses, options()), Session::default());
    let partition = Partition::of_key(b"k");
    let written: Result<Written, WriteError> =
        client.put_for(&mut session, "k", "v", HOUR, AckLevel::All).await;
    let at = written?.at;
    let got: Result<Got, ReadError> = client.get(&mut session, "k").await;
    assert_matches!(got?, Got { version, expires_ms: Some(_), .. } if version == Some(at));
    let any: GotAny = client.get_any("k").await?;
    assert!(any.value.is_none_or(|value| value == "v".into()));
    let told: Told = client.fate(partition, at).await?;
    assert_eq!(told.fate, Fate::Committed);
    let scanned: Scanned = client.scan(&mut session, "k", None, 10).await?;
    assert!(scanned.items.len() <= 1);
    let conflict = client
        .compare_and_set(&mut session, "k", None, "w", AckLevel::Quorum)
        .await;
    assert_matches!(conflict, Err(TransactError::Conflict { version, .. }) if version == Some(at));
    let (conditions, ops) = (Vec::new(), vec![put_for("k".into(), "w".into(), HOUR)]);
    let at = client
        .transact(&mut session, Transaction { conditions, ops }, AckLevel::All)
        .await?
        .at;
    assert!(client.transfer(partition, NodeId(2)).await? >= at.epoch);

    let cluster = Cluster::new(nodes.addresses, options().into());
    for answer in [
        cluster.read("k".into(), at, HOUR).await?,
        cluster.linearizable_read("k".into()).await?,
    ] {
        assert_matches!(answer.reply, Reply::Value { version, .. } if version == Some(at));
    }
    assert_matches!(
        cluster.fate(partition, at).await?.reply,
        Reply::Fate {
            fate: Fate::Committed,
            ..
        }
    );
    assert_matches!(
        cluster.await_level(partition, at, AckLevel::Quorum).await?.reply,
        Reply::Written { .. }
    );
    assert!(cluster.register(Partition(99)).await.is_err());
    let other = katakv::wire::ClusterId(1);
    assert_eq!(session.join(other), Err(OtherCluster { own: CLUSTER, other }));
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_script_with_former_commands_and_flags_runs_and_learns_the_new_names() {
    let dir = tempfile::tempdir().unwrap();
    let nodes = Nodes::serve(dir.path(), CLUSTER, |_| {});
    let [n0, n1, n2] = nodes.addresses;
    let katakv = |command: &str, hint: &str| {
        let arguments = format!("{command} --deadline-ms=60000 --node {n0} --node {n1} --node {n2}");
        let (printed, said) = run_in(dir.path(), "katakv", &arguments, 0);
        assert!(
            said.contains(hint) && said.contains("`--timeout-ms`"),
            "{command}: {said}"
        );
        printed
    };
    std::fs::write(dir.path().join("batch"), "put-for 1h k v\n").unwrap();
    assert!(katakv("batch batch --ack all", "`put-with-ttl`").contains('3'));
    let at = nodes
        .client()
        .get_linearizable(&mut Session::default(), "k")
        .await
        .unwrap()
        .version
        .unwrap();
    katakv(&format!("await {at} --key k --level quorum"), "`await-level`");
    assert!(katakv("transfer p3 --to 1", "`transfer-leadership`").starts_with("n1 leads p3"));
    katakv("put k v --ack all", "`--level`");
    assert!(katakv("get k --any --json", "`--stale`").contains("\"lag\""));
    let status: serde_json::Value = serde_json::from_str(&katakv("status --json", "")).unwrap();
    assert!(
        status["partitions"][3]["replicas"][0]["counts"].is_boolean(),
        "{status}"
    );
    let (_, said) = run_in(dir.path(), "katakv", "refill --id 0 --data other", 0);
    assert!(
        said.contains("`rebuild`") && dir.path().join("other/wal").exists(),
        "{said}"
    );

    for command in [
        "--help",
        "get --help",
        "put --help",
        "serve --help",
        "config",
        "completions bash",
    ] {
        let (shown, _) = run_in(dir.path(), "katakv", command, 0);
        for former in [
            "refill",
            "--ack",
            "--any",
            "deadline-ms",
            "deadline_ms",
            "owners",
            "lives_max",
        ] {
            assert!(!shown.contains(former), "{command} shows {former}");
        }
    }
}
