use super::*;
use katakv_core::Epoch;
use katakv_policy::health::HealthFault;
use katakv_policy::upgrade::{UpgradeState, WireVersion};
use katakv_wire::wire::greeting::SPOKEN;
use katakv_wire::wire::{ClusterId, ClusterStatus, NodeVersions, PartitionStatus};
use std::assert_matches;
use std::net::SocketAddr;

const MOVE: PlannedMove = PlannedMove {
    partition: Partition(3),
    from: NodeId(1),
    to: NodeId(3),
};

/// `states` has a sign for each node: `+` has answered, `-` has not, `s` is sick, and `r` has restarted and does not count in p3 yet. From now
/// on none answers.
fn work(dry_run: bool, states: &str) -> Work<'static> {
    let status = |(node, state)| {
        let replica = |partition| PartitionStatus {
            checks_rollback: state == 'r' && partition == MOVE.partition,
            ..PartitionStatus::example(partition, Epoch(1))
        };
        (state != '-').then(|| Status {
            cluster: ClusterId(1),
            node: NodeId(node),
            disk_usage: Default::default(),
            partitions: Partition::all().map(replica).collect(),
        })
    };
    let (nodes, failures) = ((0..).zip(states.chars()).map(status).collect(), Vec::new());
    let nobody = [SocketAddr::from(([127, 0, 0, 1], 1)); 3];
    let mut seen = ObservedCluster::new(Layout::of(&nobody.into()));
    seen.status = ClusterStatus { nodes, failures };
    for (node, state) in (0..).zip(states.chars()) {
        let fault = (state == 's').then_some(HealthFault::DiskIsFull);
        let upgraded = UpgradeState::at(SPOKEN.newest);
        let versions = NodeVersions::own(ClusterId(1), NodeId(node), upgraded, fault, Default::default());
        seen.versions.nodes.push(Ok(versions));
    }
    for port in 3..states.len() as u16 {
        seen.layout
            .imagine()
            .add(Address::Name("db".into(), port), None)
            .unwrap();
    }
    Work {
        options: Options {
            dry_run,
            rate_mib: 0,
            result: &drop,
            note: &drop,
        },
        client: Client::with_nodes(nobody, Default::default()),
        seen,
        absent: None,
        has_upgraded: false,
    }
}

#[tokio::test(start_paused = true)]
async fn a_change_waits_for_all_nodes_only_if_their_version_lacks_it() {
    let (undo, leave) = (LayoutChange::Undo(MOVE.partition), LayoutChange::Leave(MOVE.from));
    for (used, change, waits) in [
        (12, &undo, true),
        (13, &undo, false),
        (13, &leave, true),
        (14, &leave, false),
    ] {
        let mut work = work(false, "+++-");
        for node in work.seen.versions.nodes.iter_mut().flatten() {
            node.state = UpgradeState::at(WireVersion(used));
        }
        assert_eq!(
            work.upgrade_for(change).await.is_err(),
            waits,
            "{change:?} in version {used}"
        );
    }
}

#[test]
fn a_node_is_emptied_onto_fit_nodes_only() {
    for (states, expected) in [
        ("+++s+", "Ok({4})"),
        ("+++-+", "Ok({4})"),
        ("+++++", "Ok({3, 4})"),
        ("+++s", "n3 is sick"),
    ] {
        let plan = work(true, states).seen.plan_to_empty(MOVE.from, None);
        let heirs = plan
            .map(|plan| std::collections::BTreeSet::from_iter(plan.moves.iter().map(|planned| planned.to.0)));
        assert!(format!("{heirs:?}").contains(expected), "{states}: {heirs:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_move_needs_a_majority_that_counts_and_a_joining_replica_that_answers_or_is_waited_for() {
    for (states, why, has_majority) in [
        ("++++", "None", true),
        ("+-++", "None", true),
        ("+++-", "n3 does not answer", true),
        ("+--+", ": n1 and n2 do not", false),
        ("r+-+", ": n0 and n2 do not", false),
    ] {
        let mut work = work(true, states);
        let found = format!("{:?}", work.seen.why_move_blocked(MOVE));
        assert!(found.contains(why), "{states}: {found}");
        assert_eq!(work.seen.check_majorities(MOVE.from).is_ok(), has_majority);
        work.wait_for(MOVE.to).await.unwrap();
        assert_eq!(work.seen.why_move_blocked(MOVE).is_none(), has_majority);
    }
}

#[tokio::test(start_paused = true)]
async fn a_change_that_no_leader_makes_fails_in_the_end() {
    let began = Instant::now();
    let mut work = work(false, "++++");
    let stuck = work.make_move(MOVE).await.unwrap_err();
    assert_matches!(&stuck, Failure::Unavailable(why) if why.contains("--undo"));
    assert!(began.elapsed() >= STUCK_MAX);
    assert_matches!(work.remove(MOVE.to).await, Err(Failure::OutcomeUnknown(_)));
    assert!(
        tokio::time::timeout(STUCK_MAX, work.wait_for(MOVE.to))
            .await
            .is_err()
    );
}

#[test]
fn a_replica_does_not_leave_two_that_cannot_hear_each_other() {
    use katakv_policy::takeover::TransferBlocker::{Lossy, Silent};
    for (states, blocker, is_needed) in [
        ("++-+", Silent, true),
        ("++-+", Lossy, false),
        ("++++", Silent, false),
        ("++-r", Lossy, false),
    ] {
        let mut seen = work(true, states).seen;
        seen.health_reports.push(katakv_wire::wire::HealthReport {
            scrub: None,
            node: NodeId(0),
            peers: vec![(MOVE.to, blocker)],
            followers: Vec::new(),
        });
        assert_eq!(seen.why_needed(MOVE).is_some(), is_needed, "{states} {blocker}");
    }
}
