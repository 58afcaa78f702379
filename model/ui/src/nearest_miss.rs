//! How close a changed protocol gets to a witness that it lacks.
//!
//! A missing witness has no counterexample, because no single state is wrong. But its golden trace shows how the protocol got
//! there before the change, so the place where that path now ends points to the cause.

use crate::{golden, trace_source};
use katakv_model_actors::properties::witnesses::{self, Witness};
use katakv_model_search::check::ScopeReport;
use katakv_model_search::shortest;
use katakv_model_trace::Trace;
use std::fs;

/// The part of a witness's golden trace that the protocol can still take.
pub struct NearestMiss {
    /// The steps that are still possible.
    pub path: Trace,
    /// Which witness is missing, and what fails to happen at the end of the path.
    pub text: String,
}

/// The miss of the first witness that an exhausted search lacks, under the rules of `mutant` if there is one. `None` without the
/// sources.
pub fn of(reports: &[ScopeReport], mutant: Option<&str>) -> Option<NearestMiss> {
    let exhausted = reports.iter().filter(|report| report.exhausted);
    let mut missing =
        exhausted.flat_map(|report| report.missing.iter().map(|name| (report.scope.name, name)));
    missing.find_map(|(scope, name)| {
        let witness = witnesses::all().find(|it| it.name == *name)?;
        follow(witness, None, mutant).or_else(|| follow(witness, Some(scope), mutant))
    })
}

/// Takes the golden trace of `witness` in `scope`, or else in its own. `None` if it still leads to the witness there.
fn follow(witness: &Witness, scope: Option<&str>, mutant: Option<&str>) -> Option<NearestMiss> {
    let stored = fs::read_to_string(trace_source::specs().join(golden::of_witness(witness))).ok()?;
    let mut lines = stored.lines().skip_while(|line| !line.starts_with("scope: "));
    let own = lines.next()?;
    let scope = scope.map_or(own.to_owned(), |name| format!("scope: {name}"));
    let head = mutant.map_or(scope.clone(), |name| format!("{scope}\nmutant: {name}"));
    let steps = Vec::from_iter(lines.map(str::trim).filter(|line| !line.is_empty()));
    // The reader falls back on the rules of an earlier release, which it names as a mutant.
    let first = |count: usize| {
        let path = Trace::from_text(&format!("{head}\n\n{}\n", steps[..count].join("\n"))).ok()?;
        (path.mutant.as_deref() == mutant).then_some(path)
    };
    let path = (0..=steps.len()).rev().find_map(first)?;
    let miss = match steps.get(path.steps.len()) {
        Some(step) => format!("Its next step is no longer possible:\n  {step}"),
        None if shortest::ends_with_witness(&path.system().ok()?, &path, witness) => return None,
        None => "All its steps are still possible, but the last one no longer has that effect.".to_owned(),
    };
    let text = format!(
        "“{}” never happens. The nearest state is at the end of this part of its stored path. {miss}",
        witness.name
    );
    Some(NearestMiss { path, text })
}
