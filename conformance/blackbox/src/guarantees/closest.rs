//! Adapts a planned step to the current state of the world.
//!
//! A step of a saved or shrunk path may no longer be possible as it was recorded. For example, the message
//! that it delivers may now have another index. The most similar possible step is then taken instead.

use super::action::Action;
use super::nodes::Nodes;
use super::offers::{MEMBERS_MIN, REPLICAS_MAX, Reads};
use super::violation::Violation;
use super::world::World;
use std::cmp::Reverse;

impl World {
    /// Returns `action` if it is possible, or else the most similar possible step, if any. A step can become
    /// impossible because earlier steps were removed, or because the program has changed.
    pub fn closest_possible_step(&self, action: &Action) -> Option<Action> {
        let offers = &self.setup.offers;
        let Some(replica) = self.replicas.get(usize::from(action.node())) else {
            let next = Action::Join {
                node: self.nodes().end,
            };
            let has_room = offers.membership && self.replicas.len() < REPLICAS_MAX;
            return (has_room && *action == next).then_some(next);
        };
        let mut action = action.clone();
        let is_possible = match &mut action {
            Action::Deliver { .. } => return self.closest_delivery(&action),
            Action::Timeout { timer, .. } => replica.timers.contains_key(timer),
            Action::Sync { answers, .. } => {
                *answers = replica.unsynced().min(*answers);
                *answers > 0
            }
            Action::Crash { keep, .. } => {
                *keep = replica.unsynced().min(*keep);
                true
            }
            Action::Put { writes, .. } => {
                let mut latest = self.checker.latest_write();
                writes.retain(|write| {
                    let is_new = write.id > latest;
                    latest = latest.max(write.id);
                    is_new && offers.levels.contains(&write.level)
                });
                !writes.is_empty()
            }
            Action::Read { .. } => offers.reads != Reads::None,
            Action::Named { name, .. } => offers.actions.contains(name),
            Action::Join { .. } => false,
            Action::Members { members, .. } => {
                members.retain(|member| self.nodes().contains(member));
                offers.membership && members.len() >= MEMBERS_MIN
            }
            Action::Disconnect { node, peer } => self.has_connection(*node, *peer),
        };
        is_possible.then_some(action)
    }

    fn closest_delivery(&self, action: &Action) -> Option<Action> {
        let Action::Deliver {
            from,
            to,
            message,
            again,
        } = action
        else {
            return None;
        };
        if let Some(place) = self.message_index(action) {
            return Some(self.network[place].delivery());
        }
        let on_link = self
            .network
            .iter()
            .filter(|letter| (letter.from, letter.to) == (*from, *to) && self.can_arrive(letter));
        let alike = on_link.filter_map(|letter| Some((letter.message.distance(message)?, letter)));
        let closest = if self.setup.offers.deterministic {
            alike.min_by_key(|(distance, letter)| (*distance, letter.is_delivered))
        } else {
            // Count the fields that differ. A random id or a timestamp would dominate a numeric distance.
            alike.min_by_key(|(_, letter)| {
                (
                    letter.message.differences(message),
                    letter.is_delivered != *again,
                    Reverse(letter.number),
                )
            })
        };
        closest.map(|(_, letter)| letter.delivery())
    }

    /// Takes the [closest](World::closest_possible_step) step to each of `actions`, if there is one, and adds
    /// it to `taken`.
    pub fn take_closest(
        &mut self,
        nodes: &mut Nodes,
        actions: &[Action],
        taken: &mut Vec<Action>,
    ) -> Result<(), Violation> {
        for action in actions {
            if let Some(action) = self.closest_possible_step(action) {
                taken.push(action.clone());
                self.take(nodes, &action)?;
            }
        }
        Ok(())
    }
}
