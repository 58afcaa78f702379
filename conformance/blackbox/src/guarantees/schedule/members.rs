//! Chooses the membership changes that the search requests.

use crate::guarantees::action::Action;
use crate::guarantees::offers::{MEMBERS_MIN, REPLICAS_MAX};
use crate::guarantees::world::World;
use katakv_model_search::mix::rng::Rng;
use std::collections::BTreeSet;

/// The steps that ask `node` for a membership change. The new members usually differ from its current ones in
/// one replica, which may have to start first.
pub fn change_members(world: &World, node: u8, rng: &mut Rng) -> Vec<Action> {
    let mut steps = Vec::new();
    let said = world
        .replica(node)
        .members()
        .filter(|said| !said.is_empty())
        .cloned();
    let mut members: BTreeSet<u8> = said.unwrap_or_else(|| world.nodes().collect());
    let mut started = world.replicas.len();
    for _ in 0..rng.one_of(&[1, 1, 2, 3]) {
        let changed = rng.below(REPLICAS_MAX).min(started) as u8;
        if usize::from(changed) == started {
            steps.push(Action::Join { node: changed });
            started += 1;
        }
        if !members.insert(changed) && members.len() > MEMBERS_MIN {
            members.remove(&changed);
        }
    }
    steps.push(Action::Members { node, members });
    steps
}
