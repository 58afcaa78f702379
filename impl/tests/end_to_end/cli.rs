//! The command line: what it prints, and its exit codes.

use crate::{TEST_TIMEOUT, id, k, unused_address};
use katakv::session::{self, Session};
use katakv_codec as codec;
use katakv_core::{AckLevel, NodeId, Outcome, Record, Refusal, Reply};
use katakv_node::driver::Driver;
use katakv_server::server::ServerConfig;
use katakv_testkit::cli::{Cli, full_file, katakv, words};
use katakv_testkit::fake_node::{FakeNode, Reaction, lost, value, written};
use katakv_wire::wire::ClusterId;
use std::net::Shutdown;
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use tokio::time::timeout;

#[tokio::test]
async fn help_is_0_and_wrong_usage_is_2() {
    let cli = Cli::new("");
    for help in ["--help", "--version", "put --help", "dev --help"] {
        cli.run(help, 0).await;
    }
    let empty = cli.run("batch - --node 127.0.0.1:1", 2).await;
    empty.notes("a batch changes at least one key");
    cli.run("get k --config=", 2).await.notes("KATAKV_CONFIG");
    for wrong in [
        "--frobnicate",
        "",
        "put k",
        "put k v --level none",
        "put k v --ttl 0s",
        "get k --prefer 1",
        "get k --prefer 3",
        "get k --node 127.0.0.1:1",
        "get k --token kv1:damaged",
        "get k --token kv1:-::00000000 --session f",
        "scan k --cursor kv1:-:",
        "fate e2:7",
        "session merge one",
        "router --listen nowhere --node 127.0.0.1:1",
    ] {
        cli.run(wrong, 2).await.notes("--help");
    }
}

#[tokio::test]
async fn config_check_rejects_what_serve_and_router_reject() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("cluster.toml");
    let nodes = |last: &str| {
        format!("cluster = '1'\nnodes = ['127.0.0.1:7101', '127.0.0.1:7102', '127.0.0.1:{last}']\n")
    };
    let check = async |text: String, code| {
        std::fs::write(&file, text).unwrap();
        let command = format!("config --check {}", file.display());
        Cli::new("").run(&command, code).await
    };
    check(nodes("7103"), 0).await.notes("valid");
    check(nodes("7103") + "[wal]\nsegment_bytes = 8388864", 0).await;
    check(nodes("7101"), 2)
        .await
        .notes("127.0.0.1:7101 is the address of n2 and of n0");
    for (section, why) in [
        ("[timing]\nheartbeat_ms = 500", "heartbeat"),
        ("[wal]\nsegment_bytes = 1048576", "segment_bytes"),
        ("redis_nodes = ['127.0.0.1:6379']", "redis_nodes"),
        ("[limits]\nappend_bytes_max = 99999999", "append_bytes_max"),
        ("[node]\nid = 9", "n9"),
        ("[node]\nhttp = '127.0.0.1:7102'", "HTTP"),
        ("[connections]\nmax = 0", "`max` in [connections]"),
        ("[router]\nlisten = ['127.0.0.1:7103']", "the router"),
        (
            "[router]\nlisten = ['127.0.0.1:7100']\nprefer = '7'",
            "no such node",
        ),
    ] {
        check(nodes("7103") + section, 2).await.notes(why);
    }
    Cli::new("")
        .run("config --check /dev/zero", 2)
        .await
        .notes("longer than");
}

#[tokio::test]
async fn get_prints_only_the_value_and_exits_with_3_if_there_is_none() {
    let found = value(1, 5);
    let none = Reply::Value {
        value: None,
        version: None,
        expires_ms: None,
        at: id(1, 5),
    };
    let node = FakeNode::replying(0, [found, none]).await;
    let cli = Cli::with_nodes(node.as_all_nodes());
    assert_eq!(cli.run("get k", 0).await.stdout, "v\n");
    assert_eq!(cli.run("get k", 3).await.stdout, "");
    cli.run("get k --json", 3).await.prints("\"value\":null");
}

