//! Chooses the steps of one walk, as `mix` does: each kind of fault, request and timer has a weight of its
//! own, mostly far below that of a delivery, and links, disks and kinds of messages are held for a while.
//!
//! `mix` aims its faults by looking at the replicas' state. Here that state is unknown, so faults aim at
//! observable [moments](Moment). Most elections in an unguided walk fail, so every second walk consists of
//! [turns](Turn), in each of which one replica gets to lead.
//!
//! | file | what it holds |
//! |---|---|
//! | `weights` | the possible steps, and how likely each is |
//! | `turns` | who gets to lead next, and which faults hit the others |
//! | `cuts` | the links that deliver nothing for now |
//! | `late` | the messages that arrive much later, or never |
//! | `members` | the membership changes that a walk asks for |
//! | `situation` | what can be observed of a state |

mod cuts;
mod late;
mod members;
mod situation;
mod turns;
mod weights;

pub use cuts::Cuts;
pub use members::change_members;
pub use situation::{Habits, Moment, seems_to_lead};

use super::action::Action;
use super::offers::REPLICAS_MIN;
use super::world::World;
use katakv_model_search::mix::bias::Bias;
use katakv_model_search::mix::rng::Rng;
use late::set_aside;
use std::collections::VecDeque;
use turns::Turn;
use weights::Choice;

/// The most messages in flight. Beyond that, one message is set aside for each new one.
const IN_FLIGHT_MAX: usize = 24;

/// The most times in a row that a timer without effect is fired. Such a timer may be the tick of a clock.
pub const TICKS_MAX: usize = 40;

pub struct Schedule {
    rng: Rng,
    bias: Bias,
    /// Steps that are decided already.
    planned: VecDeque<Action>,
    pub cuts: Cuts,
    /// The current turn. `None` if the walk does not consist of turns.
    turn: Option<Turn>,
    /// A replica whose disk has stopped syncing, and the step by which it will crash.
    doomed: Option<(u8, u64)>,
    /// The probability of a fault at a [`Moment`] at which one is likely to do harm.
    spite: f64,
    /// The chance that a message is set aside.
    loss: f64,
    /// The weight of a message that overtakes another one, or comes again.
    disorder: f64,
    /// The weight of timers and crashes while messages or syncs wait.
    haste: f64,
    /// The weight of puts, and of all timers but the longest, while messages or syncs wait.
    pulse: f64,
    /// The chance of a read after a step.
    curiosity: f64,
    /// The leader that the walk keeps [busy](Schedule::put_leader_under_load).
    loaded: Option<u8>,
    /// Whether the walk is [calm](Schedule::enter_calm_mode).
    pub is_calm: bool,
    ticks: usize,
}

impl Schedule {
    /// The schedule for a walk with these `cuts`. `last` is the replica that took the previous step, or
    /// `None` if the walk begins in the initial state.
    pub fn new(mut rng: Rng, last: Option<u8>, cuts: Cuts, world: &mut World, habits: &Habits) -> Schedule {
        let mut schedule = Schedule {
            bias: Bias::new(&mut rng),
            planned: VecDeque::new(),
            cuts,
            turn: None,
            doomed: None,
            spite: rng.one_of(&[0.0, 0.2, 0.5, 0.8]),
            loss: rng.one_of(&[0.0, 0.0, 0.05, 0.2]),
            disorder: rng.one_of(&[0.0, 0.0, 0.03, 0.3]),
            haste: rng.one_of(&[0.003, 0.003, 0.03, 0.2]),
            pulse: rng.one_of(&[0.003, 0.03, 0.3, 1.0]),
            curiosity: rng.one_of(&[0.02, 0.05, 0.2]),
            loaded: None,
            is_calm: false,
            ticks: 0,
            rng,
        };
        let setup = &world.setup;
        let needs_calm =
            setup.changes_members() || !setup.offers.actions.is_empty() || setup.replicas > REPLICAS_MIN;
        match (last, schedule.rng.below(if needs_calm { 16 } else { 12 })) {
            (_, 12..) => schedule.enter_calm_mode(world),
            (_, 0..6) => {
                schedule.bias.held = 0.0;
                schedule.loss /= 4.0;
                schedule.haste /= 10.0;
                schedule.begin_turn(world, habits);
            }
            (Some(node), 6 | 7) => schedule.inject_fault(world, node),
            (_, 8) => schedule.change_cuts(world),
            (_, 9 | 10) if let Some(leader) = habits.leader() => {
                schedule.put_leader_under_load(world, leader)
            }
            _ => {}
        }
        schedule
    }

