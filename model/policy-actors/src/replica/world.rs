//! The actor that chooses what happens next: a fault begins or ends, or time passes.

use katakv_core::NodeId;
use std::fmt;

pub(super) const REPLICAS: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];

/// How many faults a run injects. A death or a suspicion of all stores counts as one, a halt of all as two.
const INJECTIONS: u8 = 2;
/// How many faults pass, are accepted, or are cured by a rebuild.
const CURES: u8 = 1;
/// The leadership must have settled this many ticks after the last other event. Each replica gets one tick a
/// second.
const TICKS_TO_SETTLE: u8 = 3 * 7;
/// A run ends this many ticks after the last other event. Until then the leader must stay.
const TICKS_MAX: u8 = TICKS_TO_SETTLE + 3;

/// A fault of a replica. The faults before `Suspect` may end by themselves.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Fault {
    /// The replica's log syncs very slowly, but each sync ends.
    Slow,
    /// The replica's log no longer syncs. A client then increments a key, so that a write is waiting.
    Hung,
    /// Every read of the replica's store fails.
    Unreadable,
    /// The store is unreadable, and a client then increments a key. The replica halts at that entry.
    Halted,
    /// The scrub finds that the replica's store may hold outdated values.
    Suspect,
    /// The store is suspect, but an operator lets the replica serve.
    Accepted,
}

/// What the world does to the replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Event {
    /// A second has passed on this node.
    Tick(NodeId),
    /// A fault begins.
    Inject(NodeId, Fault),
    /// A fault begins on every node, as after a bug of the storage engine or an outage of shared storage.
    InjectAll(Fault),
    /// The node stops for good.
    Die(NodeId),
    /// The node's fault ends.
    Recover(NodeId),
    /// The fault of every node ends.
    RecoverAll,
    /// No intact store is left, so an operator accepts that the node's values may be outdated.
    Accept(NodeId),
    /// An operator gives the node an empty disk.
    Rebuild(NodeId),
}

/// The state of the world actor: the faults, cures and ticks so far.
#[derive(Clone, Debug, Default, PartialEq, Hash)]
pub struct World {
    /// Whether the next step is an event.
    pub(super) is_choosing: bool,
    /// The actual fault of each replica, which the properties use. A replica knows only its own fault.
    pub(super) faults: [Option<Fault>; 3],
    pub(super) dead: Option<NodeId>,
    injections: u8,
    cures: u8,
    /// The replica that gets the next tick.
    turn: u8,
    /// How many ticks have followed the last other event.
    ticks: u8,
}

impl World {
    pub(super) fn has_settled(&self) -> bool {
        self.ticks >= TICKS_TO_SETTLE
    }

    /// For how many seconds nothing but ticks has happened.
    pub(super) fn quiet_seconds(&self) -> u8 {
        self.ticks / 3
    }

    pub(super) fn faults_and_cures(&self) -> u8 {
        self.injections + self.cures
    }

    /// The events that can come next.
    pub(super) fn events(&self) -> Vec<Event> {
        let mut events = Vec::from_iter((self.ticks < TICKS_MAX).then_some(Event::Tick(NodeId(self.turn))));
        // A fault may begin before any tick. A cure comes only at a whole second, to keep the search short.
        let may_inject = self.injections < INJECTIONS;
        let may_cure = self.cures < CURES && self.turn == 0;
        let nodes = REPLICAS.into_iter().zip(self.faults);
        for (node, fault) in nodes.filter(|(node, _)| Some(*node) != self.dead) {
            if may_inject && self.dead.is_none() && fault.is_none_or(|it| it == Fault::Suspect) {
                events.push(Event::Die(node));
            }
            if may_inject && fault.is_none() {
                use Fault::*;
                events.extend([Slow, Hung, Unreadable, Halted, Suspect].map(|it| Event::Inject(node, it)));
            }
            if may_cure && fault.is_some_and(|it| it < Fault::Suspect) {
                events.push(Event::Recover(node));
            }
            if may_cure && self.faults == [Some(Fault::Suspect); 3] {
                events.push(Event::Accept(node));
            }
            // The operator may rebuild the wrong node.
            if may_cure && self.faults.contains(&Some(Fault::Suspect)) {
                events.push(Event::Rebuild(node));
            }
        }
        if self.injections == 0 {
            events.extend([Fault::Suspect, Fault::Halted].map(Event::InjectAll));
        }
        if may_cure && self.faults == [Some(Fault::Halted); 3] {
            events.push(Event::RecoverAll);
        }
        events
    }

    /// Records `event`, and returns the replicas that it concerns.
    pub(super) fn record(&mut self, event: Event) -> Vec<NodeId> {
        self.is_choosing = false;
        let ticks = std::mem::take(&mut self.ticks);
        match event {
            Event::Tick(node) => {
                (self.ticks, self.turn) = (ticks + 1, (self.turn + 1) % 3);
                vec![node]
            }
            Event::Inject(node, fault) => {
                self.injections += 1;
                self.faults[usize::from(node.0)] = Some(fault);
                vec![node]
            }
            Event::InjectAll(fault) => {
                self.injections += 1 + u8::from(fault == Fault::Halted);
                self.faults = [Some(fault); 3];
                REPLICAS.to_vec()
            }
            Event::RecoverAll => {
                self.cures += 1;
                self.faults = [None; 3];
                REPLICAS.to_vec()
            }
            Event::Accept(node) => {
                self.cures += 1;
                self.faults[usize::from(node.0)] = Some(Fault::Accepted);
                vec![node]
            }
            Event::Die(node) => {
                self.injections += 1;
                self.dead = Some(node);
                vec![node]
            }
            Event::Recover(node) | Event::Rebuild(node) => {
                self.cures += 1;
                self.faults[usize::from(node.0)] = None;
                vec![node]
            }
        }
    }
}

impl fmt::Display for Event {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Event::Tick(node) => write!(f, "a second passes at {node}"),
            Event::Inject(node, Fault::Slow) => write!(f, "the log of {node} becomes slow"),
            Event::Inject(node, Fault::Hung) => write!(f, "the log of {node} hangs, and a client writes"),
            Event::Inject(node, Fault::Unreadable) => write!(f, "the store of {node} becomes unreadable"),
            Event::Inject(node, Fault::Halted) => {
                write!(
                    f,
                    "the store of {node} becomes unreadable, and a client increments"
                )
            }
            Event::Inject(node, _) => write!(f, "the store of {node} becomes suspect"),
            Event::InjectAll(Fault::Halted) => {
                f.write_str("all stores become unreadable, and a client increments")
            }
            Event::InjectAll(_) => f.write_str("all stores become suspect"),
            Event::Die(node) => write!(f, "{node} dies"),
            Event::Recover(node) => write!(f, "the fault of {node} ends"),
            Event::RecoverAll => f.write_str("all faults end"),
            Event::Accept(node) => write!(f, "an operator accepts the store of {node}"),
            Event::Rebuild(node) => write!(f, "an operator rebuilds {node}"),
        }
    }
}
