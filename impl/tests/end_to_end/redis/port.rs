//! Pipelines, scripts and settings of the Redis port.

mod entries;
mod limits;
mod listing;
mod tokens;

use crate::support::cluster::{key_in, settled, until};
use crate::unused_address;
use katakv::client::ClientOptions;
use katakv::security::SecuritySettings;
use katakv_core::{EntryId, Epoch, Index, NodeId, Refusal, Reply, RequestBody};
use katakv_server::router::{ConnectionBounds, Router, RouterConfig};
use katakv_testkit::TEST_TIMEOUT;
use katakv_testkit::fake_node::{FakeNode, Reaction, value, written};
use katakv_testkit::nodes::{Nodes, Process, signal};
use katakv_testkit::redis_client::RedisClient;
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::net::SocketAddr;
use std::sync::Mutex;
use std::time::Duration;

/// Real nodes and a router, with more lines in their configuration.
async fn start(settings: &str) -> (Nodes, Process, SocketAddr) {
    let mut nodes = settled().await;
    let mut file = std::fs::File::options().append(true).open(nodes.file()).unwrap();
    writeln!(file, "{settings}").unwrap();
    if settings.contains("limits") {
        (0..3).for_each(|id| nodes.restart_with(NodeId(id), ""));
    }
    let (file, listen, redis) = (nodes.file(), unused_address(), unused_address());
    let options = format!("--listen {listen} --redis {redis} --timeout-ms 60000");
    let router = Process::start(&format!("router --config {} {options}", file.display()));
    (nodes, router, redis)
}

/// Sends each command, and compares the beginning of its answer.
async fn converse(client: &mut RedisClient, conversation: &[(&str, &str)]) {
    for (command, expected) in conversation {
        let answer = client.ask(command).await;
        assert!(answer.starts_with(expected), "{command}: {answer}");
    }
}

/// What a pipeline reads of three keys in three partitions. Each value says which read of its key it is from, counted from 0.
/// Each log stands at 5 for the first read, and then at `later`. The keys have the version 1, except that `changed` has the
/// version 7 after its first read, and `missing` has none in so many reads.
async fn read_three(later: u64, changed: Option<usize>, missing: Option<(usize, u64)>) -> Vec<String> {
    let (keys, reads) = (
        [1, 2, 3].map(|partition| format!("{{{}}}key", key_in(partition))),
        Mutex::new(BTreeMap::new()),
    );
    let commands = keys.clone().map(|key| format!("GET {key}"));
    let node = FakeNode::start(0, move |request, _| {
        let RequestBody::LinearizableRead { key } = request else {
            return Reaction::Close;
        };
        let place = keys.iter().position(|known| known.as_bytes() == &key[..]);
        let before: u64 = *reads
            .lock()
            .unwrap()
            .entry(place)
            .and_modify(|count| *count += 1)
            .or_default();
        let (is_first, id) = (place.is_some() && before == 0, |index| {
            EntryId::new(Epoch(1), Index(index))
        });
        let version = Some(id(if !is_first && place == changed { 7 } else { 1 }));
        let version =
            version.filter(|_| missing.is_none_or(|(key, reads)| place != Some(key) || before >= reads));
        Reaction::Reply(Reply::Value {
            value: version.map(|_| before.to_string().as_str().into()),
            version,
            expires_ms: None,
            at: id(if is_first { 5 } else { later }),
        })
    });
    ask_through_router(&node.await, &commands).await
}

/// A router in this process, and its Redis port.
async fn route(node: &FakeNode) -> (tokio::task::AbortHandle, SocketAddr) {
    route_to(node.as_all_nodes()).await
}

async fn route_to(nodes: [SocketAddr; 3]) -> (tokio::task::AbortHandle, SocketAddr) {
    let redis = unused_address();
    let config = RouterConfig {
        listen: vec![unused_address().into()],
        redis: Some(redis.into()),
        http: None,
        nodes: nodes.into(),
        options: ClientOptions {
            timeout: TEST_TIMEOUT,
            ..ClientOptions::default()
        },
        security: SecuritySettings::default(),
        connections: ConnectionBounds::default(),
    };
    let router = tokio::spawn(Router::bind(config).await.unwrap().run(std::future::pending()));
    (router.abort_handle(), redis)
}

