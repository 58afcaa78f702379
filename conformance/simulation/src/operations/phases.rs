//! The phases of an operations run. Each phase begins with a cluster that has converged.

use super::operator::DirectorySetup;
use super::world::{RunResult, SECOND, World};
use super::{detours, files, kubernetes, links, takeovers};
use crate::cluster::host;
use crate::cluster::process::{self, PORT};
use crate::plan::FaultKind;
use katakv_client::client::ClusterId;
use katakv_core::{NodeId, PARTITIONS, Partition, REPLICAS};
use katakv_server::ops::layout::Command;
use katakv_server::ops::status::partitions;
use katakv_wire::placement::{Nodes, PlannedMove};
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use std::time::Duration;

/// A phase, with the kind of fault by which `--without` leaves it out.
type Phase = (FaultKind, fn(&mut World<'_>) -> RunResult);

const PHASES: [Phase; 16] = [
    (FaultKind::Move, upgrade),
    (FaultKind::Move, grow),
    (FaultKind::Move, removal_races_with_move),
    (FaultKind::Move, foreign_node_takes_address),
    (FaultKind::Kill, replicas_move_during_absence),
    (FaultKind::Stop, one_address_changes),
    (FaultKind::Blackout, all_addresses_change),
    (FaultKind::LostDisk, lost_disk),
    (FaultKind::FullDisk, full_disk),
    (FaultKind::WrongClock, wrong_clocks_join_and_leave),
    (FaultKind::SlowDisk, slow_disks),
    (FaultKind::SlowNetwork, slow_links),
    (FaultKind::SlowNetwork, links::large_values_trickle),
    (FaultKind::Isolation, links::connections_die),
    (FaultKind::FlippedBit, files::a_small_file_is_harmed),
    (FaultKind::FlippedBit, files::a_wrong_layout_spreads),
];

const TAKEOVERS: [Phase; 10] = [
    (FaultKind::Stop, takeovers::a_restart_follows_a_long_absence),
    (FaultKind::Stop, takeovers::restarts_meet_another_fault),
    (
        FaultKind::SlowNetwork,
        takeovers::leadership_goes_to_a_node_far_behind,
    ),
    (FaultKind::PacketLoss, takeovers::a_cable_is_bad),
    (FaultKind::CutLink, takeovers::clients_cannot_reach_a_leader),
    (FaultKind::CutLink, detours::a_leader_dies_behind_a_detour),
    (FaultKind::CutLink, takeovers::the_balancer_meets_a_cut_link),
    (FaultKind::Isolation, takeovers::outages_interrupt_a_snapshot),
    (FaultKind::Stop, kubernetes::pods_without_hairpin_are_evicted),
    (FaultKind::Stop, kubernetes::a_needed_pod_is_deleted),
];

/// Within this many syncs or round trips, each partition must have a leader again.
const ELECTION_DELAYS_MAX: u32 = 20;

/// Draws the phases of a seed: four of `PHASES`, shuffled with one for the removal of each bootstrap member,
/// and then one of `TAKEOVERS`.
pub fn draw(seed: u64) -> Vec<Phase> {
    let mut rng = StdRng::seed_from_u64(!seed);
    let mut phases = Vec::from_iter(PHASES.sample(&mut rng, 4).copied());
    phases.extend([(FaultKind::Move, bootstrap_member_goes as _); REPLICAS]);
    phases.shuffle(&mut rng);
    phases.extend(TAKEOVERS.choose(&mut rng));
    phases
}

/// The oldest bootstrap member is replaced, or removed if there are enough nodes. Sometimes it dies first,
/// and stays down until the run ends.
fn bootstrap_member_goes(world: &mut World<'_>) -> RunResult {
    let node = world.members()[0];
    if usize::from(node.0) >= REPLICAS {
        return Ok(());
    }
    let command = match world.members().len() {
        REPLICAS => world.add_node().map(|heir| Command::Replace {
            node,
            by: world.nodes[&heir].address.into(),
            redis: None,
        })?,
        _ => Command::Remove(node),
    };
    world.mark_retired(node);
    if world.rng.random_ratio(1, 3) {
        world.add_to_story(format!("{node} dies"));
        world.host(node).kill();
        return world.with_fault(FaultKind::Kill, node, |world| world.run(&command));
    }
    world.run(&command)?;
    world.await_removed_node_exit(node)
}

fn upgrade(world: &mut World<'_>) -> RunResult {
    world.add_to_story("a rolling restart, and `upgrade finish`".into());
    for node in world.members() {
        world.with_node_away(node, FaultKind::Stop, |_| Ok(()))?;
        world.converge()?;
    }
    let finished = world.ask(async |client| client.finish_upgrade().await)?;
    finished
        .map(drop)
        .map_err(|error| format!("the upgrade is not finished: {error}"))
}

/// Two operators balance at once.
fn grow(world: &mut World<'_>) -> RunResult {
    world.grow_to(REPLICAS + 1)?;
    let rival = world.begin_command(1, &Command::Balance);
    world.wait_up_to(SECOND)?;
    world.run(&Command::Balance)?;
    world.finish(&rival).map(drop)
}

/// Draws a move of a random partition to one of `heirs`. At least one of them must lack that partition.
pub(super) fn any_move(world: &mut World<'_>, heirs: &[NodeId]) -> RunResult<PlannedMove> {
    let layout = world.layout()?;
    let partition = Partition(world.rng.random_range(0..PARTITIONS));
    let heirs = Vec::from_iter(
        heirs
            .iter()
            .copied()
            .filter(|heir| !layout.holds(*heir, partition)),
    );
    let from = world.one_of(&layout.replicas(partition));
    let to = world.one_of(&heirs);
    Ok(PlannedMove { partition, from, to })
}

/// One operator removes a node to which another operator moves a replica. The links between the leaders are
/// slow.
fn removal_races_with_move(world: &mut World<'_>) -> RunResult {
    let node = world.add_node()?;
    world.converge()?;
    let mut commands = [Command::Remove(node), Command::Move(any_move(world, &[node])?)];
    commands.shuffle(&mut world.rng);
    world.mark_retired(node);
    world.link_takes = SECOND / 10;
    world.with_fault(FaultKind::SlowNetwork, node, |world| {
        let first = world.begin_command(0, &commands[0]);
        world.wait_up_to(SECOND / 2)?;
        let second = world.begin_command(1, &commands[1]);
        // Either command may be refused.
        [first, second]
            .iter()
            .try_for_each(|slot| world.finish(slot).map(drop))
    })?;
    world.link_takes = Duration::ZERO;
    if !world.layout()?.is_removed(node) {
        world.run(&Command::Remove(node))?;
    }
    world.await_removed_node_exit(node)
}

/// The address of a bootstrap member goes to a node of another cluster, which has the same number.
fn foreign_node_takes_address(world: &mut World<'_>) -> RunResult {
    bootstrap_member_goes(world)?;
    let free = world.free_machines();
    let machines = [0, 1, 2].map(|id| {
        if free.contains(&id) {
            id
        } else {
            free[free.len() - 1 - id]
        }
    });
    let nodes = Nodes::from(machines.map(|machine| world.address(machine, PORT)));
    world.add_to_story(format!(
        "another cluster begins at {:?}",
        machines.map(|machine| world.address(machine, PORT))
    ));
    for (id, machine) in machines.into_iter().enumerate() {
        let mut config = process::node_config(id, &nodes, world.plan, world.record);
        (config.cluster, config.record) = (ClusterId(2), None);
        let (host, (stop, stopped)) = (&mut world.hosts[machine], host::stop());
        host.machine.replace_disk();
        host.initialize(config.clone());
        host.start(process::node(config, &world.plan.settings, stopped), Some(stop));
    }
    world.neighbour = Some(nodes);
    world.wait(SECOND)?;
    world.start_clients();
    world.wait(SECOND)
}

/// While a node is down or paused, one of its partitions moves all its replicas to other nodes, or all but
/// that node's.
fn replicas_move_during_absence(world: &mut World<'_>) -> RunResult {
    world.grow_to(2 * REPLICAS)?;
    let PlannedMove {
        partition,
        from: sleeper,
        ..
    } = any_move(world, &world.members())?;
    let layout = world.layout()?;
    let stays = world.rng.random_ratio(1, 3);
    let (mut old, new): (Vec<_>, Vec<_>) = world
        .members()
        .into_iter()
        .partition(|node| layout.holds(*node, partition));
    old.sort_by_key(|node| *node != sleeper);
    let kind = world.one_of(&[FaultKind::Kill, FaultKind::Pause]);
    world.with_node_away(sleeper, kind, |world| {
        let mut moves = old.into_iter().zip(new).skip(stays.into());
        moves.try_for_each(|(from, to)| world.run(&Command::Move(PlannedMove { partition, from, to })))?;
        world.wait(SECOND)
    })
}

/// Gives `node` the next port of its machine, and returns the command that announces the new address.
pub fn next_address(world: &mut World<'_>, node: NodeId, is_told: bool) -> Command {
    let changed = world.nodes.get_mut(&node).expect("it is a member");
    changed.address.set_port(changed.address.port() - 1);
    changed.is_told_address = is_told;
    let address = changed.address.into();
    world.update_join();
    Command::Readdress {
        node,
        address,
        redis: None,
    }
}

/// One node gets a new address. The operator's command comes while the node still runs, or when it is already
/// down.
pub fn one_address_changes(world: &mut World<'_>) -> RunResult {
    let node = world.any_member();
    let is_down = world.rng.random();
    let command = next_address(world, node, is_down);
    if !is_down {
        world.run(&command)?;
        world.wait(3 * SECOND)?;
    }
    world.with_node_away(node, FaultKind::Stop, |world| world.run(&command))
}

/// All nodes get new addresses. If the setting `nodes` names all of them, it is enough to correct that
/// setting. Otherwise the nodes find each other by `join`, and the operator then announces each address.
pub fn all_addresses_change(world: &mut World<'_>) -> RunResult {
    world.add_to_story("all nodes get new addresses".into());
    let members = world.members();
    let are_named = members.iter().all(|node| usize::from(node.0) < REPLICAS);
    world.with_fault(FaultKind::Blackout, members[0], |world| {
        members.iter().for_each(|node| world.host(*node).lose_power());
        let commands = Vec::from_iter(members.iter().map(|node| next_address(world, *node, !are_named)));
        if are_named {
            let file = &mut *world.file.lock();
            file.nodes.addresses = std::mem::take(&mut file.join);
        }
        members.iter().for_each(|node| world.start(*node));
        world.start_clients();
        world.wait(2 * SECOND)?;
        commands
            .iter()
            .filter(|_| !are_named)
            .try_for_each(|command| world.run(command))
    })
}

fn lost_disk(world: &mut World<'_>) -> RunResult {
    let node = world.any_member();
    let making = world.one_of(&[
        DirectorySetup::Init,
        DirectorySetup::InitWaitingForAll,
        DirectorySetup::Rebuild,
    ]);
    world.with_node_away(node, FaultKind::LostDisk, |world| {
        world.replace_disk(node, making)
    })
}

/// A replica moves away from a node with a full disk. That node must free the replica's space, and accept no
/// new replica.
fn full_disk(world: &mut World<'_>) -> RunResult {
    world.grow_to(REPLICAS + 1)?;
    world.converge()?;
    let away @ PlannedMove { partition, from, to } = any_move(world, &world.members())?;
    world.add_to_story(format!("the disk of {from} is full"));
    world.with_fault(FaultKind::FullDisk, from, |world| {
        world.wait(SECOND)?;
        world.run(&Command::Move(away))?;
        world.await_status(10 * SECOND, "a full node gives up what has moved", |status| {
            let own = status.nodes.get(usize::from(from.0)).and_then(Option::as_ref);
            own.is_some_and(|own| own.partitions.iter().all(|held| held.partition != partition))
        })?;
        let back = world.begin_command(
            0,
            &Command::Move(PlannedMove {
                partition,
                from: to,
                to: from,
            }),
        );
        drop(world.finish(&back)?);
        match world.layout()?.holds(from, partition) {
            true => Err(format!("{partition} moves to {from}, whose disk is full")),
            false => Ok(()),
        }
    })
}

/// One node after the other joins with a wrong clock, and is removed. Together they would be a majority.
fn wrong_clocks_join_and_leave(world: &mut World<'_>) -> RunResult {
    for _ in 0..=world.members().len() {
        let node = world.add_node()?;
        world.add_to_story(format!("the clock of {node} is a day ahead"));
        world.with_fault(FaultKind::WrongClock, node, |world| {
            world.wait_up_to(SECOND / 2)?;
            world.mark_retired(node);
            world.run(&Command::Remove(node))?;
            world.await_removed_node_exit(node)
        })?;
    }
    Ok(())
}

fn slow_disks(world: &mut World<'_>) -> RunResult {
    let sync = Duration::from_millis(world.one_of(&[100, 200, 200, 500, 1000, 2000]));
    world.add_to_story(format!("a sync takes {sync:?} on all disks"));
    world.hosts.iter_mut().for_each(|host| host.sync_takes = sync);
    fail_over(world, FaultKind::SlowDisk, sync)?;
    world
        .hosts
        .iter_mut()
        .for_each(|host| host.sync_takes = Duration::ZERO);
    Ok(())
}

fn slow_links(world: &mut World<'_>) -> RunResult {
    world.link_takes = Duration::from_millis(world.rng.random_range(100..=300));
    world.add_to_story(format!("a packet between nodes takes {:?}", world.link_takes));
    fail_over(world, FaultKind::SlowNetwork, 2 * world.link_takes)?;
    world.link_takes = Duration::ZERO;
    Ok(())
}

/// A node restarts, or stays away. Each partition must have a leader in a time that fits the `delay`.
fn fail_over(world: &mut World<'_>, cause: FaultKind, delay: Duration) -> RunResult {
    let node = world.any_member();
    let kind = world.one_of(&[FaultKind::Kill, FaultKind::Stop]);
    let all_serve = |world: &mut World<'_>| {
        world.await_status(
            delay.max(2 * world.distance) * ELECTION_DELAYS_MAX,
            "each partition has a leader",
            |status| partitions(status).all(|of| of.leader.is_some()),
        )
    };
    world.with_fault(cause, node, |world| {
        world.wait_up_to(3 * delay)?;
        match world.rng.random() {
            true => world.with_node_away(node, kind, all_serve)?,
            false => world.with_node_away(node, kind, |_| Ok(()))?,
        }
        all_serve(world)
    })
}
