//! Which requests the nodes get for the commands of clients, and which they never get.

use super::*;
use katakv::session::Session;
use katakv_core::{Outcome, Partition};
use katakv_testkit::fake_node::lost;
use katakv_wire::wire::{ClientReply, ClusterId, Error};
use rustls::pki_types::{CertificateDer, pem::PemObject};
use std::sync::Arc;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;

fn decided(outcome: Outcome) -> Reply {
    let (at, copies) = (EntryId::new(Epoch(1), Index(5)), 2);
    Reply::Written { at, copies, outcome }
}

/// Each row has a pipeline, all that the leader replies, and the beginning of each answer.
#[tokio::test]
async fn commands_that_share_an_entry_are_answered_as_if_each_had_its_own() {
    let conflict = |condition| {
        decided(Outcome::Conflict {
            condition,
            version: None,
        })
    };
    let (read, done) = (|| value(1, 5), || written(1, 7));
    let mut foreign = Session::default();
    foreign.bind_cluster(ClusterId(7)).unwrap();
    let both = "EVAL_RO \"return redis.call('mget', KEYS[1], KEYS[2])\" 2 {a}1 {a}2";
    for (pipeline, replies, answers) in [
        (
            "INCR a;INCR a;DECR a",
            vec![decided(Outcome::Incremented { value: 8 })],
            "8;9;8",
        ),
        (
            "INCR a;INCR a",
            vec![decided(Outcome::NotANumber { op: 0 }), read()],
            "ERR value;ERR value",
        ),
        ("SETNX a 1", vec![done()], "1"),
        ("SETNX a 1", vec![conflict(0), read()], "0"),
        ("SETNX a 1;SETNX a 1", vec![read()], "0;0"),
        (
            "GETSET a 1;INCR a;EVAL return(7) 1 a",
            vec![read(), conflict(0), read(), done()],
            "v;2;7",
        ),
        (
            "WATCH a;MULTI;DEL {a}b;EXEC",
            vec![read(), read(), conflict(1), read(), conflict(0)],
            "OK;OK;QUEUED;nil",
        ),
        (
            "WATCH a;MULTI;INCR a;EXEC",
            vec![read(), read(), done()],
            "OK;OK;QUEUED;[ERR",
        ),
        // The watched key has changed when it is read for the command, so no entry is needed to find that
        // out.
        (
            "WATCH a;MULTI;DEL a;EXEC",
            vec![value(1, 4), read()],
            "OK;OK;QUEUED;nil",
        ),
        (
            "SET a 1;PING;DEL a",
            vec![done(), value(2, 9), value(2, 9), Reply::Lost(lost(1, 7, 7))],
            "OK;PONG;LOST",
        ),
        (
            "SET a 1;PING;SET a 2;PING;SET a 3",
            vec![done(), written(2, 9), Reply::Lost(lost(1, 7, 7))],
            "OK;PONG;OK;PONG;LOST",
        ),
        (
            &format!("KATAKV SESSION {foreign};SET a 1"),
            vec![done()],
            "ERR;OK",
        ),
        (both, vec![value(1, 4), read(), read()], "[v v]"),
        (
            "KATAKV PIPELINES split;SET a 1;SET b 1;SET a 2",
            vec![done(), done()],
            "OK;OK;OK;OK",
        ),
    ] {
        let count = replies.len();
        let node = FakeNode::start(0, move |_, before| {
            replies.get(before).cloned().map_or(
                Reaction::Other(ClientReply::Failed(Error::Invalid("one too many".into()))),
                Reaction::Reply,
            )
        })
        .await;
        let got = ask_through_router(&node, &Vec::from_iter(pipeline.split(';').map(String::from))).await;
        assert!(
            got.iter()
                .zip(answers.split(';'))
                .all(|(got, expected)| got.starts_with(expected)),
            "{pipeline}: {got:?}"
        );
        assert_eq!(node.requests().len(), count, "{pipeline}");
    }
}

