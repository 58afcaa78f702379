//! Tests the check of whether a node's peers could take over from it. Asks `/readyz` and `/stopz` of three
//! running nodes, for each kind of fault and with each node as the leader. The fault is always at n0.

use katakv_core::{NodeId, Partition, REPLICAS};
use katakv_simulation::operations::convergence::get;
use katakv_simulation::operations::links::put;
use katakv_simulation::operations::takeovers::{ABSENCES, BadLink, NOTICED_WITHIN};
use katakv_simulation::operations::world::{APPLICATIONS, HTTP_PORT, RunResult, SECOND, World};
use katakv_simulation::plan::{FaultKind, LeftOut, Plan, Seed};

const FAULTY: NodeId = NodeId(0);

/// Runs `test` on three new clusters. In each, another node leads all partitions.
fn with_each_leader(fault: FaultKind, test: impl Fn(&mut World<'_>, u8) -> RunResult) {
    for leader in 0..3 {
        let mut plan = Plan::new(&Seed::new(0).operations(), &LeftOut::new());
        plan.balance_after = None;
        let record = tempfile::tempdir().unwrap();
        let mut world = World::new(&mut plan, record.path(), REPLICAS);
        // Use larger log segments. A leader keeps its entries for a follower whose disk is full, and a
        // checkpoint must still fit into one segment.
        world.plan.segment_bytes = 256 << 10;
        world.bootstrap_cluster();
        for machine in APPLICATIONS {
            world.hosts[machine].kill();
        }
        world.converge().unwrap();
        for partition in Partition::all() {
            world.make_leader(NodeId(leader), partition).unwrap();
        }
        assert_eq!(test(&mut world, leader), Ok(()), "{fault}, and n{leader} leads");
    }
}

/// Fails unless exactly the nodes in `ready` pass `/readyz`, exactly those in `may_stop` pass `/stopz`, and
/// the metric of n2 agrees.
fn expect(world: &mut World<'_>, ready: &[u8], may_stop: &[u8]) -> RunResult {
    for (probe, expected) in [("/readyz", ready), ("/stopz", may_stop)] {
        for node in world.members() {
            let agrees = world.probe_succeeds_within(node, probe, SECOND / 10)?;
            if agrees != expected.contains(&node.0) {
                return Err(format!("{probe} of {node} says {agrees}"));
            }
        }
    }
    let server = world.address(2, HTTP_PORT);
    let metrics = world.ask(move |_| get(server, "/metrics"))?.unwrap();
    let line = format!(
        "katakv_failure_tolerance {}",
        u8::from(may_stop.len() == REPLICAS)
    );
    if !metrics.lines().any(|found| found == line) {
        return Err(format!("the metrics lack `{line}`"));
    }
    Ok(())
}

#[test]
fn the_peers_of_a_faulty_node_are_ready_and_may_not_stop() {
    for (fault, may_stop) in [
        (FaultKind::Kill, &[][..]),
        (FaultKind::Pause, &[]),
        // An isolated node may not stop either: it cannot learn whether its peers can do without it.
        (FaultKind::Isolation, &[]),
        (FaultKind::FullDisk, &[0]),
        (FaultKind::HungDisk, &[0]),
    ] {
        with_each_leader(fault, |world, _| {
            world.with_node_away(FAULTY, fault, |world| {
                // A hung disk is noticed only by a write.
                world
                    .ask(async |client| put(&client, Partition(5), 1).await)?
                    .unwrap();
                world.wait(3 * SECOND)?;
                expect(world, &[1, 2], may_stop)
            })?;
            if fault == FaultKind::HungDisk {
                // Restart the node, since a simulated write that hangs never returns.
                world.with_node_away(FAULTY, FaultKind::Kill, |_| Ok(()))?;
            }
            world.converge()?;
            expect(world, &[0, 1, 2], &[0, 1, 2])
        });
    }
}

#[test]
fn the_peers_of_a_node_that_loses_packets_may_not_stop() {
    with_each_leader(FaultKind::PacketLoss, |world, _| {
        world.bad_link = Some(BadLink::Lossy(0));
        world.wait(NOTICED_WITHIN)?;
        for peer in [1, 2].map(NodeId) {
            assert!(!world.probe_succeeds_within(peer, "/stopz", SECOND)?, "{peer}");
        }
        Ok(())
    });
}

#[test]
fn an_end_of_a_cut_link_may_stop_unless_it_leads() {
    with_each_leader(FaultKind::CutLink, |world, leader| {
        world.bad_link = Some(BadLink::Cut(0, 1));
        world.wait(3 * SECOND)?;
        match leader {
            0 => expect(world, &[0, 2], &[1]),
            1 => expect(world, &[1, 2], &[0]),
            _ => expect(world, &[0, 1, 2], &[0, 1]),
        }
    });
}

#[test]
fn readyz_warns_of_a_silent_peer_unless_a_recent_check_allows_the_stop() {
    with_each_leader(FaultKind::CutLink, |world, leader| {
        world.bad_link = Some(BadLink::Cut(0, 1));
        // Ask a ready node at one end of the cut link: the leader, or n0 if n2 leads.
        let server = world.address(usize::from(leader % 2), HTTP_PORT);
        for (seconds, warns) in [(2, true), (2, leader != 2), (7, true)] {
            world.wait(seconds * SECOND)?;
            let text = world.ask(move |_| get(server, "/readyz"))?.unwrap();
            assert_eq!(text.contains("must not stop"), warns, "n{leader} leads");
        }
        Ok(())
    });
}

/// n1 cannot tell whether n0 is only cut off from it, or also has a second fault. Only n2, which still has a
/// link to n0, can tell the difference.
#[test]
fn an_end_of_a_cut_link_may_not_stop_if_the_other_end_is_faulty() {
    for fault in [FaultKind::Pause, FaultKind::FullDisk] {
        with_each_leader(fault, |world, _| {
            world.bad_link = Some(BadLink::Cut(0, 1));
            world.with_node_away(FAULTY, fault, |world| {
                world.wait(SECOND / 2)?;
                assert!(
                    !world.probe_succeeds_within(NodeId(1), "/stopz", 3 * SECOND)?,
                    "{fault}"
                );
                Ok(())
            })
        });
    }
}

#[test]
fn a_node_that_returns_far_behind_is_ready_when_it_has_caught_up() {
    let partition = Partition(5);
    for absence in ABSENCES.into_iter().chain([FaultKind::FullDisk]) {
        with_each_leader(absence, |world, _| {
            world.fall_behind(FAULTY, partition, absence)?;
            if world.probe_succeeds_within(FAULTY, "/readyz", 3 * SECOND)? {
                return Err("n0 is ready too early".into());
            }
            assert!(
                !world.probe_succeeds_within(NodeId(1), "/stopz", SECOND / 10)?,
                "{absence}"
            );
            assert!(
                world.probe_succeeds_within(FAULTY, "/readyz", 30 * SECOND)?,
                "{absence}"
            );
            world.restart_under_load(NodeId(1), partition)
        });
    }
}
