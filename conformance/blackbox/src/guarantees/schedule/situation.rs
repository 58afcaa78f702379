//! Summarises what can be observed of a state, without names and numbers. Walks use the summary to aim their
//! faults, and new walks begin in the situations that are rare.

use crate::guarantees::action::Action;
use crate::guarantees::answer::Outcome;
use crate::guarantees::offers::REPLICAS_MAX;
use crate::guarantees::world::{Replica, World};
use katakv_model_actors::world::digest::{digest, mix};
use std::collections::BTreeSet;
use std::mem::discriminant;

/// The observed behaviour of each replica along a path.
#[derive(Clone, Default)]
pub struct Habits {
    replicas: [Habit; REPLICAS_MAX],
    /// The highest index at which a read was answered.
    revealed: u64,
}

#[derive(Clone, Default)]
struct Habit {
    /// Digests of the replica's last steps, oldest first: the kind of the input, and the kinds of the
    /// outputs.
    recent: [u64; 3],
    /// Digests of the last messages that the replica has sent.
    said: [u64; 8],
    seems_to_lead: bool,
    /// How often the replica has become leader. `led_since` is the step in which it last did.
    leaderships: usize,
    led_since: usize,
    /// Whether a message has reached the replica since it last became leader or restarted.
    is_informed: bool,
    /// Whether the replica has answered a read at a new highest index since it became leader.
    has_revealed: bool,
    has_crashed: bool,
}

/// A moment at which a fault is likely to hurt.
#[derive(Clone, Copy, PartialEq)]
pub enum Moment {
    /// The replica has begun to lead.
    Wins,
    Acknowledges,
    /// The replica has answered a read at a higher index than any before.
    Reveals,
    /// The replica does not lead, and has sent messages although records are not synced.
    Exposes,
    /// The replica leads, and has heard from another one.
    Hears,
    /// The replica does not lead, and has sent messages that have waited for a sync.
    Promises,
    /// The replica has answered a sync with another record, so a change may be half on its disk.
    BetweenSyncs,
}

impl Habits {
    pub fn seems_to_lead(&self, node: u8) -> bool {
        self.replicas[usize::from(node)].seems_to_lead
    }

    /// The replica that became leader most recently.
    pub fn last_to_lead(&self) -> Option<u8> {
        let led_since = |node: &u8| self.replicas[usize::from(*node)].led_since;
        (0..REPLICAS_MAX as u8)
            .filter(|node| led_since(node) > 0)
            .max_by_key(led_since)
    }

    /// The replica that became leader most recently, if it still seems to lead.
    pub fn leader(&self) -> Option<u8> {
        self.last_to_lead().filter(|node| self.seems_to_lead(*node))
    }