/// The answers to a pipeline.
async fn ask_through_router(node: &FakeNode, commands: &[String]) -> Vec<String> {
    let (router, redis) = route(node).await;
    let mut client = RedisClient::connect(redis).await;
    // A new connection takes few commands at a time.
    converse(&mut client, &[("PING", "PONG"); 2]).await;
    let answers = client.ask_together(commands).await;
    router.abort();
    answers
}

#[tokio::test]
async fn wait_counts_no_follower_of_a_write_while_no_leader_answers() {
    let node = FakeNode::start(0, |request, _| {
        Reaction::Reply(match request.write_level() {
            Some(_) => written(1, 5),
            None => Refusal::NotLeader { leader: None }.into(),
        })
    })
    .await;
    let commands = ["SET k v", "WAIT 2 100"].map(String::from);
    assert_eq!(ask_through_router(&node, &commands).await, ["OK", "0"]);
}

/// The keys are read 64 at a time. Each such round outlasts a follower's turn, because each read moves the
/// simulated clock. Nothing else does, so no timeout fires however slow the machine is.
#[tokio::test(start_paused = true)]
async fn the_reads_of_one_command_go_to_one_replica_until_that_fails() {
    // While a blocking task runs, tokio does not skip to the next timer when it waits for a socket.
    let (_is_running, end) = std::sync::mpsc::channel::<()>();
    tokio::task::spawn_blocking(move || end.recv_timeout(TEST_TIMEOUT));
    for (n0_answers, expected) in [(192, [192, 0, 0]), (0, [64, 192, 0])] {
        let mut nodes = Vec::new();
        for id in 0..3 {
            let node = FakeNode::start(id, move |_, before| {
                tokio::spawn(tokio::time::advance(Duration::from_micros(200)));
                if id == 0 && before >= n0_answers {
                    let applied = EntryId::ZERO;
                    return Reaction::Reply(Refusal::NotCaughtUp { applied }.into());
                }
                Reaction::Reply(value(1, 5))
            });
            nodes.push(node.await);
        }
        let (router, redis) = route_to([0, 1, 2].map(|id| nodes[id].address)).await;
        let mut client = RedisClient::connect(redis).await;
        let keys = String::from_iter((0..192).map(|number| format!(" {{a}}{number}")));
        converse(&mut client, &[("READONLY", "OK"), (&format!("MGET{keys}"), "[v")]).await;
        assert_eq!([0, 1, 2].map(|id| nodes[id].seen().len()), expected);
        // Each later command chooses anew. These last for six turns.
        for _ in 0..300 {
            client.ask("GET a").await;
        }
        assert!(!nodes[2].seen().is_empty(), "n2 has had no turn");
        router.abort();
    }
}

#[tokio::test]
async fn a_pipeline_keeps_its_answers_only_up_to_the_first_that_has_changed() {
    for (later, changed, missing, kept) in [
        (5, None, None, 3),
        (9, None, None, 3),
        (9, Some(0), None, 3),
        (9, Some(1), None, 1),
        (9, Some(2), None, 2),
        (9, None, Some((1, 1)), 1),
        (9, None, Some((2, 1)), 2),
        (5, None, Some((1, 1)), 3),
    ] {
        let answers = read_three(later, changed, missing).await;
        let are_first = Vec::from_iter(answers.iter().map(|answer| answer == "0" || answer == "nil"));
        assert_eq!(
            are_first,
            [0, 1, 2].map(|place| place < kept),
            "{later} {changed:?} {missing:?}: {answers:?}"
        );
    }
    let answers = read_three(9, None, Some((1, u64::MAX))).await;
    assert_ne!(
        answers[2], "0",
        "a key that is missing twice may have been there in between"
    );
}

