//! A cluster that outlives its first machines. Operators run the real commands on it, one *chapter* after the other, while clients
//! and a router go on. After each chapter it must converge.
//!
//! - `world.rs`: the machines, and what the simulation knows of them;
//! - `operator.rs`: what operators do; `chapters.rs`: what happens, with `links.rs` and `files.rs`;
//! - `convergence.rs`: what must be true again after that;
//! - `beginning.rs`: in place of the chapters, only the bootstrap, with more nodes and more faults.

mod beginning;
mod chapters;
mod convergence;
mod files;
mod links;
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
    use crate::plan::FaultKind;
    use katakv_common::placement::Layout;
    use katakv_core::{EntryId, Partition};
    use katakv_server::ops::layout::Command;

    #[test]
    fn five_nodes_found_a_cluster_although_disks_are_lost_and_ports_close_connections() {
        let run = crate::run::run(&"B8".parse().unwrap(), &LeftOut::new()).unwrap();
        assert_eq!(run.violations, [""; 0]);
        assert!(run.operations > 0);
        let story = crate::story::story(&run, &LeftOut::new());
        for told in [
            "n4 starts",
            "loses its disk",
            "closes each connection",
            "--seed B8",
        ] {
            assert!(story.contains(told), "{story}");
        }
    }

    #[test]
    fn a_cluster_outlives_its_founders_slow_disks_and_wrong_clocks() {
        let run = crate::run::run(&"Y1".parse().unwrap(), &LeftOut::new()).unwrap();
        assert_eq!(run.violations, [""; 0]);
        let story = crate::story::story(&run, &LeftOut::new());
        for told in ["a sync takes", "a day ahead", "--seed Y1"] {
            assert!(story.contains(told), "{story}");
        }
        assert!(run.refined > 0 && run.reached.contains(&katakv_platform::Mechanism::Dismissed));
    }

    /// The first worker of n4 has no partition, and a router waits there for news of elections.
    #[test]
    fn a_worker_without_a_partition_makes_its_checkpoints_while_a_router_waits() {
        let left_out = ["0", "2", "3", "4", "5", "6", "c1", "c2"].map(|part| part.parse().unwrap());
        let run = crate::run::run(&"Y400".parse().unwrap(), &LeftOut::from(left_out)).unwrap();
        assert_eq!(run.violations, [""; 0]);
    }

    /// Lets `chapter` happen to a new cluster, once for each seed.
    fn live_through(chapter: fn(&mut World<'_>) -> world::Lived, seeds: std::ops::Range<u64>) {
        for seed in seeds {
            let mut plan = Plan::new(&crate::plan::Seed::new(seed).years(), &LeftOut::new());
            let record = tempfile::tempdir().unwrap();
            let mut world = World::new(&mut plan, record.path(), REPLICAS);
            world.found();
            let lived = world.converge().and_then(|()| chapter(&mut world));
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
    fn a_node_that_is_replaced_deletes_its_data_before_it_exits() {
        let replace = |world: &mut World<'_>| {
            let (node, heir) = (world.members()[0], world.add()?);
            let (by, redis) = (world.nodes[&heir].address.into(), None);
            world.give_up(node);
            // The node finds out late that its replicas have moved, and only operators reach it until then.
            let replaced = world.with_fault(FaultKind::CutFromPeers, node, |world| {
                let replaced = world.type_in(0, &Command::Replace { node, by, redis });
                let has_moved = |layout: Layout| Partition::all().all(|of| !layout.holds(node, of));
                while !has_moved(world.layout()?) {
                    world.wait(world::SECOND / 4)?;
                }
                world.wait(world::SECOND).map(|()| replaced)
            })?;
            world.finish(&replaced)?.map_err(|failure| failure.to_string())?;
            world.until("a removed node stops", |world| !world.host(node).is_running())?;
            let left = world.host(node).inspect().unwrap().partitions;
            assert!(left.iter().all(|of| of.last == EntryId::ZERO), "{left:?}");
            world.see_off(node)
        };
        live_through(replace, 0..1);
    }

    #[test]
    fn a_node_refuses_a_damaged_small_file() {
        live_through(files::one_bit_changes, 0..1);
    }

    #[test]
    fn a_cluster_recovers_from_a_wrong_layout() {
        live_through(files::a_wrong_layout_spreads, 0..4);
    }
}
