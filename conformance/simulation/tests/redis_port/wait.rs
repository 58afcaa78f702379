//! `WAIT` where the model of a connection ends: without writes, and across a recreated cluster.

use super::*;
use tokio::time::sleep;

const ROUTER: usize = NODES;

fn pass(cluster: &mut Cluster<'_>, seconds: u32) {
    cluster.run_until(seconds * SECOND, || false).unwrap();
}

fn from_now_on(kind: FaultKind, machine: usize) -> Fault {
    Fault {
        ends: 600 * SECOND,
        ..fault(kind, machine, Duration::ZERO)
    }
}

#[test]
fn wait_without_writes_counts_the_followers_that_are_connected() {
    for (faults, followers) in [
        (&[][..], 2),
        (&[(FaultKind::Kill, 2)], 1),
        (&[(FaultKind::Isolation, 2)], 1),
        (&[(FaultKind::CutFromPeers, 2)], 1),
        (&[(FaultKind::Kill, 1), (FaultKind::Kill, 2)], 0),
    ] {
        run_against(3, faults, async move |router| {
            let connection = SharedConnection::open(router);
            ask(&connection, "WAIT 1 1000").await;
            for wanted in 1..=2 {
                let took = expect(
                    &connection,
                    &[(format!("WAIT {wanted} 1000"), &format!(":{followers}"))],
                )
                .await;
                assert_eq!(took >= SECOND, wanted > followers, "{faults:?}: {took:?}");
            }
        });
    }
}

#[test]
fn wait_counts_the_followers_of_leaders_that_are_far_away() {
    let client = async |router| {
        let connection = SharedConnection::open(router);
        for command in ["WAIT 1 100", "WAIT 2 20000", "WAIT 1 100", "WAIT 2 1000"] {
            assert_eq!(ask(&connection, command).await, ":2", "{command}");
        }
        assert_eq!(ask(&connection, "SET a 1").await, "+OK");
        for command in ["WAIT 2 100", "WAIT 2 700", "WAIT 2 1500"] {
            assert_eq!(ask(&connection, command).await, ":2", "{command} after a write");
        }
    };
    for distance in [300, 400, 450].map(Duration::from_millis) {
        run_beside(NODES, &[], client, |cluster| {
            cluster.router_distance = Some(distance)
        });
    }
}

#[test]
fn a_short_wait_learns_that_the_leaders_have_moved_away() {
    let client = async |router| {
        let connection = SharedConnection::open(router);
        assert_eq!(ask(&connection, "SET a 1; WAIT 2 1000").await, "+OK :2");
        sleep(5 * SECOND).await;
        // Nothing tells yet that the leader is not dead.
        assert_eq!(ask(&connection, "WAIT 2 100").await, ":0");
        sleep(5 * SECOND).await;
        assert_eq!(ask(&connection, "WAIT 2 100").await, ":2");
    };
    run_beside(NODES, &[], client, |cluster| {
        pass(cluster, 2);
        cluster.router_distance = Some(SECOND / 2);
    });
}

#[test]
fn a_short_wait_finds_the_way_to_a_leader_whose_link_has_gone_silent() {
    let client = async |router| {
        let connection = SharedConnection::open(router);
        assert_eq!(ask(&connection, "SET a 1; WAIT 2 1000").await, "+OK :2");
        sleep(5 * SECOND).await;
        // The first one has no time to tell a silent leader from a busy one.
        ask(&connection, "WAIT 2 100").await;
        assert_eq!(ask(&connection, "WAIT 2 100").await, ":2");
    };
    for node in 0..NODES {
        run_beside(NODES, &[], client, |cluster| {
            pass(cluster, 2);
            cluster.add_fault(Fault {
                other: node,
                ..from_now_on(FaultKind::CutLink, ROUTER)
            });
        });
    }
}

#[test]
fn a_distant_router_finds_the_successor_of_the_only_leader_that_it_knows() {
    let client = async |router| {
        let connection = SharedConnection::open(router);
        ask(&connection, "GET a; GET a").await;
        sleep(30 * SECOND).await;
        ask(&connection, "GET a").await;
        assert_eq!(ask(&connection, "SET a 1").await, "+OK");
    };
    for node in 0..NODES {
        run_beside(NODES, &[], client, |cluster| {
            cluster.router_distance = Some(SECOND / 2);
            pass(cluster, 20);
            cluster.add_fault(from_now_on(FaultKind::Isolation, node));
        });
    }
}

