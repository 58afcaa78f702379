//! Whole lives of clusters, and each phase with several seeds.

use katakv_core::{EntryId, Partition, REPLICAS};
use katakv_server::ops::layout::Command;
use katakv_simulation::operations::world::{self, World};
use katakv_simulation::operations::{detours, files, kubernetes, links, takeovers};
use katakv_simulation::plan::{FaultKind, LeftOut, Plan, Seed};
use katakv_simulation::run::run;
use katakv_simulation::story::story;
use katakv_wire::placement::{Layout, PlannedMove};

#[test]
fn five_nodes_bootstrap_a_cluster_although_disks_are_lost_and_ports_close_connections() {
    let run = run(&"B2".parse().unwrap(), &LeftOut::new()).unwrap();
    assert_eq!(run.violations, [""; 0]);
    assert!(run.operations > 0);
    let story = story(&run, &LeftOut::new());
    for told in [
        "n4 starts",
        "loses its disk",
        "closes each connection",
        "right after it has told",
        "--seed B2",
    ] {
        assert!(story.contains(told), "{story}");
    }
}

#[test]
fn nodes_that_are_far_apart_survive_the_same_faults() {
    for seed in ["B6", "Y6"] {
        let run = run(&seed.parse().unwrap(), &LeftOut::new()).unwrap();
        assert_eq!(run.violations, [""; 0]);
        assert!(story(&run, &LeftOut::new()).contains("far apart"));
    }
}

#[test]
fn a_cluster_outlives_its_bootstrap_members_slow_disks_and_wrong_clocks() {
    let run = run(&"Y1".parse().unwrap(), &LeftOut::new()).unwrap();
    assert_eq!(run.violations, [""; 0]);
    let story = story(&run, &LeftOut::new());
    for told in ["a sync takes", "a day ahead", "--seed Y1"] {
        assert!(story.contains(told), "{story}");
    }
    assert!(run.refined > 0 && run.reached.contains(&katakv_platform::Mechanism::ReplicaRemoved));
}

/// The first worker of n4 has no partition, and a router waits there for news of elections.
#[test]
fn a_worker_without_a_partition_makes_its_checkpoints_while_a_router_waits() {
    let mut plan = Plan::new(&Seed::new(0).operations(), &LeftOut::new());
    let record = tempfile::tempdir().unwrap();
    let mut world = World::new(&mut plan, record.path(), REPLICAS);
    world.bootstrap_cluster();
    world.converge().and_then(|()| world.grow_to(5)).unwrap();
    let [from, to] = [0, 4].map(katakv_core::NodeId);
    for partition in links::unused_partitions() {
        world
            .run(&Command::Move(PlannedMove { partition, from, to }))
            .unwrap();
    }
    assert_eq!(world.config(to).workers, katakv_server::server::WORKERS_MAX);
    assert!(!world.layout().unwrap().holds(to, Partition(0)));
    assert_eq!(world.end(), Ok(()));
}

/// Lets `phase` happen to a new cluster, once for each seed.
fn live_through(phase: fn(&mut World<'_>) -> world::RunResult, seeds: std::ops::Range<u64>) {
    for seed in seeds {
        let mut plan = Plan::new(&Seed::new(seed).operations(), &LeftOut::new());
        let record = tempfile::tempdir().unwrap();
        let mut world = World::new(&mut plan, record.path(), REPLICAS);
        world.bootstrap_cluster();
        let lived = world.converge().and_then(|()| phase(&mut world));
        assert_eq!(lived.and_then(|()| world.converge()), Ok(()), "seed {seed}");
    }
}

#[test]
fn writes_return_soon_after_all_connections_have_died() {
    live_through(links::connections_die, 0..4);
}

#[test]
fn a_large_value_on_narrow_links_is_sent_once_and_changes_no_leader() {
    live_through(links::large_values_trickle, 0..4);
}

#[test]
fn the_probes_wait_for_a_node_that_is_far_behind() {
    live_through(takeovers::a_restart_follows_a_long_absence, 0..4);
}

#[test]
fn a_stop_that_the_probe_allows_during_another_fault_costs_a_failover_at_most() {
    live_through(takeovers::restarts_meet_another_fault, 0..4);
}

#[test]
fn writes_go_on_while_the_target_of_a_transfer_catches_up() {
    live_through(takeovers::leadership_goes_to_a_node_far_behind, 0..2);
}

#[test]
fn the_balancer_gives_nothing_to_a_node_that_loses_packets() {
    live_through(takeovers::a_cable_is_bad, 0..3);
}

#[test]
fn the_balancer_gives_nothing_to_the_end_of_a_cut_link() {
    live_through(takeovers::the_balancer_meets_a_cut_link, 0..3);
}

#[test]
fn a_snapshot_goes_on_after_each_outage() {
    live_through(takeovers::outages_interrupt_a_snapshot, 0..2);
}

#[test]
fn a_node_that_cannot_reach_its_own_address_may_stop() {
    live_through(kubernetes::pods_without_hairpin_are_evicted, 0..1);
}

#[test]
fn the_hook_of_a_needed_node_ends_within_the_grace_period() {
    live_through(kubernetes::a_needed_pod_is_deleted, 0..1);
}

#[test]
fn another_replica_forwards_requests_to_a_leader_that_clients_cannot_reach() {
    live_through(takeovers::clients_cannot_reach_a_leader, 0..2);
}

#[test]
fn a_forwarded_write_whose_reply_is_lost_is_not_sent_again() {
    live_through(detours::a_leader_dies_behind_a_detour, 0..3);
}

#[test]
fn a_node_that_is_replaced_deletes_its_data_before_it_exits() {
    let replace = |world: &mut World<'_>| {
        let (node, heir) = (world.members()[0], world.add_node()?);
        let (by, redis) = (world.nodes[&heir].address.into(), None);
        world.mark_retired(node);
        // The node finds out late that its replicas have moved, and only operators reach it until then.
        let replaced = world.with_fault(FaultKind::CutFromPeers, node, |world| {
            let replaced = world.begin_command(0, &Command::Replace { node, by, redis });
            let has_moved = |layout: Layout| Partition::all().all(|of| !layout.holds(node, of));
            while !has_moved(world.layout()?) {
                world.wait(world::SECOND / 4)?;
            }
            world.wait(world::SECOND).map(|()| replaced)
        })?;
        world.finish(&replaced)?.map_err(|failure| failure.to_string())?;
        world.wait_until("a removed node stops", |world| !world.host(node).is_running())?;
        let left = world.host(node).inspect().unwrap().partitions;
        assert!(left.iter().all(|of| of.last == EntryId::ZERO), "{left:?}");
        world.await_removed_node_exit(node)
    };
    live_through(replace, 0..1);
}

#[test]
fn a_node_refuses_a_damaged_or_lost_small_file() {
    live_through(files::a_small_file_is_harmed, 0..2);
}

#[test]
fn a_cluster_recovers_from_a_wrong_layout() {
    live_through(files::a_wrong_layout_spreads, 0..4);
}
