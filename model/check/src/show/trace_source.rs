//! The trace that a mutant's name, a scope or a file stands for.

use crate::mutants::{self, Killer, Mutant};
use crate::properties::witnesses;
use crate::scopes;
use crate::search::{mutant_search, random_walks, shortest};
use crate::trace::Trace;
use crate::transitions::system::System;
use crate::world::scope::Scope;
use katakv_core::Sound;

/// Why there is no trace.
#[derive(Debug, thiserror::Error)]
pub enum SourceError {
    /// The name is not that of a mutant or a scope, and no file can be read there.
    #[error("{0:?} is no mutant, no scope, and no file that can be read: {1}")]
    Unreadable(String, std::io::Error),
    /// The file holds no trace, or one of another version of the model.
    #[error("{0:?} holds no trace: {1}")]
    NoTrace(String, String),
    /// The file holds fewer traces.
    #[error("the file holds {0} traces, counted from 0")]
    TooFew(usize),
    /// A mutant, a witness, or a file with text has one trace.
    #[error("{0} has only one trace: leave out the number, or name a file with several")]
    OnlyOne(String),
    /// The scope does not exist.
    #[error("unknown scope {0:?}; `katakv-model scopes` lists them")]
    UnknownScope(String),
    /// A scope has many traces.
    #[error("{0} is a scope: choose one of its witnesses with --witness, or a random walk with --walk")]
    NoWitness(String),
    /// The scope does not show this witness.
    #[error("unknown witness {0:?}; the scope shows: {shown}", shown = .1.join("; "))]
    UnknownWitness(String, Vec<&'static str>),
    /// The search has ended without a violated property, or without the witness.
    #[error("the search has found no trace of {0}")]
    NotFound(String),
}

/// The shortest counterexample of the mutant `name`, the shortest trace to `witness` in the scope `name`, or
/// trace number `place` of the file `name`.
pub fn find(name: &str, witness: Option<&str>, place: usize) -> Result<Trace, SourceError> {
    if let Some(mutant) = mutants::find(name) {
        check_only(name, place)?;
        return of_mutant(mutant).ok_or_else(|| SourceError::NotFound(name.to_owned()));
    }
    match (scopes::find(name), witness) {
        (Some(scope), Some(witness)) => {
            check_only(name, place)?;
            of_witness(scope, witness)
        }
        (Some(_), None) => Err(SourceError::NoWitness(name.to_owned())),
        (None, _) => of_file(name, place),
    }
}

/// Where there is one trace, its number is 0.
fn check_only(name: &str, place: usize) -> Result<(), SourceError> {
    match place {
        0 => Ok(()),
        _ => Err(SourceError::OnlyOne(name.to_owned())),
    }
}

/// The first `steps_max` steps of a random walk through a scope. `seed` and `number` are those that `check`
/// prints.
pub fn walk(name: &str, seed: u64, number: u64, steps_max: usize) -> Result<Trace, SourceError> {
    let scope = scopes::find(name).ok_or_else(|| SourceError::UnknownScope(name.to_owned()))?;
    let steps = random_walks::path(&System::new(scope, &Sound), seed, number, steps_max);
    Ok(Trace::new(scope.name, None, steps))
}

/// The shortest counterexample of a mutant. A mutant that only a missing witness catches has none.
pub fn of_mutant(mutant: &'static Mutant) -> Option<Trace> {
    match mutant.killed_by {
        Killer::Properties(_) => {
            shortest::counterexample(&mutant_search::system(mutant), Some(mutant.name), |_| {})
        }
        Killer::Witness(_) => None,
        Killer::Stuck => mutant_search::run(mutant).trace,
    }
}

fn of_witness(scope: Scope, name: &str) -> Result<Trace, SourceError> {
    let witness = witnesses::all().find(|witness| witness.name == name);
    let witness =
        witness.ok_or_else(|| SourceError::UnknownWitness(name.to_owned(), scope.shows.to_vec()))?;
    let system = System::new(scope, &Sound);
    let paths = shortest::paths_to_witnesses(&system, shortest::UNIQUE_MAX, &[witness]);
    let steps = paths.into_iter().flatten().next();
    let steps = steps.ok_or_else(|| SourceError::NotFound(format!("{name:?} in {}", scope.name)))?;
    Ok(Trace::new(scope.name, None, steps))
}

fn of_file(name: &str, place: usize) -> Result<Trace, SourceError> {
    let no_trace = |error: &dyn ToString| SourceError::NoTrace(name.to_owned(), error.to_string());
    let text =
        std::fs::read_to_string(name).map_err(|error| SourceError::Unreadable(name.to_owned(), error))?;
    let trace = if text.trim_start().starts_with('{') {
        // One after the other, on one line each or on several.
        let traces = serde_json::Deserializer::from_str(&text).into_iter::<serde_json::Value>();
        let traces: Result<Vec<Trace>, _> = traces
            .take(place + 1)
            .map(|json| Trace::from_json(&json?))
            .collect();
        let mut traces = traces.map_err(|error| no_trace(&error))?;
        if traces.len() <= place {
            return Err(SourceError::TooFew(traces.len()));
        }
        traces.swap_remove(place)
    } else {
        check_only(name, place)?;
        Trace::from_text(&text).map_err(|error| no_trace(&error))?
    };
    // It may name a scope that does not exist, or take steps that are not possible.
    let states = trace.system().and_then(|system| trace.replay(&system));
    states.map_err(|error| no_trace(&error))?;
    Ok(trace)
}