    /// Chooses the next step. May set messages aside while doing so.
    pub fn next(&mut self, world: &mut World, habits: &Habits) -> Action {
        self.bias.steps += 1;
        if self.doomed.is_some_and(|(_, step)| step <= self.bias.steps) {
            self.plan_pending_crash();
        }
        while let Some(planned) = self.planned.pop_front() {
            if let Some(action) = world.closest_possible_step(&planned) {
                return action;
            }
        }
        if !self.is_guided() && self.rng.below(50) == 0 {
            self.change_cuts(world);
        }
        self.limit_messages_in_flight(world);
        loop {
            let (choices, weights): (Vec<_>, Vec<_>) =
                self.weighted_choices(world, habits).into_iter().unzip();
            match choices[self.rng.weighted(&weights)] {
                Choice::Deliver(place) if self.rng.share() < self.loss => {
                    let number = world.network[place].number;
                    set_aside(world, |letter| letter.number == number);
                }
                Choice::Change(node) => {
                    self.planned.extend(change_members(world, node, &mut self.rng));
                    return self.next(world, habits);
                }
                choice => return self.draw_action(world, choice),
            }
        }
    }

    /// Plans the steps that should follow `action`, which has led to `world`.
    pub fn plan_follow_up(
        &mut self,
        world: &mut World,
        habits: &Habits,
        action: &Action,
        moment: Option<Moment>,
    ) {
        let node = action.node();
        let answer = world.replica(node).answer();
        let is_silent = answer.is_some_and(|answer| answer.messages.is_empty() && answer.records.is_empty());
        let is_member = world
            .replica(node)
            .members()
            .is_none_or(|members| members.contains(&node));
        let is_tick = matches!(action, Action::Timeout { .. }) && is_silent && is_member;
        // A replica with blocking storage stays silent until its sync, however often its clock ticks.
        let may_be_blocked = world.replica(node).unsynced() > 0;
        if is_tick && self.ticks < TICKS_MAX && !(may_be_blocked && self.rng.below(5) == 0) {
            self.ticks += 1;
            return self.planned.push_back(action.clone());
        }
        self.ticks = 0;
        if moment == Some(Moment::BetweenSyncs) {
            if self.rng.share() < self.spite / 6.0 {
                self.planned.push_front(Action::Crash { node, keep: 0 });
            }
            // Consecutive syncs for one state change count as a single step, so plan nothing else until the
            // last.
            return;
        }
        self.plan_late_messages(world, node, moment);
        let doom = match moment {
            Some(Moment::Exposes) => self.spite,
            Some(Moment::Wins) => self.spite / 8.0,
            _ => 0.0,
        };
        if self.doomed.is_none() && self.rng.share() < doom {
            self.doomed = Some((node, self.bias.steps + self.rng.one_of(&[1, 4, 12, 32])));
        }
        let spite = match moment {
            _ if self.turn.is_some() => 0.0,
            Some(Moment::Wins) => self.spite,
            Some(Moment::Acknowledges | Moment::Reveals) => self.spite / 2.0,
            Some(Moment::Hears | Moment::Promises) => self.spite / 6.0,
            Some(Moment::Exposes | Moment::BetweenSyncs) | None => 0.0,
        };
        // Read more often after a leader has received a message, which may have committed an entry.
        let curiosity = match (moment, self.turn.as_ref().and_then(|turn| turn.until)) {
            (Some(Moment::Hears), Some(Moment::Reveals)) => 1.0,
            (Some(Moment::Hears), _) => 4.0 * self.curiosity,
            _ if matches!(action, Action::Read { .. }) => 0.0,
            _ => self.curiosity,
        };
        if self.rng.share() < spite {
            self.inject_fault(world, node);
        } else if self.rng.share() < curiosity {
            self.planned.push_back(Action::Read { node, key: None });
        }
        self.continue_turn(world, habits, action, moment);
    }

