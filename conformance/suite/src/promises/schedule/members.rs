//! Which members a walk asks for.

use super::Schedule;
use crate::promises::action::Action;
use crate::promises::offers::{MEMBERS_MIN, REPLICAS_MAX};
use crate::promises::world::World;
use std::collections::BTreeSet;

impl Schedule {
    /// Plans to ask `node` for members that mostly differ from its own in one replica, which may be a new
    /// one.
    pub(super) fn plan_change(&mut self, world: &World, node: u8) {
        let said = world.replica(node).members().cloned();
        let mut members: BTreeSet<u8> = said.unwrap_or_else(|| world.nodes().collect());
        let mut started = world.replicas.len();
        for _ in 0..self.dice.one_of(&[1, 1, 2, 3]) {
            let changed = self.dice.below(REPLICAS_MAX).min(started) as u8;
            if usize::from(changed) == started {
                self.planned.push_back(Action::Join { node: changed });
                started += 1;
            }
            if !members.insert(changed) && members.len() > MEMBERS_MIN {
                members.remove(&changed);
            }
        }
        self.planned.push_back(Action::Members { node, members });
    }
}
