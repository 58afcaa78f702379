//! Checks progress: after the faults end, a new write must reach every replica.
//!
//! The messages in flight are lost. From then on messages and syncs take no time, and a timer fires after one
//! to two times its duration. A slow node is not wrong, so the time limit is generous, and all timers but the
//! shortest grow as time passes. A design that needs many undisturbed heartbeats in a row therefore gets
//! them, even if it starts unnecessary elections.
//!
//! One [`Fault`] may last, which a majority has to tolerate. `branches` has short recoveries that do not
//! check progress.

mod branches;
mod fault;

pub use branches::{
    fail_over, provoke_split_brain, read_at_deposed_leader, resize_cluster, write_to_rival_leaders,
};
pub use fault::Fault;

use super::action::{Action, Write};
use super::nodes::Nodes;
use super::offers::{Links, Reads};
use super::schedule::seems_to_lead;
use super::violation::{Guarantee, Kind, Violation};
use super::world::World;
use crate::lines::Level;
use katakv_model_process::text::grouped;
use katakv_model_search::mix::rng::Rng;
use std::collections::{BTreeMap, BTreeSet, HashSet};

/// How long a recovery may take, in beats. A beat is the shortest timer, or a tenth of the longest one if
/// that is more.
pub const TIME_LIMIT: f64 = 6000.0;

/// The time limit where progress is not checked: long enough for an election and some reads.
pub const SHORT_TIME_LIMIT: f64 = 80.0;

/// In this many beats, each timer but the shortest grows by its declared duration.
const TIMER_GROWTH_BEATS: f64 = 400.0;

/// The most rounds of deliveries before the clock advances. Some designs never stop sending.
const DELIVERY_ROUNDS_MAX: usize = 16;

/// A recovery's limit of steps: this many for each beat of its time limit, and for each step before it.
const STEPS_PER_BEAT_OR_STEP: usize = 6;

/// An interrupted wait is reported as undecided if it has taken more than this many times the steps of the
/// slowest recovery so far. A shorter one was merely under way when the search ended.
const SLOWDOWN_MAX: usize = 4;

/// How often each replica is asked again for a key that no replica has answered.
const READ_RETRIES: usize = 3;

/// The key that a recovery writes. No walk writes it, so no delayed write can overwrite the new value.
const KEY: &str = "new";

struct Recovery<'a> {
    world: &'a mut World,
    nodes: &'a mut Nodes,
    /// The replicas that take part.
    present: Vec<u8>,
    lasting: Option<Fault>,
    taken: &'a mut Vec<Action>,
    rng: Rng,
    /// The id of the last write before the faults ended.
    earlier: u16,
    beat: f64,
    steps_max: usize,
    /// The time since the recovery began, in beats.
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
    lasting: Option<Fault>,
    time_limit: f64,
    taken: &mut Vec<Action>,
) -> Result<(), Violation> {
    let is_checked = !world.setup.without.contains(&Guarantee::Progress);
    let time_limit = if is_checked { time_limit } else { SHORT_TIME_LIMIT };
    let mut recovery = Recovery::new(world, nodes, lasting, taken);
    recovery.run(level, time_limit).map_err(|violation| {
        let is_long = recovery.taken.len() > SLOWDOWN_MAX * recovery.nodes.slowest_recovery;
        match recovery.describe_stall() {
            Some(why) if violation.kind == Kind::Interrupted && is_checked && is_long => {
                Violation::new(Kind::Undecided, why)
            }
            _ => violation,
        }
    })?;
    recovery.world.checker.checked[Guarantee::Progress as usize] += 1;
    match recovery.describe_stall().filter(|_| is_checked) {
        Some(why) => {
            let violation = Violation::new(Kind::Breaks(Guarantee::Progress), why);
            Err(recovery.world.with_history(violation))
        }
        None => {
            recovery.nodes.slowest_recovery = recovery.nodes.slowest_recovery.max(recovery.taken.len());
            recovery.heal()
        }
    }
}

fn read_newest(node: u8) -> Action {
    let key = Some(KEY.to_owned());
    Action::Read { node, key }
}

