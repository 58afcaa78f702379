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
        listed(self)
    }

    fn format_action(&self, action: &Action) -> String {
        action.to_string()
    }

    fn as_svg(&self, path: Path<State, Action>) -> Option<String> {
        picture(self, path)
    }
}

/// The properties as Stateright gets them. A search gets one that holds where all do, which is faster: `Observed` knows
/// which of them was violated. The Explorer gets those of its scope by name, and one for the rest. For each possible
/// action and each property it replays the paths of everything that its search has found, so all of them would be slow.
pub(crate) fn listed<M: SystemModel>(model: &M) -> Vec<Property<M>> {
    // Stateright takes functions, not closures.
    macro_rules! one_for_each {
        ($($place:literal)*) => { [$((|model, state| holds_at(model, state, $place)) as fn(&M, &M::State) -> bool),*] };
    }
    let Some(banner) = &model.system().explorer_banner else {
        let holds = |model: &M, state: &M::State| properties::observe(model.system(), M::view(state)) == 0;
        return vec![Property::always("every property holds", holds)];
    };
    let conditions: [_; NAMED_MAX] = one_for_each!(0 1 2 3 4 5);
    let named = banner.properties.iter().zip(conditions);
    let rest = Property::always("every other property", |model: &M, state| {
        let named = model
            .system()
            .explorer_banner
            .iter()
            .flat_map(|banner| &banner.properties);
        let is_named = |name| named.clone().any(|named| *named == name);
        violated(model, state).into_iter().all(is_named)
    });
    named
        .map(|(name, holds)| Property::always(name, holds))
        .chain([rest])
        .collect()
}

/// How many properties the Explorer lists by name.
pub(crate) const NAMED_MAX: usize = 6;

fn violated<M: SystemModel>(model: &M, state: &M::State) -> Vec<&'static str> {
    properties::names(properties::violated(model.system(), M::view(state)))
}

/// Whether the property holds that the Explorer lists at this place.
fn holds_at<M: SystemModel>(model: &M, state: &M::State, place: usize) -> bool {
    let banner = model.system().explorer_banner.as_ref();
    banner.is_none_or(|banner| !violated(model, state).contains(&banner.properties[place]))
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
