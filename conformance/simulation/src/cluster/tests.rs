//! Tests that faults happen. Without them every cluster would keep its guarantees, and nobody would notice.

use super::packets::fate;
use super::*;
use crate::data_dir::DataDir;
use crate::plan::{LeftOut, Seed};

const NODES: usize = 3;
const LASTS: Duration = Duration::from_millis(100);
const PAUSE: Duration = Duration::from_millis(200);
/// After this time a process does not start again.
const HANGS: Duration = Duration::from_secs(10);

fn fault(kind: FaultKind, machine: usize, begins: Duration) -> Fault {
    Fault {
        // A failing disk refuses nothing, so its node runs until the power fails.
        severity: if kind == FaultKind::FailingDisk { 0.0 } else { 1.0 },
        ..Fault::new(kind, machine, begins..begins + LASTS)
    }
}

/// Each node is ended by three faults, so it starts four times. Two more are what an operator does.
#[test]
fn processes_are_ended_and_start_again() {
    let faults = [
        (FaultKind::Kill, 0),
        (FaultKind::PowerFailure, 1),
        (FaultKind::OldDisk, 2),
        (FaultKind::LostDisk, 0),
        (FaultKind::FailingDisk, 1),
        (FaultKind::Blackout, 0),
        (FaultKind::LeadershipTransfer, 0),
        (FaultKind::InvalidMessage, 0),
        (FaultKind::Stop, 2),
    ];
    let faults = (1..).zip(faults);
    let mut plan = Plan::new(&Seed::new(1), &LeftOut::new());
    plan.nodes = NODES;
    plan.faults = faults
        .map(|(place, (kind, machine))| fault(kind, machine, (LASTS + PAUSE) * place))
        .collect();
    // No client runs.
    plan.ends = Duration::ZERO;
    let record = DataDir::in_memory(None).unwrap();
    let mut cluster = Cluster::new(&plan, record.path());
    let is_over = |cluster: &Cluster<'_>| {
        let mut nodes = cluster.hosts[..NODES].iter();
        nodes.all(|node| node.starts >= 4) && cluster.hosts.last().is_some_and(|last| last.starts >= 2)
    };
    while !is_over(&cluster) && cluster.now < HANGS {
        cluster.step();
    }
    let starts: Vec<u32> = cluster.hosts.iter().map(|host| host.starts).collect();
    assert!(is_over(&cluster), "{starts:?}");
}

#[test]
fn a_budget_that_stays_taken_is_a_problem() {
    let mut plan = Plan::new(&Seed::new(1), &LeftOut::new());
    plan.faults.clear();
    plan.ends = Duration::ZERO;
    let record = DataDir::in_memory(None).unwrap();
    let mut cluster = Cluster::new(&plan, record.path());
    cluster.run_as_operator(Box::pin(async {
        katakv_platform::current().watch_budget("replies", Box::new(|| 1));
        Ok(())
    }));
    cluster.step();
    cluster.await_released_budgets();
    assert_eq!(
        cluster.problems,
        ["the operator keeps a share of its budget for replies"]
    );
}

#[test]
fn the_network_loses_and_delays_packets() {
    let fates = |kind, from, to| {
        let (fault, mut rng) = (fault(kind, 0, Duration::ZERO), StdRng::seed_from_u64(1));
        // Some faults take only some packets.
        let fates = (0..1000).map(|_| fate(&[&fault], NODES, from, to, to, &mut rng));
        fates.collect::<Vec<Fate>>()
    };
    for (kind, from, to, loses) in [
        (FaultKind::CutLink, 0, 1, true),
        (FaultKind::CutLink, 1, 0, false),
        (FaultKind::Isolation, 0, 1, true),
        (FaultKind::Isolation, 1, 0, true),
        (FaultKind::Isolation, 1, 2, false),
        (FaultKind::CutFromPeers, 1, 0, true),
        (FaultKind::CutFromPeers, NODES, 0, false),
        (FaultKind::OldDisk, 2, 1, true),
        (FaultKind::OldDisk, 0, 1, false),
        (FaultKind::PacketLoss, 1, 2, true),
        (FaultKind::SlowNetwork, 1, 2, false),
    ] {
        let is_lost = fates(kind, from, to).contains(&Fate::Lost);
        assert_eq!(is_lost, loses, "{kind}, from {from} to {to}");
    }
    let is_late = |fate: &Fate| *fate != Fate::Arrives(Duration::ZERO);
    assert!(fates(FaultKind::SlowNetwork, 1, 2).iter().any(is_late));
    let is_stall = |fate: &Fate| matches!(fate, Fate::Stalls { until: LASTS, .. });
    let stalls = |from| fates(FaultKind::LateConnection, from, 2).iter().any(is_stall);
    assert!(stalls(0) && !stalls(1));
}
