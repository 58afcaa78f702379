//! The shortest path to a state: a breadth-first search with one thread. It remembers the digest of each
//! state, its parent, and which action led to it.
//!
//! Stateright's breadth-first search may overwrite a discovery while it finishes a block, so its
//! counterexample need not be the shortest. A counterexample that people read should be.

use crate::exhaustive::Exhaustive;
use crate::progress::is_out_of_memory;
use katakv_model_actors::cluster::step::Step;
use katakv_model_actors::properties::witnesses::{Seen, Witness};
use katakv_model_actors::world::digest::Digest;
use katakv_model_actors::{Action, Cluster, State, properties};
use katakv_model_process::{memory, panic_guard::guard_panic};
use katakv_model_trace::Trace;
use std::cell::Cell;
use std::collections::{HashMap, VecDeque};
use std::hash::BuildHasherDefault;
use std::ops::ControlFlow;
use std::sync::atomic::Ordering;

/// How many unique states a search for a mutant visits before it gives up. The frontier holds whole states,
/// about 2 KiB each.
pub const UNIQUE_MAX: usize = 5_000_000;

/// The result of a search.
#[derive(Default)]
pub struct Search {
    /// The actions that lead to the state that was looked for, and that state.
    pub found: Option<(Vec<Action>, State)>,
    /// How many unique states were seen.
    pub unique: usize,
    /// Whether every state of the scope was seen.
    pub exhausted: bool,
}

/// Looks for the nearest state for which `is_it` holds, and gives up after `unique_max` states, or at the limit of memory.
pub fn search(cluster: &Cluster, unique_max: usize, is_it: impl Fn(&State) -> bool) -> Search {
    search_nearest(cluster, unique_max, 0, |_| false, is_it)
}

/// The shortest path to a state that violates a property, if there is one among the first [`UNIQUE_MAX`]
/// states. `mutant` is the name of the rules, for the trace. `progress` is told how many unique states were
/// looked at.
pub fn counterexample(cluster: &Cluster, mutant: Option<&str>, progress: impl Fn(usize)) -> Option<Trace> {
    let unique = Cell::new(0);
    let search = search(cluster, UNIQUE_MAX, |state| {
        unique.set(unique.get() + 1);
        progress(unique.get());
        properties::violated(cluster, state) != 0
    });
    let (steps, _) = search.found?;
    Some(Trace::new(cluster.scope.name, mutant, steps))
}

/// As [`search`], but passes up to `beyond` more states to `is_it` after the first match, to find what else a
/// mutant violates. States in which a replica has failed an assertion are not expanded. A search that skips
/// such a state does not count as exhaustive.
pub fn search_beyond(
    cluster: &Cluster,
    unique_max: usize,
    beyond: usize,
    is_it: impl Fn(&State) -> bool,
) -> Search {
    search_nearest(cluster, unique_max, beyond, has_failed, is_it)
}

/// Whether a replica has refused a message or its disk, or has failed an assertion. The model leaves such a
/// replica unchanged, and continues.
fn has_failed(state: &State) -> bool {
    state.all().any(|replica| replica.refused())
}

fn search_nearest(
    cluster: &Cluster,
    unique_max: usize,
    beyond: usize,
    prunes: fn(&State) -> bool,
    is_it: impl Fn(&State) -> bool,
) -> Search {
    let mut search = Search::default();
    let mut limit = unique_max;
    let reached = breadth_first_pruned(cluster, prunes, |met| {
        if met.is_new {
            search.unique += 1;
            if is_it(met.state) && search.found.is_none() {
                search.found = Some((met.path(), met.state.clone()));
                limit = search.unique + beyond;
            }
        }
        let polls = met.is_new && search.unique.is_multiple_of(1024);
        match search.unique >= limit || polls && is_out_of_memory(memory::resident_mib(), &cluster.scope.stop)
        {
            true => ControlFlow::Break(()),
            false => ControlFlow::Continue(()),
        }
    });
    search.exhausted = reached.exhaustive.is_some();
    search
}

/// The shortest path to each witness: to a state that shows it, or over a step that does. `None` for those
/// that `unique_max` states do not show.
pub fn paths_to_witnesses(
    cluster: &Cluster,
    unique_max: usize,
    witnesses: &[&'static Witness],
) -> Vec<Option<Vec<Action>>> {
    let mut paths = vec![None; witnesses.len()];
    let mut unique = 0;
    breadth_first(cluster, |met| {
        unique += usize::from(met.is_new);
        for (witness, path) in witnesses.iter().zip(&mut paths) {
            if path.is_none() && met.shows(cluster, witness) {
                *path = Some(met.path());
            }
        }
        match unique >= unique_max || paths.iter().all(Option::is_some) {
            true => ControlFlow::Break(()),
            false => ControlFlow::Continue(()),
        }
    });
    paths
}

/// Whether a trace shows a witness in its last state or over its last step.
pub fn ends_with_witness(cluster: &Cluster, trace: &Trace, witness: &Witness) -> bool {
    let mut state = cluster.initial();
    let mut shown = matches!(witness.seen, Seen::InState(seen) if seen(cluster, &state));
    for action in &trace.steps {
        let Some(transition) = cluster.perform(&state, action) else {
            return false;
        };
        shown = match witness.seen {
            Seen::InState(seen) => seen(cluster, &transition.state),
            Seen::InStep(seen) => seen(&Step {
                before: &state,
                action,
                transition: &transition,
            }),
        };
        state = transition.state;
    }
    shown
}

/// The states that a search has reached. Each has an index, called its place: the first state has 0, and
/// nearer states come first.
pub(crate) struct Reached<'a> {
    cluster: &'a Cluster,
    start_state: State,
    /// How each state was first reached: the place of the state before it, and which of the actions enabled
    /// there was taken.
    steps: Vec<(usize, usize)>,
    /// Set if the search has reached every state of the scope.
    pub(crate) exhaustive: Option<Exhaustive>,
}

