//! `MGET` returns one moment, and `WATCH` notices every change, also of keys that come and go.

use super::{SECOND, ask, run_against};
use katakv_simulation::SharedConnection;
use katakv_simulation::plan::FaultKind;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use tokio::time::sleep;

/// Runs `client` while another connection sends the commands of `turn` for each number in turn, one after the other.
async fn beside<T>(router: SocketAddr, turn: impl Fn(u32) -> String, client: impl Future<Output = T>) -> T {
    let rival = SharedConnection::open(router);
    let turns = async {
        for number in 1.. {
            for commands in turn(number).split(" | ") {
                let replies = ask(&rival, commands).await;
                assert!(!replies.contains('-'), "{commands}: {replies}");
            }
        }
    };
    tokio::select! {
        biased;
        () = turns => unreachable!(),
        result = client => result,
    }
}

fn keys(prefix: &str, count: u32, suffix: &str) -> String {
    String::from_iter((0..count).map(|number| format!(" {prefix}{number}{suffix}")))
}

#[test]
fn mget_sees_all_of_an_mset_or_nothing() {
    run_against(3, &[(FaultKind::SlowNetwork, 1)], async |router| {
        let connection = SharedConnection::open(router);
        let reads = async {
            let mut seen = BTreeSet::new();
            while seen.len() < 10 {
                let values = connection.send(&format!("MGET{}", keys("{a}", 200, ""))).await;
                let values = BTreeSet::from_iter(values.unwrap());
                assert!(
                    values.len() == 1 && !values.iter().any(|it| it.starts_with('-')),
                    "{values:?}"
                );
                seen.extend(values);
            }
        };
        beside(
            router,
            |number| format!("MSET{}", keys("{a}", 200, &format!(" {number}"))),
            reads,
        )
        .await;
    });
}

#[test]
fn an_mset_that_cannot_be_atomic_changes_nothing() {
    run_against(3, &[], async |router| {
        let connection = SharedConnection::open(router);
        for (pairs, code) in [
            (keys("", 9, " 1"), "-CROSSSLOT"),
            (keys("{a}", 1001, " 1"), "-ERR"),
        ] {
            let reply = ask(&connection, &format!("MSET{pairs}; DBSIZE")).await;
            assert!(
                reply.starts_with(code) && reply.contains("split_transactions") && reply.ends_with(":0"),
                "{reply}"
            );
        }
    });
}

/// One of the two keys exists at every moment.
#[test]
fn mget_never_misses_a_value_that_moves_between_partitions() {
    run_against(3, &[(FaultKind::SlowNetwork, 1)], async |router| {
        let connection = SharedConnection::open(router);
        ask(&connection, "SET a 1").await;
        let reads = async {
            let mut seen = BTreeSet::new();
            for _ in 0..100 {
                seen.insert(ask(&connection, "MGET a b").await);
            }
            seen
        };
        let seen = beside(router, |_| "SET b 1 | DEL a | SET a 1 | DEL b".to_owned(), reads).await;
        assert!(
            !seen.contains("$-1 $-1") && seen.contains("1 $-1") && seen.contains("$-1 1"),
            "{seen:?}"
        );
    });
}

#[test]
fn mget_succeeds_while_other_keys_and_those_of_one_partition_change_all_the_time() {
    run_against(3, &[], async |router| {
        let connection = SharedConnection::open(router);
        let reads = async {
            for _ in 0..20 {
                let replies = ask(&connection, &format!("MGET hot{}", keys("absent", 100, ""))).await;
                assert!(replies.ends_with(&" $-1".repeat(100)), "{replies}");
            }
        };
        let sets = String::from_iter((0..30).map(|number| format!("SET k{number} 1; ")));
        let churn = format!("KATAKV PIPELINES split; INCR hot; {sets}DEL{}", keys("k", 30, ""));
        beside(router, |_| churn.clone(), reads).await;
    });
}

#[test]
fn exec_is_refused_after_a_watched_key_has_come_and_gone() {
    run_against(3, &[], async |router| {
        let [connection, rival] = [router; 2].map(SharedConnection::open);
        for (change, reply) in [
            ("SET {a}other 1; DEL {a}other", "+OK"),
            ("SET {a}lock 1; PING; DEL {a}lock", "*-1"),
            ("MULTI; SET {a}lock 1; DEL {a}lock; EXEC", "*-1"),
            ("SET {a}lock 1 PX 50", "*-1"),
        ] {
            ask(&connection, "WATCH {a}lock").await;
            ask(&rival, change).await;
            sleep(SECOND).await;
            let replies = ask(&connection, "MULTI; SET {a}stock 1; EXEC").await;
            assert_eq!(replies, format!("+OK +QUEUED {reply}"), "{change}");
        }
    });
}

/// Each client takes the lock and gives it back, so the others are refused again and again.
#[test]
fn clients_that_watch_one_absent_key_all_succeed_beside_one_that_deletes_others() {
    run_against(3, &[], async |router| {
        let client = async || {
            let connection = SharedConnection::open(router);
            let mut attempts = 0;
            while ask(&connection, "WATCH {a}lock; GET {a}lock").await != "+OK $-1"
                || ask(&connection, "MULTI; SET {a}lock 1; EXEC")
                    .await
                    .ends_with("*-1")
            {
                ask(&connection, "UNWATCH").await;
                attempts += 1;
                assert!(attempts < 100);
            }
            assert_eq!(ask(&connection, "DEL {a}lock").await, ":1");
        };
        let churn = |number| format!("SET {{a}}{number} 1 | DEL {{a}}{number}");
        let clients = async { tokio::join!(client(), client(), client(), client(), client()) };
        beside(router, churn, clients).await;
    });
}
