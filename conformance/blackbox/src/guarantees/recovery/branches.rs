//! Short recoveries that test what would happen if a lasting fault began in the current state. They do not
//! check progress, but read what the replicas have kept.

use super::{Fault, Recovery, SHORT_TIME_LIMIT, STEPS_PER_BEAT_OR_STEP, read_newest};
use crate::guarantees::action::Action;
use crate::guarantees::nodes::Nodes;
use crate::guarantees::offers::is_cluster_size;
use crate::guarantees::violation::Violation;
use crate::guarantees::world::World;
use crate::lines::Level;
use std::collections::BTreeSet;

/// How long the leader's side of a [`provoke_split_brain`] gets, in beats. That side needs no election.
const LEADER_SIDE_TIME_LIMIT: f64 = 6.0;

/// Makes the replica `away` unreachable, and lets the others recover. The replica first receives the messages
/// in flight to it, so that it acknowledges all that it can.
pub fn fail_over(
    world: &mut World,
    nodes: &mut Nodes,
    away: u8,
    taken: &mut Vec<Action>,
) -> Result<(), Violation> {
    world.take_closest(
        nodes,
        &world.pending_deliveries(&Vec::from_iter(world.nodes()), away),
        taken,
    )?;
    let level = world.setup.offers.weakest_level();
    let mut recovery = Recovery::new(world, nodes, Some(Fault::Away(away)), taken);
    recovery.run(level, SHORT_TIME_LIMIT)?;
    recovery.heal()
}

/// Cuts the link between two `leaders`, and sends writes to both. The other replicas must not follow both.
pub fn write_to_rival_leaders(
    world: &mut World,
    nodes: &mut Nodes,
    leaders: [u8; 2],
    taken: &mut Vec<Action>,
) -> Result<(), Violation> {
    let level = world.setup.offers.weakest_level();
    let mut recovery = Recovery::new(world, nodes, Some(Fault::Cut(leaders)), taken);
    recovery.steps_max = STEPS_PER_BEAT_OR_STEP * SHORT_TIME_LIMIT as usize;
    recovery.fire_timers_of(leaders[0])?;
    // Usually no replica answers the earlier leader, and then there is nothing to test.
    let is_answer = |step: &Action| matches!(step, Action::Deliver { to, .. } if *to == leaders[0]);
    if !recovery.taken.iter().any(is_answer) {
        return Ok(());
    }
    recovery.fire_timers_of(leaders[1])?;
    for leader in leaders {
        recovery.put_at(leader, level)?;
        recovery.fire_timers_of(leader)?;
    }
    recovery.read()
}

/// Splits the network, and asks the `leader` to make its own `side` the members. If that side accepts a
/// write, the other side must not, even after its replicas have recovered their members from disk.
pub fn provoke_split_brain(
    world: &mut World,
    nodes: &mut Nodes,
    leader: u8,
    side: &BTreeSet<u8>,
    taken: &mut Vec<Action>,
) -> Result<(), Violation> {
    let joins = Vec::from_iter(side.iter().map(|&node| Action::Join { node }));
    world.take_closest(nodes, &joins, taken)?;
    let level = world.setup.offers.weakest_level();
    let mut led = Recovery::new(world, nodes, None, taken);
    led.present.retain(|node| side.contains(node));
    led.steps_max = STEPS_PER_BEAT_OR_STEP * SHORT_TIME_LIMIT as usize;
    let change = [Action::Members {
        node: leader,
        members: side.clone(),
    }];
    // Repeat the request, because a node may change only one member at a time.
    for _ in 0..3 {
        led.world.take_closest(led.nodes, &change, led.taken)?;
        led.fire_timers_of(leader)?;
    }
    led.run(level, LEADER_SIDE_TIME_LIMIT)?;
    if led.latest_acknowledged_write().is_none() {
        return Ok(());
    }
    drop(led);
    let others = Vec::from_iter(world.nodes().filter(|node| !side.contains(node)));
    let crashes = Vec::from_iter(others.iter().map(|&node| Action::Crash { node, keep: 0 }));
    for faults in [&[], &crashes[..]] {
        world.take_closest(nodes, faults, taken)?;
        let mut recovery = Recovery::new(world, nodes, None, taken);
        recovery.present.clone_from(&others);
        recovery.run(level, SHORT_TIME_LIMIT)?;
    }
    Ok(())
}

/// Asks the cluster for one more member between two writes, or for one fewer if no replica can join.
pub fn resize_cluster(
    world: &mut World,
    nodes: &mut Nodes,
    taken: &mut Vec<Action>,
) -> Result<(), Violation> {
    let level = world.setup.offers.weakest_level();
    Recovery::new(world, nodes, None, taken).run(level, SHORT_TIME_LIMIT)?;
    let size = world.nodes().end;
    let wanted = if is_cluster_size(size + 1) {
        size + 1
    } else {
        size - 1
    };
    world.take_closest(nodes, &[Action::Join { node: size }], taken)?;
    let mut recovery = Recovery::new(world, nodes, None, taken);
    for node in 0..size {
        let members = (0..wanted).collect();
        recovery.take(Action::Members { node, members })?;
    }
    recovery.run(level, SHORT_TIME_LIMIT)
}

/// Tries to provoke a stale read. The `leader` is replaced without learning of it, and its successor accepts
/// a write. Then clients read at the old leader, and it receives the replies that its followers sent while
/// they still followed it.
pub fn read_at_deposed_leader(
    world: &mut World,
    nodes: &mut Nodes,
    leader: u8,
    taken: &mut Vec<Action>,
) -> Result<(), Violation> {
    let read = Action::Read {
        node: leader,
        key: None,
    };
    let mut asks = vec![read];
    asks.extend(world.timeouts(leader));
    world.take_closest(nodes, &asks, taken)?;
    world.flush(nodes, leader, taken)?;
    for peer in world.nodes().filter(|peer| *peer != leader) {
        world.take_closest(nodes, &world.pending_deliveries(&[leader], peer), taken)?;
        world.flush(nodes, peer, taken)?;
    }
    let mut held = std::mem::take(&mut world.network);
    held.retain(|letter| letter.to == leader);
    Recovery::new(world, nodes, Some(Fault::Away(leader)), taken).run(Level::Quorum, SHORT_TIME_LIMIT)?;
    world.network = held;
    let late = world.network.iter().map(|letter| letter.delivery());
    let steps = Vec::from_iter([read_newest(leader)].into_iter().chain(late));
    world.take_closest(nodes, &steps, taken)?;
    world.flush(nodes, leader, taken)
}

impl Recovery<'_> {
    pub(super) fn fire_timers_of(&mut self, node: u8) -> Result<(), Violation> {
        let timeouts = self.world.timeouts(node);
        self.world.take_closest(self.nodes, &timeouts, self.taken)?;
        self.settle()
    }
}
