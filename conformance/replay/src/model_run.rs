//! The model's side of a replay: the transitions that real nodes have to match.

use katakv_model_actors::{Action, Cluster, State, Transition};
use katakv_model_trace::{ReplayError, Trace};

/// The model of one scope, and its path through the most recent trace.
pub(super) struct ModelRun {
    pub cluster: Cluster,
    scope: String,
    mutant: Option<String>,
    /// The steps from empty disks to the scope's first state. Every path begins with them.
    pub prelude: Vec<Action>,
    /// The state with empty disks, and the actions that are possible in it.
    pub empty: (State, Vec<Action>),
    pub path: Vec<ModelStep>,
}

pub(super) struct ModelStep {
    pub action: Action,
    pub transition: Transition,
    /// The actions that are possible after this step.
    pub enabled: Vec<Action>,
}

impl ModelRun {
    /// The model of `trace`, before its first step.
    pub fn new(trace: &Trace) -> Result<ModelRun, ReplayError> {
        let cluster = trace.cluster()?;
        let empty = cluster.empty();
        let enabled = enabled(&cluster, &empty);
        Ok(ModelRun {
            scope: trace.scope.clone(),
            mutant: trace.mutant.clone(),
            prelude: cluster.prelude(),
            empty: (empty, enabled),
            path: Vec::new(),
            cluster,
        })
    }

    pub fn has_scope_and_mutant_of(&self, trace: &Trace) -> bool {
        self.scope == trace.scope && self.mutant == trace.mutant
    }

    /// Takes the steps of `trace`, up to the first impossible one. Returns how many steps the new path shares
    /// with the previous path. Those are not computed again.
    pub fn follow(&mut self, trace: &Trace) -> usize {
        let actions = || self.prelude.iter().chain(&trace.steps);
        let pairs = actions().zip(&self.path);
        let shared = pairs.take_while(|(action, step)| **action == step.action).count();
        self.path.truncate(shared);
        for action in actions().skip(shared) {
            let Some(transition) = self.next_transition(action) else {
                break;
            };
            self.path.push(ModelStep {
                action: action.clone(),
                enabled: enabled(&self.cluster, &transition.state),
                transition,
            });
        }
        shared
    }

    /// The first step of `trace` that the model does not allow, if [`ModelRun::follow`] has stopped early. A
    /// trace from a user's file may have such a step.
    pub fn impossible_step<'a>(&'a self, trace: &'a Trace) -> Option<&'a Action> {
        self.prelude.iter().chain(&trace.steps).nth(self.path.len())
    }

    /// The state after the first `steps` of the path.
    pub fn state_after(&self, steps: usize) -> &State {
        self.path[..steps]
            .last()
            .map_or(&self.empty.0, |step| &step.transition.state)
    }

    /// The transition by `action` from the end of the path, if the model allows it.
    fn next_transition(&self, action: &Action) -> Option<Transition> {
        // The setup steps (the prelude) may exceed the scope's bounds, such as its number of writes. Syncs
        // and deliveries are not bounded, so they must be enabled even during setup.
        let has_budget = !matches!(action, Action::Sync { .. } | Action::Deliver { .. });
        let is_exempt = has_budget && self.path.len() < self.prelude.len();
        let enabled = self.path.last().map_or(&self.empty.1, |step| &step.enabled);
        if !is_exempt && !enabled.contains(action) {
            return None;
        }
        self.cluster.perform(self.state_after(self.path.len()), action)
    }
}

fn enabled(cluster: &Cluster, state: &State) -> Vec<Action> {
    let mut actions = Vec::new();
    cluster.enabled(state, &mut actions);
    actions
}
