//! A new system, and the state that it begins with.

use crate::properties::{subjects, witnesses};
use crate::system::System;
use crate::system::action::Action;
use crate::system::observed::Observed;
use crate::system::property_cache::PropertyCache;
use crate::system::step::Transition;
use crate::system::step_cache::StepCache;
use crate::world::history::History;
use crate::world::ledger::Ledger;
use crate::world::losses::Loss;
use crate::world::network::{Network, NetworkKind};
use crate::world::nodes::MEMBERS;
use crate::world::replica::{DynRules, Replica};
use crate::world::router::Router;
use crate::world::scope::{Scope, Start};
use crate::world::start::Starts;
use crate::world::state::State;
use katakv_core::{Bytes, Config, NodeId, Timer};
use std::sync::Arc;

/// A wrong protocol may never get to where its scope begins.
const PRELUDE_STEPS_MAX: usize = 400;

impl System {
    /// `scope` under `rules`.
    ///
    /// # Panics
    /// If the scope contradicts itself.
    pub fn new(scope: Scope, rules: &'static DynRules) -> System {
        assert_eq!(scope.contradiction(), None, "{}", scope.name);
        System {
            scope,
            rules,
            observed: Observed::default(),
            wanted_witnesses: witnesses::bits(scope.shows.iter().copied()),
            possible_subjects: subjects::possible(&scope),
            checks_refinement: false,
            starts: Starts::of(&scope),
            has_former_nodes: false,
            has_former_crashes: false,
            repeats_writes: false,
            has_drained_start: false,
            step_cache: StepCache::default(),
            property_cache: PropertyCache::default(),
            watchers: Vec::new(),
            prefix: Vec::new(),
            key: Bytes::from("k"),
            values: (0..scope.late_writes().end)
                .map(|write| Bytes::from(format!("v{write}").as_str()))
                .collect(),
        }
    }

    /// `scope` under `rules`, in the model of the same release as this system.
    pub fn alike(&self, scope: Scope, rules: &'static DynRules) -> System {
        System {
            starts: self.starts,
            has_former_nodes: self.has_former_nodes,
            has_former_crashes: self.has_former_crashes,
            repeats_writes: self.repeats_writes,
            has_drained_start: self.has_drained_start,
            ..System::new(scope, rules)
        }
    }

    /// The same system, and a search of it looks for every witness.
    pub fn with_all_witnesses(self) -> System {
        System {
            wanted_witnesses: witnesses::bits(witnesses::all().map(|witness| witness.name)),
            ..self
        }
    }

    /// The state that the scope begins with.
    pub fn initial(&self) -> State {
        self.begin().1
    }

    /// The steps from empty disks to [`System::initial`].
    pub fn prelude(&self) -> Vec<Action> {
        self.begin().0
    }

    /// The scope in which to compute the prelude: the setup steps from empty disks to the initial state.
    /// `None` if the system's own scope will do.
    fn scope_of_prelude(&self) -> Option<Scope> {
        let mut scope = self.scope;
        if scope.network == NetworkKind::Duplicating && (scope.stage.is_some() || scope.moved > 0) {
            // Repeated messages would keep a move from ending. So each arrives once, and stays in flight.
            scope.network = NetworkKind::Unordered;
        } else if !scope.skip_no_op_deliveries && !self.has_drained_start {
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
        let (mut steps, mut state) = (Vec::new(), self.empty());
        let election = Action::Timeout {
            node: NodeId(0),
            timer: Timer::Election,
        };
        let mut next = (self.scope.start != Start::Fresh).then_some(election);
        while let Some(action) = next {
            state = self.perform(&state, &action).expect("it is possible").state;
            steps.push(action);
            let has_registered = state.ledger.idempotent_writes.registrations > 0;
            let registers = self.scope.start == Start::Registered && !has_registered;
            next = self
                .next_drain_step(&state)
                .map(|(action, _)| action)
                .or_else(|| registers.then_some(Action::Register { node: NodeId(0) }))
                .or_else(|| self.towards_stage(&state))
                .or_else(|| self.towards_moved(&state))
                .filter(|_| !self.is_at_stage(&state) && steps.len() < PRELUDE_STEPS_MAX);
        }
        (steps, state)
    }

    /// Three replicas with empty disks, before the prelude.
    pub fn empty(&self) -> State {
        let mut newcomers = self.scope.newcomers().map(|id| Arc::new(self.first_start(id)));
        let mut state = State {
            replicas: MEMBERS.map(|id| Arc::new(self.first_start(id))),
            newcomer: newcomers.next(),
            further: newcomers.collect(),
            network: Network::new(self.scope.network),
            ledger: Arc::new(Ledger {
                history: (self.scope.reads > 0).then(History::new),
                ..Ledger::default()
            }),
            client: self.scope.client.map(|_| Box::default()),
            second_client: (self.scope.handovers > 0).then(Box::default),
            router: self.scope.router.map(|_| Router::default()),
            step_violations: None,
            milestones: 0,
            digest: 0,
            property_digest: 0,
            ledger_digest: 0,
        };
        state.update_digest(self.scope.symmetry);
        state
    }

    /// A replica at its first start.
    pub(crate) fn first_start(&self, id: NodeId) -> Replica {
        self.unstarted(id).started()
    }

    /// The same before its first inputs.
    pub fn unstarted(&self, id: NodeId) -> Replica {
        let mut losses = self.scope.losses.1.iter();
        let corruptible = losses.any(|loss| ![Loss::Disk, Loss::ALL_RECORDS].contains(loss));
        let members = if MEMBERS.contains(&id) {
            MEMBERS
        } else {
            [MEMBERS[0], MEMBERS[1], id]
        };
        Replica::new(
            Config::new(id, members, self.scope.limits),
            corruptible,
            self.starts,
        )
    }

    /// A sync or a delivery that changes something, if one is possible, and the state after it. On a duplicating
    /// network, many deliveries lead back to the same state.
    pub fn next_drain_step(&self, state: &State) -> Option<(Action, State)> {
        let mut actions = Vec::new();
        self.enabled(state, &mut actions);
        let (action, next) = self.drain_step_among(state, &actions)?;
        Some((action.clone(), next.state))
    }

    /// The same among the `actions` that are possible.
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
