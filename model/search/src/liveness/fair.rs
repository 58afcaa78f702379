//! The fair runs over which liveness is checked.
//!
//! The faults may end in any state of the scope. The messages in flight between replicas are then lost. This
//! covers every pattern of loss, because any of them may have arrived before. The questions and answers of a
//! rollback check are an exception, because a new connection repeats them. They may arrive, or be lost when
//! the first timer fires. After the faults have ended:
//!
//! - Every message arrives and every record is synced, in any order that the network allows.
//! - A timer fires only when nothing is left to deliver or sync. Timers fire in rounds, each once a round,
//!   in any order.
//! - An election timer does not fire while a leader's heartbeat would restart it.
//!
//! So a cycle in which a timer fires is fair: it leaves out no message, no disk and no timer.

use crate::own::{Condition, Moment};
use katakv_core::{Effect, Log, Message, NodeId, Timer};
use katakv_model_actors::cluster::step::Arrival;
use katakv_model_actors::world::digest::{digest, mix};
use katakv_model_actors::{Action, Cluster, Envelope, Msg, Scope, State};
use katakv_model_process::text::joined;
use katakv_model_trace::Trace;
use std::iter;
use std::sync::Arc;

/// How many epochs beyond the scope's bound a fair run is followed.
const EXTRA_EPOCHS_MAX: u64 = 12;

/// A state, and the phase of the run in which it occurs.
#[derive(Clone)]
pub struct Point {
    /// The state.
    pub state: State,
    /// The last step of the run. The end of the faults is not a step, so it does not change this field.
    pub last: Option<Action>,
    /// The state before that step, if a condition can see it.
    before: Option<Box<State>>,
    /// Whether `last` has led directly to this point.
    is_step: bool,
    part: Part,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub enum Part {
    Faults,
    /// The faults have just ended, but the node that stays down is not chosen yet. Many states lead to the
    /// same such point.
    Ended,
    /// The fair phase. `away` is the node that stays down. `fired` has a bit for each node whose timer has
    /// fired in this round.
    Fair {
        away: Option<NodeId>,
        fired: u8,
        /// Whether a question or an answer of a rollback check is in flight, and no timer has fired yet.
        may_lose: bool,
    },
}

impl Point {
    /// A point before the faults end.
    pub fn faulty(state: State, arrival: Arrival<'_>) -> Point {
        let (before, last) = arrival.unzip();
        Point {
            state,
            is_step: last.is_some(),
            last: last.cloned(),
            before: before.cloned().map(Box::new),
            part: Part::Faults,
        }
    }

    /// The points along a path before the faults end. `states` has the first state, and the state after each
    /// step.
    pub fn along(states: &[State], steps: &[Action]) -> Vec<Point> {
        let arrivals = iter::once(None).chain(states.iter().zip(steps).map(Some));
        let points = states.iter().zip(arrivals);
        points
            .map(|(state, arrival)| Point::faulty(state.clone(), arrival))
            .collect()
    }

    /// What a condition sees here.
    pub fn moment<'a>(&'a self, cluster: &'a Cluster) -> Moment<'a> {
        Moment {
            last: self.last.as_ref(),
            before: self.before.as_deref().unwrap_or(&self.state),
            away: self.away(),
            is_end_of_faults: self.is_fair() && !self.is_step,
            ..Moment::new(cluster, &self.state, None)
        }
    }

    /// The step that has led here. There is none where the faults end.
    pub fn step(&self) -> Option<&Action> {
        self.last.as_ref().filter(|_| self.is_step)
    }

    /// Whether conditions are evaluated here. The end of the faults is one moment, although it takes two points.
    pub(super) fn is_moment(&self) -> bool {
        self.part != Part::Ended
    }

    /// A key that is equal for two points only if each replica has the same name and state in both, and the
    /// same timers have fired.
    pub fn identity(&self) -> (u64, Part) {
        let mut state = self.state.clone();
        state.update_digest(false);
        (state.digest(), self.part)
    }

    /// Explains why the running voters are not a majority, if a lost disk is the reason. No protocol can make
    /// progress then.
    pub fn without_majority(&self) -> Option<String> {
        let Point { state, .. } = self;
        (self.is_fair() && state.history.lost != 0).then_some(())?;
        let cannot_vote = |id: NodeId| {
            let node = state.replica(id).node();
            state.history.lost & node_bit(id) != 0
                && (!node.membership().is_voter() || node.checks_rollback())
        };
        let nodes = state.all().map(|replica| replica.node());
        let latest = nodes.max_by_key(|node| (node.log().last().epoch, node.log().last().index))?;
        if latest
            .members()
            .quorum(|id| Some(id) != self.away() && !cannot_vote(id))
        {
            return None;
        }
        let lost = ids(state).filter(|id| cannot_vote(*id));
        let lost = lost.map(|id| format!("{id} has lost synced records and cannot vote yet"));
        let away = self.away().map(|id| format!("{id} stays away"));
        Some(joined(lost.chain(away), ", and "))
    }