impl Reached<'_> {
    /// The shortest path to a state.
    pub(crate) fn path(&self, mut place: usize) -> Vec<Action> {
        let mut choices = Vec::new();
        while place > 0 {
            let (before, choice) = self.steps[place];
            choices.push(choice);
            place = before;
        }
        let mut state = self.start_state.clone();
        let mut path = self.cluster.prefix.clone();
        for choice in choices.into_iter().rev() {
            let mut actions = Vec::new();
            self.cluster.enabled(&state, &mut actions);
            let action = actions.swap_remove(choice);
            let transition = self.cluster.perform(&state, &action);
            state = transition.expect("the search has taken this action").state;
            path.push(action);
        }
        path
    }
}

/// A state that a search visits.
pub(crate) struct Visit<'a> {
    pub(crate) state: &'a State,
    pub(crate) place: usize,
    /// Whether the search sees the state for the first time.
    pub(crate) is_new: bool,
    /// The place of the previous state, and the step from there. `None` for the initial state.
    pub(crate) step: Option<(usize, Step<'a>)>,
    reached: &'a Reached<'a>,
}

impl Visit<'_> {
    /// Whether the step shows `witness`, or the state does and is new.
    pub(crate) fn shows(&self, cluster: &Cluster, witness: &Witness) -> bool {
        match witness.seen {
            Seen::InState(seen) => self.is_new && seen(cluster, self.state),
            Seen::InStep(seen) => self.step.as_ref().is_some_and(|(_, step)| seen(step)),
        }
    }

    /// The shortest path that ends with this very step.
    pub(crate) fn path(&self) -> Vec<Action> {
        let Some((from, step)) = &self.step else {
            return self.reached.path(0);
        };
        let mut path = self.reached.path(*from);
        path.push(step.action.clone());
        path
    }
}

/// Searches breadth-first, and passes every step to `visit`, until `visit` returns `Break`.
pub(crate) fn breadth_first(
    cluster: &Cluster,
    visit: impl FnMut(Visit<'_>) -> ControlFlow<()>,
) -> Reached<'_> {
    breadth_first_pruned(cluster, |_| false, visit)
}

/// As [`breadth_first`], without the steps from the states that `prunes` selects.
fn breadth_first_pruned(
    cluster: &Cluster,
    prunes: fn(&State) -> bool,
    mut visit: impl FnMut(Visit<'_>) -> ControlFlow<()>,
) -> Reached<'_> {
    let initial = cluster.outset();
    let mut reached = Reached {
        cluster,
        start_state: initial.clone(),
        steps: vec![(0, 0)],
        exhaustive: None,
    };
    let mut places: HashMap<u64, usize, BuildHasherDefault<Digest>> = HashMap::default();
    places.insert(initial.digest(), 0);
    let begins = visit(Visit {
        state: &initial,
        place: 0,
        is_new: true,
        step: None,
        reached: &reached,
    });
    if begins.is_break() {
        return reached;
    }
    let mut frontier = VecDeque::from([(initial, 0)]);
    let mut actions = Vec::new();
    let mut expanded = 0;
    while let Some((before, from)) = frontier.pop_front() {
        expanded += 1;
        let has_failed = has_failed(&before);
        actions.clear();
        cluster.enabled(&before, &mut actions);
        for (choice, action) in actions.iter().enumerate() {
            let follow = || cluster.follow(&before, action);
            // After a failed assertion, a replica may be inconsistent with its disk, so the next step may
            // panic.
            let followed = if has_failed {
                guard_panic(follow)
            } else {
                Some(follow())
            };
            if followed.is_none() {
                cluster.observed.has_gaps.store(true, Ordering::Relaxed);
            }
            let Some(transition) = followed.flatten() else {
                continue;
            };
            let next = places.len();
            let place = *places.entry(transition.state.digest()).or_insert(next);
            let is_new = place == next;
            if is_new {
                reached.steps.push((from, choice));
            }
            let step = Step {
                before: &before,
                action,
                transition: &transition,
            };
            let goes_on = visit(Visit {
                state: &transition.state,
                place,
                is_new,
                step: Some((from, step)),
                reached: &reached,
            });
            if goes_on.is_break() {
                return reached;
            }
            // All flagged states share one digest, so none of them is expanded.
            if is_new && !prunes(&transition.state) && !transition.state.is_flagged() {
                frontier.push_back((transition.state, place));
            }
        }
    }
    reached.exhaustive = Exhaustive::of(cluster, places.len(), expanded);
    reached
}