#[test]
fn wait_does_not_count_a_follower_that_has_gone_since_it_synced_the_write() {
    for reset in ["PING", "RESET"] {
        let client = async move |router| {
            let connection = SharedConnection::open(router);
            assert_eq!(ask(&connection, "SET a 1; WAIT 2 1000").await, "+OK :2");
            ask(&connection, reset).await;
            sleep(6 * SECOND).await;
            assert_eq!(ask(&connection, "WAIT 2 500").await, ":1", "{reset}");
        };
        for node in 0..NODES {
            run_beside(NODES, &[], client, |cluster| {
                pass(cluster, 2);
                cluster.add_fault(from_now_on(FaultKind::Kill, node));
            });
        }
    }
}

/// n2 is dead when `WAIT` begins, and something changes two seconds later.
#[test]
fn wait_without_writes_follows_what_happens_while_it_waits() {
    let n2_returns: fn(&mut Cluster<'_>) = |cluster| cluster.end_faults(|_| true);
    let n1_dies: fn(&mut Cluster<'_>) = |cluster| cluster.add_fault(from_now_on(FaultKind::Kill, 1));
    let router_stops: fn(&mut Cluster<'_>) = |cluster| cluster.hosts[ROUTER].stop();
    for (change, reply, seconds) in [
        (n2_returns, ":2", 2..5),
        // The last count waits for a second for the leaders that are gone.
        (n1_dies, ":0", 8..9),
        (router_stops, ":1", 2..3),
    ] {
        let client = async move |router| {
            let connection = SharedConnection::open(router);
            let took = expect(&connection, &[("WAIT 2 7000".to_owned(), reply)]).await;
            assert!(
                seconds.contains(&(took + SECOND / 2).as_secs()),
                "{reply}: {took:?}"
            );
        };
        run_beside(NODES, &[(FaultKind::Kill, 2)], client, |cluster| {
            pass(cluster, 2);
            change(cluster);
        });
    }
}

/// The first cluster has a later epoch than the second, so its write looks like one that is still under way.
#[test]
fn a_connection_of_an_earlier_cluster_fails_once_and_its_successor_counts_again() {
    let client = async |router| {
        let [writer, waiter] = [(); 2].map(|()| SharedConnection::open(router));
        sleep(5 * SECOND).await;
        for connection in [&writer, &waiter] {
            assert_eq!(ask(connection, "KATAKV LEVEL leader; SET a 1").await, "+OK +OK");
        }
        sleep(10 * SECOND).await;
        let refusal = "-ERR the session belongs to another cluster";
        expect(&writer, &[("SET a 2".to_owned(), refusal)]).await;
        expect(&waiter, &[("WAIT 2 1000".to_owned(), refusal)]).await;
        for closed in [writer, waiter] {
            assert!(
                closed
                    .send("PING")
                    .await
                    .ok()
                    .is_none_or(|reply| reply != ["+PONG"])
            );
        }
        let successor = SharedConnection::open(router);
        assert_eq!(ask(&successor, "KATAKV LEVEL leader; EXISTS a").await, "+OK :0");
        for (command, reply) in [("SET a 2", "+OK"), ("WAIT 2 1000", ":1")] {
            expect(&successor, &[(command.to_owned(), reply)]).await;
        }
    };
    run_beside(NODES, &[], client, |cluster| {
        cluster.add_fault(fault(FaultKind::Blackout, 0, Duration::ZERO));
        pass(cluster, 7);
        for node in 0..NODES {
            let config = cluster.node_config(node);
            let host = &mut cluster.hosts[node];
            host.kill();
            host.machine.replace_disk();
            host.initialize(config);
        }
        // n2 stays connected, but gets no write onto its disk.
        pass(cluster, 7);
        cluster.hosts[2].sync_takes = 60 * SECOND;
    });
}

#[test]
fn wait_for_a_copy_answers_soon_when_the_router_stops() {
    let client = async |router| {
        let pipeline = [("SET a 1".to_owned(), "+OK"), ("WAIT 2 0".to_owned(), ":1")];
        let took = expect(&SharedConnection::open(router), &pipeline).await;
        assert!((2 * SECOND..3 * SECOND).contains(&took), "{took:?}");
    };
    run_beside(NODES, &[(FaultKind::Kill, 2)], client, |cluster| {
        pass(cluster, 2);
        cluster.hosts[ROUTER].stop();
    });
}

#[test]
fn wait_for_no_follower_does_not_wait_for_an_election() {
    let client = async |router| {
        let connection = SharedConnection::open(router);
        assert_eq!(ask(&connection, "SET a 1").await, "+OK");
        sleep(5 * SECOND).await;
        let took = expect(&connection, &[("WAIT 0 0".to_owned(), ":0")]).await;
        assert!(took < 2 * SECOND, "{took:?}");
    };
    run_beside(NODES, &[], client, |cluster| {
        pass(cluster, 2);
        for node in 0..NODES {
            cluster.add_fault(from_now_on(FaultKind::Kill, node));
        }
    });
}