    /// Whether the faults have ended.
    pub fn is_fair(&self) -> bool {
        matches!(self.part, Part::Fair { .. })
    }

    /// The node that stays unreachable after all other faults have ended, if there is one.
    pub fn away(&self) -> Option<NodeId> {
        match self.part {
            Part::Fair { away, .. } => away,
            Part::Faults | Part::Ended => None,
        }
    }
}

/// Generates the steps of a run for liveness checking: first a phase with faults, then a fair phase without.
pub struct Runs {
    /// The cluster that takes the steps before the faults end.
    pub faulty: Cluster,
    fair: Cluster,
    one_stays_away: bool,
    /// The property's conditions. What they read of the last step still counts when the faults end, so until
    /// then it is part of a point's digest.
    conditions: Vec<Arc<dyn Condition>>,
    /// Whether one of the conditions reads the state before the last step.
    keeps_before: bool,
}

impl Runs {
    /// Creates the runs of the cluster `faulty`. Each point of a run remembers only as much of its last step
    /// as `conditions` read.
    pub fn new(faulty: Cluster, one_stays_away: bool, conditions: Vec<Arc<dyn Condition>>) -> Runs {
        let scope = Scope {
            unsteady: &[],
            ..faulty.scope.with_no_op_deliveries()
        };
        Runs {
            fair: faulty.alike(scope, faulty.rules),
            faulty,
            one_stays_away,
            keeps_before: conditions.iter().any(|condition| condition.sees_before()),
            conditions,
        }
    }

    /// The points along the prefix of the cluster. A search begins at the last one.
    pub fn start(&self) -> Vec<Point> {
        let prefix = Trace::new(self.faulty.scope.name, None, self.faulty.prefix.clone());
        let mut states = prefix.replay(&self.faulty).expect("the prefix is possible");
        states[prefix.steps.len()] = self.faulty.outset();
        Point::along(&states, &prefix.steps)
    }

    /// The point in `part` to which `action` leads from `before`.
    fn point(&self, before: &State, action: Action, state: State, part: Part) -> Point {
        Point {
            state,
            last: Some(action),
            before: self.keeps_before.then(|| Box::new(before.clone())),
            is_step: true,
            part,
        }
    }

    /// A digest of `point`. It ignores the replicas' names if the scope uses symmetry.
    pub(super) fn digest(&self, point: &Point) -> u64 {
        let Point {
            state, last, part, ..
        } = point;
        let seen = self.conditions.iter().map(|it| it.sees_of(last.as_ref()));
        let before = point.before.as_ref().filter(|_| self.keeps_before);
        let seen = seen.chain(before.map(|before| before.digest()));
        let with_last = || digest(&(state.digest(), part, seen.fold(0, |all, one| mix([all, one]))));
        let Part::Fair {
            away,
            fired,
            may_lose,
        } = *part
        else {
            return with_last();
        };
        let own = mix([state.digest(), may_lose.into()]);
        if (away, fired) == (None, 0) {
            return own;
        }
        let renamed = state.canonical_renamings(self.fair.scope.symmetry).map(|names| {
            let fired = ids(state)
                .filter(|id| fired & node_bit(*id) != 0)
                .map(|id| node_bit(names.name(id)))
                .sum::<u8>();
            mix([
                own,
                fired.into(),
                away.map_or(0, |id| node_bit(names.name(id))).into(),
            ])
        });
        renamed.min().expect("a state has canonical names")
    }

    /// The points that can follow `point`. Empty if the run cannot be followed further.
    pub fn steps(&self, point: &Point) -> Vec<Point> {
        let state = &point.state;
        match point.part {
            Part::Faults => {
                let mut actions = Vec::new();
                self.faulty.enabled(state, &mut actions);
                let steps = actions.into_iter().filter_map(|action| {
                    let next = self.faulty.follow(state, &action)?.state;
                    Some(self.point(state, action, next, Part::Faults))
                });
                iter::once(self.drop_lost_messages(point, Part::Ended))
                    .chain(steps)
                    .collect()
            }
            Part::Ended => {
                let away = ids(state).filter(|_| self.one_stays_away).map(Some);
                let away = iter::once(None).chain(away);
                away.map(|away| self.end_faults(point, away)).collect()
            }
            Part::Fair {
                away,
                fired,
                may_lose,
            } => {
                let mut steps = self.fair_steps(state, away, fired, may_lose);
                if may_lose {
                    let mut unanswered = state.clone();
                    unanswered.keep_messages_once(|envelope| !is_of_rollback_check(envelope));
                    unanswered.update_digest(self.fair.scope.symmetry);
                    for next in self.fair_steps(&unanswered, away, fired, false) {
                        if let Some(timeout @ Action::Timeout { .. }) = next.last {
                            steps.push(self.point(state, timeout, next.state, next.part));
                        }
                    }
                }
                steps
            }
        }
    }

