//! A model whose properties Stateright sees by name: invariants as `always`, and witnesses as `sometimes`.
//!
//! The model evaluates all invariants together, because most states hit its cache. So the first property that Stateright
//! asks about a state evaluates them all, and the others read that result from the state.

mod explored;

pub use explored::{Explored, Picture};

use katakv_model_actors::model::SystemModel;
use katakv_model_actors::properties::witnesses::{self, Seen};
use katakv_model_actors::{Action, State, System, properties};
use stateright::{Model, Property};
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

/// The bit that [`properties::observe`] sets for a state that violates a user's own property.
const OWN: u64 = 1 << 63;

/// Stateright takes plain function pointers, so each property needs a function of its own.
macro_rules! conditions {
    ($condition:ident: $($index:literal)*) => {
        [$(|model, state| model.$condition($index, state)),*]
    };
}

type Condition<M> = fn(&M, &<M as Model>::State) -> bool;

/// A model that decides the properties of a [`Named`], each by its index.
trait Judge: Model {
    fn holds(&self, index: usize, state: &Self::State) -> bool;

    /// Stateright would replace an example by each later one, whose path is usually longer.
    fn is_first_example(&self, index: usize, state: &Self::State) -> bool;
}

const ALWAYS_MAX: usize = 12;
const SOMETIMES_MAX: usize = 8;

/// Wraps a model. A search of it ends at the first violation, although Stateright would go on for the other properties.
pub struct Named<M> {
    model: M,
    /// Each name, and the bits of [`properties::observe`] that it stands for.
    always: Vec<(&'static str, u64)>,
    sometimes: Vec<Example>,
    /// After a violation, the checker's remaining states are neither judged nor expanded.
    has_stopped: AtomicBool,
}

/// A witness that one state can show.
struct Example {
    name: &'static str,
    is_shown_by: fn(&System, &State) -> bool,
    is_found: AtomicBool,
}

/// A state, and the properties that it violates once the checker has asked.
#[derive(Clone)]
pub struct Judged<S> {
    state: S,
    violated: OnceLock<u64>,
    /// For [`Explored`]: the number of steps that have led here.
    depth: u32,
    /// For [`Explored`]: whether a user's expression cannot be evaluated here.
    lacks_value: bool,
}

impl<M: SystemModel> Named<M> {
    /// Lists the properties called `names`, and one more for all the others. Each name costs Stateright a look-up in
    /// every state, so only the first ten count.
    pub fn new(model: M, names: &[&'static str]) -> Named<M> {
        let system = model.system();
        let mut always = Vec::new();
        for name in names {
            let index = properties::ALL.iter().position(|it| it.name == *name);
            let named = index.map(|index| (*name, 1 << index));
            always.extend(named.filter(|it| !always.contains(it)));
        }
        always.truncate(ALWAYS_MAX - 2);
        let own = (!system.watchers.is_empty()).then_some(("your own properties", OWN));
        let listed = always.iter().chain(&own).fold(0, |all, (_, bits)| all | bits);
        always.push(("every other property", !listed));
        always.extend(own);
        let required = witnesses::all().filter(|it| system.scope.shows.contains(&it.name));
        let examples = required.filter_map(|witness| match witness.seen {
            Seen::InState(is_shown_by) => Some(Example {
                name: witness.name,
                is_shown_by,
                is_found: AtomicBool::new(false),
            }),
            // Stateright's properties see no steps.
            Seen::InStep(_) => None,
        });
        Named {
            sometimes: examples.take(SOMETIMES_MAX).collect(),
            model,
            always,
            has_stopped: AtomicBool::new(false),
        }
    }

    /// Judges `state` unless that is done, and returns whether the search goes on from there.
    fn goes_on_from(&self, state: &Judged<M::State>) -> bool {
        self.violated(state) == 0 && !self.has_stopped.load(Ordering::Relaxed)
    }

    fn violated(&self, state: &Judged<M::State>) -> u64 {
        *state.violated.get_or_init(|| {
            if self.has_stopped.load(Ordering::Relaxed) {
                return 0;
            }
            let violated = properties::observe(self.system(), Self::view(state));
            if violated != 0 {
                self.has_stopped.store(true, Ordering::Relaxed);
            }
            violated
        })
    }

    /// The properties, for this model or for one that wraps it.
    fn listed<J: Judge>(&self) -> Vec<Property<J>> {
        let holds: [Condition<J>; ALWAYS_MAX] = conditions!(holds: 0 1 2 3 4 5 6 7 8 9 10 11);
        let shows: [Condition<J>; SOMETIMES_MAX] = conditions!(is_first_example: 0 1 2 3 4 5 6 7);
        let always = self.always.iter().zip(holds);
        let sometimes = self.sometimes.iter().zip(shows);
        always
            .map(|((name, _), holds)| Property::always(name, holds))
            .chain(sometimes.map(|(example, shows)| Property::sometimes(example.name, shows)))
            .collect()
    }
}

impl<M: SystemModel> Judge for Named<M> {
    fn holds(&self, index: usize, state: &Judged<M::State>) -> bool {
        self.violated(state) & self.always[index].1 == 0
    }

    fn is_first_example(&self, index: usize, state: &Judged<M::State>) -> bool {
        let example = &self.sometimes[index];
        !example.is_found.load(Ordering::Relaxed)
            && self.goes_on_from(state)
            && (example.is_shown_by)(self.system(), Self::view(state))
            && !example.is_found.swap(true, Ordering::Relaxed)
    }
}

impl<M: SystemModel> Model for Named<M> {
    type State = Judged<M::State>;
    type Action = Action;

    fn init_states(&self) -> Vec<Self::State> {
        self.model.init_states().into_iter().map(Judged::new).collect()
    }

    /// Only the checker's states are judged. So a path can still be followed after the search has stopped.
    fn actions(&self, state: &Self::State, actions: &mut Vec<Action>) {
        if state.violated.get().is_none() || self.goes_on_from(state) {
            self.model.actions(&state.state, actions);
        }
    }

    fn next_state(&self, state: &Self::State, action: Action) -> Option<Self::State> {
        self.model.next_state(&state.state, action).map(Judged::new)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        self.listed()
    }
}

impl<M: SystemModel> SystemModel for Named<M> {
    fn system(&self) -> &System {
        self.model.system()
    }

    fn view(state: &Self::State) -> &State {
        M::view(&state.state)
    }
}

impl<S> Judged<S> {
    fn new(state: S) -> Judged<S> {
        Judged {
            state,
            violated: OnceLock::new(),
            depth: 0,
            lacks_value: false,
        }
    }
}

impl<S: PartialEq> PartialEq for Judged<S> {
    fn eq(&self, other: &Judged<S>) -> bool {
        self.state == other.state
    }
}

impl<S: Hash> Hash for Judged<S> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.state.hash(hasher);
    }
}

impl<S: fmt::Debug> fmt::Debug for Judged<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.state.fmt(f)
    }
}
