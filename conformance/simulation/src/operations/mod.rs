//! An operations run: a cluster that outlives its first machines. Operators run the real commands on it, one
//! phase after the other, while clients and a router go on. After each phase the cluster must converge.
//!
//! - `world.rs`: the machines, and what the simulation knows of them;
//! - `operator.rs` and `kubernetes.rs`: what operators do;
//! - `phases.rs`: what happens, with `links.rs`, `files.rs` and `takeovers.rs`;
//! - `convergence.rs`: what must be true again after that;
//! - `beginning.rs`: in place of the phases, only the bootstrap, with more nodes and more faults.

mod beginning;
pub mod convergence;
pub mod detours;
pub mod files;
pub mod kubernetes;
pub mod links;
mod operator;
pub mod phases;
pub mod takeovers;
pub mod world;

use super::cluster::Ended;
use super::plan::{FaultKind, LeftOut, Part, Plan};
use katakv_core::REPLICAS;
use rand::SeedableRng;
use rand::rngs::StdRng;
use std::path::Path;
use std::time::Duration;
use world::World;

/// How long a packet between two nodes takes in one seed of seven, because a fast network hides timeouts that
/// are too short. With longer delays, the simulated TCP would send every packet twice.
const LINK_LATENCIES: [Duration; 2] = [Duration::from_millis(180), Duration::from_millis(110)];

/// Runs the phases of a seed. What happens depends on how the cluster reacts, so the faults are added to
/// `plan` as they happen.
pub fn run(plan: &mut Plan, left_out: &LeftOut, record: &Path) -> Ended {
    let seed = plan.seed.first();
    let is_bootstrap = plan.seed.is_bootstrap();
    let bootstrap_members = REPLICAS + if is_bootstrap { seed as usize % 3 } else { 0 };
    let mut world = World::new(plan, record, bootstrap_members);
    if seed % 7 == 6 && !left_out.contains(&Part::Kind(FaultKind::SlowNetwork)) {
        world.distance = LINK_LATENCIES[seed as usize / 7 % LINK_LATENCIES.len()];
        world.add_to_story(format!(
            "the nodes are far apart: a packet takes {:?}",
            world.distance
        ));
    }
    if seed % 4 == 3 {
        world.disable_hairpin();
    }
    let mut read_back = 0;
    let mut live = || {
        if is_bootstrap {
            read_back = beginning::run(&mut world, left_out)?;
            return Ok(());
        }
        world.bootstrap_cluster();
        world.converge()?;
        for (number, (kind, phase)) in phases::draw(seed).into_iter().enumerate() {
            if !left_out.contains(&Part::Fault(number)) && !left_out.contains(&Part::Kind(kind)) {
                // Each phase has its own random numbers, so that other phases can be left out.
                (world.phase, world.rng) = (number, StdRng::seed_from_u64(seed << 8 | number as u64));
                phase(&mut world)?;
                world.converge()?;
            }
        }
        world.end()
    };
    let problems = Vec::from_iter(live().err());
    Ended {
        reached: world
            .hosts
            .iter()
            .flat_map(|host| host.machine.reached())
            .collect(),
        history: world.history.clone(),
        read_back,
        problems,
        time: world.now,
    }
}
