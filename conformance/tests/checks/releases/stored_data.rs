//! Each kind of file that a release has written. `impl/extras/convert` has the data directories from before 0.1.0.

use super::samples::{CLUSTER, Nodes, Samples};
use super::{RELEASES, run_in};
use katakv::client::{AckLevel, ClusterId, Error, Partition, Session};
use katakv::security::Credentials;
use katakv::session;
use katakv_core::{NodeId, Store};
use katakv_node::driver::{Driver, inspect};
use katakv_replay::traces;
use katakv_server::config::ConfigFile;
use katakv_storage::store::Stores;
use katakv_storage::wal::Wal;
use katakv_validate::validate;
use std::assert_matches;
use std::fs;

/// The releases whose formats today's nodes open as they are.
fn since_0_1_0() -> impl Iterator<Item = Samples> {
    RELEASES[1..].iter().map(|release| Samples::of(release))
}

/// The releases in which partitions move.
fn since_0_2_0() -> impl Iterator<Item = Samples> {
    since_0_1_0().skip(1)
}

#[tokio::test]
async fn a_cluster_whose_partitions_have_moved_serves_every_key_and_its_event_logs_are_valid() {
    for samples in since_0_2_0() {
        let (expected, report) = (
            &samples.expected["moved"],
            validate(&samples.path("moved/events")).unwrap(),
        );
        assert_eq!(
            (Some(report.events as u64), report.skipped),
            (expected["events"].as_u64(), 0)
        );
        let nodes = Nodes::serve_where_they_were(&samples.path("moved"), 4);
        nodes.assert_keys(&expected["data"]).await;
    }
}

#[test]
fn scope_files_open_and_so_do_traces_with_restarts_and_moves() {
    for samples in since_0_2_0() {
        let files = super::samples::files(&samples.path("scopes"));
        assert!(files.len() > 80);
        for file in files.keys() {
            // In every release, only a scope that extends `sandbox` may have that many writes.
            if file.ends_with("sandbox.toml") {
                let text = std::fs::read_to_string(file).unwrap();
                std::fs::write(file, format!("extends = \"sandbox\"\n{text}")).unwrap();
            }
            let scope = katakv_model_actors::scopes::chosen(file.to_str().unwrap(), "");
            assert!(scope.is_ok(), "{}: {scope:?}", file.display());
        }
        for scope in ["restored", "init-early", "move-back", "move-restored"] {
            let traces = traces::load(&samples.path(&format!("{scope}.jsonl"))).unwrap();
            assert!(traces.len() >= 20, "{scope}");
            for trace in traces {
                let states = trace.replay(&trace.cluster().unwrap());
                assert!(states.is_ok(), "{trace:?}: {:?}", states.err());
            }
        }
    }
}

#[tokio::test]
async fn a_data_directory_serves_every_key_and_its_sessions_and_its_quarantine() {
    for samples in since_0_1_0() {
        let (mut only_in_the_log, mut snapshots, mut results, mut quarantined) = (0, 0, 0, 0);
        for data in ["node0", "node1", "node2"].map(|node| samples.path(node)) {
            Driver::accept_moved(&data).unwrap();
            let inspection = inspect(&data).unwrap();
            assert!(inspection.is_valid(), "{inspection:?}");
            only_in_the_log += inspection
                .partitions
                .iter()
                .filter(|of| of.applied < of.last)
                .count();
            let (_stores, partitions) =
                Stores::open(&data.join("store"), Wal::identity(&data.join("wal")).unwrap()).unwrap();
            snapshots += partitions.iter().filter(|store| store.generation() > 0).count();
            // Before the log can give it to the store again.
            let lost = partitions
                .iter()
                .flat_map(|store| store.quarantined(Default::default(), 10, usize::MAX));
            quarantined += lost.filter(|entry| !entry.payload.ops().is_empty()).count();
            // The client that has written a key is known, with the result of its write.
            let (key, store) = (
                "key-3".into(),
                &partitions[usize::from(Partition::of_key(b"key-3").0)],
            );
            let mut executed = store
                .clients()
                .iter()
                .flat_map(|(_, client)| client.executed.values());
            results += usize::from(executed.any(|result| Some(result.at) == store.version(&key)));
        }
        assert!(
            only_in_the_log > 0 && snapshots > 0 && results == 3,
            "{only_in_the_log} {snapshots} {results}"
        );

        assert_eq!(quarantined, 1);

        let nodes = Nodes::serve(samples.dir.path(), CLUSTER, |_| {});
        let mut session = session::load(&samples.path("session.txt")).unwrap();
        assert_eq!(session.cluster(), Some(CLUSTER));
        let last = nodes.client().get(&mut session, "last").await.unwrap();
        assert_eq!(last.value, Some("in the log".into()));
        nodes.assert_keys(&samples.expected["data"]).await;
        nodes.assert_quarantine(&samples).await;
    }
}

#[tokio::test]
async fn a_backup_is_restored_with_every_key() {
    for samples in RELEASES.map(Samples::of) {
        let katakv = |arguments: &str| run_in(samples.dir.path(), "katakv", arguments, 0);
        katakv("restore backup");
        for id in 0..3 {
            katakv(&format!(
                "restore backup --id {id} --data new/node{id} --cluster 2"
            ));
            katakv(&format!("check-data new/node{id}"));
        }
        assert_eq!(
            fs::read_dir(samples.path("new")).unwrap().count(),
            3,
            "nothing else is left"
        );
        let nodes = Nodes::serve(&samples.path("new"), ClusterId(2), |_| {});
        nodes.assert_keys(&samples.expected["backup"]).await;

        let (client, key) = (nodes.client(), &samples.expected["backup"][0]);
        let mut old = session::load(&samples.path("session.txt")).unwrap();
        assert_matches!(client.get(&mut old, "first").await, Err(Error::WrongCluster(_)));
        // A version that a client has kept still stands for its value, once.
        let (kept, mut session) = (key["version"].as_str().unwrap().parse().ok(), Session::default());
        let key = key["key"].as_str().unwrap();
        let mut set = async || {
            client
                .compare_and_set(&mut session, key, kept, "new", AckLevel::All)
                .await
        };
        assert!(Some(set().await.unwrap().at) > kept);
        assert_matches!(set().await, Err(Error::Conflict { .. }));
    }
}

