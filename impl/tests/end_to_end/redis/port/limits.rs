//! Both sides of the limits in `specs/running/reference.md`, on real nodes: at a limit the request works, and beyond
//! it nothing changes.

use super::*;
use katakv::session::Session;
use katakv_core::limits::{
    EXTENDED_BYTES_MAX, KEY_BYTES_MAX, SCAN_BYTES_MAX, SCAN_KEYS_MAX, TRANSACTION_BYTES_MAX,
    TRANSACTION_PARTS_MAX, TTL_MS_MAX, VALUE_BYTES_MAX,
};
use katakv_core::{AckLevel, Op};
use katakv_wire::wire::Error;
use std::assert_matches;

/// A key of so many bytes. All are in one partition.
fn key(number: usize, bytes: usize) -> String {
    format!("{:x<bytes$}", format!("{{t}}{number}"))
}

/// In quotes, so that the command is not typed.
fn text(bytes: usize) -> String {
    format!("\"{}\"", "v".repeat(bytes))
}

fn keys(count: usize, bytes: usize) -> impl Iterator<Item = String> {
    (0..count).map(move |number| key(number, bytes))
}

fn words(name: &str, words: impl Iterator<Item = String>) -> String {
    format!("\"{name}\" {}", Vec::from_iter(words).join(" "))
}

fn set_all(count: usize, bytes: usize) -> String {
    words("MSET", keys(count, bytes).map(|key| format!("{key} 1")))
}

fn transaction(commands: impl IntoIterator<Item = String>) -> Vec<String> {
    [
        vec!["MULTI".into()],
        Vec::from_iter(commands),
        vec!["EXEC".into()],
    ]
    .concat()
}

