//! Tests how the cluster's list of nodes follows the addresses in the configuration files. No node can reach
//! its own address.

use katakv_core::{NodeId, REPLICAS};
use katakv_server::ops::layout::Command;
use katakv_simulation::operations::phases;
use katakv_simulation::operations::world::{RunResult, SECOND, World};
use katakv_simulation::plan::{FaultKind, LeftOut, Plan, Seed};
use katakv_wire::placement::LISTING;
use katakv_wire::wire::LayoutChange;

/// Runs `test` on a new cluster.
fn with_cluster(seed: u64, nodes: usize, test: impl FnOnce(&mut World<'_>) -> RunResult) {
    let mut plan = Plan::new(&Seed::new(seed).operations(), &LeftOut::new());
    // After a leadership transfer, the next leader would correct the address of the first.
    plan.balance_after = None;
    let record = tempfile::tempdir().unwrap();
    let mut world = World::new(&mut plan, record.path(), nodes);
    world.disable_hairpin();
    world.bootstrap_cluster();
    world.converge().unwrap();
    // Until its first change, the list is not stored, and follows the configuration by itself.
    phases::one_address_changes(&mut world).unwrap();
    world.converge().unwrap();
    assert_eq!(test(&mut world), Ok(()));
}

fn restart(world: &mut World<'_>, node: NodeId) -> RunResult {
    world.with_node_away(node, FaultKind::Stop, |_| Ok(()))?;
    world.wait(2 * SECOND)
}

/// Corrects `nodes` for the processes that start from now on.
fn configure(world: &mut World<'_>, node: NodeId) {
    world.file.lock().nodes.addresses[usize::from(node.0)] = world.nodes[&node].address.into();
}

fn is_listed_correctly(world: &mut World<'_>, node: NodeId) -> RunResult<bool> {
    Ok(world.layout()?.address(node) == Some(&world.nodes[&node].address.into()))
}

#[test]
fn the_list_follows_when_all_addresses_change() {
    for seed in 0..3 {
        with_cluster(seed, REPLICAS, |world| {
            phases::all_addresses_change(world)?;
            world.converge()
        });
    }
}

#[test]
fn either_follower_corrects_the_address_of_the_leader_once_in_each_epoch() {
    for [follower, other] in [[1, 2], [2, 1]].map(|nodes| nodes.map(NodeId)) {
        with_cluster(0, REPLICAS, |world| {
            let leader = NodeId(0);
            let old = world.nodes[&leader].address.into();
            phases::next_address(world, leader, true);
            for node in world.members().into_iter().rev() {
                restart(world, node)?;
            }
            world.make_leader(leader, LISTING)?;
            assert!(!is_listed_correctly(world, leader)?);
            configure(world, leader);
            restart(world, follower)?;
            assert!(is_listed_correctly(world, leader)?, "by {follower}");

            // Undo the correction, as a follower with another configuration might.
            let undo = LayoutChange::Correct(vec![(leader, old)]);
            world
                .ask_all_nodes(async |client| client.change_layout(undo).await)?
                .unwrap();
            world.wait(2 * SECOND)?;
            assert!(!is_listed_correctly(world, leader)?, "the list flaps");

            world.make_leader(other, LISTING)?;
            world.make_leader(leader, LISTING)?;
            world.wait(2 * SECOND)?;
            assert!(is_listed_correctly(world, leader)?, "in a later epoch");
            Ok(())
        });
    }
}

#[test]
fn an_address_that_is_listed_for_a_stopped_node_blocks_no_other_correction() {
    with_cluster(0, 5, |world| {
        let [moved, blocked, stopped] = [2, 3, 4].map(NodeId);
        world.host(stopped).kill();
        phases::next_address(world, moved, true);
        phases::next_address(world, blocked, true);
        let (node, address, redis) = (stopped, world.nodes[&blocked].address.into(), None);
        world.run(&Command::Readdress { node, address, redis })?;
        phases::next_address(world, stopped, true);
        for node in [moved, blocked, stopped] {
            configure(world, node);
        }
        for node in [NodeId(0), NodeId(1), blocked, moved] {
            restart(world, node)?;
        }
        world.wait(5 * SECOND)?;
        assert!(is_listed_correctly(world, moved)?);
        assert!(!is_listed_correctly(world, blocked)?);
        Ok(())
    });
}

#[test]
fn a_node_that_looks_for_a_silent_peer_does_not_connect_to_itself() {
    with_cluster(0, REPLICAS, |world| {
        // After the restart, the node's `join` has all three addresses.
        let [node, peer] = [0, 1].map(NodeId);
        restart(world, node)?;
        world.host(peer).kill();
        assert!(!world.probe_succeeds_within(node, "/stopz", 5 * SECOND)?);
        assert!(!world.host(node).machine.has_dialed_itself());
        Ok(())
    });
}