#[tokio::test]
async fn locks_and_scripts_take_effect_once_and_in_one_partition() {
    let (_nodes, _router, address) = start("").await;
    let mut client = RedisClient::connect(address).await;
    let name = client
        .ask("SCRIPT LOAD \"return redis.call('mset', KEYS[1], 1, ARGV[1], 1)\"")
        .await;
    let conversation = [
        ("SET owner me IFEQ me", "nil"),
        ("SET owner me IFNE you", "OK"),
        ("SET owner you IFEQ you GET", "me"),
        ("SET owner you IFNE me", "nil"),
        ("SET owner you IFEQ me PX 60000", "OK"),
        ("SET owner 1 NX IFEQ you", "ERR syntax error"),
        ("DELEX owner IFEQ me", "0"),
        ("DELEX owner IFNE you", "0"),
        ("DELEX owner IFEQ you", "1"),
        ("DELEX owner", "0"),
        (&format!("EVALSHA {name} 1 {{s}}a {{s}}b"), "OK"),
        ("MGET {s}a {s}b", "[1 1]"),
        (&format!("EVALSHA {name} 1 foo bar"), "CROSSSLOT"),
        (&format!("EVALSHA {name} 2 foo bar"), "CROSSSLOT"),
        (&format!("EVALSHA {name} 2 foo"), "ERR"),
        ("EXISTS foo", "0"),
        (&format!("SCRIPT EXISTS {name} 0"), "[1 0]"),
        ("SCRIPT FLUSH", "OK"),
        (&format!("EVALSHA {name} 0"), "NOSCRIPT"),
        ("SCRIPT LOAD (", "ERR"),
        (
            "EVAL \"return redis.call('incr', '{s}' .. math.random(1e9))\" 0",
            "1",
        ),
        ("MULTI", "OK"),
        ("SET foo 1", "QUEUED"),
        ("SET bar 1", ""),
        ("EXEC", ""),
        ("EXISTS foo bar", "0"),
    ];
    converse(&mut client, &conversation).await;

    let count = async || {
        let mut client = RedisClient::connect(address).await;
        let script = "\"return redis.call('set', KEYS[1], (redis.call('get', KEYS[1]) or 0) + 1)\"";
        converse(&mut client, &[(&*format!("EVAL {script} 1 counter"), "OK"); 20]).await;
    };
    tokio::join!(count(), count(), count());
    assert_eq!(client.ask("GET counter").await, "60");
}

#[cfg(target_os = "linux")]
#[tokio::test]
async fn a_node_serves_on_while_its_interpreter_crashes_or_hangs() {
    let (mut nodes, address) = (settled().await, unused_address());
    nodes.restart_with(NodeId(0), &format!("--redis {address}"));
    let mut client = RedisClient::connect(address).await;
    let mut other = RedisClient::connect(address).await;
    let info = client.ask("INFO server").await;
    let pid = info.lines().find_map(|line| line.strip_prefix("process_id:"));
    let interpreter = || {
        let threads = std::fs::read_dir(format!("/proc/{}/task", pid.unwrap())).unwrap();
        let children =
            threads.filter_map(|thread| std::fs::read_to_string(thread.ok()?.path().join("children")).ok());
        String::from_iter(children).trim().parse().unwrap()
    };
    let write = "EVAL \"redis.call('set', 'k', 'wrong') return ('a'):rep(1e6):match(ARGV[1]:rep(1e6))\" 0";
    for (stops, pattern) in [(true, "b"), (false, "a?")] {
        until("a script runs", async || {
            client.ask("EVAL return(1) 0").await == "1"
        })
        .await;
        if stops {
            signal("-STOP", interpreter());
        }
        let write = format!("{write} {pattern}");
        let (ended, written) = tokio::join!(client.ask(&write), other.ask("SET k right"));
        assert!(ended.starts_with("ERR the script was ended"), "{ended}");
        assert_eq!([written, client.ask("GET k").await], ["OK", "right"]);
    }
    assert_eq!(client.ask("EVAL return(1) 0").await, "1");
}

#[tokio::test]
async fn each_setting_does_what_it_says() {
    let settings = "redis = { reads = 'session', level = 'all', split_pipelines = true, split_transactions = true }\n\
                    limits.ttl_keys_max = 2";
    let (_nodes, _router, address) = start(settings).await;
    let mut client = RedisClient::connect(address).await;
    let conversation = [
        ("KATAKV READS", "session"),
        ("KATAKV LEVEL", "all"),
        ("KATAKV LEVEL quorum", "OK"),
        ("KATAKV READS leader", "OK"),
        ("KATAKV READS", "leader"),
        ("SET {t}1 1 EX 600", "OK"),
        ("SET {t}2 1 EX 600", "OK"),
        ("SET {t}3 1 EX 600", "OOM"),
        ("MULTI", "OK"),
        ("MSET foo 1 bar x", "QUEUED"),
        ("INCR foo", "QUEUED"),
        ("INCR bar", "QUEUED"),
        ("MGET bar foo", "QUEUED"),
        ("EXEC", "[OK 2 ERR value is not an integer or out of range [x 2]]"),
        ("MULTI", "OK"),
        ("MGET foo bar", "QUEUED"),
        ("EVAL return(7) 1 foo", "QUEUED"),
        ("EXEC", "[[2 x] 7]"),
        ("MULTI", "OK"),
        ("DEL foo bar", "QUEUED"),
        ("EVAL return(7) 0", "QUEUED"),
        ("EXEC", "CROSSSLOT"),
        ("WATCH foo", "OK"),
        ("MULTI", "OK"),
        ("SET foo 9", "QUEUED"),
        ("SET bar 9", ""),
        ("EXEC", ""),
        ("MGET foo bar", "[2 x]"),
    ];
    converse(&mut client, &conversation).await;
    let pipeline = ["SET foo 3", "SET bar 4", "INCR foo", "GET bar", "GET foo"].map(String::from);
    assert_eq!(client.ask_together(&pipeline).await, ["OK", "OK", "4", "4", "4"]);
    until("the keys are counted", async || {
        client.ask("INFO").await.contains("db0:keys=4,expires=2")
    })
    .await;
}

