//! Repairs a drained state: fires timers, beyond the budgets of the scope, until the replicas have recovered.

use super::TIMERS_MAX;
use katakv_core::{AckLevel, Log};
use katakv_model_lib::{Action, Ledger, Network, NetworkKind, State, System, properties};
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// How many deliveries and syncs may follow a timer. More means that messages go in circles.
const DRAIN_STEPS_MAX: usize = 1_000;

/// Repairs states in which no message is in flight and nothing is to be synced.
pub(super) struct Repair<'a> {
    system: &'a System,
    /// How many timers each state needs, by its digest without budgets.
    known: HashMap<u64, Option<usize>>,
}

impl Repair<'_> {
    pub(super) fn new(system: &System) -> Repair<'_> {
        let known = HashMap::new();
        Repair { system, known }
    }

    /// How many timers it takes until the replicas have recovered. `None` if a message or a sync has to come
    /// first, or if no number of timers is enough.
    pub(super) fn timers_needed(&mut self, state: &State) -> Option<usize> {
        let state = if state.network.kind() == NetworkKind::Duplicating {
            // Such a network is never drained. So it loses all that it has, and repeats nothing from then on.
            let mut state = self.without_budgets(state);
            state.network = Network::new(NetworkKind::Unordered);
            self.drain(state)?
        } else if self.system.next_drain_step(state).is_some() {
            return None;
        } else {
            self.without_budgets(state)
        };
        let digest = state.digest();
        if let Some(known) = self.known.get(&digest) {
            return *known;
        }
        let needed = self.repair(state);
        self.known.insert(digest, needed);
        needed
    }

    fn repair(&self, state: State) -> Option<usize> {
        let mut seen = HashSet::from([state.digest()]);
        let mut nearest = vec![state];
        for timers in 0..=TIMERS_MAX {
            if nearest.iter().any(|state| self.is_recovered(state)) {
                return Some(timers);
            }
            let fired = nearest.iter().flat_map(|state| {
                let timeouts = state.all().map(|replica| Action::Timeout {
                    node: replica.node().id(),
                    timer: replica.timer(),
                });
                timeouts.filter_map(move |timeout| self.system.perform(state, &timeout))
            });
            let drained = fired.filter_map(|transition| self.drain(transition.state));
            nearest = drained.filter(|state| seen.insert(state.digest())).collect();
        }
        None
    }

    /// The state after everything is delivered and synced.
    fn drain(&self, mut state: State) -> Option<State> {
        for _ in 0..DRAIN_STEPS_MAX {
            match self.system.next_drain_step(&state) {
                Some((_, next)) => state = next,
                None => return Some(self.without_budgets(&state)),
            }
        }
        None
    }

    /// The same state with fresh budgets, and with only that part of the ledger that the steps of a repair
    /// need.
    fn without_budgets(&self, state: &State) -> State {
        let mut state = state.clone();
        let Ledger {
            acks,
            levels,
            transactions,
            dropped,
            ..
        } = Arc::unwrap_or_clone(state.ledger);
        state.ledger = Arc::new(Ledger {
            acks,
            levels,
            transactions,
            dropped,
            ..Ledger::default()
        });
        state.update_digest(self.system.scope.symmetry);
        state
    }

    fn is_recovered(&self, state: &State) -> bool {
        let nodes = || state.all().map(|replica| replica.node());
        nodes().any(|leader| {
            let has_write = |ack| properties::holds_write(self.system, state, leader.log(), ack);
            let mut promised = state
                .ledger
                .acks
                .iter()
                .filter(|ack| ack.level != AckLevel::Leader);
            leader.serving()
                && promised.all(has_write)
                && leader.members().moving.is_none()
                && nodes().all(|node| {
                    if !leader.members().contains(node.id()) {
                        return node.is_vacant();
                    }
                    node.leader() == Some(leader.id())
                        && node.epoch() == leader.epoch()
                        && node.applied() == leader.log().last()
                        && node.membership().is_voter()
                })
        })
    }
}