#[tokio::test]
async fn put_prints_entry_copies_and_token_and_stores_the_session() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("session");
    let node = FakeNode::replying(0, [written(1, 5), written(1, 6)]).await;
    let cli = Cli::with_nodes(node.as_all_nodes());
    let output = cli.run(&format!("put k v --session {}", file.display()), 0).await;
    let session = session::load(&file).unwrap();
    assert_eq!(session.seen(k()), id(1, 5));
    for part in ["e1:5", "2 copies", &session.to_string()] {
        output.prints(part);
    }
    // The printed token works as well as the file.
    for command in ["put k -5", "extend k -5"] {
        cli.run(command, 0).await;
    }
    cli.run(&format!("delete k --token {session}"), 0)
        .await
        .prints("e1.6");
}

#[tokio::test]
async fn lost_is_4_until_it_is_forgotten() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("session");
    let mut session = Session::default();
    session.record_read(k(), id(1, 7));
    session::store(&file, &session).unwrap();
    let lost = Reply::Lost(lost(1, 6, 7));
    let node = FakeNode::replying(0, [lost.clone(), lost.clone(), lost, value(1, 5)]).await;
    let cli = Cli::with_nodes(node.as_all_nodes()).with(&format!("--session {}", file.display()));
    for _ in 0..2 {
        let output = cli.run("get k", 4).await;
        output.notes("e1:6..=7");
        output.notes("--forget-lost");
        assert_eq!(session::load(&file).unwrap().seen(k()), id(1, 7));
    }
    assert_eq!(cli.run("get k --forget-lost", 0).await.stdout, "v\n");
    assert_eq!(node.seen().last(), Some(&id(1, 5)));
    assert_eq!(session::load(&file).unwrap().seen(k()), id(1, 5));
}

/// Otherwise a node with wrong answers would keep the command busy for ever.
#[tokio::test]
async fn what_the_session_has_not_seen_cannot_be_forgotten() {
    let node = FakeNode::replying(0, [Reply::Lost(lost(1, 6, 7)), value(1, 5)]).await;
    let cli = Cli::with_nodes(node.as_all_nodes());
    let empty = Session::default();
    cli.run(&format!("get k --token {empty} --forget-lost"), 4).await;
    assert_eq!(node.requests().len(), 1);
}

#[tokio::test]
async fn unavailable_is_5_and_an_unknown_outcome_is_6() {
    let dead = Cli::with_nodes([unused_address(), unused_address(), unused_address()]);
    let file = tempfile::NamedTempFile::new().unwrap();
    let apply = format!("quarantine apply {}", file.path().display());
    for command in ["put k v", "get k", "status", &apply] {
        dead.with("--timeout-ms 300").run(command, 5).await;
    }
    let router = format!("--timeout-ms 300 --router {}", unused_address());
    for command in ["get k", "status", "bench"] {
        Cli::new(&router).run(command, 5).await;
    }
    let status = Cli::new(&router).run("status", 5).await;
    status.notes("`katakv dev` starts one");

    let closing = FakeNode::start(0, |_, _| Reaction::Close).await;
    let output = Cli::with_nodes(closing.as_all_nodes()).run("put k v", 6).await;
    output.notes("Read the key before");
}

#[tokio::test]
async fn a_damaged_session_file_is_1_and_stays_as_it_is() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("session");
    std::fs::write(&file, "kv1:cut off").unwrap();
    let output = Cli::new("")
        .run(&format!("put k v --session {}", file.display()), 1)
        .await;
    output.notes("delete it to start a new session");
    assert_eq!(std::fs::read_to_string(&file).unwrap(), "kv1:cut off");
}

#[tokio::test]
async fn session_merge_combines_tokens_and_files() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name).display().to_string();
    let (file, into) = (path("one"), path("both"));
    let seen = |epoch, index| {
        let mut session = Session::default();
        session.record_read(k(), id(epoch, index));
        session
    };
    session::store(file.as_ref(), &seen(1, 5)).unwrap();
    let cli = Cli::new("");
    let merge = format!("session merge {file} {} --into {into}", seen(2, 7));
    let merged: Session = cli.run(&merge, 0).await.stdout.trim_end().parse().unwrap();
    assert_eq!(
        (merged.seen(k()), merged.in_doubt(k())),
        (id(2, 7), Some(id(1, 5)))
    );
    assert_eq!(session::load(into.as_ref()).unwrap(), merged);

    let output = cli.run(&format!("session merge {into} {}", seen(3, 9)), 1).await;
    output.notes("more than two epochs");
    cli.run(&format!("session merge {file} no-such-file"), 2).await;
}

