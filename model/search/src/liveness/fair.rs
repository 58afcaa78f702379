//! The runs that liveness is about.
//!
//! The faults may end in any state of the scope. What is in flight between replicas is then lost. Since any of it may have
//! arrived before, that covers every pattern of loss. From there on:
//!
//! - Every message arrives and every record is synced, in any order that the network allows.
//! - A timer fires only when nothing is left to deliver or sync. Timers fire in rounds, each once a round, in any order.
//! - An election timer does not fire while a leader's heartbeat would restart it.
//!
//! So a cycle in which a timer fires is fair: it leaves out no message, no disk and no timer.

use katakv_core::{Effect, Message, NodeId, Timer};
use katakv_model_lib::world::digest::mix;
use katakv_model_lib::{Action, Envelope, Msg, Scope, State, System};
use std::sync::Arc;

/// A run is followed for so many epochs beyond those of the scope.
const EPOCHS_BEYOND: u64 = 12;

/// A state, and in which part of a run it is.
#[derive(Clone)]
pub(super) struct Point {
    pub(super) state: State,
    part: Part,
}

#[derive(Clone, Copy)]
enum Part {
    Faults,
    /// The faults have just ended. Many states lead to one such point, from which each node may stay away.
    Ended,
    /// `fired` has a bit for each node whose timer has fired in this round.
    Fair {
        away: Option<NodeId>,
        fired: u8,
    },
}

impl Point {
    pub(super) fn is_fair(&self) -> bool {
        matches!(self.part, Part::Fair { .. })
    }

    pub(super) fn away(&self) -> Option<NodeId> {
        match self.part {
            Part::Fair { away, .. } => away,
            Part::Faults | Part::Ended => None,
        }
    }
}

pub(super) struct Runs {
    /// The system until the faults end.
    pub(super) faulty: System,
    fair: System,
    one_stays_away: bool,
}

impl Runs {
    pub(super) fn new(faulty: System, one_stays_away: bool) -> Runs {
        let scope = Scope {
            unsteady: &[],
            ..faulty.scope.with_no_op_deliveries()
        };
        Runs {
            fair: System::new(scope, faulty.rules),
            faulty,
            one_stays_away,
        }
    }

    pub(super) fn start(&self) -> Point {
        let mut state = self.faulty.initial();
        self.faulty.judge(&mut state, None);
        Point {
            state,
            part: Part::Faults,
        }
    }

    /// Identifies a point, up to renaming if the scope says so.
    pub(super) fn digest(&self, Point { state, part }: &Point) -> u64 {
        let (away, fired) = match *part {
            Part::Faults => return state.digest(),
            Part::Ended => return mix([state.digest()]),
            Part::Fair { away: None, fired: 0 } => return mix([state.digest(), 0]),
            Part::Fair { away, fired } => (away, fired),
        };
        let renamed = state.canonical_renamings(self.fair.scope.symmetry).map(|names| {
            let fired = ids(state)
                .filter(|id| fired & bit(*id) != 0)
                .map(|id| bit(names.name(id)))
                .sum::<u8>();
            mix([
                state.digest(),
                fired.into(),
                away.map_or(0, |id| bit(names.name(id))).into(),
            ])
        });
        renamed.min().expect("a state has canonical names")
    }

    /// What can follow `point`. The end of the faults is no action. There is nothing if the run cannot be followed further.
    pub(super) fn steps(&self, Point { state, part }: &Point) -> Vec<(Option<Action>, Point)> {
        match *part {
            Part::Faults => {
                let (mut actions, mut calm) = (Vec::new(), state.clone());
                self.faulty.enabled(state, &mut actions);
                calm.network.keep_once(is_repeated);
                let steps = actions.into_iter().filter_map(|action| {
                    let state = self.faulty.follow(state, &action)?.state;
                    Some((
                        Some(action),
                        Point {
                            state,
                            part: Part::Faults,
                        },
                    ))
                });
                [(None, self.point(calm, Part::Ended))]
                    .into_iter()
                    .chain(steps)
                    .collect()
            }
            Part::Ended => {
                let away = [None]
                    .into_iter()
                    .chain(ids(state).filter(|_| self.one_stays_away).map(Some));
                away.map(|away| (None, self.point(state.clone(), Part::Fair { away, fired: 0 })))
                    .collect()
            }
            Part::Fair { away, fired } => {
                let steps =
                    self.fair_actions(state, away, fired)
                        .into_iter()
                        .filter_map(|(action, fired)| {
                            let next = self.fair.perform(state, &action)?.state;
                            Some((Some(action), self.point(next, Part::Fair { away, fired })))
                        });
                steps.collect()
            }
        }
    }