/// How many scripts are batched into one log entry depends on the scheduler, so this test does not assert it.
/// The tests in `write_batcher.rs` cover the batching.
#[tokio::test]
async fn the_scripts_of_many_connections_run_once_each_in_the_order_of_their_entries() {
    let (_nodes, _router, address) = start("").await;
    let mut calls = tokio::task::JoinSet::new();
    for _ in 0..50 {
        let mut client = RedisClient::connect(address).await;
        calls.spawn(async move {
            let mut counts = Vec::new();
            for _ in 0..4 {
                let count = client
                    .ask("EVAL \"return redis.call('incr', KEYS[1])\" 1 n")
                    .await;
                let session: Session = client.ask("KATAKV TOKEN").await.parse().unwrap();
                counts.push((
                    count.parse::<u32>().unwrap(),
                    session.seen(Partition::of_key(b"n")),
                ));
            }
            counts
        });
    }
    let entries = BTreeMap::from_iter(calls.join_all().await.concat());
    assert!(entries.keys().copied().eq(1..=200) && entries.values().is_sorted());
}

/// The first write is answered only when it is sent again.
#[tokio::test]
async fn a_stalled_pipeline_goes_on_only_for_a_client_that_still_reads() {
    for (still_reads, keys) in [(true, 3), (false, 1)] {
        let node = FakeNode::start(0, |_, before| match before {
            0 => Reaction::Silence,
            _ => Reaction::Reply(written(1, 5)),
        })
        .await;
        let (router, address) = route(&node).await;
        let mut stream = TcpStream::connect(address).await.unwrap();
        stream
            .write_all(b"PING\r\nPING\r\nPING\r\nSET a 1\r\nSET b 1\r\nSET c 1\r\n")
            .await
            .unwrap();
        stream.shutdown().await.unwrap();
        if still_reads {
            let mut answers = String::new();
            stream.read_to_string(&mut answers).await.unwrap();
            assert_eq!(answers, "+PONG\r\n".repeat(3) + &"+OK\r\n".repeat(3));
        }
        drop(stream);
        let mut other = RedisClient::connect(address).await;
        until("the connection has ended", async || {
            !node.requests().is_empty() && other.ask("INFO clients").await.contains("connected_clients:1")
        })
        .await;
        assert_eq!(
            BTreeSet::from_iter(node.requests().iter().flat_map(RequestBody::keys)).len(),
            keys
        );
        router.abort();
    }
}

async fn connect_securely(nodes: &Nodes, address: SocketAddr) -> RedisClient<TlsStream<TcpStream>> {
    drop(RedisClient::connect(address).await);
    let mut roots = rustls::RootCertStore::empty();
    roots
        .add(CertificateDer::from_pem_file(nodes.credentials("read/ca.pem")).unwrap())
        .unwrap();
    #[expect(deprecated, reason = "`security/files.rs` says why")]
    let config =
        rustls::ClientConfig::builder_with_provider(Arc::new(rustls::crypto::ring::default_provider()));
    let config = config
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots);
    let connector = tokio_rustls::TlsConnector::from(Arc::new(config.with_no_client_auth()));
    let stream = connector.connect(
        "localhost".try_into().unwrap(),
        TcpStream::connect(address).await.unwrap(),
    );
    RedisClient::on(stream.await.unwrap())
}

fn authentication(nodes: &Nodes, role: &str) -> String {
    let token = std::fs::read_to_string(nodes.credentials(&format!("{role}/token"))).unwrap();
    format!("AUTH {}", token.trim())
}

/// A mark moves between the first and the last key, so exactly one of them exists at each moment.
#[tokio::test]
async fn the_role_read_sees_many_keys_at_one_moment_while_others_write() {
    let (nodes, address) = (Nodes::start_secure().await, unused_address());
    let options = format!(
        "--listen {} --redis {address} --timeout-ms 60000",
        unused_address()
    );
    let (file, credentials) = (nodes.file(), nodes.credentials("router"));
    let _router = Process::start(&format!(
        "router --config {} --credentials {} {options}",
        file.display(),
        credentials.display()
    ));
    let mut writer = connect_securely(&nodes, address).await;
    until("the nodes serve", async || {
        writer.ask(&authentication(&nodes, "write")).await == "OK" && writer.ask("SET {a}100 1").await == "OK"
    })
    .await;
    let present = String::from_iter((101..300).map(|number| format!(" {{a}}{number} 0")));
    assert_eq!(writer.ask(&format!("MSET{present}")).await, "OK");
    let mut reader = connect_securely(&nodes, address).await;
    assert_eq!(reader.ask(&authentication(&nodes, "read")).await, "OK");
    let writing = async {
        for command in ["RENAME {a}100 {a}999", "INCR {a}visits", "RENAME {a}999 {a}100"]
            .iter()
            .cycle()
        {
            assert!(!writer.ask(command).await.starts_with("ERR"));
        }
    };
    let script = "local n = 0 for _, k in ipairs(KEYS) do n = n + (redis.call('get', k) or 0) end return n";
    let reading = async {
        // Few keys are absent, or more than are read together.
        for end in [330, 500].repeat(3) {
            let keys = String::from_iter((100..end).map(|number| format!(" {{a}}{number}")));
            let command = format!("EVAL_RO \"{script}\" {}{keys} {{a}}999", end - 99);
            assert_eq!(reader.ask(&command).await, "1", "{end}");
        }
    };
    tokio::select! {
        () = writing => {}
        () = reading => {}
    }
}

