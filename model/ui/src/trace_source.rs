//! The trace that a mutant's name, a scope or a file stands for.

use crate::explain::Explainer;
use katakv_core::Correct;
use katakv_model_actors::properties::witnesses;
use katakv_model_actors::{Cluster, Scope, scopes};
use katakv_model_mutants::{self as mutants, CaughtBy, Mutant};
use katakv_model_process::suggest;
use katakv_model_search::liveness::BuiltIn;
use katakv_model_search::{mutant_search, random_walks, shortest};
use katakv_model_trace::file::ReadError;
use katakv_model_trace::{Claimed, Question, Trace};
use std::io;
use std::path::Path;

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
    /// The name is that of a scope, which has many traces, and none was chosen.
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
    Ok(with_claim(name, witness, place)?.trace)
}

/// Like [`find`], but also returns the claim that the trace is meant to show.
pub fn with_claim(name: &str, witness: Option<&str>, place: usize) -> Result<Claimed, SourceError> {
    if let Some(mutant) = mutants::find(name) {
        check_single_trace(name, place)?;
        let trace = golden_counterexample(mutant).or_else(|| of_mutant(mutant));
        let why_not = || mutant_search::without_counterexample(mutant).map(|why| format!(". {why}"));
        let not_found = || SourceError::NotFound(format!("{name}{}", why_not().unwrap_or_default()));
        return trace.map(Claimed::from).ok_or_else(not_found);
    }
    match (scope(name)?, witness) {
        (Some(scope), Some(witness)) => {
            check_single_trace(name, place)?;
            Ok(Claimed::new(
                witness_trace(scope, witness)?,
                Question::Find(witness.to_owned()),
            ))
        }
        (Some(_), None) => Err(SourceError::NoWitness(name.to_owned())),
        (None, _) => read_trace_file(name, place),
    }
}

/// The scope that a name or a TOML file stands for.
fn scope(name: &str) -> Result<Option<Scope>, SourceError> {
    if !name.ends_with(".toml") {
        return Ok(scopes::find(name));
    }
    let chosen = scopes::chosen(name, "").map(Some);
    chosen.map_err(|error| SourceError::NoTrace(name.to_owned(), error.to_string()))
}

/// The file of a mutant's counterexample.
pub fn golden_file(mutant: &Mutant) -> std::path::PathBuf {
    format!("traces/mutants/{}.trace", mutant.name).into()
}

/// The folder `specs` of the sources. In WebAssembly the path is relative, because a published page must name
/// no folder of its builder.
pub(crate) fn specs_dir() -> &'static Path {
    if cfg!(target_family = "wasm") {
        Path::new("specs")
    } else {
        Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../../specs"))
    }
}

/// Reads the mutant's golden counterexample, which saves a search. Returns `None` if the sources are no
/// longer where this program was built, or if the trace is no longer a counterexample.
pub fn golden_counterexample(mutant: &Mutant) -> Option<Trace> {
    let trace = Trace::read(&specs_dir().join(golden_file(mutant))).ok()?.pop()?;
    let is_its_own = trace.scope == mutant.scope && trace.mutant.as_deref() == Some(mutant.name);
    let violations = trace.violations(&trace.cluster().ok()?).ok()?;
    let fails_its_claim = || Some(Explainer::of(&trace).ok()?.explain().ok()?.failure().is_some());
    (is_its_own && (!violations.is_empty() || fails_its_claim()?)).then_some(trace)
}

/// Fails unless `place` is 0, for a source that has only one trace.
fn check_single_trace(name: &str, place: usize) -> Result<(), SourceError> {
    match place {
        0 => Ok(()),
        _ => Err(SourceError::OnlyOne(name.to_owned())),
    }
}

/// The first `steps_max` steps of a random walk through a scope. `seed` and `number` are those that `check`
/// prints.
pub fn walk(name: &str, seed: u64, number: u64, steps_max: usize) -> Result<Trace, SourceError> {
    let scope = scope(name)?.ok_or_else(|| SourceError::UnknownScope(name.to_owned()))?;
    let steps = random_walks::path(&Cluster::new(scope, &Correct), seed, number, steps_max);
    Ok(Trace::new(scope.name, None, steps))
}

/// The shortest counterexample of a mutant. A mutant that only a missing witness catches has none.
pub fn of_mutant(mutant: &'static Mutant) -> Option<Trace> {
    match mutant.caught_by {
        CaughtBy::Properties(_) if BuiltIn::catching(mutant).is_none() => {
            shortest::counterexample(&mutant_search::cluster(mutant), Some(mutant.name), |_| {})
        }
        CaughtBy::Witness(_) => None,
        CaughtBy::Properties(_) | CaughtBy::Stuck => mutant_search::run(mutant).trace,
    }
}

fn witness_trace(scope: Scope, name: &str) -> Result<Trace, SourceError> {
    let witness = witnesses::all().find(|witness| witness.name == name);
    let witness =
        witness.ok_or_else(|| SourceError::UnknownWitness(name.to_owned(), scope.shows.to_vec()))?;
    let cluster = Cluster::new(scope, &Correct);
    let paths = shortest::paths_to_witnesses(&cluster, shortest::UNIQUE_MAX, &[witness]);
    let steps = paths.into_iter().flatten().next();
    let steps = steps.ok_or_else(|| SourceError::NotFound(format!("{name:?} in {}", scope.name)))?;
    Ok(Trace::new(scope.name, None, steps))
}

fn read_trace_file(name: &str, place: usize) -> Result<Claimed, SourceError> {
    let no_trace = |error: &dyn ToString| SourceError::NoTrace(name.to_owned(), error.to_string());
    let mut traces = Claimed::read(Path::new(name)).map_err(|error| match error {
        ReadError::Io(_, error) if error.kind() == io::ErrorKind::NotFound && !name.contains(['/', '.']) => {
            let known = Vec::from_iter(
                mutants::ALL
                    .iter()
                    .map(|mutant| mutant.name)
                    .chain(scopes::names()),
            );
            let hint = suggest::unknown("name", name, &known, "`katakv-model properties`");
            SourceError::Unreadable(name.to_owned(), io::Error::new(error.kind(), hint))
        }
        ReadError::Io(_, error) => SourceError::Unreadable(name.to_owned(), error),
        error => no_trace(&error),
    })?;
    if traces.len() <= place {
        return Err(SourceError::TooFew(traces.len()));
    }
    let claimed = traces.swap_remove(place);
    // Replay the trace, because it may name a scope that does not exist, or take steps that are not possible.
    let states = claimed
        .trace
        .cluster()
        .and_then(|cluster| claimed.trace.replay(&cluster));
    states.map_err(|error| no_trace(&error))?;
    Ok(claimed)
}