    fn fair_steps(&self, state: &State, away: Option<NodeId>, fired: u8, may_lose: bool) -> Vec<Point> {
        let actions = self.fair_actions(state, away, fired).into_iter();
        let steps = actions.filter_map(|(action, fired)| {
            let next = self.fair.perform(state, &action)?.state;
            let part = Part::Fair {
                away,
                fired,
                may_lose,
            };
            Some(self.normalize(self.point(state, action, next, part)))
        });
        steps.collect()
    }

    /// The first point of the fair run that begins at `point`.
    pub fn end_faults(&self, point: &Point, away: Option<NodeId>) -> Point {
        let fired = 0;
        let may_lose = true;
        self.drop_lost_messages(
            point,
            Part::Fair {
                away,
                fired,
                may_lose,
            },
        )
    }

    fn drop_lost_messages(&self, point: &Point, part: Part) -> Point {
        let mut next = Point {
            is_step: false,
            part,
            ..point.clone()
        };
        if self.keeps_before {
            // In the initial state, `before` defaults to the state itself. Save a copy now, so that `before`
            // still has the messages that are dropped below.
            next.before.get_or_insert_with(|| Box::new(point.state.clone()));
        }
        next.state.keep_messages_once(is_repeated);
        self.normalize(next)
    }

    /// The actions that a fair run can take in `state`, each with the value of `fired` after it.
    fn fair_actions(&self, state: &State, away: Option<NodeId>, fired: u8) -> Vec<(Action, u8)> {
        let running = || ids(state).filter(|id| Some(*id) != away);
        let syncs = running()
            .filter(|id| !state.replica(*id).disk().unsynced().is_empty())
            .map(|node| Action::Sync { node });
        let busy = Vec::from_iter(deliveries(state).chain(syncs).map(|action| (action, fired)));
        if !busy.is_empty()
            || state
                .all()
                .any(|replica| replica.node().epoch().0 > self.fair.scope.epochs + EXTRA_EPOCHS_MAX)
        {
            return busy;
        }
        let timeout = |node| Action::Timeout {
            node,
            timer: state.replica(node).timer(),
        };
        let leaders = running().filter(|id| state.replica(*id).timer() == Timer::Heartbeat);
        let led = Vec::from_iter(
            leaders.flat_map(|leader| self.nodes_with_restarted_timers(state, &timeout(leader))),
        );
        let is_due = |id: &NodeId| {
            !led.contains(id)
                && !state.replica(*id).node().is_empty_learner()
                && self.fair.assumes(state, &timeout(*id))
        };
        let due = Vec::from_iter(running().filter(is_due));
        let in_round = |fired| {
            if due.iter().all(|id| fired & node_bit(*id) != 0) {
                0
            } else {
                fired
            }
        };
        let fired = in_round(fired);
        due.iter()
            .filter(|id| fired & node_bit(**id) == 0)
            .map(|id| (timeout(*id), in_round(fired | node_bit(*id))))
            .collect()
    }

    /// The nodes whose election timers `heartbeat` would restart. Nothing is in flight in `state`.
    fn nodes_with_restarted_timers(&self, state: &State, heartbeat: &Action) -> Vec<NodeId> {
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

    /// Resets the counts of timeouts in `point`, and drops the messages from and to the node that stays down.
    fn normalize(&self, mut point: Point) -> Point {
        let away = point.away();
        let state = &mut point.state;
        state.keep_messages_once(|envelope| {
            away.is_none_or(|away| ![envelope.from, envelope.to].contains(&away))
        });
        if (
            state.history.heartbeats,
            state.history.pre_votes,
            state.history.suspecting,
        ) != (0, 0, 0)
        {
            let history = Arc::make_mut(&mut state.history);
            (history.heartbeats, history.pre_votes, history.suspecting) = (0, 0, 0);
        }
        state.update_digest(self.fair.scope.symmetry);
        if let Part::Fair { may_lose, .. } = &mut point.part {
            *may_lose &= point.state.network().envelopes().any(is_of_rollback_check);
        }
        point
    }
}

/// Whether a message survives the loss of its connection, because its sender repeats it. Clients retry, and a
/// restarted replica asks again on each new connection.
pub fn is_repeated(envelope: &Envelope) -> bool {
    matches!(envelope.msg, Msg::Request(_) | Msg::Reply(..)) || is_of_rollback_check(envelope)
}

fn is_of_rollback_check(envelope: &Envelope) -> bool {
    use Message::{Promised, PromisedAmong, Restarted};
    matches!(
        envelope.msg,
        Msg::Peer(Restarted { .. } | Promised { .. } | PromisedAmong { .. })
    )
}

fn deliveries(state: &State) -> impl Iterator<Item = Action> {
    state.network().deliverable().map(|envelope| Action::Deliver {
        from: envelope.from,
        to: envelope.to,
        msg: envelope.msg.clone(),
    })
}

fn ids(state: &State) -> impl Iterator<Item = NodeId> {
    state.all().map(|replica| replica.node().id())
}

fn node_bit(node: NodeId) -> u8 {
    1 << node.0
}
