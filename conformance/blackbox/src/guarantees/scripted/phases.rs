//! Random phases, which are not modelled on any known bug. In each phase some replicas reach each other, and
//! any replica may get any request or fault.
//!
//! Each kind of event is switched off in half of the runs (swarm testing), because one fault often undoes
//! what another one needs: a crash ends a stale leadership, and a compaction removes a conflict.

use super::Script;
use crate::guarantees::action::Action;
use crate::guarantees::schedule::{change_members, seems_to_lead};
use crate::guarantees::violation::Violation;
use crate::guarantees::world::{InFlightMessage, SYNCS_MAX};
use std::collections::HashMap;

/// A phase ends after this many steps, even if the replicas multiply their messages.
const PHASE_STEPS_MAX: usize = 150;

/// How many waves of messages a phase waits for a leader.
const ELECTION_WAVES_MAX: usize = 12;

#[derive(Clone, Copy, PartialEq)]
enum Event {
    Write,
    Read,
    Timeout,
    Crash,
    LateMessages,
    ChangeMembers,
    /// The action with this index among those that the node offers.
    Named(usize),
}

/// The events that are enabled in one run, and the run's probabilities.
struct Swarm {
    events: Vec<Event>,
    /// The most waves of messages for which a phase has a leader.
    waves_max: usize,
    /// The probability of a write at a leader, before each wave.
    load: f64,
    /// The probability that a message is lost.
    loss: f64,
    /// The probability that one disk is slower than the network for a phase.
    slow_disk: f64,
    /// The probability that a message is left out of a round of deliveries, and so arrives later.
    delay: f64,
    /// The probability of an event between the first delivery of a kind of message and the receiver's sync.
    race: f64,
    /// How often each kind of message has arrived. Races prefer the rare kinds.
    arrivals: HashMap<u64, f64>,
}

