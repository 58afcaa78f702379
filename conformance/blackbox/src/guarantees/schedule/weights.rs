//! The steps that are possible in a state, and how likely each is.

use super::Schedule;
use super::situation::Habits;
use crate::guarantees::action::{Action, Write};
use crate::guarantees::offers::REPLICAS_MAX;
use crate::guarantees::world::World;
use katakv_model_search::mix::bias::HELD;

/// The number of keys. Half of the writes choose only between the first two.
const KEYS: usize = 12;

/// The kinds of actions, for the [`Bias`]. Lower numbers are the ids of nodes.
const CHANGE: u64 = 9;
const SYNC: u64 = 10;
const PUT: u64 = 11;
const CRASH: u64 = 12;
const SHORT_TIMER: u64 = 13;
const LONG_TIMER: u64 = 14;
/// The kind of the first action that the node offers. Its other actions get the following numbers.
const FIRST_OFFERED_ACTION: u64 = 15;
const ANY_NODE: u64 = u64::MAX;

// The weights. The next message on a link has the weight 1. Each walk also halves each kind a few times.

/// A disk is usually faster than a link.
const SYNC_WEIGHT: f64 = 4.0;
/// Everything sent on a broken connection is lost, so its ends should usually learn of the break soon.
const RECONNECT_WEIGHT: f64 = 4.0;
/// While a delivery or a sync has a higher weight than this, timers and crashes are made rare.
const BUSY_WEIGHT: f64 = 0.4;
/// A duplicate message is rarer than a reordered one.
const REPEAT_WEIGHT: f64 = 0.1;
/// A heartbeat that no peer can hear changes little.
const UNHEARD_TIMER_WEIGHT: f64 = 0.05;
/// The replica whose turn it is campaigns soon.
const TURN_ELECTION_WEIGHT: f64 = 2.0;
/// A replica that hears a leader, or that nobody hears, seldom gains by an election.
const NEEDLESS_ELECTION_WEIGHT: f64 = 0.125;
/// Clients do not wait for a quiet network.
const REQUEST_WEIGHT_MIN: f64 = 0.2;
/// A few requests to a leader that is cut off suffice to let the logs diverge.
const ISOLATED_REQUEST_WEIGHT: f64 = 0.2;
/// The design may have no leader, or none that the suite can see.
const LEADERLESS_REQUEST_WEIGHT: f64 = 0.1;
/// A follower usually refuses a request, but may forward it.
const FOLLOWER_REQUEST_WEIGHT: f64 = 0.01;
/// Too many crashes leave no time for a commit. A replaced leader crashes with the weight 1.
const CRASH_WEIGHT: f64 = 0.15;
/// A turn plans its own crashes.
const TURN_CRASH_WEIGHT: f64 = 0.02;
/// Under load, puts and heartbeats come faster than the leader's replies, so that appends pile up.
const LOAD_WEIGHT: f64 = 0.5;
const LOADED_REPLY_WEIGHT: f64 = 0.4;

/// A possible step, before its details are drawn.
#[derive(Clone, Copy)]
pub enum Choice {
    /// Delivers the message at this index in the network.
    Deliver(usize),
    Sync(u8),
    /// Fires the replica's running timer with this index.
    Timeout(u8, usize),
    Put(u8),
    Crash(u8),
    /// Takes the action with this index among those that the node offers.
    Named(u8, usize),
    Change(u8),
    Disconnect(u8, u8),
}

impl Schedule {
    pub(super) fn weighted_choices(&self, world: &World, habits: &Habits) -> Vec<(Choice, f64)> {
        let mut choices = self.weighted_deliveries(world);

        let is_doomed = |node: u8| self.doomed.is_some_and(|(doomed, _)| doomed == node);
        for node in world
            .nodes()
            .filter(|node| world.replica(*node).unsynced() > 0 && !is_doomed(*node))
        {
            let id = u64::from(node);
            let speed = self.bias.halved(SYNC, id, if self.is_guided() { 4 } else { 7 });
            choices.push((
                Choice::Sync(node),
                SYNC_WEIGHT * speed * self.bias.unless_held(&[[SYNC, id]]),
            ));
        }
        for (node, peer) in world.broken_connections() {
            let weight = if self.cuts.connects(peer, node) {
                RECONNECT_WEIGHT
            } else {
                UNHEARD_TIMER_WEIGHT
            };
            choices.push((Choice::Disconnect(node, peer), weight));
        }
        let is_busy = choices.iter().any(|(_, weight)| *weight > BUSY_WEIGHT);
        let haste = if is_busy { self.haste } else { 1.0 };
        for node in world.nodes() {
            for (place, timer) in world.replica(node).timers.keys().enumerate() {
                let offers = &world.setup.offers;
                let weight = if offers.duration(timer) < offers.longest_timer() {
                    let audience = if self.cuts.isolates(world, node) {
                        UNHEARD_TIMER_WEIGHT
                    } else {
                        1.0
                    };
                    haste.max(self.pulse) * audience * self.biased_weight(SHORT_TIMER, node, 3)
                } else {
                    haste * self.election_weight(world, habits, node)
                };
                choices.push((Choice::Timeout(node, place), weight));
            }
            let actions = world.setup.offers.actions.len();
            for (place, kind) in (0..actions).zip(FIRST_OFFERED_ACTION..) {
                let weight = haste.max(self.pulse) * self.biased_weight(kind, node, 5) / (2 + actions) as f64;
                choices.push((Choice::Named(node, place), weight));
            }
            let is_replaced = habits.seems_to_lead(node) && habits.last_to_lead() != Some(node);
            let demand = match (habits.seems_to_lead(node), habits.last_to_lead()) {
                (true, _) if self.cuts.isolates(world, node) => ISOLATED_REQUEST_WEIGHT,
                (true, _) => 1.0,
                (false, None) if world.checker.leaders.is_empty() => LEADERLESS_REQUEST_WEIGHT,
                (false, _) => FOLLOWER_REQUEST_WEIGHT,
            };
            let demand = haste.max(self.pulse).max(REQUEST_WEIGHT_MIN) * demand;
            choices.push((Choice::Put(node), demand * self.biased_weight(PUT, node, 4)));
            if world.setup.changes_members() {
                choices.push((Choice::Change(node), demand * self.biased_weight(CHANGE, node, 5)));
            }
            let frailty = match self.turn {
                Some(_) => TURN_CRASH_WEIGHT,
                None if is_replaced => 1.0,
                None => CRASH_WEIGHT,
            };
            choices.push((
                Choice::Crash(node),
                haste * frailty * self.biased_weight(CRASH, node, 4),
            ));
        }
        choices
    }

