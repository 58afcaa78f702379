//! A new cluster, and the state that it begins with.

use crate::cluster::action::Action;
use crate::cluster::additions::Additions;
use crate::cluster::observed::Observed;
use crate::cluster::property_cache::PropertyCache;
use crate::cluster::state::State;
use crate::cluster::step::Transition;
use crate::cluster::{Cluster, Release};
use crate::properties::{subjects, witnesses};
use crate::world::client_history::ClientHistory;
use crate::world::history::History;
use crate::world::network::NetworkKind;
use crate::world::replica::{DynRules, Replica};
use crate::world::scope::{Scope, Start};
use crate::world::start::Starts;
use katakv_core::{Bytes, NodeId, Timer};
use std::sync::{Arc, OnceLock};

/// Limits the prelude, because a mutant may never reach the scope's initial state.
const PRELUDE_STEPS_MAX: usize = 400;

impl Cluster {
    /// Creates a cluster for `scope` under `rules`, which must treat all replicas alike. For rules of your
    /// own, use `katakv_model::model`.
    ///
    /// # Panics
    /// If the scope contradicts itself.
    pub fn new(scope: Scope, rules: &'static DynRules) -> Cluster {
        assert_eq!(scope.contradiction(), None, "{}", scope.name);
        Cluster {
            scope,
            rules,
            observed: Observed::default(),
            wanted_witnesses: witnesses::bits(scope.shows.iter().copied()),
            possible_subjects: subjects::possible_subject_bits(&scope),
            checks_refinement: false,
            release: Release {
                starts: Starts::of(&scope),
                ..Release::default()
            },
            additions: Additions::default(),
            actors: OnceLock::new(),
            listed: OnceLock::new(),
            property_cache: PropertyCache::default(),
            watchers: Vec::new(),
            prefix: Vec::new(),
            key: Bytes::from("k"),
            values: (0..scope.late_writes().end)
                .map(|write| Bytes::from(format!("v{write}").as_str()))
                .collect(),
        }
    }

    /// Creates a cluster for `scope` under `rules`, with the release and the additions of this cluster.
    pub fn alike(&self, scope: Scope, rules: &'static DynRules) -> Cluster {
        Cluster {
            release: self.release,
            additions: self.additions.clone(),
            ..Cluster::new(scope, rules)
        }
    }

    /// The same cluster before any search: without watchers, a prefix, or anything in its caches.
    pub fn fresh(&self) -> Cluster {
        self.alike(self.scope, self.rules)
            .with_refinement_if(self.checks_refinement)
    }

    /// Makes a search of the cluster look for every witness.
    pub fn with_all_witnesses(self) -> Cluster {
        Cluster {
            wanted_witnesses: witnesses::bits(witnesses::all().map(|witness| witness.name)),
            ..self
        }
    }

    /// The state that the scope begins with.
    pub fn initial(&self) -> State {
        self.begin().1
    }

    /// The steps from empty disks to [`Cluster::initial`].
    pub fn prelude(&self) -> Vec<Action> {
        self.begin().0
    }

    /// The scope in which to compute the prelude: the setup steps from empty disks to the initial state.
    /// `None` if the cluster's own scope will do.
    fn scope_of_prelude(&self) -> Option<Scope> {
        let mut scope = self.scope;
        if scope.network == NetworkKind::Duplicating && (scope.stage.is_some() || scope.moved > 0) {
            // Repeated messages would keep a move from ending. So during setup each message arrives once. It
            // then stays in flight.
            scope.network = NetworkKind::Unordered;
        } else if !scope.skip_no_op_deliveries && !self.release.has_drained_start {
            // Always skip no-op deliveries during setup, so that the initial state does not depend on this
            // reduction. A vote that the election did not need thus stays in flight: it can matter after a
            // disk loss.
            scope.skip_no_op_deliveries = true;
        } else {
            return None;
        }
        Some(scope)
    }

    fn begin(&self) -> (Vec<Action>, State) {
        if let Some(scope) = self.scope_of_prelude() {
            let steps = self.alike(scope, self.rules).prelude();
            let take = |state, action| self.perform(&state, action).expect("it is possible").state;
            let state = steps.iter().fold(self.empty(), take);
            return (steps, state);
        }
        let mut steps = Vec::new();
        let mut state = self.empty();
        let election = Action::Timeout {
            node: NodeId(0),
            timer: Timer::Election,
        };
        let mut next = (self.scope.start != Start::Fresh).then_some(election);
        while let Some(action) = next {
            state = self.perform(&state, &action).expect("it is possible").state;
            steps.push(action);
            let has_registered = state.history.idempotent_writes.registrations > 0;
            let registers = self.scope.start == Start::Registered && !has_registered;
            next = self
                .next_drain_step(&state)
                .map(|(action, _)| action)
                .or_else(|| registers.then_some(Action::Register { node: NodeId(0) }))
                .or_else(|| self.next_action_to_stage(&state))
                .or_else(|| self.next_action_to_finish_moves(&state))
                .filter(|_| !self.is_at_stage(&state) && steps.len() < PRELUDE_STEPS_MAX);
        }
        (steps, state)
    }

    /// Three replicas with empty disks, before the prelude.
    pub fn empty(&self) -> State {
        let mut state = State {
            actors: Box::new(self.actors().started()),
            history: Arc::new(History {
                client_history: (self.scope.reads > 0).then(ClientHistory::new),
                ..History::default()
            }),
            own_history: self.additions.history.clone(),
            step_violations: None,
            milestones: 0,
            digest: 0,
            property_digest: 0,
            history_digest: 0,
        };
        state.update_digest(self.scope.symmetry);
        state
    }

    /// A replica before its first inputs.
    pub fn unstarted(&self, id: NodeId) -> Replica {
        self.actors().replica.unstarted(id)
    }

    /// A sync or a delivery that changes something, if one is possible, and the state after it. On a duplicating
    /// network, many deliveries lead back to the same state.
    pub fn next_drain_step(&self, state: &State) -> Option<(Action, State)> {
        let mut actions = Vec::new();
        self.enabled(state, &mut actions);
        let (action, next) = self.drain_step_among(state, &actions)?;
        Some((action.clone(), next.state))
    }

    /// As [`Cluster::next_drain_step`], for a caller that already has the possible `actions`.
    pub fn drain_step_among<'a>(
        &self,
        state: &State,
        actions: &'a [Action],
    ) -> Option<(&'a Action, Transition)> {
        actions
            .iter()
            .filter(|action| matches!(action, Action::Sync { .. } | Action::Deliver { .. }))
            .filter_map(|action| Some((action, self.perform(state, action)?)))
            .find(|(_, next)| next.state.digest() != state.digest())
    }
}
