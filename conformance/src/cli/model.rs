//! The checks that need the model alone. `katakv-model` has more of them, and more options.

use super::part::Part;
use katakv_model::process::terminal::{ParallelProgress, say};
use katakv_model::report::Report;
use katakv_model::search::check::{ScopeReport, SearchOptions};
use katakv_model::search::matrix::Matrix;
use katakv_model::search::mutant_search;
use katakv_model::show::{live_check, table};
use katakv_model::{Scope, mutants, mutants::Mutant};
use serde_json::Value;

/// Checks `scopes` exhaustively. Prints the line of a scope as soon as it is done, if it fails or with `verbose`.
pub fn check(scopes: &[Scope], report: &mut Report, verbose: bool) -> Part {
    if verbose {
        say(table::scope_titles());
    }
    let reports = live_check::check(
        scopes,
        SearchOptions::with_threads(threads()),
        |scope, stage| report.sample(scope, stage),
        |report| {
            if verbose || !report.passes() {
                say(table::scope(report));
            }
        },
    );
    let unique: usize = reports.iter().map(|report| report.unique).sum();
    let exhausted = reports.iter().filter(|report| report.exhausted).count();
    let part = Part {
        text: table::scopes_summary(&reports),
        summary: format!(
            "{exhausted} of {} scopes exhausted, {unique} unique states",
            reports.len()
        ),
        holds: reports.iter().all(ScopeReport::passes),
        json: Value::Null,
    };
    report.checked = reports;
    part
}

/// Searches for a counterexample to every mutant whose scope is among `scopes`.
pub fn mutants(scopes: &[Scope], report: &mut Report) -> Part {
    let is_here = |mutant: &&Mutant| scopes.iter().any(|scope| scope.name == mutant.scope);
    let chosen: Vec<_> = mutants::ALL.iter().filter(is_here).collect();
    let progress = ParallelProgress::new(chosen.len(), "mutants");
    report.mutant_results = mutant_search::run_all(&chosen, threads(), |done, _| progress.show(done));
    progress.clear();
    let matrix = Matrix::of(&report.mutant_results);
    Part {
        text: matrix.render(),
        summary: format!("{} of {} killed", matrix.killed(), chosen.len()),
        holds: matrix.holds(),
        json: Value::Null,
    }
}

/// One for each core.
pub fn threads() -> usize {
    std::thread::available_parallelism().map_or(1, |cores| cores.get())
}
