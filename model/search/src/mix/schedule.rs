//! Chooses the steps of one walk.
//!
//! A uniform choice would spend all faults at the start, before the cluster has anything to lose, and no
//! message would ever be very late. So each kind of fault, request and timer gets its own weight, mostly far
//! below that of a delivery. Nodes, links, disks and kinds of messages are *held* back for a while. Most
//! walks begin with a fault, a request or a timer, and then play out its consequences.

use super::bias::{Bias, HELD};
use super::rng::Rng;
use crate::outline::{action_kind_hash, kind_of_message};
use katakv_core::{Message, NodeId, Timer};
use katakv_model_actors::{Action, Cluster, MemNode, Msg, Replica, State, Transition};

/// How a walk schedules its faults.
#[derive(Clone, Copy, PartialEq)]
enum WalkKind {
    Ordinary,
    /// The walk begins with up to four crashes and lost disks in a row.
    FaultBurst,
    /// After the first step, faults and elections come only when nothing else is left to do. While a leader
    /// of an earlier epoch serves, messages of a later epoch are held back. So a leader that is being
    /// replaced goes on for long.
    Quiet,
}

/// Chooses the steps of one walk, by their weights and by what is held back.
pub struct Schedule {
    walk_kind: WalkKind,
    rng: Rng,
    bias: Bias,
    /// The nodes on one side of a network partition, as bits by id.
    side: u64,
    /// The kind and the receiver of a message that was in flight at the start. Messages of that kind to that
    /// receiver are held back for the whole walk.
    late: Option<(u64, NodeId)>,
    /// How many of the walk's first steps must be faults, requests or timers.
    opening_steps: u64,
}

impl Schedule {
    /// Draws the schedule of a walk from `state`. `outlived` is the delivery of a message that was sent
    /// before its receiver's rebuild. Most walks hold that delivery back.
    pub fn new(mut rng: Rng, state: &State, outlived: Option<&Action>) -> Schedule {
        let nodes = Vec::from_iter(state.all().map(|replica| replica.node()));
        let leaders = nodes.iter().filter(|node| node.leader() == Some(node.id()));
        let leader = leaders
            .min_by_key(|node| node.epoch())
            .map_or(0, |node| 1 << node.id().0);
        let sides = [0, 0, leader, 1 << rng.one_of(&nodes).id().0, rng.word()];
        let mut in_flight = state.network().envelopes();
        let late = in_flight.nth(rng.below(in_flight.len() * 3 / 2 + 1));
        let outlived = outlived
            .filter(|_| rng.below(4) > 0)
            .map(|late| (action_kind_hash(late), late.node()));
        Schedule {
            walk_kind: WalkKind::Ordinary,
            side: rng.one_of(&sides),
            late: outlived.or(late.map(|envelope| (kind_of_message(&envelope.msg), envelope.to))),
            opening_steps: rng.one_of(&[0, 1, 1, 2]),
            bias: Bias::new(&mut rng),
            rng,
        }
    }

    /// Like [`Schedule::new`], but the walk may also begin with a burst of faults, or be quiet. A quiet walk
    /// gives a late message the time to do harm.
    pub(super) fn of_any_kind(rng: &mut Rng, state: &State, outlived: Option<&Action>) -> Schedule {
        let mut schedule = Schedule::new(Rng::new([rng.word()]), state, outlived);
        if rng.below(outlived.map_or(6, |_| 2)) == 0 {
            (schedule.walk_kind, schedule.opening_steps) = (WalkKind::Quiet, schedule.opening_steps.min(1));
            (schedule.side, schedule.bias.held) = (0, 0.0);
        } else if rng.below(4) == 0 {
            (schedule.walk_kind, schedule.opening_steps) = (WalkKind::FaultBurst, rng.one_of(&[1, 2, 3, 4]));
        }
        schedule
    }

