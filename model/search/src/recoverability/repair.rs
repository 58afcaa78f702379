//! Repairs a drained state: fires timers, beyond the budgets of the scope, until the replicas have recovered.

use super::TIMERS_MAX;
use katakv_core::{AckLevel, Index, Log, Message, StartFact, Timer};
use katakv_model_actors::world::digest::mix;
use katakv_model_actors::{Action, Cluster, ControlInput, History, Msg, NetworkKind, State, properties};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// How many deliveries and syncs may follow a timer. More means that messages go in circles.
const DRAIN_STEPS_MAX: usize = 1_000;

/// A repair by chance is tried so many times, with so many timers each.
const CHANCES: (u64, u64) = (20, 40);

/// Repairs states in which no message is in flight and nothing is to be synced.
pub(super) struct Repair<'a> {
    cluster: &'a Cluster,
    /// How many timers each state needs, by its digest without budgets.
    known: HashMap<u64, Option<usize>>,
}

impl Repair<'_> {
    pub(super) fn new(cluster: &Cluster) -> Repair<'_> {
        let known = HashMap::new();
        Repair { cluster, known }
    }

    /// How many timers it takes until the replicas have recovered. `None` if a message or a sync has to come
    /// first, or if no number of timers is enough.
    pub(super) fn timers_needed(&mut self, state: &State) -> Option<usize> {
        let state = self.at_rest(state)?;
        let digest = state.digest();
        if let Some(known) = self.known.get(&digest) {
            return *known;
        }
        let needed = self.repair(state);
        self.known.insert(digest, needed);
        needed
    }

    /// Whether timers in some random order repair a drained state. With six nodes there are too many orders to try all.
    pub(super) fn happens_by_chance(&self, state: &State) -> bool {
        let Some(start) = self.at_rest(state) else {
            return false;
        };
        (0..CHANCES.0).any(|chance| {
            let mut state = start.clone();
            (0..CHANCES.1).any(|timer| {
                self.is_recovered(&state) || {
                    let timers = timers(&state);
                    let place = mix([chance, timer]) % timers.len() as u64;
                    state = self
                        .fire(&state, &timers[place as usize])
                        .unwrap_or_else(|| start.clone());
                    false
                }
            })
        })
    }

    /// The state after everything has arrived, and then the timers have fired one after the other.
    pub(super) fn after_each_timer(&self, state: &State) -> Option<State> {
        let mut state = self.at_rest(state).or_else(|| self.drain(state.clone()))?;
        for node in Vec::from_iter(state.all().map(|replica| replica.node().id())) {
            let timer = state.replica(node).timer();
            // A follower that has a leader keeps it.
            let leader = state.replica(node).node().leader();
            let is_led = leader.is_some_and(|leader| state.replica(leader).timer() == Timer::Heartbeat);
            if timer == Timer::Heartbeat || !is_led {
                state = self.fire(&state, &Action::Timeout { node, timer })?;
            }
        }
        Some(state)
    }

    /// Where a repair begins, unless a message or a sync has to come first.
    fn at_rest(&self, state: &State) -> Option<State> {
        if state.network().kind() != NetworkKind::Duplicating {
            let is_drained = self.cluster.next_drain_step(state).is_none();
            return is_drained.then(|| self.without_budgets(state));
        }
        // Such a network is never drained. So it loses all that it has, and repeats nothing from then on.
        let mut state = self.without_budgets(state);
        state.keep_messages_once(|_| false);
        self.drain(state)
    }

    fn repair(&self, state: State) -> Option<usize> {
        let mut seen = HashSet::from([state.digest()]);
        let mut nearest = vec![state];
        for timers in 0..=TIMERS_MAX {
            if nearest.iter().any(|state| self.is_recovered(state)) {
                return Some(timers);
            }
            let fired = nearest.iter().flat_map(|state| {
                let timers = self::timers(state).into_iter();
                timers.filter_map(move |timer| self.fire(state, &timer))
            });
            nearest = fired.filter(|state| seen.insert(state.digest())).collect();
        }
        None
    }

    /// The state after `timer` and all that follows from it. The timeouts for which a restarted replica waits for a silent peer
    /// count as one.
    fn fire(&self, state: &State, timer: &Action) -> Option<State> {
        let once = |state: &State| self.drain(self.cluster.perform(state, timer)?.state);
        let mut state = once(state)?;
        for _ in 1..self.cluster.scope.limits.recall_attempts {
            if state
                .replica(timer.node())
                .node()
                .waits_out(self.cluster.rules.rules())
            {
                state = once(&state)?;
            }
        }
        Some(state)
    }

    /// The state after everything is delivered and synced.
    fn drain(&self, state: State) -> Option<State> {
        let (steps, state) = drained(self.cluster, state);
        (steps.len() < DRAIN_STEPS_MAX).then(|| self.without_budgets(&state))
    }

    /// The same state with fresh budgets, and with only that part of the history that the steps of a repair
    /// need.
    fn without_budgets(&self, state: &State) -> State {
        let mut state = state.clone();
        let History {
            acks,
            levels,
            transactions,
            dropped,
            ..
        } = Arc::unwrap_or_clone(state.history);
        state.history = Arc::new(History {
            acks,
            levels,
            transactions,
            dropped,
            ..History::default()
        });
        state.update_digest(self.cluster.scope.symmetry);
        state
    }

    fn is_recovered(&self, state: &State) -> bool {
        let nodes = || state.all().map(|replica| replica.node());
        nodes().any(|leader| {
            let has_write = |ack| properties::holds_write(self.cluster, state, leader.log(), ack);
            let mut promised = state
                .history
                .acks
                .iter()
                .filter(|ack| ack.level != AckLevel::Leader);
            leader.serving()
                && promised.all(has_write)
                && leader.members().moving.is_none()
                && nodes().all(|node| {
                    if !leader.members().contains(node.id()) {
                        return node.is_empty_learner();
                    }
                    node.leader() == Some(leader.id())
                        && node.epoch() == leader.epoch()
                        && node.applied() == leader.log().last()
                        && node.membership().is_voter()
                })
        })
    }
}

