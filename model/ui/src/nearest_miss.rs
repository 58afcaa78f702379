//! How close a changed protocol gets to a witness that it lacks.
//!
//! A missing witness has no counterexample, because no single state is wrong. But its golden trace shows how the protocol got
//! there before the change, so the place where that path now ends points to the cause.

use crate::{golden, trace_source};
use katakv_core::Correct;
use katakv_model_actors::properties::witnesses::{self, Witness};
use katakv_model_actors::{Cluster, Scope};
use katakv_model_search::check::ScopeReport;
use katakv_model_search::find::{self, Answer};
use katakv_model_search::shortest;
use katakv_model_trace::Trace;
use std::fs;

/// The part of a path to a witness that the protocol can still take.
pub struct NearestMiss {
    /// The steps that are still possible.
    pub path: Trace,
    /// Which witness is missing, and what fails to happen at the end of the path.
    pub text: String,
}

/// A path that has led to a witness, as the lines of a trace.
struct WitnessPath {
    scope: String,
    steps: Vec<String>,
    /// The words that say where the path comes from.
    about: &'static str,
}

/// Finds the nearest miss of the first witness that an exhausted search lacks, under the rules of `mutant` if
/// there is one. Returns `None` if no path to that witness is known.
pub fn of(reports: &[ScopeReport], mutant: Option<&str>) -> Option<NearestMiss> {
    let exhausted = reports.iter().filter(|report| report.exhausted);
    let mut missing = exhausted.flat_map(|report| report.missing.iter().map(|name| (report.scope, name)));
    missing.find_map(|(scope, name)| {
        let witness = witnesses::all().find(|it| it.name == *name)?;
        let follow = |guide: WitnessPath| guide.follow(witness, mutant);
        WitnessPath::stored(witness).and_then(follow).or_else(|| match mutant {
            Some(_) => follow(WitnessPath::of_correct_rules(witness, scope)?),
            None => follow(WitnessPath {
                scope: scope.name.to_owned(),
                about: "its stored path. That path still works in another scope, so this scope's bounds may be what ends it",
                ..WitnessPath::stored(witness)?
            }),
        })
    })
}

impl WitnessPath {
    /// The golden trace of `witness`, in its own scope.
    fn stored(witness: &Witness) -> Option<WitnessPath> {
        let stored = fs::read_to_string(trace_source::specs_dir().join(golden::of_witness(witness))).ok()?;
        let mut lines = stored.lines();
        let scope = lines.find_map(|line| line.strip_prefix("scope: "))?;
        let steps = lines.map(str::trim).filter(|line| !line.is_empty());
        Some(WitnessPath {
            scope: scope.to_owned(),
            steps: steps.map(str::to_owned).collect(),
            about: "its stored path",
        })
    }

    /// The shortest path to `witness` in `scope`, under the correct rules.
    fn of_correct_rules(witness: &Witness, scope: Scope) -> Option<WitnessPath> {
        let Answer::Found(steps) = find::witness(&Cluster::new(scope, &Correct), witness, |_| {}) else {
            return None;
        };
        let numbered = (1..).zip(steps).map(|(number, step)| format!("{number}. {step}"));
        Some(WitnessPath {
            scope: scope.name.to_owned(),
            steps: numbered.collect(),
            about: "its path under the correct rules",
        })
    }

    /// Follows the path for as long as its steps are possible. Returns `None` if it still leads to the
    /// witness.
    fn follow(self, witness: &Witness, mutant: Option<&str>) -> Option<NearestMiss> {
        let WitnessPath { scope, steps, about } = self;
        let rules = mutant.map(|name| format!("mutant: {name}\n")).unwrap_or_default();
        // The trace parser falls back on the rules of an earlier release, and names them as a mutant. Reject
        // such a trace.
        let first = |count: usize| {
            let text = format!("scope: {scope}\n{rules}\n{}\n", steps[..count].join("\n"));
            Trace::from_text(&text)
                .ok()
                .filter(|path| path.mutant.as_deref() == mutant)
        };
        let path = (0..=steps.len()).rev().find_map(first)?;
        let miss = match steps.get(path.steps.len()) {
            Some(step) => format!("Its next step is no longer possible:\n  {step}"),
            None if shortest::ends_with_witness(&path.cluster().ok()?, &path, witness) => return None,
            None => {
                "All its steps are still possible, but the last one no longer has that effect.".to_owned()
            }
        };
        let name = witness.name;
        let text = format!(
            "“{name}” never happens. The nearest state is at the end of this part of {about}. {miss}"
        );
        Some(NearestMiss { path, text })
    }
}
