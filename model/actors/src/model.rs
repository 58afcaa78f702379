//! The cluster as a Stateright [`Model`]. It wraps the [`ActorModel`](stateright::actor::ActorModel) of the
//! [actors](crate::actors), and adds what that lacks:
//!
//! - **budgets**, which keep the number of states finite: [`Cluster::enabled`];
//! - **disks that lose records**, and other events besides messages and timers: [`Cluster::perform`];
//! - **a history** of what clients were answered: [`History`](crate::History);
//! - **reductions**: see [`Reduction`](crate::Reduction). The `Hash` of a [`State`] implements symmetry, so
//!   Stateright's own symmetry reduction is not needed.
//!
//! Stateright has no way to end a search, or to look at a step. So the methods below have side effects. They
//! count states and record witnesses in [`Observed`](crate::cluster::observed::Observed), and they call the
//! [watchers](crate::cluster::observed::Watcher) of a command such as `check --always`. A cluster that a user
//! of the library creates has no watchers.

use crate::cluster::Cluster;
use crate::cluster::action::Action;
use crate::cluster::state::State;
use crate::cluster::step::Step;
use crate::properties::witnesses;
use stateright::{Model, Property};

impl Model for Cluster {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        self.assert_suspended();
        vec![self.outset()]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if self.observed.admit_expansion() {
            self.enabled(state, actions);
            for watcher in &self.watchers {
                watcher.reached(self, state, actions);
            }
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let computed = self
            .watchers
            .iter()
            .find_map(|watcher| watcher.computed(state, &action));
        let mut transition = computed.or_else(|| self.perform(state, &action))?;
        if !self.check_state(&mut transition.state, Some((state, &action))) {
            return None;
        }
        let step = Step {
            before: state,
            action: &action,
            transition: &transition,
        };
        witnesses::observe_step(self, &step);
        Some(transition.state)
    }

    fn properties(&self) -> Vec<Property<Cluster>> {
        let mut properties = self.listed().properties();
        properties.extend(self.additions.properties.iter().cloned());
        properties
    }

    fn format_action(&self, action: &Action) -> String {
        action.to_string()
    }
}
