//! Runs Stateright's checker on an actor model, and puts the result into words.

use stateright::actor::{Actor, ActorModel, ActorModelState};
use stateright::{Checker, Expectation, HasDiscoveries, Model, Path};
use std::fmt::{self, Debug, Write};
use std::hash::Hash;
use std::thread;
use std::time::Duration;

/// Wrong rules may have infinitely many states. A search ends after so many transitions, far more than the correct rules have.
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

/// A path to a violation.
pub struct Counterexample {
    /// The violated property.
    pub property: &'static str,
    /// How many steps the path has.
    pub steps: usize,
    /// The steps that visibly change an actor, and the state at the end.
    pub text: String,
    /// The address of the last state in Stateright's Explorer.
    pub address: String,
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Finding::Holds => f.write_str("every property holds"),
            Finding::Violated(found) => {
                write!(f, "“{}” is VIOLATED after {} steps", found.property, found.steps)
            }
            Finding::Unreached(name) => write!(f, "NOT SHOWN: “{name}” never happens"),
            Finding::Panicked => f.write_str("an assertion has FAILED"),
            Finding::NotExhausted => write!(f, "NOT SHOWN: the model has over {TRANSITIONS_MAX} transitions"),
        }
    }
}

type PathOf<M> = Path<<M as Model>::State, <M as Model>::Action>;

/// Says which states of a model are searched.
type Boundary<A, C, H> = fn(&C, &ActorModelState<A, H>) -> bool;

/// Searches the model that `model` builds, for all properties or `only` one. A counterexample is a shortest one within the
/// first of the `simpler` boundaries that has any, or else within the model's own.
pub(crate) fn check<A, C, H>(
    model: impl Fn() -> ActorModel<A, C, H>,
    simpler: &[Boundary<A, C, H>],
    only: Option<&str>,
    progress: &mut dyn FnMut(usize),
) -> Outcome
where
    A: Actor<Msg: Ord, Timer: Ord>,
    H: Clone + Debug + Hash + PartialEq,
    ActorModel<A, C, H>: Send + Sync + 'static,
    ActorModelState<A, H>: Send + Sync,
    <ActorModel<A, C, H> as Model>::Action: Send + Sync,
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
    let (properties, mut found) = (named(Expectation::Always), checker.discoveries());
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
        let has_given_up = shortest.is_none();
        let mut found = describe(checker.model(), property, shortest.unwrap_or(path));
        if has_given_up {
            found.text += "A shorter path may exist: the search for one has reached its limit.\n";
        }
        Finding::Violated(found)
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

fn describe<A, C, H>(
    model: &ActorModel<A, C, H>,
    property: &'static str,
    path: PathOf<ActorModel<A, C, H>>,
) -> Counterexample
where
    A: Actor<Msg: Ord, Timer: Ord>,
    H: Clone + Debug + Hash + PartialEq,
{
    let address = format!("#/steps/{}", path.encode(model));
    let (mut text, mut actors) = (String::new(), Vec::new());
    let mut last_action = None;
    let path = path.into_vec();
    for (number, (state, action)) in path.iter().enumerate() {
        let now = Vec::from_iter(state.actor_states.iter().map(|actor| format!("{actor:?}")));
        let changed = now.iter().zip(&actors).find(|(now, before)| now != before);
        if let Some(action) = last_action.filter(|_| changed.is_some() || action.is_none()) {
            let _ = writeln!(text, "{number:>4}  {}", model.format_action(action));
            text.extend(changed.map(|(actor, _)| format!("        {actor}\n")));
        }
        (actors, last_action) = (now, action.as_ref());
    }
    text += "At the end:\n";
    for (id, actor) in actors.iter().enumerate() {
        let _ = writeln!(text, "  Id({id})  {actor}");
    }
    for sent in path
        .last()
        .iter()
        .flat_map(|(state, _)| state.network.iter_deliverable())
    {
        let _ = writeln!(
            text,
            "  in flight: {:?} → {:?} → {:?}",
            sent.src, sent.msg, sent.dst
        );
    }
    Counterexample {
        property,
        steps: path.len() - 1,
        text,
        address,
    }
}
