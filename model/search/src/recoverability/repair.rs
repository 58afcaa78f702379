//! Repairs a drained state: fires timers, beyond the budgets of the scope, until the replicas have recovered.

use super::TIMERS_MAX;
use katakv_core::{AckLevel, Index, Log, Message, StartFact, Timer};
use katakv_model_actors::world::digest::mix;
use katakv_model_actors::{Action, Cluster, ControlInput, History, Msg, NetworkKind, State, properties};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// The most deliveries and syncs after one timer. If there are more, the replicas exchange messages without
/// end.
const DRAIN_STEPS_MAX: usize = 1_000;

/// The number of attempts at a repair with random timers, and the number of timers in each attempt.
const RANDOM_ATTEMPTS: (u64, u64) = (20, 40);

/// Repairs states in which no message is in flight and nothing is to be synced.
pub(super) struct Repair<'a> {
    cluster: &'a Cluster,
    /// A cache of how many timers each state needs, keyed by the state's digest without budgets.
    known: HashMap<u64, Option<usize>>,
}

impl Repair<'_> {
    pub(super) fn new(cluster: &Cluster) -> Repair<'_> {
        let known = HashMap::new();
        Repair { cluster, known }
    }

    /// How many timers must fire until the replicas have recovered. `None` if `state` still has something to
    /// deliver or sync, or if `TIMERS_MAX` timers are not enough.
    pub(super) fn timers_needed(&mut self, state: &State) -> Option<usize> {
        let state = self.repair_start_state(state)?;
        let digest = state.digest();
        if let Some(known) = self.known.get(&digest) {
            return *known;
        }
        let needed = self.repair(state);
        self.known.insert(digest, needed);
        needed
    }

    /// Whether timers in some random order repair a drained state. With six nodes there are too many orders to try all.
    pub(super) fn recovers_with_random_timers(&self, state: &State) -> bool {
        let Some(start) = self.repair_start_state(state) else {
            return false;
        };
        (0..RANDOM_ATTEMPTS.0).any(|attempt| {
            let mut state = start.clone();
            (0..RANDOM_ATTEMPTS.1).any(|timer| {
                self.is_recovered(&state) || {
                    let timers = repair_actions(&state);
                    let place = mix([attempt, timer]) % timers.len() as u64;
                    state = self
                        .fire(&state, &timers[place as usize])
                        .unwrap_or_else(|| start.clone());
                    false
                }
            })
        })
    }

    /// Drains `state`, and then fires the replicas' timers one after the other. Returns the resulting state.
    pub(super) fn fire_each_timer(&self, state: &State) -> Option<State> {
        let mut state = self
            .repair_start_state(state)
            .or_else(|| self.drain(state.clone()))?;
        for node in Vec::from_iter(state.all().map(|replica| replica.node().id())) {
            let timer = state.replica(node).timer();
            // Skip the timer of a follower whose leader still leads.
            let leader = state.replica(node).node().leader();
            let is_led = leader.is_some_and(|leader| state.replica(leader).timer() == Timer::Heartbeat);
            if timer == Timer::Heartbeat || !is_led {
                state = self.fire(&state, &Action::Timeout { node, timer })?;
            }
        }
        Some(state)
    }

    /// The state from which a repair begins. `None` if `state` still has something to deliver or sync.
    fn repair_start_state(&self, state: &State) -> Option<State> {
        if state.network().kind() != NetworkKind::Duplicating {
            let is_drained = self.cluster.next_drain_step(state).is_none();
            return is_drained.then(|| self.without_budgets(state));
        }
        // A duplicating network never drains. So drop all its messages, and duplicate none from now on.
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
                let timers = repair_actions(state).into_iter();
                timers.filter_map(move |timer| self.fire(state, &timer))
            });
            nearest = fired.filter(|state| seen.insert(state.digest())).collect();
        }
        None
    }

    /// Fires `timer`, and drains the state. The timeouts during which a restarted replica waits for a silent
    /// peer count as one timer.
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

/// Delivers and syncs until nothing is left, or for `DRAIN_STEPS_MAX` steps. Returns those steps, and the
/// state after them.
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

/// Takes one delivery or sync, and returns it with the next state. Appends arrive in log order, because each
/// append that overtakes another makes the leader resend its window.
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

/// The actions that a repair may take. These are each replica's timer, and two inputs that a node gets from
/// the layout at intervals: that the cluster has begun, and whom to ask if all its peers have left. A leader
/// that is no longer a member may also step down: it gets no answers, so check-quorum would depose it.
fn repair_actions(state: &State) -> Vec<Action> {
    let mut timers = Vec::new();
    let nodes = state.all().map(|replica| replica.node());
    let leaders = nodes.filter(|node| node.serving() && node.committed_group().is_some());
    let leader = leaders.max_by_key(|node| node.epoch());
    for replica in state.all() {
        let node = replica.node().id();
        let timer = replica.timer();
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
            let timers = repair_actions(&stuck);
            let steps = steps_until_stuck(&cluster, &timers.iter().find_map(sends).unwrap());
            assert_eq!(steps.map(|steps| !steps.is_empty()), Some(has_steps), "{kind:?}");
        }
    }
}
