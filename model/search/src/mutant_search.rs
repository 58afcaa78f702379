//! Searches for mutants. The property, or the missing witness, that a mutant names must catch it.

use crate::liveness::BuiltIn;
use crate::{check, recoverability, shortest};
use katakv_model_actors::properties::{self, Property};
use katakv_model_actors::{Cluster, State, scopes};
use katakv_model_mutants::{CaughtBy, Mutant};
use katakv_model_process::interrupt;
use katakv_model_proof::threads::side_by_side;
use katakv_model_trace::Trace;
use std::cell::Cell;
use std::ops::ControlFlow;
use std::time::Instant;

/// How many states a search visits after the first violation, to see which other properties the mutant
/// violates.
const STATES_AFTER_KILL: usize = 20_000;

/// The result for one mutant.
pub struct MutantResult {
    /// The mutant.
    pub mutant: &'static Mutant,
    /// The properties that the last state of the counterexample violates, or the missing witnesses. Empty if
    /// the mutant survived.
    pub caught_by: Vec<&'static str>,
    /// The properties that are violated only farther away, within the states that were visited.
    pub also: Vec<&'static str>,
    /// The shortest counterexample, if a property caught the mutant.
    pub trace: Option<Trace>,
    /// Unique states visited.
    pub unique: usize,
    /// How long the search took.
    pub seconds: f64,
}

impl MutantResult {
    /// Whether every property or witness that must catch the mutant has caught it.
    pub fn as_expected(&self) -> bool {
        let violates = |name: &&str| self.caught_by.contains(name) || self.also.contains(name);
        let violates_all = match self.mutant.caught_by {
            CaughtBy::Properties(names) => names.iter().all(violates),
            CaughtBy::Witness(_) | CaughtBy::Stuck => true,
        };
        violates_all && self.caught_by.contains(&self.mutant.caught_by.name())
    }

    /// The property that catches the mutant, if it is the only one.
    pub fn caught_by_one(&self) -> Option<&'static str> {
        match (self.mutant.caught_by, &self.caught_by[..], &self.also[..]) {
            (CaughtBy::Properties(_) | CaughtBy::Stuck, [property], []) => Some(property),
            _ => None,
        }
    }
}

/// The cluster with the mutant's scope and rules.
pub fn cluster(mutant: &Mutant) -> Cluster {
    let mut scope = scopes::find(mutant.scope).expect("a mutant names a scope that exists");
    if let (CaughtBy::Witness(name), []) = (&mutant.caught_by, scope.shows) {
        // A scope with changed bounds lists no witnesses, so add the mutant's.
        scope.shows = vec![*name].leak();
    }
    Cluster::new(scope, mutant.rules)
}

/// Explains which missing witness catches `mutant`. `None` if the mutant has a counterexample instead.
pub fn without_counterexample(mutant: &Mutant) -> Option<String> {
    let CaughtBy::Witness(witness) = mutant.caught_by else {
        return None;
    };
    let scope = mutant.scope;
    Some(format!(
        "This mutant has no counterexample, because it violates no property in its scope. A missing witness \
         catches it instead: “{witness}” must happen in the scope {scope}, and never does."
    ))
}

/// Searches the scope of one mutant.
pub fn run(mutant: &'static Mutant) -> MutantResult {
    let started = Instant::now();
    let mut result = MutantResult {
        mutant,
        caught_by: Vec::new(),
        also: Vec::new(),
        trace: None,
        unique: 0,
        seconds: 0.0,
    };
    match mutant.caught_by {
        _ if let Some(property) = BuiltIn::catching(mutant) => catch_by_liveness(&mut result, property),
        CaughtBy::Properties(names) => catch_by_properties(&mut result, names),
        CaughtBy::Witness(_) => catch_by_witness(&mut result),
        CaughtBy::Stuck => catch_by_recoverability(&mut result),
    }
    result.seconds = started.elapsed().as_secs_f64();
    result
}

/// The shortest path on which a mutant violates this property, whatever else it violates before. `None` if the
/// first [`shortest::UNIQUE_MAX`] states of its scope do not violate it.
pub fn trace_until(mutant: &'static Mutant, property: &Property) -> Option<Trace> {
    let cluster = cluster(mutant);
    let is_violated = |state: &_| !property.holds(&cluster, state);
    let (steps, _) = shortest::search(&cluster, shortest::UNIQUE_MAX, is_violated).found?;
    Some(Trace::new(mutant.scope, Some(mutant.name), steps))
}