#[test]
fn a_damaged_backup_of_any_release_is_refused() {
    for samples in RELEASES.map(Samples::of) {
        let file = samples.path("backup/p0.state");
        let mut bytes = fs::read(&file).unwrap();
        *bytes.last_mut().unwrap() ^= 1;
        fs::write(file, bytes).unwrap();
        run_in(
            samples.dir.path(),
            "katakv",
            "restore backup --id 0 --data new --cluster 2",
            7,
        );
        assert!(!samples.path("new").exists());
    }
}

#[test]
fn a_configuration_is_valid_and_each_value_counts() {
    for samples in RELEASES.map(Samples::of) {
        run_in(samples.dir.path(), "katakv", "config --check cluster.toml", 0);
        let text = fs::read_to_string(samples.path("cluster.toml")).unwrap();
        let settings = |text: &str| {
            let file: ConfigFile = text.parse().unwrap();
            format!("{file:?} {:?}", file.server(NodeId(0), "data".into()))
        };
        let numbers = text.lines().filter(|line| !line.starts_with('#'));
        let numbers = numbers.filter_map(|line| Some((line, line.split_once(" = ")?.1.parse::<u64>().ok()?)));
        let mut changed = 0;
        for (line, number) in numbers {
            let other = line.replace(&format!("= {number}"), &format!("= {}", number + 1));
            assert_ne!(
                settings(&text.replace(&format!("\n{line}\n"), &format!("\n{other}\n"))),
                settings(&text),
                "{line}"
            );
            changed += 1;
        }
        assert!(changed >= 16, "{changed}");
    }
}

#[tokio::test]
async fn credentials_give_their_roles() {
    for samples in since_0_1_0() {
        let of = |name: &str| samples.path("credentials").join(name);
        let nodes = Nodes::serve(&samples.path("new"), CLUSTER, |config| {
            config.security.credentials = Some(of(&format!("node{}", config.id.0)));
        });
        let client = |name| {
            nodes
                .client()
                .with_credentials(Credentials::open(of(name)).unwrap())
        };
        let put = async |name| {
            client(name)
                .put(&mut Session::default(), "k", "v", AckLevel::All)
                .await
        };
        put("write").await.unwrap();
        assert_matches!(put("read").await, Err(Error::PermissionDenied { .. }));
        // The authority still issues certificates.
        run_in(samples.dir.path(), "katakv", "certs credentials --renew write", 0);
        put("write").await.unwrap();
    }
}

#[test]
fn an_event_log_is_validated_to_its_end() {
    for samples in since_0_1_0() {
        let report = validate(&samples.path("events")).unwrap();
        assert_eq!(
            (Some(report.events as u64), report.skipped),
            (samples.expected["events"].as_u64(), 0)
        );
    }
}

/// It has the checksums of what another protocol has sent, so only the program of its time can validate it.
#[test]
fn an_event_log_from_before_0_1_0_is_refused_with_both_versions() {
    let error = validate(&Samples::of(RELEASES[0]).path("events"))
        .unwrap_err()
        .to_string();
    assert!(
        error.contains("version 3, where this build reads up to 13"),
        "{error}"
    );
}

#[test]
fn a_finding_breaks_the_same_guarantee_in_the_node_that_it_is_of() {
    for samples in RELEASES[4..].iter().map(|release| Samples::of(release)) {
        let replay = "test --replay finding/finding.json -- python3 finding/node.py";
        let (printed, _) = run_in(samples.dir.path(), "katakv-conformance", replay, 1);
        assert!(printed.contains("BROKEN"), "{printed}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn exported_operations_are_applied() {
    for samples in RELEASES.map(Samples::of) {
        // The samples have a put. Before 0.1.0, these two had other names.
        let former = r#"{"node":0,"partition":0,"entry":{"id":{"epoch":1,"index":2},"payload":{"Once":{"origin":
            {"client":{"epoch":1,"index":1},"seq":1,"done":0},"transaction":{"conditions":[],"ops":[{"PutFor":
            {"key":"former","value":"names","ttl_ms":3600000,"since_ms":1}}]}}}}}"#;
        let exported = fs::read_to_string(samples.path("quarantine.jsonl")).unwrap();
        fs::write(samples.path("lost.jsonl"), exported + &former.replace('\n', "")).unwrap();
        let nodes = Nodes::serve(&samples.path("new"), CLUSTER, |_| {});
        let get = async |key| {
            nodes
                .client()
                .get_linearizable(&mut Session::default(), key)
                .await
                .unwrap()
                .value
        };
        assert_eq!(get("first").await, None);
        let [n0, n1, n2] = nodes.addresses;
        let apply =
            format!("quarantine apply lost.jsonl --timeout-ms 60000 --node {n0} --node {n1} --node {n2}");
        run_in(samples.dir.path(), "katakv", &apply, 0);
        assert_eq!(get("first").await, Some("at the leader alone".into()));
        assert_eq!(get("former").await, Some("names".into()));
    }
}