/// Each row has a limit, and for a size the commands that prepare, and those that are tried.
#[tokio::test]
async fn a_request_at_a_limit_is_executed_and_one_beyond_it_changes_nothing() {
    type Commands = fn(usize) -> (Vec<String>, Vec<String>);
    let rows: [(&str, usize, Commands); 13] = [
        ("a key", KEY_BYTES_MAX, |size| {
            (vec![], vec![format!("SET {} 1", key(0, size))])
        }),
        ("the last key of MSET", KEY_BYTES_MAX, |size| {
            (vec![], vec![format!("{} {} 1", set_all(100, 9), key(0, size))])
        }),
        ("the last key of DEL", KEY_BYTES_MAX, |size| {
            (
                vec![set_all(100, 9)],
                vec![words("DEL", keys(100, 9).chain([key(0, size)]))],
            )
        }),
        ("the longest keys that one DEL takes", KEY_BYTES_MAX, |size| {
            (
                vec![set_all(993, KEY_BYTES_MAX)],
                vec![words("DEL", keys(993, size))],
            )
        }),
        ("a value", VALUE_BYTES_MAX, |size| {
            (
                vec![],
                vec![format!("SET {} {} NX EX 999", key(0, KEY_BYTES_MAX), text(size))],
            )
        }),
        ("a value in a transaction", VALUE_BYTES_MAX, |size| {
            (
                vec![],
                transaction([format!("GETSET {} {}", key(0, KEY_BYTES_MAX), text(size))]),
            )
        }),
        ("a value that grows", VALUE_BYTES_MAX, |size| {
            let key = key(0, KEY_BYTES_MAX);
            (
                vec![format!("SET {key} v")],
                vec![format!("APPEND {key} {}", text(size - 1))],
            )
        }),
        (
            "the time to live of the largest value",
            TTL_MS_MAX as usize,
            |size| {
                let key = key(0, KEY_BYTES_MAX);
                (
                    vec![format!("SET {key} {}", text(VALUE_BYTES_MAX))],
                    vec![format!("PEXPIRE {key} {size}")],
                )
            },
        ),
        ("changes", TRANSACTION_PARTS_MAX, |size| {
            (
                vec![],
                vec![words("MSETNX", keys(size, 9).map(|key| format!("{key} 1")))],
            )
        }),
        ("watched keys that are changed", TRANSACTION_PARTS_MAX, |size| {
            let counts = keys(size, 1000).map(|key| format!("INCR {key}"));
            (
                vec![],
                [vec![words("WATCH", keys(size, 1000))], transaction(counts)].concat(),
            )
        }),
        ("calls of a script of 3 KB", TRANSACTION_PARTS_MAX, |size| {
            let script = format!("return redis.call('incr', KEYS[1]) --{}", "x".repeat(3000));
            (
                vec![],
                transaction(keys(size, 9).map(|key| format!("EVAL \"{script}\" 1 {key}"))),
            )
        }),
        ("bytes of a transaction", TRANSACTION_BYTES_MAX, |size| {
            let small = keys(999, 9).map(|key| format!("SET {key} {}", text(1000)));
            let last = format!(
                "SET {} {}",
                key(999, 9),
                text(size - 1000 * (32 + 9) - 999 * 1000)
            );
            (vec![], transaction(small.chain([last])))
        }),
        ("bytes of a script's changes", TRANSACTION_BYTES_MAX, |size| {
            let script =
                "redis.call('set', KEYS[1], ('v'):rep(1e6)) redis.call('append', KEYS[2], ARGV[1]) return 1";
            let rest = text(size - 2 * (32 + 9) - 1_000_000);
            (
                vec![],
                vec![format!("EVAL \"{script}\" 2 {} {} {rest}", key(0, 9), key(1, 9))],
            )
        }),
    ];
    let (nodes, _router, address) = start("").await;
    let mut client = RedisClient::connect(address).await;
    let native = nodes.client(ClientOptions {
        timeout: TEST_TIMEOUT,
        ..ClientOptions::default()
    });
    let versions = async || {
        let (mut session, mut cursor, mut versions) = (Session::default(), None, Vec::new());
        native.get_linearizable(&mut session, "{t}").await.unwrap();
        loop {
            let page = native
                .scan(&mut session, "{t}", cursor.as_ref(), SCAN_KEYS_MAX)
                .await
                .unwrap();
            versions.extend(page.items.into_iter().map(|(key, found)| (key, found.version)));
            cursor = page.next;
            if cursor.is_none() {
                return versions;
            }
        }
    };
    for (what, limit, commands) in rows {
        for size in [limit, limit + 1] {
            let (before, tried) = commands(size);
            client
                .ask_together(&[&["FLUSHALL".into()], &before[..]].concat())
                .await;
            let stored = versions().await;
            let answer = client.ask_together(&tried).await.pop().unwrap();
            let has_changed = versions().await != stored;
            let is_refused = answer.starts_with("ERR") || answer.starts_with("EXECABORT");
            assert_eq!(
                (is_refused, has_changed),
                (size > limit, size == limit),
                "{what}: {answer:.200}"
            );
        }
    }
}

#[tokio::test]
async fn a_command_with_keys_in_all_partitions_is_refused_as_a_whole() {
    let (_nodes, _router, address) = start("redis.split_transactions = true").await;
    let mut client = RedisClient::connect(address).await;
    let pairs = String::from_iter((0..100).map(|number| format!(" {number} 1")));
    for last in [
        format!("{} 1", key(0, KEY_BYTES_MAX + 1)),
        format!("k {}", text(VALUE_BYTES_MAX + 1)),
    ] {
        let command = format!("MSET{pairs} {last}");
        for commands in [vec![command.clone()], transaction([command])] {
            let answer = client.ask_together(&commands).await.pop().unwrap();
            assert!(answer.starts_with("ERR refused"), "{answer}");
            assert_eq!(client.ask("DBSIZE").await, "0");
        }
    }
}