impl<'a> Recovery<'a> {
    fn new(
        world: &'a mut World,
        nodes: &'a mut Nodes,
        lasting: Option<Fault>,
        taken: &'a mut Vec<Action>,
    ) -> Recovery<'a> {
        world.network.clear();
        Recovery {
            rng: Rng::new([world.setup.seed.into()]),
            earlier: world.checker.latest_write(),
            beat: (world.setup.offers.longest_timer() / 10.0).max(1.0),
            present: world
                .nodes()
                .filter(|node| !lasting.is_some_and(|fault| fault.makes_unreachable(*node)))
                .collect(),
            lasting,
            steps_max: 0,
            now: 0.0,
            deadlines: BTreeMap::new(),
            world,
            nodes,
            taken,
        }
    }

    fn run(&mut self, level: Level, time_limit: f64) -> Result<(), Violation> {
        self.steps_max =
            self.world.scale_to_cluster(STEPS_PER_BEAT_OR_STEP) * (time_limit as usize + self.world.steps);
        self.disconnect_the_unreachable()?;
        self.settle()?;
        let checker = &mut self.world.checker;
        let acknowledged = checker.writes.values().filter(|fate| fate.acknowledged.is_some());
        checker.unread = acknowledged.map(|fate| fate.write.key.clone()).collect();
        while self.now < time_limit && !self.is_over() {
            self.put(level)?;
            // Clients write less and less often, so that their load does not keep the replicas from catching
            // up.
            let next_timer = self.next_timer().map_or(0.0, |(_, due)| due);
            let until = next_timer.max(self.now + (self.now / 4.0).max(2.0));
            self.wait(until, time_limit)?;
            if self.latest_acknowledged_write().is_some() {
                self.read()?;
                if self.missing_progress().is_none() {
                    return self.retry_reads();
                }
            }
        }
        Ok(())
    }

    /// Says what the cluster has failed to do so far, if anything.
    fn describe_stall(&self) -> Option<String> {
        let except = Fault::exception_clause(self.lasting);
        let steps = grouped(self.taken.len());
        Some(format!(
            "The faults have ended{except}, and {steps} steps later {}",
            self.missing_progress()?
        ))
    }

    fn is_over(&self) -> bool {
        self.taken.len() >= self.steps_max
    }

    /// Ends the lasting fault. The replicas that it has cut off are asked for the newest key before they hear
    /// any news, since a deposed leader may serve only one stale read.
    fn heal(&mut self) -> Result<(), Violation> {
        let Some(fault) = self
            .lasting
            .take()
            .filter(|_| self.latest_acknowledged_write().is_some())
        else {
            return Ok(());
        };
        self.present = self.world.nodes().collect();
        while let Some(step) = self.world.reconnection(|_, _| true) {
            self.take(step)?;
        }
        for &node in fault.nodes() {
            self.world
                .take_closest(self.nodes, &[read_newest(node)], self.taken)?;
        }
        self.settle()?;
        for &node in fault.nodes() {
            // A leader may confirm its reads only with its next heartbeat.
            if self.present.contains(&node) && seems_to_lead(self.world, node) {
                self.fire_timers_of(node)?;
            }
        }
        Ok(())
    }

    /// Advances the clock to `until`, and fires the timers that are due. After a membership change, returns
    /// as soon as there is a new leader, so that clients can write. Removed replicas keep running, and may
    /// soon depose every leader.
    fn wait(&mut self, until: f64, time_limit: f64) -> Result<(), Violation> {
        let leaders = |world: &World| world.nodes().filter(|node| seems_to_lead(world, *node)).count();
        let mut before = leaders(self.world);
        while self.fire_next_timer(until, time_limit)? {
            let after = leaders(self.world);
            if after > before && !self.world.checker.knows_members {
                return Ok(());
            }
            before = after;
        }
        self.now = self.now.max(until);
        Ok(())
    }

    fn reaches(&self, from: u8, to: u8) -> bool {
        let is_cut =
            matches!(self.lasting, Some(Fault::Cut(ends)) if ends == [from, to] || ends == [to, from]);
        self.present.contains(&from) && self.present.contains(&to) && !is_cut
    }

    fn disconnect_the_unreachable(&mut self) -> Result<(), Violation> {
        for node in self.present.clone() {
            for peer in self.world.nodes() {
                if self.world.has_connection(node, peer) && !self.reaches(node, peer) {
                    self.take(Action::Disconnect { node, peer })?;
                }
            }
        }
        Ok(())
    }

    fn take(&mut self, action: Action) -> Result<(), Violation> {
        let taken = self.world.take(self.nodes, &action);
        self.taken.push(action);
        taken
    }

    /// Sends a write to one replica after another, until one acknowledges it. Replicas that claim to lead
    /// come first.
    fn put(&mut self, level: Level) -> Result<(), Violation> {
        let mut nodes = self.present.clone();
        nodes.sort_by_key(|node| std::cmp::Reverse(self.world.replica(*node).leads()));
        for node in nodes {
            self.put_at(node, level)?;
            if self.latest_acknowledged_write() == Some(self.world.checker.latest_write()) {
                break;
            }
        }
        Ok(())
    }

    fn put_at(&mut self, node: u8, level: Level) -> Result<(), Violation> {
        if let Some(id) = self.world.checker.latest_write().checked_add(1) {
            let key = KEY.to_owned();
            let writes = vec![Write { id, key, level }];
            self.take(Action::Put { node, writes })?;
        }
        self.settle()
    }

    fn read(&mut self) -> Result<(), Violation> {
        if self.world.setup.offers.reads != Reads::None {
            for node in self.present.clone() {
                self.take(Action::Read { node, key: None })?;
            }
        }
        self.settle()
    }

    /// Reads each unanswered key again, at one replica at a time. Concurrent reads may contend and all be
    /// refused, which would hide a lost write. Skipped while a link stays cut, since replicas may then refuse
    /// reads.
    fn retry_reads(&mut self) -> Result<(), Violation> {
        if self.world.setup.offers.reads == Reads::None || matches!(self.lasting, Some(Fault::Cut(_))) {
            return Ok(());
        }
        for node in self.present.repeat(READ_RETRIES) {
            for key in self.world.checker.unread.clone() {
                self.take(Action::Read { node, key: Some(key) })?;
                self.settle()?;
            }
        }
        Ok(())
    }

    /// Syncs records and delivers messages, until none are left or `DELIVERY_ROUNDS_MAX` rounds have passed.
    fn settle(&mut self) -> Result<(), Violation> {
        for _ in 0..DELIVERY_ROUNDS_MAX {
            while let Some(step) = self.world.reconnection(|node, peer| self.reaches(node, peer)) {
                self.take(step)?;
            }
            for node in self.present.clone() {
                let answers = self.world.replica(node).unsynced();
                if answers > 0 {
                    self.take(Action::Sync { node, answers })?;
                }
            }
            let mut wave = std::mem::take(&mut self.world.network);
            wave.retain(|letter| self.reaches(letter.from, letter.to));
            // If links may duplicate messages, a second copy means nothing, so drop it. Otherwise each copy
            // would be answered, and the copies would flood the links.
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
            for letter in &wave {
                if self.is_over() {
                    break;
                }
                if self.world.is_on_unaccepted_connection(letter) {
                    self.take(Action::Disconnect {
                        node: letter.to,
                        peer: letter.from,
                    })?;
                }
                if self.world.can_arrive(letter) {
                    self.taken.push(letter.delivery());
                    self.world.deliver(self.nodes, letter)?;
                }
            }
        }
        Ok(())
    }

    /// Fires the timer that is due next, if it is due by `until`. Returns whether one has fired.
    fn fire_next_timer(&mut self, until: f64, time_limit: f64) -> Result<bool, Violation> {
        let Some((timeout, due)) = self.next_timer() else {
            return Ok(false);
        };
        if due > until.min(time_limit) || self.is_over() {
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
                        self.now / TIMER_GROWTH_BEATS
                    } else {
                        0.0
                    };
                    let beats = declared / self.beat * (1.0 + growth) * (1.0 + self.rng.share());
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

    /// The id of the latest acknowledged write of this recovery.
    fn latest_acknowledged_write(&self) -> Option<u16> {
        let new = self
            .world
            .checker
            .writes
            .iter()
            .rev()
            .take_while(|(id, _)| **id > self.earlier);
        let mut acknowledged = new.filter(|(_, fate)| fate.acknowledged.is_some());
        acknowledged.next().map(|(id, _)| *id)
    }

    /// Describes the progress that is still missing, or returns `None` if the recovery is complete.
    fn missing_progress(&self) -> Option<String> {
        let Some(id) = self.latest_acknowledged_write() else {
            return Some("no replica has acknowledged a new write".to_owned());
        };
        // A replica that cannot reach the leader need not get the write.
        if let Some(Fault::Cut(_)) = self.lasting {
            return None;
        }
        let members = self.members(id);
        let is_member = |node: &&u8| members.as_ref().is_none_or(|members| members.contains(node));
        let mut lacks = self
            .present
            .iter()
            .filter(is_member)
            .map(|node| self.missing_progress_at(*node));
        let lack = match self.world.setup.offers.reads {
            Reads::None => None,
            Reads::Session | Reads::Stale if members.is_some() => lacks.find_map(|lack| lack),
            _ => lacks.collect::<Option<Vec<_>>>().map(|all| all.join(", ")),
        };
        Some(format!(
            "{}. But {}",
            self.world.checker.writes[&id].describe(),
            lack?
        ))
    }

    /// The replicas that must get the write `id`. After a membership change only its leader can name them.
    fn members(&self, id: u16) -> Option<BTreeSet<u8>> {
        if self.world.checker.knows_members {
            return Some((0..self.world.setup.replicas).collect());
        }
        let (node, _) = self.world.checker.writes[&id].acknowledged?;
        self.world.replica(node).members().cloned()
    }

    fn missing_progress_at(&self, node: u8) -> Option<String> {
        let view = &self.world.checker.views[usize::from(node)];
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
