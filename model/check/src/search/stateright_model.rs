//! The system as a Stateright [`Model`].

use crate::properties;
use crate::properties::witnesses;
use crate::transitions::action::Action;
use crate::transitions::step::Step;
use crate::transitions::system::System;
use crate::world::state::State;
use stateright::{Model, Path, Property};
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
        vec![self.initial()]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if self.observed.expands() {
            self.enabled(state, actions);
            if let Some(drains) = &self.observed.drains {
                drains.note(self, state, actions);
            }
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let drains = self.observed.drains.as_ref();
        let noted = drains.and_then(|drains| drains.take_noted(state, &action));
        let transition = noted.or_else(|| self.perform(state, &action))?;
        let step = Step {
            before: state,
            action: &action,
            transition: &transition,
        };
        witnesses::observe_step(self, &step);
        Some(transition.state)
    }

    fn properties(&self) -> Vec<Property<System>> {
        vec![every_property()]
    }

    fn format_action(&self, action: &Action) -> String {
        action.to_string()
    }

    fn as_svg(&self, path: Path<State, Action>) -> Option<String> {
        picture(self, path)
    }
}

/// One property that holds where all do. `Observed` knows which of them was violated, and the Explorer's
/// banner evaluates each by name.
///
/// With many properties, a search is slower, and the Explorer much more so: for each possible action and each
/// property, Stateright's Explorer replays the paths of everything that the search has found.
pub(crate) fn every_property<M: SystemModel>() -> Property<M> {
    Property::always("every property holds", |model: &M, state| {
        properties::observe(model.system(), M::view(state)) == 0
    })
}

/// What the Explorer shows above the last state of a path: any markup may stand where it expects a picture.
pub(crate) fn picture<M: SystemModel>(model: &M, path: Path<M::State, Action>) -> Option<String> {
    let banner = model.system().explorer_banner.as_ref()?;
    let (states, actions): (Vec<State>, Vec<Option<Action>>) = path
        .into_vec()
        .into_iter()
        .map(|(state, action)| (M::view(&state).clone(), action))
        .unzip();
    let actions: Vec<Action> = actions.into_iter().flatten().collect();
    Some(banner.page(model.system(), &states, &actions))
}