    /// Notes `action`, which has led to `world`.
    pub fn note(&mut self, world: &World, action: &Action) -> Option<Moment> {
        let answer = world.replica(action.node()).answer()?;
        let habit = &mut self.replicas[usize::from(action.node())];
        let input = match action {
            Action::Read { .. } => {
                let at = world.checker.views[usize::from(action.node())].at;
                let at = at.filter(|at| at.index > self.revealed)?;
                self.revealed = at.index;
                let latest_epoch = world.checker.leaders.last_key_value().map(|(epoch, _)| *epoch);
                habit.recent.rotate_left(1);
                let is_first = !std::mem::replace(&mut habit.has_revealed, true);
                habit.recent[2] = mix([
                    habit.recent[1],
                    u64::from(is_first),
                    u64::from(latest_epoch == Some(at.epoch)),
                ]);
                return Some(Moment::Reveals);
            }
            Action::Deliver { message, again, .. } => mix([message.kind, u64::from(*again)]),
            Action::Timeout { timer, .. } => digest(timer),
            Action::Named { name, .. } => digest(name),
            _ => digest(&discriminant(action)),
        };
        let messages = answer
            .messages
            .iter()
            .fold(0, |kinds, (_, message)| kinds | 1 << (message.kind % 64));
        let replies = answer
            .replies
            .iter()
            .fold(0, |kinds, reply| kinds | 1 << reply.outcome as u8);
        let mut repeats = 0;
        for (to, message) in &answer.messages {
            let said = mix([u64::from(*to), message.digest]);
            repeats += usize::from(habit.said.contains(&said));
            habit.said.rotate_left(1);
            habit.said[0] = said;
        }
        habit.recent.rotate_left(1);
        habit.recent[2] = mix([
            input,
            messages,
            replies,
            u64::from(repeats > 0),
            // If a sync causes only repeated messages, the replica has changed its disk but has nothing new
            // to send.
            u64::from(repeats == answer.messages.len()),
            u64::from(answer.records.is_empty()),
        ]);
        let has_led = habit.seems_to_lead;
        habit.seems_to_lead = seems_to_lead(world, action.node());
        let is_delivery = matches!(action, Action::Deliver { .. });
        habit.is_informed |= is_delivery;
        if let Action::Crash { .. } = action {
            habit.has_crashed = true;
            habit.is_informed = false;
        }
        if habit.seems_to_lead && !has_led {
            habit.leaderships += 1;
            habit.led_since = world.steps;
            habit.is_informed = false;
            habit.has_revealed = false;
            return Some(Moment::Wins);
        }
        if answer
            .replies
            .iter()
            .any(|reply| reply.outcome == Outcome::Written)
        {
            return Some(Moment::Acknowledges);
        }
        if habit.seems_to_lead {
            return is_delivery.then_some(Moment::Hears);
        }
        if messages != 0 && world.replica(action.node()).unsynced() > 0 {
            return Some(Moment::Exposes);
        }
        let is_sync = matches!(action, Action::Sync { .. });
        if is_sync && !answer.records.is_empty() {
            return Some(Moment::BetweenSyncs);
        }
        (is_sync && messages != 0).then_some(Moment::Promises)
    }

    /// A digest of the kind of the last step of `node`. `None` until a write has been acknowledged or a read
    /// has revealed an entry, because nothing can be lost before that.
    pub fn last_step_digest(&self, world: &World, node: u8) -> Option<u64> {
        let habit = &self.replicas[usize::from(node)];
        let has_stake = self.revealed > 0 || world.checker.has_acknowledged();
        has_stake.then_some(mix([habit.recent[2], u64::from(habit.seems_to_lead)]))
    }

    /// Two digests of the situation after a step of `node`: one of that replica's recent steps, and one of
    /// the status of all replicas.
    pub fn situation_digests(&self, world: &World, node: u8) -> [u64; 2] {
        let index = |node: u8| world.checker.views[usize::from(node)].at.map_or(0, |at| at.index);
        let standing = |node: u8| {
            let habit = &self.replicas[usize::from(node)];
            let later_leaders = self
                .replicas
                .iter()
                .filter(|other| other.led_since > habit.led_since)
                .count();
            mix([
                u64::from(habit.seems_to_lead),
                habit.leaderships.min(2) as u64,
                later_leaders as u64,
                u64::from(habit.is_informed),
                u64::from(world.nodes().any(|other| index(other) > index(node))),
            ])
        };
        let habit = &self.replicas[usize::from(node)];
        let [first, second, third] = habit.recent;
        let is_synced = u64::from(world.replica(node).unsynced() == 0);
        let own = mix([first, second, third, is_synced, u64::from(habit.has_crashed)]);
        let all = world.nodes().map(standing).fold(0, u64::wrapping_add);
        // Replicas that disagree on the members are in the middle of a change.
        let views = BTreeSet::from_iter(world.replicas.iter().map(Replica::members));
        let first = BTreeSet::from_iter(0..world.setup.replicas);
        let changed = world
            .replica(node)
            .members()
            .map_or(0, |members| (members ^ &first).len());
        let membership = digest(&(views.len(), changed));
        [own, mix([all, standing(node), third, membership])]
    }
}

/// Whether `node` seems to be a leader. If no replica has ever reported that it leads, the leader is probably
/// the one that runs only timers shorter than the longest.
pub fn seems_to_lead(world: &World, node: u8) -> bool {
    let replica = world.replica(node);
    if !world.checker.leaders.is_empty() {
        return replica.leads().is_some();
    }
    let offers = &world.setup.offers;
    let mut timers = replica.timers.keys();
    timers.len() > 0 && timers.all(|timer| offers.duration(timer) < offers.longest_timer())
}