#[tokio::test]
async fn a_pipeline_of_changes_to_large_values_reads_each_of_them_only_a_few_times() {
    let node = FakeNode::start(0, |request, _| {
        let at = EntryId::new(Epoch(1), Index(5));
        Reaction::Reply(match request.write_level() {
            Some(_) => written(1, 5),
            None => Reply::Value {
                value: Some(vec![0; 600_000].into()),
                version: Some(at),
                expires_ms: None,
                at,
            },
        })
    })
    .await;
    let commands = Vec::from_iter((0..100).map(|number| format!("EXPIRE {{a}}{number} 9")));
    assert_eq!(ask_through_router(&node, &commands).await, ["1"; 100]);
    let reads = node
        .requests()
        .iter()
        .filter(|request| request.write_level().is_none())
        .count();
    assert!(reads <= 3 * commands.len(), "{reads}");
}

#[tokio::test]
async fn the_role_read_runs_scripts_and_leaves_the_known_ones_alone() {
    let (mut nodes, address) = (Nodes::start_secure().await, unused_address());
    nodes.restart_with(NodeId(0), &format!("--redis {address}"));
    let mut client = connect_securely(&nodes, address).await;
    let [reader, writer] = ["read", "write"].map(|role| authentication(&nodes, role));
    until("the nodes serve", async || {
        client.ask(&writer).await == "OK" && client.ask("SET a 1").await == "OK"
    })
    .await;
    for (command, expected) in [
        ("EVAL return(1) 0", "1"),
        (&reader, "OK"),
        ("EVAL return(2) 0", "2"),
        ("EVAL return(2) 0", "2"),
        ("SCRIPT LOAD return(2)", "NOPERM"),
        ("SCRIPT FLUSH", "NOPERM"),
        ("SCRIPT LOAD return(1)", "930269f3"),
        (
            "EVAL_RO \"return redis.call('mget', unpack(KEYS))\" 2 a {a}b",
            "[1 nil]",
        ),
        ("EVAL \"return redis.call('del', KEYS[1])\" 1 a", "NOPERM"),
        (&writer, "OK"),
        ("SCRIPT FLUSH", "OK"),
    ] {
        let answer = client.ask(command).await;
        assert!(answer.starts_with(expected), "{command}: {answer}");
    }
}

#[tokio::test]
async fn a_script_that_only_reads_does_so_under_the_session_if_its_connection_does() {
    let node = FakeNode::replying(0, [value(1, 5)]).await;
    let pipeline = ["READONLY", "EVAL_RO \"return redis.call('get', KEYS[1])\" 1 a"];
    assert_eq!(
        ask_through_router(&node, &pipeline.map(String::from)).await,
        ["OK", "v"]
    );
    let requests = node.requests();
    assert!(
        requests
            .iter()
            .all(|request| matches!(request, RequestBody::Read { .. })),
        "{requests:?}"
    );
}

#[tokio::test]
async fn a_part_that_every_release_takes_is_not_split_again() {
    let refusal = || Reaction::Other(ClientReply::Failed(Error::Invalid("no".into())));
    let node = FakeNode::start(0, move |_, before| match before {
        0..20 => refusal(),
        _ => Reaction::Reply(written(1, 5)),
    })
    .await;
    let pairs = String::from_iter((0..65).map(|number| format!(" {{k}}{number} v")));
    let answers = ask_through_router(&node, &[format!("MSET{pairs}")]).await;
    assert!(
        answers[0].starts_with("ERR") && node.requests().len() < 20,
        "{answers:?}"
    );
}