/// The shortest path on which a mutant fails the refinement check, and the reason. `None` if there is no such
/// path within a few more states than it took to catch the mutant.
pub fn departure(caught: &MutantResult) -> Option<(Trace, String)> {
    let cluster = cluster(caught.mutant).with_refinement();
    let how = |state: &State| (properties::steps_refine::PROPERTY.why)(&cluster, state);
    let search = shortest::search(&cluster, caught.unique + STATES_AFTER_KILL, |state| {
        how(state).is_some()
    });
    let (steps, state) = search.found?;
    Some((
        Trace::new(cluster.scope.name, Some(caught.mutant.name), steps),
        how(&state)?,
    ))
}

fn catch_by_properties(result: &mut MutantResult, names: &[&str]) {
    let cluster = cluster(result.mutant);
    let all = Cell::new(0);
    let violated = |state: &_| {
        let violated = properties::violated(&cluster, state);
        all.set(all.get() | violated);
        violated
    };
    let search = shortest::search_beyond(&cluster, shortest::UNIQUE_MAX, STATES_AFTER_KILL, |state| {
        violated(state) != 0
    });
    // The other properties that the mutant must violate may lie beyond the states of that search.
    for name in &names[1..] {
        if !properties::names(all.get()).contains(name) {
            shortest::search_beyond(&cluster, shortest::UNIQUE_MAX, 0, |state| {
                properties::names(violated(state)).contains(name)
            });
        }
    }
    result.unique = search.unique;
    if let Some((steps, state)) = search.found {
        let nearest = properties::violated(&cluster, &state);
        result.caught_by = properties::names(nearest);
        result.also = properties::names(all.get() & !nearest);
        result.trace = Some(Trace::new(cluster.scope.name, Some(result.mutant.name), steps));
    }
}

fn catch_by_liveness(result: &mut MutantResult, property: &'static BuiltIn) {
    let mut cluster = cluster(result.mutant);
    let outcome = property.check(cluster.scope, Some(result.mutant), |_| {});
    result.trace = outcome.counterexample().map(|found| found.trace.clone());
    result
        .caught_by
        .extend(result.trace.as_ref().map(|_| property.name));
    result.unique = outcome.unique;
    cluster.scope.recoverability = true;
    let report = check::run_cluster(cluster, check::SearchOptions::with_threads(1), |_| {});
    let stuck = report
        .recovery
        .and_then(|recovery| recovery.nearest)
        .map(|_| recoverability::NAME);
    result.also = report.violated.into_iter().chain(stuck).collect();
}

fn catch_by_witness(result: &mut MutantResult) {
    let report = check::exhaust(cluster(result.mutant), 1, |_| {});
    result.unique = report.unique;
    // A witness is missing only if every state was seen.
    result.caught_by = match report.exhausted {
        true => report.missing,
        false => report.violated,
    };
}

fn catch_by_recoverability(result: &mut MutantResult) {
    let mutant = result.mutant;
    let recovery =
        recoverability::analyze(&cluster(mutant), Some(mutant.name), |_| ControlFlow::Continue(()));
    let recovery = recovery.expect("nothing ends the search early");
    let report = check::exhaust(cluster(mutant), 1, |_| {});
    result
        .caught_by
        .extend((recovery.stuck > 0).then_some(recoverability::NAME));
    result.also = report.violated.into_iter().chain(report.missing).collect();
    result.trace = recovery.nearest;
    result.unique = recovery.states;
}

/// Searches for `mutants` with several threads, until Ctrl-C. The results are in the order of the mutants.
/// `progress` gets each mutant and its index when its search begins.
pub fn run_all(
    mutants: &[&'static Mutant],
    threads: usize,
    progress: impl Fn(usize, &Mutant) + Sync,
) -> Vec<MutantResult> {
    side_by_side(mutants, threads, |place, mutant| {
        let result = (!interrupt::requested()).then(|| {
            progress(place, mutant);
            run(mutant)
        });
        // A search that Ctrl-C has cut short would look like a survivor.
        result.filter(|_| !interrupt::requested())
    })
}