    /// Takes a random step that changes `state`. `None` if there is no such step.
    pub fn step(&mut self, cluster: &Cluster, state: &State) -> Option<(Action, Transition)> {
        self.bias.steps += 1;
        let mut actions = Vec::new();
        cluster.enabled(state, &mut actions);
        let mut weights = Vec::from_iter(actions.iter().map(|action| self.weight(state, action)));
        while !actions.is_empty() {
            let place = self.rng.weighted(&weights);
            weights.swap_remove(place);
            let action = actions.swap_remove(place);
            let transition = cluster.follow(state, &action);
            if let Some(transition) = transition.filter(|next| next.state.digest() != state.digest()) {
                return Some((action, transition));
            }
        }
        None
    }

    fn weight(&self, state: &State, action: &Action) -> f64 {
        let kind = action_kind_hash(action);
        let node = action.node();
        let id = |node: NodeId| u64::from(node.0);
        let unless_held = |things: &[[u64; 2]]| self.bias.unless_held(things);
        let halved = |of, times| self.bias.halved(kind, of, times);
        let rare = || halved(u64::MAX, 8) * halved(id(node), 4);
        let side = |node: NodeId| self.side >> node.0 & 1;
        let awaits_decision = || {
            state
                .network()
                .envelopes()
                .any(|late| late.to == node && decisive_message_bit(&late.msg, state.replica(node)) != 0)
        };
        let is_opening = self.bias.steps <= self.opening_steps;
        let is_quiet = self.walk_kind == WalkKind::Quiet;
        let replica = state.find(node).map(|replica| replica.node());
        let is_news = |message: &Message| {
            let is_behind = |node: &MemNode| node.epoch() < message.epoch();
            let mut nodes = state.all().map(|replica| replica.node());
            replica.is_some_and(is_behind) && nodes.any(|node| node.serving() && is_behind(node))
        };
        match action {
            _ if is_opening && self.walk_kind == WalkKind::FaultBurst => match action {
                Action::Crash { .. } | Action::Lose { .. } => 1.0,
                Action::Deliver { .. } | Action::Sync { .. } => 1e-3,
                _ => HELD,
            },
            // Every second walk prefers to lose the disk of a node to which a decisive message is in flight.
            Action::Lose { .. } if self.bias.seed.is_multiple_of(2) && awaits_decision() => 4.0,
            Action::Deliver { .. } | Action::Sync { .. } if is_opening => HELD,
            Action::Timeout { .. } if is_opening => 1.0,
            _ if is_opening => halved(u64::MAX, 4),
            Action::Deliver {
                from,
                msg: Msg::Peer(_),
                ..
            } if side(*from) != side(node) || self.late == Some((kind, node)) => HELD,
            Action::Deliver {
                msg: Msg::Peer(message),
                ..
            } if is_quiet && is_news(message) => HELD,
            Action::Deliver { from, .. } => {
                let from = id(*from);
                let to = id(node);
                unless_held(&[[from, from], [to, to], [from, to], [kind, to]])
            }
            Action::Sync { .. } => unless_held(&[[kind, id(node)]]) * halved(id(node), 6),
            _ if is_quiet => match action {
                Action::Timeout { timer, .. } if *timer == Timer::Heartbeat => 1e-3,
                Action::Timeout { .. } | Action::Crash { .. } | Action::Lose { .. } => 1e-6,
                _ if replica.is_some_and(|own| !own.serving()) => 0.02,
                _ => halved(u64::MAX, 3) / 5.0,
            },
            Action::Crash { .. } | Action::Lose { .. } => rare() / 8.0,
            Action::Timeout { timer, .. } if *timer == Timer::Election => rare() / 2.0,
            _ => rare(),
        }
    }
}

/// A bit for the kind of `msg`, if the message is *decisive*: it can decide something at `receiver`, however
/// late it arrives. Returns 0 for other messages.
pub(super) fn decisive_message_bit(msg: &Msg, receiver: &Replica) -> u8 {
    match msg {
        Msg::Peer(Message::Vote { epoch } | Message::VoteFor { epoch, .. }) => {
            (*epoch >= receiver.node().epoch()).into()
        }
        Msg::Peer(Message::Dismissed { .. }) => 2,
        Msg::Peer(Message::Snapshot { .. }) => 4,
        _ => 0,
    }
}
