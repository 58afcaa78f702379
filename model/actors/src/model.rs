//! The system as a Stateright [`Model`].

use crate::properties::{self, witnesses};
use crate::system::System;
use crate::system::action::Action;
use crate::system::step::Step;
use crate::world::state::State;
use stateright::{Model, Property};
use std::fmt::Debug;
use std::hash::Hash;

/// A Stateright model of a [`System`]: the system itself, or its actors.
pub trait SystemModel:
    Model<Action = Action, State: Clone + Debug + PartialEq + Hash + Send + Sync + 'static>
    + Send
    + Sync
    + 'static
{
    /// The scope, the rules, and what a search observes.
    fn system(&self) -> &System;

    /// A state as properties see it.
    fn view(state: &Self::State) -> &State;
}

impl SystemModel for System {
    fn system(&self) -> &System {
        self
    }

    fn view(state: &State) -> &State {
        state
    }
}

impl Model for System {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        vec![self.outset()]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if self.observed.expands() {
            self.enabled(state, actions);
            self.watchers
                .iter()
                .for_each(|watcher| watcher.reached(self, state, actions));
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let computed = self
            .watchers
            .iter()
            .find_map(|watcher| watcher.computed(state, &action));
        let mut transition = computed.or_else(|| self.perform(state, &action))?;
        self.judge(&mut transition.state, Some((state, &action)))
            .then_some(())?;
        let step = Step {
            before: state,
            action: &action,
            transition: &transition,
        };
        witnesses::observe_step(self, &step);
        Some(transition.state)
    }

    fn properties(&self) -> Vec<Property<System>> {
        listed()
    }

    fn format_action(&self, action: &Action) -> String {
        action.to_string()
    }
}

/// One property that holds where all do, which is fastest. `Observed` knows which of them was violated. For the guarantees,
/// `model/search/src/named.rs` gives Stateright the properties by name.
pub(crate) fn listed<M: SystemModel>() -> Vec<Property<M>> {
    let holds = |model: &M, state: &M::State| properties::observe(model.system(), M::view(state)) == 0;
    vec![Property::always("every property holds", holds)]
}