    /// The weight of an action of this `kind` at `node`. It is 1, halved fewer than `times` times for the
    /// whole walk, and perhaps once more for this node.
    fn biased_weight(&self, kind: u64, node: u8, times: usize) -> f64 {
        if self.loaded.is_some() && [PUT, SHORT_TIMER].contains(&kind) {
            return LOAD_WEIGHT;
        }
        if self.is_calm && (kind == CHANGE || kind >= FIRST_OFFERED_ACTION) {
            return 1.0;
        }
        self.bias.halved(kind, ANY_NODE, times) * self.bias.halved(kind, node.into(), 2)
    }

    /// The weight of the longest timer of `node`, which is assumed to start an election.
    fn election_weight(&self, world: &World, habits: &Habits, node: u8) -> f64 {
        let is_led = habits
            .leader()
            .is_some_and(|leader| self.cuts.connects(leader, node));
        match &self.turn {
            Some(turn) if turn.node == node => TURN_ELECTION_WEIGHT,
            Some(_) => HELD,
            None if is_led || self.cuts.isolates(world, node) => {
                self.biased_weight(LONG_TIMER, node, 4) * NEEDLESS_ELECTION_WEIGHT
            }
            None => self.bias.halved(LONG_TIMER, node.into(), 4),
        }
    }

    fn weighted_deliveries(&self, world: &World) -> Vec<(Choice, f64)> {
        let mut choices = Vec::new();
        let mut has_earlier = [[false; REPLICAS_MAX]; REPLICAS_MAX];
        let letters = world.network.iter().enumerate();
        for (place, letter) in letters.filter(|(_, letter)| !letter.is_aside && world.can_arrive(letter)) {
            let has_earlier = &mut has_earlier[usize::from(letter.from)][usize::from(letter.to)];
            let weight = if letter.is_delivered {
                self.disorder * REPEAT_WEIGHT
            } else if !std::mem::replace(has_earlier, true) {
                1.0
            } else if world.setup.offers.links.keep_order() {
                0.0
            } else {
                self.disorder
            };
            if weight > 0.0 && self.cuts.connects(letter.from, letter.to) {
                let to = u64::from(letter.to);
                let held = self
                    .bias
                    .unless_held(&[[letter.from.into(), to], [letter.message.kind, to]]);
                let speed = if self.loaded == Some(letter.to) {
                    LOADED_REPLY_WEIGHT
                } else {
                    1.0
                };
                choices.push((Choice::Deliver(place), weight * held * speed));
            }
        }
        choices
    }

    pub(super) fn draw_action(&mut self, world: &World, choice: Choice) -> Action {
        match choice {
            Choice::Deliver(place) => world.network[place].delivery(),
            Choice::Change(_) => unreachable!("a change may take several steps, so it is planned"),
            Choice::Disconnect(node, peer) => Action::Disconnect { node, peer },
            Choice::Sync(node) => Action::Sync {
                node,
                answers: self.rng.one_of(&[1, world.replica(node).unsynced()]),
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
            Choice::Named(node, place) => Action::Named {
                node,
                name: world.setup.offers.actions[place].clone(),
            },
            Choice::Crash(node) => {
                let unsynced = world.replica(node).unsynced();
                let some = self.rng.below(unsynced + 1);
                let keep = self.rng.one_of(&[0, some, unsynced]);
                Action::Crash { node, keep }
            }
            Choice::Put(node) => {
                let count = self.rng.one_of(&[1, 1, 1, 2, 3, 6]);
                let write = |number| {
                    let keys = self.rng.one_of(&[2, KEYS]);
                    Write {
                        id: world.checker.latest_write() + number,
                        key: format!("k{}", self.rng.below(keys)),
                        level: self.rng.one_of(&world.setup.offers.levels),
                    }
                };
                let writes = (1..=count).map(write).collect();
                Action::Put { node, writes }
            }
        }
    }
}
