//! A cluster that outlives its first machines. Operators run the real commands on it, one *chapter* after the other, while clients
//! and a router go on. After each chapter it must converge.
//!
//! - `world.rs`: the machines, and what the simulation knows of them;
//! - `operator.rs`: what operators do; `chapters.rs`: what happens;
//! - `convergence.rs`: what must be true again after that;
//! - `beginning.rs`: in place of the chapters, only the bootstrap, with more nodes and more faults.

mod beginning;
mod chapters;
mod convergence;
mod operator;
mod world;

use super::cluster::Ended;
use super::plan::{LeftOut, Part, Plan};
use katakv_core::REPLICAS;
use rand::SeedableRng;
use rand::rngs::StdRng;
use std::path::Path;
use world::World;

/// Runs the years of a seed. What happens depends on how the cluster reacts, so it is added to `plan` on the way.
pub fn run(plan: &mut Plan, left_out: &LeftOut, record: &Path) -> Ended {
    let seed = plan.seed.first();
    let is_bootstrap = plan.seed.is_bootstrap();
    let founders = REPLICAS + if is_bootstrap { seed as usize % 3 } else { 0 };
    let mut world = World::new(plan, record, founders);
    let mut read_back = 0;
    let mut live = || {
        if is_bootstrap {
            read_back = beginning::run(&mut world, left_out)?;
            return Ok(());
        }
        world.found();
        world.converge()?;
        for (number, (kind, chapter)) in chapters::draw(seed).into_iter().enumerate() {
            if !left_out.contains(&Part::Fault(number)) && !left_out.contains(&Part::Kind(kind)) {
                // Each has its own numbers, so that others can be left out.
                (world.chapter, world.rng) = (number, StdRng::seed_from_u64(seed << 8 | number as u64));
                chapter(&mut world)?;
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn five_nodes_found_a_cluster_although_disks_are_lost_and_ports_close_connections() {
        let run = crate::run::run(&"B2".parse().unwrap(), &LeftOut::new()).unwrap();
        assert_eq!(run.violations, [""; 0]);
        assert!(run.operations > 0);
        let story = crate::story::story(&run, &LeftOut::new());
        for told in [
            "n4 starts",
            "loses its disk",
            "closes each connection",
            "--seed B2",
        ] {
            assert!(story.contains(told), "{story}");
        }
    }

    #[test]
    fn a_cluster_outlives_its_founders_slow_disks_and_wrong_clocks() {
        let run = crate::run::run(&"Y2".parse().unwrap(), &LeftOut::new()).unwrap();
        assert_eq!(run.violations, [""; 0]);
        let story = crate::story::story(&run, &LeftOut::new());
        for told in ["a sync takes", "a day ahead", "--seed Y2"] {
            assert!(story.contains(told), "{story}");
        }
        assert!(run.refined > 0 && run.reached.contains(&katakv_platform::Mechanism::Dismissed));
    }
}
