//! The steps that are possible in a state, and how likely each is.

use super::Schedule;
use super::situation::Habits;
use crate::promises::action::{Action, Write};
use crate::promises::offers::Links;
use crate::promises::world::{NODES, World};
use katakv_core::REPLICAS;
use katakv_model_search::mix::bias::HELD;

/// Half of the writes go to the first two of so many keys.
const KEYS: usize = 12;

/// The kinds of actions, for the [`Bias`]. Nodes have the numbers below them.
const SYNC: u64 = 10;
const PUT: u64 = 11;
const CRASH: u64 = 12;
const SHORT_TIMER: u64 = 13;
const LONG_TIMER: u64 = 14;
const ANY_NODE: u64 = u64::MAX;

/// A possible step, before its details are drawn.
#[derive(Clone, Copy)]
pub enum Choice {
    /// The letter at this place in the network.
    Deliver(usize),
    Sync(u8),
    /// The running timer at this place.
    Timeout(u8, usize),
    Put(u8),
    Crash(u8),
}

impl Schedule {
    pub(super) fn choices(&self, world: &World, habits: &Habits) -> Vec<(Choice, f64)> {
        let mut choices = self.deliveries(world);
        let is_guided = self.turn.is_some() || self.loaded.is_some();
        let is_doomed = |node: u8| self.doomed.is_some_and(|(doomed, _)| doomed == node);
        for node in NODES
            .into_iter()
            .filter(|node| world.replica(*node).unsynced() > 0 && !is_doomed(*node))
        {
            let id = u64::from(node);
            let speed = self.bias.halved(SYNC, id, if is_guided { 4 } else { 7 });
            choices.push((
                Choice::Sync(node),
                4.0 * speed * self.bias.unless_held(&[[SYNC, id]]),
            ));
        }
        let is_busy = choices.iter().any(|(_, weight)| *weight > 0.4);
        let haste = if is_busy { self.haste } else { 1.0 };
        for node in NODES {
            for (place, timer) in world.replica(node).timers.keys().enumerate() {
                let offers = &world.setup.offers;
                let weight = if offers.duration(timer) < offers.longest_timer() {
                    let audience = if self.cuts.isolates(node) { 0.05 } else { 1.0 };
                    haste.max(self.pulse) * audience * self.rare(SHORT_TIMER, node, 3)
                } else {
                    haste * self.election_weight(habits, node)
                };
                choices.push((Choice::Timeout(node, place), weight));
            }
            let is_replaced = habits.seems_to_lead(node) && habits.last_to_lead() != Some(node);
            let demand = match (habits.seems_to_lead(node), habits.last_to_lead()) {
                (true, _) if self.cuts.isolates(node) => 0.2,
                (true, _) => 1.0,
                // The design may have no leader, or none that shows.
                (false, None) if world.judge.leaders.is_empty() => 0.1,
                (false, _) => 0.01,
            };
            choices.push((
                Choice::Put(node),
                haste.max(self.pulse).max(0.2) * demand * self.rare(PUT, node, 4),
            ));
            let frailty = match self.turn {
                Some(_) => 0.02,
                None if is_replaced => 1.0,
                None => 0.15,
            };
            choices.push((Choice::Crash(node), haste * frailty * self.rare(CRASH, node, 4)));
        }
        choices
    }

    /// A weight that is halved fewer than so many `times` for the whole walk, and perhaps once more for this
    /// node.
    fn rare(&self, kind: u64, node: u8, times: usize) -> f64 {
        if self.loaded.is_some() && [PUT, SHORT_TIMER].contains(&kind) {
            return 0.5;
        }
        self.bias.halved(kind, ANY_NODE, times) * self.bias.halved(kind, node.into(), 2)
    }

    /// The longest timer is taken to be the one that starts an election.
    fn election_weight(&self, habits: &Habits, node: u8) -> f64 {
        let is_led = habits
            .leader()
            .is_some_and(|leader| self.cuts.connects(leader, node));
        match &self.turn {
            Some(turn) if turn.node == node => 2.0,
            Some(_) => HELD,
            None if is_led || self.cuts.isolates(node) => self.rare(LONG_TIMER, node, 4) / 8.0,
            None => self.bias.halved(LONG_TIMER, node.into(), 4),
        }
    }

    fn deliveries(&self, world: &World) -> Vec<(Choice, f64)> {
        let mut choices = Vec::new();
        let mut has_earlier = [[false; REPLICAS]; REPLICAS];
        let letters = world.network.iter().enumerate();
        for (place, letter) in letters.filter(|(_, letter)| !letter.is_aside) {
            let has_earlier = &mut has_earlier[usize::from(letter.from)][usize::from(letter.to)];
            let weight = if letter.is_delivered {
                self.disorder / 10.0
            } else if !std::mem::replace(has_earlier, true) {
                1.0
            } else if world.setup.offers.links == Links::Ordered {
                0.0
            } else {
                self.disorder
            };
            if weight > 0.0 && self.cuts.connects(letter.from, letter.to) {
                let to = u64::from(letter.to);
                let held = self
                    .bias
                    .unless_held(&[[letter.from.into(), to], [letter.message.kind, to]]);
                let speed = if self.loaded == Some(letter.to) { 0.4 } else { 1.0 };
                choices.push((Choice::Deliver(place), weight * held * speed));
            }
        }
        choices
    }

    pub(super) fn detailed(&mut self, world: &World, choice: Choice) -> Action {
        match choice {
            Choice::Deliver(place) => world.network[place].delivery(),
            Choice::Sync(node) => Action::Sync {
                node,
                answers: self.dice.one_of(&[1, world.replica(node).unsynced()]),
            },
            Choice::Timeout(node, place) => Action::Timeout {
                node,
                timer: world
                    .replica(node)
                    .timers
                    .keys()
                    .nth(place)
                    .expect("it runs")
                    .clone(),
            },
            Choice::Crash(node) => {
                let unsynced = world.replica(node).unsynced();
                let some = self.dice.below(unsynced + 1);
                let keep = self.dice.one_of(&[0, some, unsynced]);
                Action::Crash { node, keep }
            }
            Choice::Put(node) => {
                let count = self.dice.one_of(&[1, 1, 1, 2, 3, 6]);
                let write = |number| {
                    let keys = self.dice.one_of(&[2, KEYS]);
                    Write {
                        id: world.judge.latest_write() + number,
                        key: format!("k{}", self.dice.below(keys)),
                        level: self.dice.one_of(&world.setup.offers.levels),
                    }
                };
                let writes = (1..=count).map(write).collect();
                Action::Put { node, writes }
            }
        }
    }
}
