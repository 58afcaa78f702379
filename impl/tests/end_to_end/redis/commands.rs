//! Commands of several clients, and while nodes fail, on real nodes.

use super::start;
use crate::key_elsewhere;
use katakv_core::NodeId;
use katakv_platform::loopback::unused_addresses;
use katakv_testkit::nodes::Nodes;
use katakv_testkit::redis_client::RedisClient;
use std::net::SocketAddr;

#[tokio::test]
async fn a_scan_finds_each_key_once_and_only_those_that_match() {
    let (_nodes, _router, address) = start().await;
    let mut client = RedisClient::connect(address).await;
    for number in 0..40 {
        for prefix in ["user", "other"] {
            client.ask(&format!("SET {prefix}:{number} 1")).await;
        }
    }
    let (mut cursor, mut found) = ("0".to_owned(), Vec::new());
    loop {
        let page = client
            .ask(&format!("SCAN {cursor} MATCH user:*[05] COUNT 3 TYPE string"))
            .await;
        let (next, keys) = page.trim_start_matches('[').split_once(' ').unwrap();
        found.extend(
            keys.trim_matches(['[', ']'])
                .split_whitespace()
                .map(str::to_owned),
        );
        cursor = next.to_owned();
        if cursor == "0" {
            break;
        }
    }
    found.sort();
    let mut expected: Vec<_> = (0..40)
        .step_by(5)
        .map(|number| format!("user:{number}"))
        .collect();
    expected.sort();
    assert_eq!(found, expected);
    assert_eq!(client.ask("DBSIZE").await, "80");
    let page = client.ask(&format!("SCAN 00 COUNT {}", i64::MAX)).await;
    assert!(page.starts_with('['), "{page}");
    let mut other = RedisClient::connect(address).await;
    assert_eq!(other.ask("FLUSHALL").await, "OK");
    assert_eq!(
        other.ask("DBSIZE").await,
        "0",
        "also what another client has just written"
    );
    for command in ["KEYS", "SCAN 0 MATCH"] {
        let long = client.ask(&format!("{command} [{}", "x".repeat(2000))).await;
        assert!(long.starts_with("ERR a pattern has at most"), "{long}");
    }
}

#[tokio::test]
async fn a_watched_key_that_changes_stops_the_transaction_and_no_count_is_missed() {
    let (_nodes, _router, address) = start().await;
    let mut client = RedisClient::connect(address).await;
    client.ask("WATCH {k}c {k}a").await;
    for stray in ["EXEC", "DISCARD"] {
        assert!(client.ask(stray).await.ends_with("without MULTI"));
    }
    RedisClient::connect(address).await.ask("SET {k}a 1").await;
    client.ask("MULTI").await;
    client.ask("SET {k}a 2").await;
    assert_eq!(client.ask("EXEC").await, "nil");
    assert_eq!(client.ask("GET {k}a").await, "1");
    client.ask("WATCH {k}b {k}a").await;
    RedisClient::connect(address).await.ask("SET {k}a 3").await;
    client.ask("MULTI").await;
    client.ask("GET {k}b").await;
    assert_eq!(client.ask("EXEC").await, "nil", "also if it only reads");
    client.ask("WATCH {k}a").await;
    RedisClient::connect(address).await.ask("SET {k}a 4").await;
    client.ask("WATCH {k}a").await;
    client.ask("MULTI").await;
    client.ask("SET {k}a 5").await;
    assert_eq!(
        client.ask("EXEC").await,
        "nil",
        "it was watched from the first time on"
    );

    // Each reads the sum of the others, adds to it, and begins again if another one was faster.
    let count = async || {
        let mut client = RedisClient::connect(address).await;
        for _ in 0..10 {
            client.ask("MULTI").await;
            client.ask("INCR {k}n").await;
            client.ask("INCR {k}n").await;
            let sums = client.ask("EXEC").await;
            assert!(sums.starts_with('['), "{sums}");
        }
    };
    tokio::join!(count(), count(), count(), count());
    // A GET would show what this connection has seen, and others have counted.
    assert_eq!(client.ask("INCRBY {k}n 0").await, "80");
}

