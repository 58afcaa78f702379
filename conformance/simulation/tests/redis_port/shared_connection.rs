//! Users who share a Redis connection: what one of them waits for, or fails at, does not become another's problem.

use super::*;
use katakv_client::client::{Session, any_key_in};
use katakv_core::{NodeId, Partition};
use tokio::time::sleep;

/// The router's timeout.
const TIMEOUT: Duration = Duration::from_secs(5);

/// `KATAKV WITH token` for a new user who has written `key`.
async fn user(connection: &SharedConnection, key: &str) -> String {
    let reply = ask(connection, &format!("KATAKV WITH  SET {key} 1")).await;
    format!("KATAKV WITH {}", reply.strip_prefix("+OK ").unwrap())
}

#[test]
fn a_token_from_a_recreated_cluster_is_refused_long_before_the_timeout() {
    run_against(3, &[], async |router| {
        let connection = SharedConnection::open(router);
        let other = user(&connection, "a").await;
        let genuine: Session = other.rsplit(' ').next().unwrap().parse().unwrap();
        let (partition, written) = genuine.positions().next().unwrap();
        for (reads, epoch) in [
            ("session", written.epoch),
            ("leader", written.epoch),
            ("session", written.epoch.next()),
        ] {
            let mut old = genuine.clone();
            old.record_read(
                partition,
                katakv_core::EntryId::new(epoch, written.index.plus(1000)),
            );
            ask(&connection, &format!("KATAKV READS {reads}")).await;
            for command in ["GET a", "GETSET a 2", "WATCH a", "KEYS a", "KATAKV CONFIRM"] {
                let pipeline = [
                    (format!("{other} SET {{a}}b 1"), "+OK"),
                    (format!("KATAKV WITH {old} {command}"), "-BADTOKEN"),
                    (format!("{other} GET a"), "1"),
                    ("GET a".to_owned(), "1"),
                ];
                let took = expect(&connection, &pipeline).await;
                assert!(took < TIMEOUT / 2, "{command}: {took:?}");
            }
        }
    });
}

/// A key of a partition that keeps its majority when n0 and n1 of five nodes are dead, and one of a partition that does not.
fn keys_up_and_down() -> [String; 2] {
    let placement = katakv_wire::placement::Placement::spread(5).unwrap();
    [1, 2].map(|dead| {
        let dead_of = |it: &Partition| {
            placement
                .replicas(*it)
                .iter()
                .filter(|node| **node <= NodeId(1))
                .count()
        };
        any_key_in(Partition::all().find(|it| dead_of(it) == dead).unwrap()).to_string()
    })
}

#[test]
fn reads_that_are_ahead_of_the_last_follower_do_not_time_out_in_turn() {
    run_against(5, &[(FaultKind::Kill, 0), (FaultKind::Kill, 1)], async |router| {
        let [up, down] = keys_up_and_down();
        let connection = SharedConnection::open(router);
        ask(&connection, "KATAKV READS session").await;
        let mut pipeline = Vec::new();
        for _ in 0..4 {
            for (read, reply) in [
                (format!("AHEAD GET {down}"), "-CLUSTERDOWN"),
                (
                    format!("MULTI; GET {down}; AHEAD EXEC"),
                    "+OK +QUEUED -CLUSTERDOWN",
                ),
                ("AHEAD KEYS *".to_owned(), "-CLUSTERDOWN"),
                ("AHEAD KATAKV CONFIRM".to_owned(), "-CLUSTERDOWN"),
            ] {
                let (ann, bob) = (user(&connection, &up).await, user(&connection, &up).await);
                let mut ahead: Session = ann.rsplit(' ').next().unwrap().parse().unwrap();
                ahead.record_read(Partition::of_key(down.as_bytes()), "e99:1000".parse().unwrap());
                pipeline.push((read.replace("AHEAD", &format!("KATAKV WITH {ahead}")), reply));
                pipeline.push((format!("{bob} SET {up} 2; {bob} GET {down}"), "+OK"));
            }
        }
        let took = expect(&connection, &pipeline).await;
        assert!(took < 2 * TIMEOUT, "{took:?}");
    });
}

/// The dead follower has the last entry of each partition, so every partition seems to serve level `all`.
#[test]
fn a_second_timeout_fails_all_waiting_requests() {
    run_against(3, &[(FaultKind::Kill, 2)], async |router| {
        let connection = SharedConnection::open(router);
        let mut pipeline = Vec::new();
        for partition in Partition::all() {
            let user = user(&connection, "a").await;
            pipeline.push((format!("{user} SET {} 1", any_key_in(partition)), "-"));
        }
        ask(&connection, "KATAKV LEVEL all").await;
        let took = expect(&connection, &pipeline).await;
        assert!(took < 3 * TIMEOUT, "{took:?}");
        expect(&connection, &[("KATAKV WITH  GET a".to_owned(), "1")]).await;
    });
}