    /// Each action, and the timers that have fired in the round after it.
    fn fair_actions(&self, state: &State, away: Option<NodeId>, fired: u8) -> Vec<(Action, u8)> {
        let running = || ids(state).filter(|id| Some(*id) != away);
        let syncs = running()
            .filter(|id| !state.replica(*id).disk().unsynced().is_empty())
            .map(|node| Action::Sync { node });
        let busy = Vec::from_iter(deliveries(state).chain(syncs).map(|action| (action, fired)));
        if !busy.is_empty()
            || state
                .all()
                .any(|replica| replica.node().epoch().0 > self.fair.scope.epochs + EPOCHS_BEYOND)
        {
            return busy;
        }
        let timeout = |node| Action::Timeout {
            node,
            timer: state.replica(node).timer(),
        };
        let leaders = running().filter(|id| state.replica(*id).timer() == Timer::Heartbeat);
        let led = Vec::from_iter(leaders.flat_map(|leader| self.restarted_by(state, &timeout(leader))));
        let is_due = |id: &NodeId| {
            !led.contains(id)
                && !state.replica(*id).node().is_vacant()
                && self.fair.assumes(state, &timeout(*id))
        };
        let due = Vec::from_iter(running().filter(is_due));
        let in_round = |fired| {
            if due.iter().all(|id| fired & bit(*id) != 0) {
                0
            } else {
                fired
            }
        };
        let fired = in_round(fired);
        due.iter()
            .filter(|id| fired & bit(**id) == 0)
            .map(|id| (timeout(*id), in_round(fired | bit(*id))))
            .collect()
    }

    /// The nodes whose election timers `heartbeat` would restart. Nothing is in flight in `state`.
    fn restarted_by(&self, state: &State, heartbeat: &Action) -> Vec<NodeId> {
        let sent = self
            .fair
            .perform(state, heartbeat)
            .expect("a timer can always fire")
            .state;
        let restarts = |delivery: &Action| {
            state
                .find(delivery.node())
                .is_some_and(|replica| replica.timer() == Timer::Election)
                && self
                    .fair
                    .perform(&sent, delivery)
                    .is_some_and(|step| step.effects.contains(&Effect::Arm(Timer::Election)))
        };
        deliveries(&sent)
            .filter(restarts)
            .map(|delivery| delivery.node())
            .collect()
    }

    /// A point without the count of its timeouts, and without messages of or for the node that stays away.
    fn point(&self, state: State, part: Part) -> Point {
        let mut point = Point { state, part };
        let (away, state) = (point.away(), &mut point.state);
        state
            .network
            .keep_once(|envelope| away.is_none_or(|away| ![envelope.from, envelope.to].contains(&away)));
        if (
            state.ledger.heartbeats,
            state.ledger.pre_votes,
            state.ledger.suspecting,
        ) != (0, 0, 0)
        {
            let ledger = Arc::make_mut(&mut state.ledger);
            (ledger.heartbeats, ledger.pre_votes, ledger.suspecting) = (0, 0, 0);
        }
        state.update_digest(self.fair.scope.symmetry);
        point
    }
}

/// Whether a message is not lost with its connection. Clients retry, and a restarted replica asks again on each new connection.
fn is_repeated(envelope: &Envelope) -> bool {
    use Message::{Promised, PromisedAmong, Restarted};
    matches!(
        envelope.msg,
        Msg::Request(_)
            | Msg::Reply(..)
            | Msg::Peer(Restarted { .. } | Promised { .. } | PromisedAmong { .. })
    )
}

fn deliveries(state: &State) -> impl Iterator<Item = Action> {
    state.network.deliverable().map(|envelope| Action::Deliver {
        from: envelope.from,
        to: envelope.to,
        msg: envelope.msg.clone(),
    })
}

fn ids(state: &State) -> impl Iterator<Item = NodeId> {
    state.all().map(|replica| replica.node().id())
}

fn bit(node: NodeId) -> u8 {
    1 << node.0
}
