//! A model as Stateright's Explorer gets it: with properties by name, and a banner above each state.

use super::address::possible;
use super::banner::Banner;
use super::listed::{NAMED_MAX, properties_of};
use crate::diagram::Sight;
use katakv_model_lib::model::SystemModel;
use katakv_model_lib::process::panic_guard::guard_panic;
use katakv_model_lib::{Action, properties};
use katakv_model_search::watchdog::Deadline;
use stateright::{Model, Path, Property};
use std::panic;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};

pub(super) struct Explored<M> {
    model: M,
    /// The properties that Stateright lists by name.
    named: Vec<&'static str>,
    banner: Option<Banner>,
    /// The search's limits of time and memory. The clock starts at the first state visited, which is when the
    /// user starts the search.
    deadline: Mutex<Option<Deadline>>,
    is_cut_off: AtomicBool,
}

impl<M: SystemModel> Explored<M> {
    pub(super) fn new(model: M, banner: Option<Banner>) -> Explored<M> {
        let named = banner
            .as_ref()
            .and_then(|it| Some(properties_of(it.system(), it.opened.states.last()?)));
        Explored {
            model,
            named: named.unwrap_or_default(),
            banner,
            deadline: Mutex::default(),
            is_cut_off: AtomicBool::new(false),
        }
    }

    fn violated(&self, state: &M::State) -> Vec<&'static str> {
        let violated = guard_panic(|| properties::violated(self.model.system(), M::view(state)));
        properties::names(violated.unwrap_or_default())
    }

    fn is_within_limits(&self) -> bool {
        let mut deadline = self.deadline.lock().expect("nothing panics while it is locked");
        let deadline = deadline.get_or_insert_with(|| Deadline::new(self.model.system().scope.stop));
        self.is_cut_off
            .fetch_or(deadline.check().is_err(), Ordering::Relaxed);
        !self.is_cut_off.load(Ordering::Relaxed)
    }

    /// A property that fails if the search is incomplete: the model has panicked, a state was dropped, or a
    /// limit is reached. Without it, Stateright would report such a search as done.
    fn can_go_on(&self, state: &M::State) -> bool {
        let system = self.model.system();
        let goes_on = guard_panic(|| {
            properties::violated(system, M::view(state));
            self.model.next_states(state)
        });
        self.is_within_limits() && goes_on.is_some() && !system.observed.has_gaps.load(Ordering::Relaxed)
    }

    /// Whether the property holds that is listed at this place.
    fn holds<const PLACE: usize>(&self, state: &M::State) -> bool {
        !self.violated(state).contains(&self.named[PLACE])
    }

    fn the_others_hold(&self, state: &M::State) -> bool {
        let is_named = |name| self.named.contains(name);
        self.violated(state).iter().all(is_named)
    }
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

    /// Stateright's search cannot be cancelled, so this ends the search's thread by unwinding it, which also
    /// frees the queue. Only that thread gets here, after it has recorded the failure of `can_go_on`.
    fn within_boundary(&self, _: &M::State) -> bool {
        if self.is_cut_off.load(Ordering::Relaxed) {
            panic::resume_unwind(Box::new("the search has reached a limit"));
        }
        true
    }

    fn format_action(&self, action: &Action) -> String {
        self.model.format_action(action)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        // Stateright takes functions, not closures.
        let conditions: [fn(&Self, &M::State) -> bool; NAMED_MAX] = [
            Self::holds::<0>,
            Self::holds::<1>,
            Self::holds::<2>,
            Self::holds::<3>,
            Self::holds::<4>,
            Self::holds::<5>,
        ];
        let named = self.named.iter().zip(conditions);
        let own = Property::always("your own properties", |_, state| !M::view(state).is_flagged());
        let has_own = !self.model.system().watchers.is_empty();
        named
            .map(|(name, holds)| Property::always(name, holds))
            .chain([Property::always("every other property", Self::the_others_hold)])
            .chain(has_own.then_some(own))
            .chain([Property::always("the search can go on", Self::can_go_on)])
            .collect()
    }

    /// Any markup may stand where the Explorer expects a picture.
    fn as_svg(&self, path: Path<M::State, Action>) -> Option<String> {
        guard_panic(|| {
            let state = path.last_state();
            let next = possible(&self.model, state).into_iter();
            let next = Vec::from_iter(next.map(|it| self.next_state(state, it.clone()).and(Some(it))));
            self.banner
                .as_ref()?
                .page(&path.into_actions(), &next, Sight::WIDTH)
        })?
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::Sound;
    use katakv_model_lib::system::{observed::Watcher, step::Step};
    use katakv_model_lib::{Scope, System};
    use stateright::Checker;

    struct PanicsAtASync;

    impl Watcher for PanicsAtASync {
        fn stepped(&self, step: &Step<'_>) {
            assert!(!matches!(step.action, Action::Sync { .. }));
        }
    }

    #[test]
    fn a_panic_in_the_search_is_a_discovery() {
        let discoveries = |watchers| {
            let mut model = System::new(Scope::BASE, &Sound);
            model.watchers = watchers;
            Vec::from_iter(
                Explored::new(model, None)
                    .checker()
                    .spawn_bfs()
                    .join()
                    .discoveries()
                    .into_keys(),
            )
        };
        assert!(discoveries(Vec::new()).is_empty());
        assert_eq!(
            discoveries(vec![Box::new(PanicsAtASync)]),
            ["the search can go on"]
        );
    }
}