#[test]
fn a_timeout_fails_only_its_session_and_the_partitions_that_are_down() {
    run_against(5, &[(FaultKind::Kill, 0), (FaultKind::Kill, 1)], async |router| {
        let [up, down] = keys_up_and_down();
        for pipelines in ["ordered", "split"] {
            let connection = SharedConnection::open(router);
            ask(
                &connection,
                &format!("KATAKV READS session; KATAKV PIPELINES {pipelines}"),
            )
            .await;
            let mut users = Vec::new();
            for _ in 0..20 {
                users.push(user(&connection, &up).await);
            }
            let [ann, bob, others @ ..] = &users[..] else {
                unreachable!()
            };
            let mut pipeline = vec![
                (format!("{ann} SET {down} 2"), "-CLUSTERDOWN"),
                (format!("{bob} GET {down}"), "$-1"),
                (format!("MULTI; INCR {up}; {bob} EXEC"), "+OK +QUEUED :2"),
                (format!("{ann} INCR {up}"), "-CLUSTERDOWN"),
                (
                    format!("MULTI; INCR {up}; {ann} EXEC"),
                    "+OK +QUEUED -CLUSTERDOWN",
                ),
            ];
            for other in others {
                pipeline.push((format!("{other} SET {down} 2"), "-CLUSTERDOWN"));
                pipeline.push((format!("GET {up}; {bob} GET {up}"), "2 2"));
            }
            assert!(expect(&connection, &pipeline).await < 2 * TIMEOUT);
            expect(&connection, &[(format!("{ann} INCR {up}"), ":3")]).await;
            let pipeline = [
                (format!("KATAKV WITH  WATCH {down}"), "-CLUSTERDOWN"),
                (format!("MULTI; INCR {up}; EXEC"), "+OK +QUEUED -CLUSTERDOWN"),
                (format!("WATCH {up}; UNWATCH"), "-CLUSTERDOWN"),
                (format!("MULTI; INCR {up}; {bob} EXEC"), "+OK +QUEUED :4"),
                (format!("MULTI; GET {down}; {bob} EXEC"), "+OK +QUEUED $-1"),
                (format!("KATAKV WITH  GET {up}"), "4"),
                ("WAIT 2 6000".to_owned(), ":1"),
                (format!("KATAKV WITH  INCR {up}"), "-CLUSTERDOWN"),
            ];
            expect(&connection, &pipeline).await;
        }
    });
}

#[test]
fn the_writes_of_many_users_share_entries_and_wait_counts_their_copies() {
    run_against(3, &[(FaultKind::Kill, 2)], async |router| {
        let connection = SharedConnection::open(router);
        let writes = Vec::from_iter((0..200).map(|user| format!("KATAKV WITH  SET {{a}}{user} 1")));
        let mut tokens = connection.send(&writes.join("; ")).await.unwrap();
        tokens.retain(|line| line.starts_with("kv1:"));
        assert_eq!(tokens.len(), 200);
        tokens.dedup();
        assert!(tokens.len() < 20, "{} entries", tokens.len());
        assert_eq!(ask(&connection, "WAIT 2 100").await, ":1");
    });
}

#[test]
fn a_read_follows_an_uncommitted_write_with_the_same_token_whatever_its_key() {
    run_against(
        3,
        &[(FaultKind::SlowDisk, 1), (FaultKind::SlowDisk, 2)],
        async |router| {
            let [connection, rival] = [router; 2].map(SharedConnection::open);
            ask(&connection, "KATAKV LEVEL leader; KATAKV READS session").await;
            ask(&rival, "KATAKV LEVEL leader").await;
            for round in 0..10 {
                let ann = user(&connection, "other").await;
                ask(&rival, &format!("SET {{a}}flag {round}")).await;
                let pipeline = [
                    (format!("{ann} SET a 1"), "+OK"),
                    (format!("{ann} GET {{a}}flag"), &round.to_string()[..]),
                ];
                expect(&connection, &pipeline).await;
            }
        },
    );
}

/// Each expiry removes one key here, so the backlog takes 2,000 commits.
#[test]
fn no_request_for_an_overdue_key_waits_for_the_backlog_of_expiries() {
    run_against(3, &[], async |router| {
        let connection = SharedConnection::open(router);
        let writes = Vec::from_iter((0..2000).map(|key| format!("SET {{a}}{key} 7 PX 3000")));
        ask(&connection, &writes.join("; ")).await;
        sleep(3 * SECOND + SECOND / 10).await;
        let pipeline = [
            ("INCR {a}1999", ":1"),
            ("GET {a}1998", "$-1"),
            ("SET {a}1997 1 NX", "+OK"),
            ("PERSIST {a}1996", ":0"),
            ("READONLY; GET {a}1995", "+OK $-1"),
            ("KEYS {a}1999*", "{a}1999"),
        ];
        let took = expect(
            &connection,
            &pipeline.map(|(command, reply)| (command.to_owned(), reply)),
        )
        .await;
        assert!(took < TIMEOUT / 2, "{took:?}");
        // The backlog outlasts a scan that would show overdue keys.
        expect(&connection, &[("KEYS {a}199*".to_owned(), "-CLUSTERDOWN")]).await;
    });
}