impl Script<'_> {
    /// Plays a few phases on a new cluster. Returns the replicas that were connected in the last one.
    pub fn play_random_phases(&mut self) -> Result<Vec<u8>, Violation> {
        let offers = &self.world.setup.offers;
        let mut events = vec![Event::Read, Event::Timeout, Event::Crash, Event::LateMessages];
        events.extend(offers.membership.then_some(Event::ChangeMembers));
        events.extend((0..offers.actions.len()).map(Event::Named));
        events.retain(|_| self.chance(0.5));
        if events.is_empty() {
            events.push(Event::Write);
        }
        let mut swarm = Swarm {
            events,
            waves_max: self.rng.one_of(&[2, 6, 12]),
            load: self.rng.one_of(&[0.1, 0.3]),
            loss: self.rng.one_of(&[0.0, 0.0, 0.1]),
            delay: self.rng.one_of(&[0.0, 0.4]),
            slow_disk: self.rng.one_of(&[0.0, 0.5]),
            race: self.rng.one_of(&[0.0, 0.6]),
            arrivals: HashMap::new(),
        };
        self.world.nodes().try_for_each(|node| self.sync(node))?;
        let mut side = Vec::new();
        for _ in 0..self.rng.one_of(&[2, 3, 4, 6]) {
            side = self.next_side(&side);
            self.play_phase(&mut swarm, &mut side)?;
        }
        Ok(side)
    }

    /// Draws the replicas that reach each other next: usually a bare majority that differs from the one
    /// `before`.
    fn next_side(&mut self, before: &[u8]) -> Vec<u8> {
        let mut side = self.shuffled(self.others(&[]));
        let leader = self.leader_of(before).filter(|_| self.chance(0.25));
        side.sort_by_key(|node| (before.contains(node), Some(*node) == leader));
        if self.chance(0.85) {
            side.truncate(side.len() / 2 + 1);
        }
        self.shuffled(side)
    }

    fn leader_of(&self, side: &[u8]) -> Option<u8> {
        let leaders = side
            .iter()
            .copied()
            .filter(|node| seems_to_lead(self.world, *node));
        leaders.max_by_key(|node| self.world.replica(*node).leads())
    }

    fn play_phase(&mut self, swarm: &mut Swarm, side: &mut [u8]) -> Result<(), Violation> {
        // The backlog of half of the links is lost, or arrives only when the leader changes.
        let slow_links = self.rng.word();
        self.withhold(|letter| letter.is_delivered);
        let is_slow = |letter: &mut InFlightMessage| slow_links >> (8 * letter.from + letter.to) & 1 == 1;
        let mut backlog = Vec::from_iter(self.world.network.extract_if(.., is_slow));
        let reorders = !self.world.setup.offers.links.keep_order() && self.chance(0.7);
        let first_leader = self.leader_of(side);
        if !self.sees_leader || self.chance(0.15) {
            self.elect(side[0], &side[1..])?;
        }
        let slow = first_leader.filter(|_| self.chance(0.5)).unwrap_or(side[0]);
        self.stalled = self.chance(swarm.slow_disk).then_some(slow);
        let steps_max = self.world.steps + self.world.scale_to_cluster(PHASE_STEPS_MAX);
        let mut waves = self.rng.below(swarm.waves_max + 1);
        for _ in 0..waves + ELECTION_WAVES_MAX {
            let is_led = !self.sees_leader || self.leader_of(side).is_some();
            if self.world.steps >= steps_max || (is_led && waves == 0) {
                break;
            }
            if is_led {
                waves -= 1;
                self.trigger_events(swarm, 0.15)?;
            }
            self.deliver_wave(swarm, side, steps_max)?;
            if self.chance(0.6) {
                self.step(&Action::Sync {
                    node: slow,
                    answers: 1,
                })?;
            }
            if reorders && self.leader_of(side) != first_leader {
                self.world.network.append(&mut backlog);
                self.world.network.sort_by_key(|letter| letter.number);
            }
        }
        self.withheld.append(&mut backlog);
        for node in self.others(side) {
            if swarm.events.contains(&Event::Timeout) && self.chance(0.6) {
                self.fire_timers_until_send(node)?;
            }
        }
        // The next partition interrupts whatever a leader begins now.
        self.trigger_events(swarm, 0.7)?;
        self.stalled = None;
        self.sync(slow)
    }

    /// Triggers each enabled event at each leader with this `probability`, and more rarely at other replicas.
    fn trigger_events(&mut self, swarm: &Swarm, probability: f64) -> Result<(), Violation> {
        for node in self.world.nodes() {
            let leads = seems_to_lead(self.world, node) || !self.sees_leader;
            if self.chance(if leads {
                swarm.load.max(probability / 2.0)
            } else {
                0.01
            }) {
                self.trigger_event(Event::Write, node)?;
            }
            for &event in &swarm.events {
                let is_fault = matches!(event, Event::Crash | Event::LateMessages);
                let weight = if leads && !is_fault { 1.0 } else { 0.15 };
                if self.chance(probability * weight) {
                    self.trigger_event(event, node)?;
                }
            }
        }
        Ok(())
    }

    /// Delivers the messages that are in flight within `side`. If there are none, the leader's timer fires
    /// first. Without a leader, the replicas campaign in turn.
    fn deliver_wave(
        &mut self,
        swarm: &mut Swarm,
        side: &mut [u8],
        steps_max: usize,
    ) -> Result<(), Violation> {
        while let Some(step) = self
            .world
            .reconnection(|node, peer| side.contains(&node) && side.contains(&peer))
        {
            self.step(&step)?;
        }
        let mut due = side
            .iter()
            .flat_map(|node| self.world.pending_deliveries(side, *node));
        if !due.any(|delivery| self.world.message_index(&delivery).is_some()) {
            self.fire_timers_until_send(self.leader_of(side).unwrap_or(side[0]))?;
            side.rotate_left(usize::from(self.sees_leader));
        }
        for node in self.shuffled(side.to_vec()) {
            for delivery in self.world.pending_deliveries(side, node) {
                let Some(place) = self.world.message_index(&delivery) else {
                    continue;
                };
                let is_delayed = self.chance(swarm.delay);
                if self.world.steps >= steps_max || (is_delayed && self.world.setup.offers.links.keep_order())
                {
                    break;
                }
                if self.chance(swarm.loss) {
                    self.withheld.push(self.world.network.remove(place));
                } else if !is_delayed {
                    self.deliver_with_race(swarm, place)?;
                }
            }
        }
        Ok(())
    }

    /// Delivers the message at the index `place` in the network. An event may occur before the receiver has
    /// synced.
    fn deliver_with_race(&mut self, swarm: &mut Swarm, place: usize) -> Result<(), Violation> {
        let letter = self.world.network[place].clone();
        let node = letter.to;
        let arrivals = swarm.arrivals.entry(letter.message.kind).or_default();
        *arrivals += 1.0;
        if !self.chance(swarm.race / *arrivals) {
            return self.step(&letter.delivery());
        }
        let slow = self.stalled.replace(node);
        self.step(&letter.delivery())?;
        for _ in 0..SYNCS_MAX / 2 {
            if self.world.replica(node).unsynced() > 0 {
                if self.chance(0.5) {
                    let event = self.rng.one_of(&swarm.events);
                    self.trigger_event(event, node)?;
                } else if self.chance(0.3) {
                    self.trigger_event(Event::Write, node)?;
                }
                self.step(&Action::Sync { node, answers: 1 })?;
            }
        }
        self.stalled = slow;
        self.sync(node)
    }

    fn trigger_event(&mut self, event: Event, node: u8) -> Result<(), Violation> {
        match event {
            Event::Write => {
                let count = self.rng.one_of(&[1, 1, 1, 4]);
                self.write(node, count)
            }
            Event::Read => {
                let newest = self
                    .world
                    .checker
                    .writes
                    .values()
                    .rfind(|fate| fate.acknowledged.is_some());
                let key = newest.map(|fate| fate.write.key.clone());
                let key = key.filter(|_| self.world.setup.offers.has_fresh_reads());
                self.step(&Action::Read { node, key })
            }
            Event::Timeout => self.fire_timers_until_send(node),
            Event::Crash => self.restart(node),
            Event::LateMessages => self.deliver_late(node).map(drop),
            Event::ChangeMembers => {
                let steps = change_members(self.world, node, &mut self.rng);
                steps.iter().try_for_each(|step| self.step(step))
            }
            Event::Named(index) => {
                let name = self.world.setup.offers.actions[index].clone();
                self.step(&Action::Named { node, name })
            }
        }
    }
}