/// The Redis port goes beyond these by itself, so the native client meets them.
#[tokio::test]
async fn extensions_and_pages_have_limits_that_the_redis_port_does_not_show() {
    let (nodes, _router, address) = start("redis.split_transactions = true").await;
    let mut client = RedisClient::connect(address).await;
    let native = nodes.client(ClientOptions {
        timeout: TEST_TIMEOUT,
        ..ClientOptions::default()
    });
    let session = &mut Session::default();
    for (size, fits) in [(EXTENDED_BYTES_MAX, true), (EXTENDED_BYTES_MAX + 1, false)] {
        let (key, value) = (format!("e{size}"), vec![0; size].into());
        let extend = Op::Extend {
            key: key.as_str().into(),
            value,
        };
        let extended = native.transact(session, extend, AckLevel::Quorum).await;
        assert_eq!(matches!(extended, Err(Error::TooLong { .. })), !fits);
        assert_eq!(client.ask(&format!("EXISTS {key}")).await == "1", fits);
        assert_eq!(
            client.ask(&format!("APPEND r{size} {}", text(size))).await,
            size.to_string()
        );
    }

    // A scan begins in partition 0.
    let tag = format!("{{{}}}", key_in(0));
    let most = SCAN_KEYS_MAX as usize;
    client
        .ask(&words(
            "MSET",
            (0..=most).map(|number| format!("{tag}n{number} 1")),
        ))
        .await;
    native.get_linearizable(session, tag.as_str()).await.unwrap();
    let page = native.scan(session, format!("{tag}n"), None, SCAN_KEYS_MAX).await;
    assert_eq!(page.unwrap().items.len(), most);
    let refused = native.scan(session, "", None, SCAN_KEYS_MAX + 1).await;
    assert_matches!(refused, Err(Error::Invalid(_)));
    for (size, count) in [(SCAN_BYTES_MAX, 2), (SCAN_BYTES_MAX + 1, 1)] {
        let rest = text(size as usize - 2 * (tag.len() + 2) - 1);
        client.ask(&format!("MSET {tag}b1 1 {tag}b2 {rest}")).await;
        native.get_linearizable(session, tag.as_str()).await.unwrap();
        let page = native.scan(session, format!("{tag}b"), None, 2).await;
        assert_eq!(page.unwrap().items.len(), count);
    }
}

/// One address has half of the budget, which is eight of the largest values.
#[tokio::test]
async fn a_reply_may_take_all_the_memory_of_its_address_and_small_answers_take_none() {
    let (_nodes, _router, address) = start("connections.unread_replies_bytes_max = 16777216").await;
    let mut client = RedisClient::connect(address).await;
    for key in keys(20, 9) {
        assert_eq!(
            client.ask(&format!("SET {key} {}", text(VALUE_BYTES_MAX))).await,
            "OK"
        );
    }
    let all = client.ask(&words("MGET", keys(8, 9))).await;
    assert_eq!(all.matches('v').count(), 8 * VALUE_BYTES_MAX);
    assert!(
        client
            .ask(&words("MGET", keys(9, 9)))
            .await
            .starts_with("ERR no memory")
    );
    let each = |name| Vec::from_iter(keys(20, 9).map(|key| format!("{name} {key}")));
    for (name, answer) in [("TTL", "-1"), ("STRLEN", "1048576"), ("TYPE", "string")] {
        assert_eq!(client.ask_together(&each(name)).await, [answer; 20]);
    }
    let changes = Vec::from_iter(keys(20, 9).map(|key| format!("EXPIRE {key} 999")));
    assert_eq!(client.ask_together(&changes).await, ["1"; 20]);
    assert_eq!(client.ask(&words("EXISTS", keys(20, 9))).await, "20");

    let mut leaving = std::net::TcpStream::connect(address).unwrap();
    writeln!(leaving, "MGET {}", Vec::from_iter(keys(8, 9)).join(" ")).unwrap();
    leaving.peek(&mut [0]).unwrap();
    drop(leaving);
    until("the memory is back", async || {
        client.ask("INFO memory").await.ends_with("mem_clients_normal:0")
    })
    .await;
    assert_eq!(client.ask(&words("DEL", keys(20, 9))).await, "20");
}