#[tokio::test]
async fn status_shows_which_nodes_are_down() {
    let node = FakeNode::replying(1, [Refusal::Busy.into()]).await;
    let cli = Cli::with_nodes([unused_address(), node.address, unused_address()]);
    let output = cli.run("status", 0).await;
    for part in ["n0 DOWN", "n1 up", "n2 DOWN", "down: n0: cannot connect"] {
        output.prints(part);
    }
}

#[tokio::test]
async fn check_data_distinguishes_valid_damaged_and_missing_data() {
    let home = tempfile::tempdir().unwrap();
    let data = home.path().join("node0");
    let check = format!("check-data {}", data.display());
    let config = ServerConfig::new(ClusterId(1), NodeId(0), [unused_address(); 3], data.clone());
    let (driver, mut wal) = Driver::open(&data, config.driver(), &mut Vec::new()).unwrap();
    for _ in 0..2 {
        wal.append(3, &codec::encode(&Record::default())).unwrap();
        wal.sync().unwrap();
    }
    let cli = Cli::new("");
    cli.run(&check, 1).await.notes("is in use");
    drop((driver, wal));
    // A process that another test is starting may have the lock for a moment, until it runs its program.
    let is_free = async { while cli.output(&check).await.stderr.contains("is in use") {} };
    timeout(TEST_TIMEOUT, is_free).await.unwrap();
    cli.run(&check, 0).await.prints("p9    valid");

    let segment = data.join("wal/wal-00000001.seg");
    let mut bytes = std::fs::read(&segment).unwrap();
    bytes[50] ^= 1;
    std::fs::write(&segment, bytes).unwrap();
    cli.run(&check, 7).await.notes("offset 48");
    cli.run("check-data /no/such/directory", 1).await;
}

#[tokio::test]
async fn a_read_asks_the_preferred_node_first() {
    let mut nodes = Vec::new();
    for id in 0..3 {
        nodes.push(FakeNode::replying(id, [value(1, 5)]).await);
    }
    let cli = Cli::with_nodes([0, 1, 2].map(|id: usize| nodes[id].address));
    for (preferred, node) in nodes.iter().enumerate() {
        let before = node.requests().len();
        cli.run(&format!("get k --prefer {preferred}"), 0).await;
        assert!(node.requests().len() > before, "n{preferred} was not asked");
    }
}

#[tokio::test]
async fn a_write_asks_for_its_level_and_a_stale_read_says_who_answered() {
    let node = FakeNode::replying(0, [written(1, 5)]).await;
    let cli = Cli::with_nodes(node.as_all_nodes());
    for (name, level) in [
        ("leader", AckLevel::Leader),
        ("quorum", AckLevel::Quorum),
        ("all", AckLevel::All),
    ] {
        cli.run(&format!("put k v --level {name}"), 0).await;
        assert_eq!(node.requests().last().unwrap().write_level(), Some(level));
    }

    let stale = |leader| Reply::StaleValue {
        value: Some("v".into()),
        version: Some(id(1, 5)),
        at: id(1, 5),
        lag: 1,
        leader,
    };
    let replies = [Some(NodeId(0)), Some(NodeId(1)), None].map(stale);
    let node = FakeNode::replying(0, replies).await;
    let cli = Cli::with_nodes(node.as_all_nodes());
    for role in ["it leads", "it follows n1", "it knows no leader"] {
        cli.run("get k --stale", 0).await.notes(role);
    }
}

#[tokio::test]
async fn a_quarantine_without_one_of_the_nodes_is_not_complete() {
    let node = FakeNode::replying(1, [written(1, 5)]).await;
    let cli = Cli::with_nodes([unused_address(), node.address, unused_address()]);
    for command in ["quarantine list", "quarantine export"] {
        cli.run(command, 5).await.notes("n0: ");
    }
}