/// Delivers and syncs until nothing is left, or messages go in circles. Returns those steps, and the state after them.
pub(super) fn drained(cluster: &Cluster, mut state: State) -> (Vec<Action>, State) {
    let mut steps = Vec::new();
    while steps.len() < DRAIN_STEPS_MAX
        && let Some((action, next)) = step_in_order(cluster, &state)
    {
        steps.push(action);
        state = next;
    }
    (steps, state)
}

/// A delivery or a sync, and the state after it. Appends arrive in the order of the log: each one that overtakes another makes the
/// leader send its window again.
fn step_in_order(cluster: &Cluster, state: &State) -> Option<(Action, State)> {
    let mut actions = Vec::new();
    cluster.enabled(state, &mut actions);
    actions.sort_by_key(|action| match action {
        Action::Deliver {
            msg: Msg::Peer(Message::Append { prev, .. }),
            ..
        } => prev.index,
        _ => Index::ZERO,
    });
    let (action, next) = cluster.drain_step_among(state, &actions)?;
    Some((action.clone(), next.state))
}

/// The timer of each replica, and what its node learns from the layout at intervals: that the cluster has begun, and whom to ask
/// if all its peers have left. A leader that is no member any more gets no answers, so check-quorum makes it step down.
fn timers(state: &State) -> Vec<Action> {
    let mut timers = Vec::new();
    let nodes = state.all().map(|replica| replica.node());
    let leaders = nodes.filter(|node| node.serving() && node.committed_group().is_some());
    let leader = leaders.max_by_key(|node| node.epoch());
    for replica in state.all() {
        let (node, timer) = (replica.node().id(), replica.timer());
        timers.push(Action::Timeout { node, timer });
        let input = leader.and_then(|leader| match replica.node() {
            own if own.is_new() => Some(ControlInput::Start(StartFact::Begun)),
            own if own.is_empty_learner() || own.members().contains(leader.id()) => None,
            _ => Some(ControlInput::AskIfRemoved(leader.id())),
        });
        timers.extend(input.map(|input| Action::Ask { node, input }));
        let has_left = leader.is_some_and(|leader| !leader.members().contains(node));
        timers.extend((has_left && timer == Timer::Heartbeat).then_some(Action::StepDown { node }));
    }
    timers
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recoverability::steps_until_stuck;
    use katakv_model_trace::Trace;
    use std::path::Path;

    #[test]
    fn a_network_that_repeats_messages_adds_no_delivery_to_a_counterexample() {
        let mutants = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../specs/traces/mutants");
        let trace = &Trace::read(&mutants.join("founder-is-doubted.trace")).unwrap()[0];
        let cluster = trace.cluster().unwrap();
        let mut stuck = trace.replay(&cluster).unwrap().pop().unwrap();
        for (kind, has_steps) in [(NetworkKind::Unordered, true), (NetworkKind::Duplicating, false)] {
            stuck.keep_messages(kind, |_| false);
            let sends = |timer| {
                Some(cluster.perform(&stuck, timer)?.state)
                    .filter(|next| next.network().envelopes().len() > 0)
            };
            let timers = timers(&stuck);
            let steps = steps_until_stuck(&cluster, &timers.iter().find_map(sends).unwrap());
            assert_eq!(steps.map(|steps| !steps.is_empty()), Some(has_steps), "{kind:?}");
        }
    }
}
