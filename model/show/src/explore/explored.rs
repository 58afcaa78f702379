//! A model as Stateright's server gets it for `/.states`: with a banner above each state.

use super::address::possible;
use super::banner::Banner;
use crate::diagram::Sight;
use katakv_model_lib::model::SystemModel;
use katakv_model_lib::process::panic_guard::guard_panic;
use katakv_model_lib::{Action, properties};
use stateright::{Model, Path, Property};

pub(super) struct Explored<M> {
    pub(super) model: M,
    pub(super) banner: Banner,
}

impl<M: SystemModel> Model for Explored<M> {
    type State = M::State;
    type Action = Action;

    fn init_states(&self) -> Vec<M::State> {
        self.model.init_states()
    }

    fn actions(&self, state: &M::State, actions: &mut Vec<Action>) {
        guard_panic(|| self.model.actions(state, actions));
    }

    fn next_state(&self, state: &M::State, action: Action) -> Option<M::State> {
        guard_panic(|| self.model.next_state(state, action))?
    }

    fn format_action(&self, action: &Action) -> String {
        self.model.format_action(action)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![Property::always("every property", |it: &Self, state| {
            guard_panic(|| properties::violated(it.model.system(), M::view(state))) == Some(0)
        })]
    }

    /// Any markup may stand where the Explorer expects a picture.
    fn as_svg(&self, path: Path<M::State, Action>) -> Option<String> {
        guard_panic(|| {
            let state = path.last_state();
            let next = possible(&self.model, state).into_iter();
            let next = Vec::from_iter(next.map(|it| self.next_state(state, it.clone()).and(Some(it))));
            self.banner.page(&path.into_actions(), &next, Sight::WIDTH)
        })?
    }
}
