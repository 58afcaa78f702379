//! The faults end, and a new write must reach every replica.
//!
//! What was in flight is lost. From then on messages and syncs take no time, and a timer fires after one to
//! two times its duration. Slow is not wrong: the time limit is generous, and all timers but the shortest grow with
//! it. So a design that needs many quiet heartbeats in a row gets them, even if it starts elections without
//! need.
//!
//! [`fail_over`] and [`rival`] run in the same way with one fault that lasts. They judge no progress.

use super::action::{Action, Write};
use super::alarm::{Alarm, Kind, Promise};
use super::nodes::Nodes;
use super::offers::{Links, Reads};
use super::world::{NODES, World};
use crate::lines::Level;
use katakv_model_lib::process::text::grouped;
use katakv_model_search::mix::dice::Dice;
use std::collections::{BTreeMap, HashSet};

/// How long a recovery may take, in beats. A beat is the shortest timer, or a tenth of the longest one if
/// that is more.
pub const TIME_LIMIT: f64 = 6000.0;

/// The time limit where progress is not judged: long enough for an election and some reads.
pub const SHORT_TIME_LIMIT: f64 = 80.0;

/// After each so many beats, the longer timers have grown by their declared duration.
const GROWTH_BEATS: f64 = 400.0;

/// How often messages go back and forth before the clock goes on. Some designs never fall silent.
const WAVES_MAX: usize = 16;

/// The time limit also ends after so many steps for each of its beats, and for each step before the recovery.
const STEPS_EACH: usize = 6;

/// No walk writes this key, so no late write replaces the new one.
const KEY: &str = "new";

struct Recovery<'a> {
    world: &'a mut World,
    nodes: &'a mut Nodes,
    /// The replicas that take part.
    present: Vec<u8>,
    /// Two of them that do not reach each other.
    apart: Option<[u8; 2]>,
    taken: &'a mut Vec<Action>,
    dice: Dice,
    /// The latest write before the faults have ended.
    earlier: u16,
    beat: f64,
    steps_max: usize,
    /// In beats.
    now: f64,
    /// For each replica and timer: the step that has started it, and when it fires.
    deadlines: BTreeMap<(u8, String), (usize, f64)>,
}

/// Runs until a write at `level` is acknowledged and read everywhere, or the `time_limit` ends. The steps go to
/// `taken`.
pub fn recover(
    world: &mut World,
    nodes: &mut Nodes,
    level: Level,
    time_limit: f64,
    taken: &mut Vec<Action>,
) -> Result<(), Alarm> {
    let is_judged = !world.setup.without.contains(&Promise::Progress);
    let time_limit = if is_judged { time_limit } else { SHORT_TIME_LIMIT };
    let mut recovery = Recovery::new(world, nodes, NODES.into(), taken);
    recovery.run(level, time_limit)?;
    recovery.world.judge.judged[Promise::Progress as usize] += 1;
    match recovery.lack().filter(|_| is_judged) {
        Some(lack) => {
            let steps = grouped(recovery.taken.len());
            let why = format!("The faults have ended, and {steps} steps later {lack}");
            Err(Alarm::new(Kind::Breaks(Promise::Progress), why))
        }
        None => Ok(()),
    }
}

/// A short recovery, with one replica `away`. Before it leaves, that replica gets what is on its way to it, and so
/// acknowledges all that it can. Progress is not judged: the reads show what the other two have kept.
pub fn fail_over(
    world: &mut World,
    nodes: &mut Nodes,
    away: u8,
    taken: &mut Vec<Action>,
) -> Result<(), Alarm> {
    for delivery in world.due(&NODES, away) {
        if let Some(delivery) = world.closest(&delivery) {
            taken.push(delivery.clone());
            world.take(nodes, &delivery)?;
        }
    }
    let level = world.setup.offers.weakest_level();
    let present = NODES.into_iter().filter(|node| *node != away).collect();
    Recovery::new(world, nodes, present, taken).run(level, SHORT_TIME_LIMIT)
}