    /// Whether the last step was a timer tick without output, or one of several syncs for one state change.
    /// Such steps do not count towards a walk's length, so nodes that need many of them are searched equally
    /// deep.
    pub fn was_idle_step(&self, moment: Option<Moment>) -> bool {
        self.ticks > 0 || moment == Some(Moment::BetweenSyncs)
    }

    /// Keeps the `leader` busy, and cuts off a follower. Nothing else fails, but replies are slow, so several
    /// appends are in flight.
    fn put_leader_under_load(&mut self, world: &mut World, leader: u8) {
        let follower = self.random_peer(world, leader);
        self.cuts.heal_all(world, &mut self.rng);
        self.cuts.isolate(world, follower, leader, &mut self.rng);
        self.loaded = Some(leader);
        self.avoid_faults();
        self.pulse = self.rng.one_of(&[0.3, 1.0]);
    }

    /// Makes faults rare, so that membership changes, the node's own actions and the commits of a large
    /// cluster can complete. Later walks inject faults into the resulting states.
    fn enter_calm_mode(&mut self, world: &mut World) {
        self.change_cuts(world);
        self.avoid_faults();
        self.is_calm = true;
        self.disorder = 0.0;
        self.pulse = 0.03;
        self.curiosity = 0.01;
    }

    fn avoid_faults(&mut self) {
        self.bias.held = 0.0;
        self.spite = 0.0;
        self.loss = 0.0;
        self.haste = 0.0003;
    }

    fn is_guided(&self) -> bool {
        self.turn.is_some() || self.loaded.is_some() || self.is_calm
    }

    /// Plans a read at `node`, and also crashes the node, cuts it off, or both.
    fn inject_fault(&mut self, world: &mut World, node: u8) {
        self.planned.push_back(Action::Read { node, key: None });
        let fault = self.rng.below(4);
        if fault < 2 {
            self.plan_crash(world, node);
        }
        if fault > 0 {
            self.cuts.heal_all(world, &mut self.rng);
            self.cuts.isolate_or_cut_link(world, node, &mut self.rng);
        }
    }

    fn random_peer(&mut self, world: &World, node: u8) -> u8 {
        world.ring_successor(node, 1 + self.rng.below(world.replicas.len() - 1))
    }

    fn plan_crash(&mut self, world: &World, node: u8) {
        let crash = self.draw_action(world, Choice::Crash(node));
        self.planned.push_back(crash);
    }

    fn plan_pending_crash(&mut self) {
        self.planned.extend(
            self.doomed
                .take()
                .map(|(node, _)| Action::Crash { node, keep: 0 }),
        );
    }

    fn change_cuts(&mut self, world: &mut World) {
        self.cuts.heal_all(world, &mut self.rng);
        if let Some(node) = world.nodes().nth(self.rng.below(world.replicas.len() + 2)) {
            self.cuts.isolate_or_cut_link(world, node, &mut self.rng);
        }
    }

    /// Sets messages aside until few enough are in flight. Prefers messages that were already delivered.
    fn limit_messages_in_flight(&mut self, world: &mut World) {
        loop {
            let on_their_way = Vec::from_iter(world.network.iter().filter(|letter| !letter.is_aside));
            if on_their_way.len() <= world.scale_to_cluster(IN_FLIGHT_MAX) {
                return;
            }
            let drawn = [0; 3].map(|_| self.rng.one_of(&on_their_way));
            let first = drawn
                .iter()
                .min_by_key(|letter| (!letter.is_delivered, letter.number));
            let number = first.expect("three were drawn").number;
            set_aside(world, |letter| letter.number == number);
        }
    }
}