#[tokio::test]
async fn a_time_to_live_is_in_the_unit_of_its_command() {
    let (_nodes, _router, address) = start().await;
    let mut client = RedisClient::connect(address).await;
    for command in [
        "SETEX t 100000 v",
        "PSETEX t 100000000 v",
        "SET t v EX 100000",
        "SET t v PX 100000000",
        "EXPIRE t 100000",
        "PEXPIRE t 100000000",
        "GETEX t EX 100000",
        "GETEX t PX 100000000",
    ] {
        client.ask(command).await;
        let left: u32 = client.ask("TTL t").await.parse().unwrap();
        assert!((50_000..=100_000).contains(&left), "{command}: {left}");
        client.ask("PERSIST t").await;
    }
}

/// Otherwise a counter that many clients use would never end.
#[tokio::test]
async fn a_changed_value_keeps_its_deadline_to_the_millisecond() {
    let (_nodes, _router, address) = start().await;
    let mut client = RedisClient::connect(address).await;
    client.ask("SET t 1 EX 100000").await;
    let deadline = client.ask("PEXPIRETIME t").await;
    for commands in [
        &["SETRANGE t 0 2"][..],
        &["SET t 3 KEEPTTL"],
        &["MULTI", "INCR t", "APPEND t 0", "EXEC"],
    ] {
        for command in commands {
            client.ask(command).await;
        }
        assert_eq!(client.ask("PEXPIRETIME t").await, deadline, "{commands:?}");
    }
    assert_eq!(client.ask("GET t").await, "40");
}

#[tokio::test]
async fn a_read_that_sets_a_deadline_sets_it_also_beside_other_reads() {
    let (_nodes, _router, address) = start().await;
    let mut client = RedisClient::connect(address).await;
    client.ask("SET k v").await;
    client.ask("PING").await;
    let commands = ["GETEX k EXAT 2000000000", "GET k"].map(str::to_owned);
    assert_eq!(client.ask_together(&commands).await, ["v", "v"]);
    assert_eq!(client.ask("EXPIRETIME k").await, "2000000000");
}

#[tokio::test]
async fn each_command_is_executed_once_while_leaders_die() {
    let (mut nodes, _router, address) = start().await;
    let count = async |key: &str| {
        let mut client = RedisClient::connect(address).await;
        for number in 1..=300 {
            assert_eq!(client.ask(&format!("INCR {key}")).await, number.to_string());
            assert_eq!(
                client.ask(&format!("APPEND {key}:log x")).await,
                number.to_string()
            );
        }
    };
    // The keys are in several partitions, with several leaders.
    let kill = async {
        for node in [1, 2].map(NodeId) {
            nodes.kill(node);
            nodes.restart(node);
            nodes.wait_for_voter(node).await;
        }
    };
    tokio::join!(kill, count("a"), count("b"), count("c"), count("d"));
}

#[tokio::test]
async fn commands_that_come_together_are_answered_as_if_one_came_after_the_other() {
    let (mut nodes, _router, address) = start().await;
    let pipeline = async |name: &str| {
        let mut client = RedisClient::connect(address).await;
        for number in 1..=60 {
            let before = match number {
                1 => "nil".to_owned(),
                _ => format!("{}-3", number - 1),
            };
            let mut conversation = Vec::new();
            // The keys are in several partitions. The first two commands for a key depend on what is there.
            for key in 0..12 {
                let key = format!("{name}:{key}");
                conversation.extend([
                    (format!("INCR {key}:count"), number.to_string()),
                    (format!("GETSET {key} {number}-1"), before.clone()),
                    (format!("SET {key} {number}-2"), "OK".to_owned()),
                    (format!("GET {key}"), format!("{number}-2")),
                    (format!("SET {key} {number}-3"), "OK".to_owned()),
                ]);
            }
            conversation.push(("PING".to_owned(), "PONG".to_owned()));
            let (commands, expected): (Vec<String>, Vec<String>) = conversation.into_iter().unzip();
            assert_eq!(client.ask_together(&commands).await, expected);
        }
    };
    let kill = async {
        for node in [1, 2].map(NodeId) {
            nodes.kill(node);
            nodes.restart(node);
            nodes.wait_for_voter(node).await;
        }
    };
    tokio::join!(kill, pipeline("a"), pipeline("b"));
}

