//! Moves of the partitions that the clients use. They are drawn separately from the other faults.

use super::{Fault, FaultKind};
use katakv_core::{NodeId, Partition, REPLICAS};
use katakv_wire::placement::Placement;
use rand::rngs::StdRng;
use rand::seq::IteratorRandom;
use rand::{RngExt, SeedableRng};
use std::ops::Range;
use std::time::Duration;

const PARTITIONS: usize = 2;

/// How many moves a phase has at most.
const MOVES_MAX: u32 = 5;

/// Where the partitions will be, if every move so far succeeds. If one does not, the next may be refused.
pub(super) struct Moves {
    nodes: usize,
    replicas: [[NodeId; REPLICAS]; PARTITIONS],
}

impl Moves {
    pub(super) fn new(nodes: usize) -> Moves {
        let placement = Placement::spread(nodes).expect("there are three to five nodes");
        let replicas = std::array::from_fn(|partition| placement.replicas(Partition(partition as u8)));
        Moves { nodes, replicas }
    }

    /// Draws the moves of the phase that `number` decides. They happen one after the other. Two of three
    /// phases have moves.
    pub(super) fn draw(&mut self, number: u64, phase: Range<Duration>) -> Vec<Fault> {
        let mut rng = StdRng::seed_from_u64(number.rotate_left(32));
        let has_moves = self.nodes > REPLICAS && rng.random_ratio(2, 3);
        let count = rng.random_range(1..=MOVES_MAX);
        let share = (phase.end - phase.start) / count;
        let draw = |turn: u32| {
            let partition = rng.random_range(0..PARTITIONS);
            let place = rng.random_range(0..REPLICAS);
            let replicas = &mut self.replicas[partition];
            let others = (0..self.nodes as u8)
                .map(NodeId)
                .filter(|node| !replicas.contains(node));
            let to = others
                .choose(&mut rng)
                .expect("there are more nodes than replicas");
            let fault = Fault {
                number: 0,
                kind: FaultKind::Move,
                begins: phase.start + share * turn + share.mul_f64(rng.random::<f64>() / 2.0),
                ends: phase.start + share * (turn + 1),
                machine: replicas[place].0.into(),
                other: to.0.into(),
                third: partition,
                severity: rng.random(),
            };
            if fault.undo_delay().is_none() {
                replicas[place] = to;
            }
            fault
        };
        (0..count).filter(|_| has_moves).map(draw).collect()
    }
}
