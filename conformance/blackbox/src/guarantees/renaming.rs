//! Replays a finding on a node that may have renamed its messages, timers or actions.
//!
//! Both a fix and a renaming make steps of a finding impossible. The skipped steps do not always show which
//! of the two has happened, since a node may swap two names. So such a replay is repeated, and this time each
//! saved name stands for whichever name fits where it is first used. Any path is a valid test, so a wrong
//! guess can only miss the bug.

use super::action::Action;
use super::world::World;
use std::collections::BTreeMap;

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Name {
    Message(u64),
    Timer(String),
    Action(String),
}

/// Maps each saved name to one of the node's current names. No two saved names map to the same one.
#[derive(Default)]
pub struct Renaming(BTreeMap<Name, Name>);

impl Renaming {
    /// The possible step that is most like the `saved` one, apart from its name.
    pub fn closest(&mut self, world: &World, saved: &Action) -> Option<Action> {
        let Some(old) = name(saved) else {
            return world.closest_possible_step(saved);
        };
        let fits = |new: &Name| match self.0.get(&old) {
            Some(known) => known == new,
            None => !self.0.values().any(|taken| taken == new),
        };
        let named = similar_steps(world, saved)
            .into_iter()
            .filter_map(|it| Some((name(&it)?, it)));
        let (new, step) = named
            .filter(|(new, _)| fits(new))
            .min_by_key(|(new, step)| (differences(step, saved), *new != old))?;
        self.0.insert(old, new);
        Some(step)
    }
}

fn name(step: &Action) -> Option<Name> {
    match step {
        Action::Deliver { message, .. } => Some(Name::Message(message.kind)),
        Action::Timeout { timer, .. } => Some(Name::Timer(timer.clone())),
        Action::Named { name, .. } => Some(Name::Action(name.clone())),
        _ => None,
    }
}

/// The possible steps of the same sort as `step`, on the same link or at the same replica.
fn similar_steps(world: &World, step: &Action) -> Vec<Action> {
    let node = step.node();
    let Some(replica) = world.replicas.get(usize::from(node)) else {
        return Vec::new();
    };
    match *step {
        Action::Deliver { from, to, .. } => {
            let on_link = world.network.iter().filter(|it| (it.from, it.to) == (from, to));
            Vec::from_iter(on_link.filter(|it| world.can_arrive(it)).map(|it| it.delivery()))
        }
        Action::Timeout { .. } => {
            let timers = replica.timers.keys().cloned();
            Vec::from_iter(timers.map(|timer| Action::Timeout { node, timer }))
        }
        _ => {
            let names = world.setup.offers.actions.iter().cloned();
            Vec::from_iter(names.map(|name| Action::Named { node, name }))
        }
    }
}

/// In how many fields two messages differ, and whether only one of them has arrived before.
fn differences(one: &Action, other: &Action) -> (usize, bool) {
    match (one, other) {
        (
            Action::Deliver { message, again, .. },
            Action::Deliver {
                message: saved,
                again: was_again,
                ..
            },
        ) => (message.differences(saved), again != was_again),
        _ => (0, false),
    }
}