/// Two `leaders` cannot reach each other, and both get writes. The third replica must not follow both.
pub fn rival(
    world: &mut World,
    nodes: &mut Nodes,
    leaders: [u8; 2],
    taken: &mut Vec<Action>,
) -> Result<(), Alarm> {
    let level = world.setup.offers.weakest_level();
    let mut recovery = Recovery::new(world, nodes, NODES.into(), taken);
    recovery.apart = Some(leaders);
    recovery.steps_max = STEPS_EACH * SHORT_TIME_LIMIT as usize;
    recovery.fire_timers_of(leaders[0])?;
    // Mostly nobody answers the earlier one.
    let is_answer = |step: &Action| matches!(step, Action::Deliver { to, .. } if *to == leaders[0]);
    if !recovery.taken.iter().any(is_answer) {
        return Ok(());
    }
    recovery.fire_timers_of(leaders[1])?;
    for leader in leaders {
        recovery.put_at(leader, level)?;
        recovery.fire_timers_of(leader)?;
    }
    recovery.read()
}

impl<'a> Recovery<'a> {
    fn new(
        world: &'a mut World,
        nodes: &'a mut Nodes,
        present: Vec<u8>,
        taken: &'a mut Vec<Action>,
    ) -> Recovery<'a> {
        world.network.clear();
        Recovery {
            dice: Dice::new([world.setup.seed.into()]),
            earlier: world.judge.latest_write(),
            beat: (world.setup.offers.longest_timer() / 10.0).max(1.0),
            apart: None,
            steps_max: 0,
            now: 0.0,
            deadlines: BTreeMap::new(),
            world,
            nodes,
            present,
            taken,
        }
    }

    fn run(&mut self, level: Level, time_limit: f64) -> Result<(), Alarm> {
        self.steps_max = STEPS_EACH * (time_limit as usize + self.world.steps);
        self.settle()?;
        while self.now < time_limit && self.taken.len() < self.steps_max {
            self.put(level)?;
            // Clients come ever more seldom, so that what they cause does not keep the replicas from catching
            // up.
            let next_timer = self.next_timer().map_or(0.0, |(_, due)| due);
            let until = next_timer.max(self.now + (self.now / 4.0).max(2.0));
            while self.fire_next_timer(until, time_limit)? {}
            self.now = self.now.max(until);
            if self.acknowledged().is_some() {
                self.read()?;
                if self.lack().is_none() {
                    break;
                }
            }
        }
        Ok(())
    }

    fn take(&mut self, action: Action) -> Result<(), Alarm> {
        let taken = self.world.take(self.nodes, &action);
        self.taken.push(action);
        taken
    }

    /// Asks one replica after the other, until one acknowledges. Those that say that they lead come first.
    fn put(&mut self, level: Level) -> Result<(), Alarm> {
        let mut nodes = self.present.clone();
        nodes.sort_by_key(|node| std::cmp::Reverse(self.world.replica(*node).leads()));
        for node in nodes {
            self.put_at(node, level)?;
            if self.acknowledged() == Some(self.world.judge.latest_write()) {
                break;
            }
        }
        Ok(())
    }

    fn put_at(&mut self, node: u8, level: Level) -> Result<(), Alarm> {
        if let Some(id) = self.world.judge.latest_write().checked_add(1) {
            let key = KEY.to_owned();
            let writes = vec![Write { id, key, level }];
            self.take(Action::Put { node, writes })?;
        }
        self.settle()
    }

    fn fire_timers_of(&mut self, node: u8) -> Result<(), Alarm> {
        for timer in self.world.replica(node).timers.clone().into_keys() {
            if let Some(timeout) = self.world.closest(&Action::Timeout { node, timer }) {
                self.take(timeout)?;
            }
        }
        self.settle()
    }

    fn read(&mut self) -> Result<(), Alarm> {
        if self.world.setup.offers.reads != Reads::None {
            for node in self.present.clone() {
                self.take(Action::Read { node, key: None })?;
            }
        }
        self.settle()
    }

    /// Syncs and delivers, until nothing is left or the clock must go on.
    fn settle(&mut self) -> Result<(), Alarm> {
        for _ in 0..WAVES_MAX {
            for node in self.present.clone() {
                let answers = self.world.replica(node).unsynced();
                if answers > 0 {
                    self.take(Action::Sync { node, answers })?;
                }
            }
            let mut wave = std::mem::take(&mut self.world.network);
            wave.retain(|letter| self.present.contains(&letter.to));
            if let Some([one, other]) = self.apart {
                wave.retain(|letter| ![(one, other), (other, one)].contains(&(letter.from, letter.to)));
            }
            // Where links may repeat a message, a second copy means nothing. Answered twice each time, it
            // would swamp them.
            if self.world.setup.offers.links == Links::Duplicating {
                let mut known = HashSet::new();
                wave.retain(|letter| known.insert((letter.from, letter.to, letter.message.digest)));
            }
            if wave.is_empty()
                && self
                    .present
                    .iter()
                    .all(|node| self.world.replica(*node).unsynced() == 0)
            {
                break;
            }
            for letter in wave.iter().take(self.steps_max.saturating_sub(self.taken.len())) {
                self.taken.push(letter.delivery());
                self.world.deliver(self.nodes, letter)?;
            }
        }
        Ok(())
    }

    /// Fires the timer that is due next, if it is due by `until`. Returns whether one has fired.
    fn fire_next_timer(&mut self, until: f64, time_limit: f64) -> Result<bool, Alarm> {
        let Some((timeout, due)) = self.next_timer() else {
            return Ok(false);
        };
        if due > until.min(time_limit) || self.taken.len() >= self.steps_max {
            return Ok(false);
        }
        self.now = due;
        self.take(timeout)?;
        self.settle()?;
        Ok(true)
    }

    /// The timeout that is due next, and when.
    fn next_timer(&mut self) -> Option<(Action, f64)> {
        let mut earlier = std::mem::take(&mut self.deadlines);
        for &node in &self.present {
            for (timer, started) in &self.world.replica(node).timers {
                let key = (node, timer.clone());
                let running = earlier.remove(&key).filter(|(step, _)| step == started);
                let deadline = running.unwrap_or_else(|| {
                    let declared = self.world.setup.offers.duration(timer);
                    let growth = if declared > 1.0 {
                        self.now / GROWTH_BEATS
                    } else {
                        0.0
                    };
                    let beats = declared / self.beat * (1.0 + growth) * (1.0 + self.dice.share());
                    (*started, self.now + beats)
                });
                self.deadlines.insert(key, deadline);
            }
        }
        let next = self
            .deadlines
            .iter()
            .min_by(|(_, (_, one)), (_, (_, other))| one.total_cmp(other));
        let ((node, timer), (_, due)) = next?;
        Some((
            Action::Timeout {
                node: *node,
                timer: timer.clone(),
            },
            *due,
        ))
    }

    /// The latest of the new writes that is acknowledged.
    fn acknowledged(&self) -> Option<u16> {
        let new = self
            .world
            .judge
            .writes
            .iter()
            .rev()
            .take_while(|(id, _)| **id > self.earlier);
        let mut acknowledged = new.filter(|(_, fate)| fate.acknowledged.is_some());
        acknowledged.next().map(|(id, _)| *id)
    }

    /// What has not happened yet.
    fn lack(&self) -> Option<String> {
        let Some(id) = self.acknowledged() else {
            return Some("no replica has acknowledged a new write".to_owned());
        };
        let mut lacks = self.present.iter().map(|node| self.lack_at(*node));
        let lack = match self.world.setup.offers.reads {
            Reads::Session | Reads::Stale => lacks.find_map(|lack| lack),
            Reads::Leader => lacks.collect::<Option<Vec<_>>>().map(|all| all.join(", ")),
            Reads::None => None,
        };
        Some(format!("{}. But {}", self.world.judge.writes[&id].told(), lack?))
    }

    fn lack_at(&self, node: u8) -> Option<String> {
        let view = &self.world.judge.views[usize::from(node)];
        let Some(at) = view.at else {
            return Some(format!(
                "n{node} answers no read with a value, as `offers.reads` says that it would"
            ));
        };
        if view.latest_write <= self.earlier {
            return Some(format!(
                "n{node} shows none of the new writes, and stays at index {}",
                at.index
            ));
        }
        let seen = view.behind.filter(|seen| seen.index <= at.index)?;
        Some(format!(
            "n{node}, which is at {at}, answers `not_caught_up` to a session that has seen {seen}"
        ))
    }
}
