//! Runs Stateright's checker on an actor model.

use crate::tour::{self, Describe, Stop};
use stateright::actor::{Actor, ActorModel, ActorModelState};
use stateright::{Checker, Expectation, HasDiscoveries, Model};
use std::fmt::{self, Debug};
use std::hash::Hash;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

/// A search ends after this many transitions, because wrong rules may have infinitely many states. The
/// correct rules have far fewer transitions.
const TRANSITIONS_MAX: usize = 10_000_000;

/// The result of a search.
pub struct Outcome {
    /// How many different states the search has seen.
    pub states: usize,
    /// The properties that must be true in every state.
    pub properties: Vec<&'static str>,
    /// The verdict.
    pub finding: Finding,
}

/// What a search has found.
pub enum Finding {
    /// Every `Always` property is true in every state, and every `Sometimes` property in some state.
    Holds,
    /// An `Always` property is false in some state.
    Violated(Counterexample),
    /// This `Sometimes` property is true in no state, so the others may hold only because nothing happens.
    Unreached(&'static str),
    /// An assertion has failed, and its message is printed.
    Panicked,
    /// The search has reached its limit.
    NotExhausted,
}

impl Finding {
    /// Whether all properties hold. `None` if the search has not decided that.
    pub fn holds(&self) -> Option<bool> {
        match self {
            Finding::Holds => Some(true),
            Finding::NotExhausted => None,
            Finding::Violated(_) | Finding::Unreached(_) | Finding::Panicked => Some(false),
        }
    }
}

/// A path to a violation.
pub struct Counterexample {
    /// The violated property.
    pub property: &'static str,
    /// How many strides the path has.
    pub steps: usize,
    /// The first stop. The path takes the first stride from each stop.
    pub start: Arc<Stop>,
    /// Whether the search for a shorter path has reached its limit.
    pub may_be_long: bool,
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Finding::Holds => f.write_str("every property holds"),
            Finding::Violated(found) => {
                let ending = if found.steps == 1 { "" } else { "s" };
                write!(
                    f,
                    "“{}” is VIOLATED after {} step{ending}",
                    found.property, found.steps
                )
            }
            Finding::Unreached(name) => write!(f, "NOT SHOWN: “{name}” never happens"),
            Finding::Panicked => f.write_str("an assertion has FAILED"),
            Finding::NotExhausted => write!(f, "NOT SHOWN: the model has over {TRANSITIONS_MAX} transitions"),
        }
    }
}

/// A predicate that selects the states to search.
type Boundary<A, C, H> = fn(&C, &ActorModelState<A, H>) -> bool;

/// Searches the model that `model` builds, for all properties or `only` one. A counterexample is a shortest one within the
/// first of the `simpler` boundaries that has any, or else within the model's own. A mutant's counterexample
/// is compared with the `correct` model.
pub(crate) fn check<A, C, H>(
    model: impl Fn() -> ActorModel<A, C, H>,
    correct: Option<ActorModel<A, C, H>>,
    simpler: &[Boundary<A, C, H>],
    only: Option<&str>,
    progress: &mut dyn FnMut(usize),
) -> Outcome
where
    A: Actor<Msg: Ord, Timer: Ord>,
    H: Clone + Debug + Hash + PartialEq,
    ActorModel<A, C, H>: Describe<State: Hash + PartialEq + Sync, Action: Sync>,
{
    let checker_of = |mut model: ActorModel<A, C, H>, only: Option<&str>| {
        model
            .properties
            .retain(|it| only.is_none_or(|name| it.name == name));
        let checker = model.checker().target_state_count(TRANSITIONS_MAX);
        checker.finish_when(HasDiscoveries::AnyFailures)
    };
    let threads = thread::available_parallelism().map_or(1, usize::from);
    let mut checker = checker_of(model(), only).threads(threads).spawn_dfs();
    let has_ended = wait(&mut checker, progress);
    let named = |expectation| {
        let properties = checker.model().properties.iter();
        Vec::from_iter(
            properties
                .filter(|it| it.expectation == expectation)
                .map(|it| it.name),
        )
    };
    let properties = named(Expectation::Always);
    let mut found = checker.discoveries();
    let finding = if !has_ended {
        Finding::Panicked
    } else if let Some((property, path)) = properties.iter().find_map(|name| found.remove_entry(name)) {
        // While any other property is undecided, Stateright overwrites a discovery with later, longer ones.
        let mut boundaries = simpler.iter().chain([&checker.model().within_boundary]);
        let shortest = boundaries.find_map(|boundary| {
            let mut checker = checker_of(model().within_boundary(*boundary), Some(property)).spawn_bfs();
            wait(&mut checker, progress);
            checker.discovery(property)
        });
        let may_be_long = shortest.is_none();
        let actions = shortest.unwrap_or(path).into_actions();
        let choices = actions.iter().filter_map(<ActorModel<A, C, H>>::choice);
        Finding::Violated(Counterexample {
            property,
            steps: choices.count(),
            start: tour::start(model(), correct, &actions, property),
            may_be_long,
        })
    } else if checker.state_count() >= TRANSITIONS_MAX {
        Finding::NotExhausted
    } else {
        let mut sometimes = named(Expectation::Sometimes).into_iter();
        (sometimes.find(|name| !found.contains_key(name))).map_or(Finding::Holds, Finding::Unreached)
    };
    Outcome {
        states: checker.unique_state_count(),
        properties,
        finding,
    }
}

/// Waits for the end of a search. Returns `false` if it has panicked.
fn wait<M: Model>(checker: &mut impl Checker<M>, progress: &mut dyn FnMut(usize)) -> bool {
    checker.handles().into_iter().all(|handle| {
        while !handle.is_finished() {
            progress(checker.unique_state_count());
            thread::sleep(Duration::from_millis(10));
        }
        handle.join().is_ok()
    })
}