#[tokio::test]
async fn a_session_has_seen_a_conflict() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("session");
    let outcome = Outcome::Conflict {
        condition: 0,
        version: Some(id(1, 5)),
    };
    let (at, copies) = (id(1, 6), 2);
    let node = FakeNode::replying(0, [Reply::Written { at, copies, outcome }]).await;
    let cli = Cli::with_nodes(node.as_all_nodes()).with("--expect absent");
    let output = cli.run(&format!("cas k v --session {}", file.display()), 8).await;
    output.notes("\"k\": conflict");
    assert_eq!(session::load(&file).unwrap().seen(k()), id(1, 6));
    // Without a file, the caller needs the new token.
    let output = cli
        .run(&format!("cas k v --token {}", Session::default()), 8)
        .await;
    output.notes("e1.6");
}

#[tokio::test]
async fn a_write_that_changes_nothing_names_the_key_that_it_cannot_change() {
    for (command, outcome) in [
        ("incr k", Outcome::NotANumber { op: 0 }),
        ("incr k", Outcome::Overflow { op: 0 }),
        ("extend k v", Outcome::TooLong { op: 0 }),
    ] {
        let (at, copies) = (id(1, 6), 2);
        let node = FakeNode::replying(0, [Reply::Written { at, copies, outcome }]).await;
        let output = Cli::with_nodes(node.as_all_nodes()).run(command, 1).await;
        output.notes("katakv: \"k\": ");
    }
}

#[tokio::test]
async fn nothing_is_written_if_a_new_session_cannot_be_stored() {
    let node = FakeNode::replying(0, [written(1, 5)]).await;
    let put = "put k v --session /no/such/directory/session";
    let output = Cli::with_nodes(node.as_all_nodes()).run(put, 1).await;
    output.notes("cannot be replaced");
    assert!(node.requests().is_empty());
}

#[tokio::test]
async fn a_write_is_reported_although_its_session_cannot_be_stored() {
    let directory = tempfile::tempdir().unwrap();
    // The name of the temporary file is too long.
    let file = directory.path().join("s".repeat(250));
    std::fs::write(&file, format!("{}\n", Session::default())).unwrap();
    let node = FakeNode::replying(0, [written(1, 5)]).await;
    let put = format!("put k v --session {}", file.display());
    let output = Cli::with_nodes(node.as_all_nodes()).run(&put, 10).await;
    output.prints("e1:5");
    output.notes("cannot be replaced");
    // After a conflict, too, the file lacks what the session has seen.
    let (at, copies) = (id(1, 6), 2);
    let outcome = Outcome::Conflict {
        condition: 0,
        version: None,
    };
    let node = FakeNode::replying(0, [Reply::Written { at, copies, outcome }]).await;
    let cas = format!("cas k v --expect e1:5 --session {}", file.display());
    let output = Cli::with_nodes(node.as_all_nodes()).run(&cas, 8).await;
    output.notes("cannot be replaced");
}

/// A script must not take it for a write that failed.
#[tokio::test]
async fn a_write_whose_result_cannot_be_printed_is_10() {
    let node = FakeNode::replying(0, [written(1, 5)]).await;
    let cli = Cli::with_nodes(node.as_all_nodes());
    let output = cli.output_to(full_file().into(), "put k v").await;
    assert_eq!(output.code, Some(10), "{}", output.stderr);
    output.notes("it was applied");
    // A reader that has gone, as `head` does, needs no message.
    let (stdout, _reader) = UnixStream::pair().unwrap();
    stdout.shutdown(Shutdown::Both).unwrap();
    let output = cli.output_to(OwnedFd::from(stdout).into(), "put k v").await;
    assert_eq!((output.code, output.stderr.as_str()), (Some(10), ""));
}

/// Otherwise a full disk for logs would end all nodes.
#[test]
fn a_process_whose_log_cannot_be_written_goes_on() {
    let home = tempfile::tempdir().unwrap();
    let init = format!("init --id 0 --data {}", home.path().join("node0").display());
    let mut command = katakv(&words(&init));
    let status = command
        .env("RUST_LOG", "info")
        .stderr(full_file())
        .status()
        .unwrap();
    assert_eq!(status.code(), Some(0));
}
