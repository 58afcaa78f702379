//! A model as Stateright's server gets it: with named properties, limits for its checker, and a banner above each state.

use super::address::possible;
use super::banner::Banner;
use crate::diagram::Sight;
use katakv_model_lib::Action;
use katakv_model_lib::model::SystemModel;
use katakv_model_lib::process::panic_guard::guard_panic;
use katakv_model_search::named::{Judged, Named};
use katakv_model_search::watchdog::Deadline;
use stateright::{Model, Path, Property};
use std::borrow::Borrow;
use std::sync::Mutex;
use std::sync::atomic::Ordering;

pub(super) struct Explored<M> {
    model: Named<M>,
    banner: Banner,
    /// Set when Stateright's checker begins.
    deadline: Mutex<Option<Deadline>>,
}

impl<M: SystemModel> Explored<M> {
    pub(super) fn new(model: M, names: &[&'static str], banner: Banner) -> Explored<M> {
        Explored {
            model: Named::new(model, names),
            banner,
            deadline: Mutex::default(),
        }
    }

    /// False, and the end of the search, at a limit of time or memory, or if the model cannot judge `state` or take all
    /// its steps. Without this property, Stateright would report such a search as complete.
    fn can_go_on(&self, state: &Judged<M::State>) -> bool {
        let is_complete = guard_panic(|| !self.model.goes_on_from(state) || self.can_expand(state));
        if is_complete != Some(true) {
            self.model.stop();
        }
        is_complete == Some(true)
    }

    fn can_expand(&self, state: &Judged<M::State>) -> bool {
        // A step that fails shows only when it is taken.
        self.model.next_states(state);
        let system = self.model.system();
        let mut deadline = self.deadline.lock().expect("nothing panics while it is locked");
        let deadline = deadline.get_or_insert_with(|| Deadline::new(system.scope.stop));
        deadline.check().is_ok() && !system.observed.has_gaps.load(Ordering::Relaxed)
    }
}

impl<M> Borrow<Named<M>> for Explored<M> {
    fn borrow(&self) -> &Named<M> {
        &self.model
    }
}

impl<M: SystemModel> Model for Explored<M> {
    type State = Judged<M::State>;
    type Action = Action;

    fn init_states(&self) -> Vec<Self::State> {
        self.model.init_states()
    }

    fn actions(&self, state: &Self::State, actions: &mut Vec<Action>) {
        guard_panic(|| self.model.actions(state, actions));
    }

    fn next_state(&self, state: &Self::State, action: Action) -> Option<Self::State> {
        guard_panic(|| self.model.next_state(state, action))?
    }

    fn format_action(&self, action: &Action) -> String {
        self.model.format_action(action)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        // This one comes first, because it judges the state under a guard against panics.
        let mut properties = vec![Property::always("the search can go on", Self::can_go_on)];
        properties.extend(self.model.properties_of());
        properties
    }

    /// Any markup may stand where the Explorer expects a picture.
    fn as_svg(&self, path: Path<Self::State, Action>) -> Option<String> {
        guard_panic(|| {
            let state = path.last_state();
            let next = possible(&self.model, state).into_iter();
            let next = Vec::from_iter(next.map(|it| self.next_state(state, it.clone()).and(Some(it))));
            self.banner.page(&path.into_actions(), &next, Sight::WIDTH)
        })?
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::explore::address::{Setting, World};
    use katakv_model_lib::system::observed::Watcher;
    use katakv_model_lib::system::step::Arrival;
    use katakv_model_lib::{State, System};
    use katakv_model_search::own::{Condition, Language, Shown};
    use stateright::Checker;
    use std::sync::Arc;

    struct NoExpressions;

    impl Language for NoExpressions {
        fn condition(&self, text: &str, _: &[&str]) -> Result<Arc<dyn Condition>, String> {
            Err(text.to_owned())
        }

        fn negation(&self, text: &str, _: &[&str]) -> Result<Arc<dyn Condition>, String> {
            Err(text.to_owned())
        }

        fn value(&self, text: &str) -> Result<Shown, String> {
            Err(text.to_owned())
        }
    }

    struct PanicsInEachStep;

    impl Watcher for PanicsInEachStep {
        fn admits(&self, _: &System, _: &mut State, arrival: Arrival<'_>) -> bool {
            assert!(arrival.is_none());
            true
        }
    }

    #[test]
    fn a_panic_in_the_search_is_a_discovery() {
        let world = World::new(Setting::of("base", None), &NoExpressions).unwrap();
        let discoveries = |watchers| {
            let mut system = world.system(&world.own).unwrap();
            system.watchers = watchers;
            let model = Explored::new(system, &[], Banner::new(&world, &[0]).unwrap());
            Vec::from_iter(model.checker().spawn_bfs().join().discoveries().into_keys())
        };
        assert!(discoveries(Vec::new()).is_empty());
        assert_eq!(
            discoveries(vec![Box::new(PanicsInEachStep)]),
            ["the search can go on"]
        );
    }
}