#[tokio::test]
async fn each_node_has_the_slots_that_it_leads_and_sends_clients_to_the_others() {
    let mut nodes = Nodes::start().await;
    let addresses = unused_addresses::<3>().unwrap();
    let mut file = std::fs::read_to_string(nodes.file()).unwrap();
    file += &format!(
        "redis_nodes = {:?}\n",
        addresses.map(|address| address.to_string())
    );
    std::fs::write(nodes.file(), file).unwrap();
    for node in (0..3).map(NodeId) {
        let address = addresses[usize::from(node.0)];
        nodes.restart_with(node, &format!("--redis {address}"));
        nodes.wait_for_voter(node).await;
    }
    for key in ["a", "b", "c", "d"] {
        let slot = RedisClient::connect(addresses[0])
            .await
            .ask(&format!("CLUSTER KEYSLOT {key}"))
            .await;
        // A node that has not heard of the leader yet finds it itself.
        let leader = loop {
            let mut leaders = Vec::new();
            for address in addresses {
                let mut client = RedisClient::connect(address).await;
                let answer = client.ask(&format!("SET {key} 1")).await;
                if answer != "OK" {
                    leaders.push(
                        answer
                            .trim_start_matches(&format!("MOVED {slot} "))
                            .parse::<SocketAddr>()
                            .unwrap(),
                    );
                }
            }
            match leaders[..] {
                [first, second] if first == second => break first,
                _ => continue,
            }
        };
        let other = addresses.into_iter().find(|address| *address != leader).unwrap();
        let mut client = RedisClient::connect(other).await;
        let slots = client.ask("CLUSTER SLOTS").await;
        let described = client.ask("CLUSTER NODES").await;
        let ranges = described.lines().flat_map(|line| line.split(' ').skip(8));
        let counts = ranges.map(|range| {
            let (first, last) = range.split_once('-').unwrap();
            last.parse::<u32>().unwrap() + 1 - first.parse::<u32>().unwrap()
        });
        assert_eq!(counts.sum::<u32>(), 16_384, "{described}");
        let own_id = client.ask("CLUSTER MYID").await;
        assert!(
            own_id.len() == 40 && described.contains(&own_id),
            "{own_id} in {described}"
        );
        assert!(
            slots.contains(&format!("[{} {} ", leader.ip(), leader.port())),
            "{slots}"
        );
        assert!(client.ask(&format!("GET {key}")).await.starts_with("MOVED "));
        client.ask("READONLY").await;
        // The replica may not have the write yet, unless the connection goes on with the writer's session.
        let mut writer = RedisClient::connect(leader).await;
        writer.ask(&format!("SET {key} 1")).await;
        let token = writer.ask("KATAKV TOKEN").await;
        client.ask(&format!("KATAKV SESSION {token}")).await;
        assert_eq!(client.ask(&format!("GET {key}")).await, "1");
        assert!(client.ask(&format!("SET {key} 2")).await.starts_with("MOVED "));
    }
}

#[tokio::test]
async fn a_session_goes_on_in_another_connection() {
    let (_nodes, _router, address) = start().await;
    let mut first = RedisClient::connect(address).await;
    first.ask("SET a 1").await;
    let token = first.ask("KATAKV TOKEN").await;
    let mut second = RedisClient::connect(address).await;
    assert_eq!(second.ask(&format!("KATAKV SESSION {token}")).await, "OK");
    assert_eq!(second.ask("KATAKV TOKEN").await, token);
    assert_eq!(second.ask("GET a").await, "1");
    // It adds to what a connection has seen.
    let mut third = RedisClient::connect(address).await;
    third.ask(&format!("SET {} 1", key_elsewhere())).await;
    let own = third.ask("KATAKV TOKEN").await;
    assert_eq!(third.ask(&format!("KATAKV SESSION {token}")).await, "OK");
    let both = third.ask("KATAKV TOKEN").await;
    assert!(both != token && both != own, "{both}");
    let cut = &token[..token.len() - 1];
    assert!(
        second
            .ask(&format!("KATAKV SESSION {cut}"))
            .await
            .contains("checksum")
    );
}