#[tokio::test]
async fn info_shows_this_process_and_whether_the_leaders_serve() {
    let (mut nodes, _router, address) = start("").await;
    let mut client = RedisClient::connect(address).await;
    let mut figure = async |section: &str, name: &str| {
        let info = client.ask(&format!("INFO {section}")).await;
        let found = info
            .lines()
            .find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
        found.map(|figure| figure.parse::<u64>().unwrap())
    };
    let before = figure("stats", "total_commands_processed").await;
    assert_eq!(
        figure("", "total_commands_processed").await,
        before.map(|count| count + 1)
    );
    assert!(figure("all", "used_memory").await > Some(1 << 20));
    assert_eq!(figure("stats", "used_memory").await, None);
    let mut other = RedisClient::connect(address).await;
    other.ask("PING").await;
    assert_eq!(figure("Clients", "connected_clients").await, Some(2));
    drop(other);
    until("it has left", async || {
        figure("clients", "connected_clients").await == Some(1)
    })
    .await;

    for (state, slots) in [("ok", [16384, 0]), ("fail", [0, 16384])] {
        let lines = [
            format!("state:{state}"),
            format!("slots_ok:{}", slots[0]),
            format!("slots_fail:{}", slots[1]),
        ];
        until(state, async || {
            let info = client.ask("CLUSTER INFO").await;
            lines.iter().all(|line| info.contains(line))
        })
        .await;
        nodes.kill(NodeId(1));
        nodes.kill(NodeId(2));
    }
}

#[tokio::test]
async fn a_scan_begins_where_the_leader_is_unless_the_connection_reads_under_its_session() {
    for (setting, command, is_current) in [
        ("READWRITE", "DBSIZE", true),
        ("READWRITE", "KEYS *", true),
        ("READWRITE", "SCAN 0", true),
        ("READONLY", "DBSIZE", false),
        ("READONLY", "FLUSHDB", true),
    ] {
        let node = FakeNode::start(0, |request, _| {
            Reaction::Reply(match request {
                RequestBody::Scan { seen, .. } => Reply::Page {
                    page: Default::default(),
                    at: *seen,
                },
                RequestBody::LinearizableRead { .. } => value(1, 9),
                _ => value(1, 2),
            })
        })
        .await;
        ask_through_router(&node, &[setting, command].map(String::from)).await;
        let scans = node.requests().into_iter().filter_map(|request| match request {
            RequestBody::Scan { seen, .. } => Some(seen.index == Index(9)),
            _ => None,
        });
        assert_eq!(
            BTreeSet::from_iter(scans),
            [is_current].into(),
            "{setting}, {command}"
        );
    }
}

#[tokio::test]
async fn only_a_script_or_a_write_needs_all_that_it_has_read_to_be_of_one_moment() {
    for (command, answer, conditions) in [
        ("MGET {a}1 {a}2", "[v v]", None),
        ("EVAL \"return redis.call('get', KEYS[1])\" 1 a", "v", None),
        (
            "EVAL \"return redis.call('mget', KEYS[1], '{a}2')\" 1 a",
            "[v v]",
            Some(2),
        ),
        ("RENAMENX {a}1 {a}2", "0", Some(2)),
    ] {
        let node = FakeNode::start(0, |request, _| {
            Reaction::Reply(request.write_level().map_or(value(1, 5), |_| written(1, 6)))
        })
        .await;
        assert_eq!(ask_through_router(&node, &[command.into()]).await, [answer]);
        let last = node.requests().pop().unwrap();
        assert_eq!(
            last.transaction().map(|it| it.conditions.len()),
            conditions,
            "{command}"
        );
    }
}
