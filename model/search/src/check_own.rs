//! Checks a scope against the built-in properties and a user's own.

use crate::check::{self, ScopeReport, SearchOptions, Stage, Verdict};
use crate::own::{self, Condition, Outcome, Own, Spent};
use katakv_core::Sound;
use katakv_model_lib::process::text::grouped;
use katakv_model_lib::{Scope, System, scopes};
use katakv_model_mutants::Mutant;
use katakv_model_trace::{Claimed, Question, Trace};

/// What a [`ScopeReport`] has no room for.
#[derive(Default)]
pub struct OwnReport {
    /// One for each property of the user.
    pub always: Vec<Outcome>,
    /// The bounds that no path has reached, if the user has chosen bounds or constraints.
    pub unused: Vec<String>,
    /// Why an expression cannot be evaluated, with the path. Then nothing else counts.
    pub error: Option<String>,
}

/// Searches `scope`. A violation of one of `own` ends the search. If the user has other properties, an
/// exhaustive search then begins again with those, after `found_early` has got the violation.
pub fn run(
    scope: Scope,
    mutant: Option<&'static Mutant>,
    mut own: Own,
    options: SearchOptions,
    mut progress: impl FnMut(Stage) + Send,
    mut found_early: impl FnMut(&Outcome),
) -> (ScopeReport, OwnReport) {
    let is_changed = !own.restriction().is_empty() || !scopes::names().contains(&scope.name);
    let (mut scope, spent, mut found) = (own.fit(scope), Spent::default(), OwnReport::default());
    let system = move || System::new(scope, mutant.map_or(&Sound, |mutant| mutant.rules));
    let report = loop {
        let mut report = check::run_watched(
            scope,
            mutant,
            &own,
            is_changed.then_some(&spent),
            options,
            &mut progress,
        );
        report
            .counterexample
            .iter_mut()
            .for_each(|trace| trace.mutant = mutant.map(|it| it.name.to_owned()));
        let is_built_in = report.verdict() == Verdict::Fails;
        let Some(mut trace) = report.counterexample.take_if(|_| !is_built_in) else {
            break report;
        };
        trace.steps = own.shorten(system(), trace.steps);
        let property = match own.violated(&own.constraints().watch(system(), None), &trace) {
            Ok(Some(violated)) => own.always.remove(violated),
            other => {
                found.error = other.err();
                break report;
            }
        };
        let violation = outcome(&*property, &own, &report, Some(trace));
        if report.walks.is_some() || own.always.is_empty() {
            // The names of a report are static, and this happens once in a search.
            report.violated.push(format!("`{}`", property.text()).leak());
            found.always.push(violation);
            break report;
        }
        found_early(&violation);
        found.always.push(violation);
        scope.stop.seconds_max = scope.stop.seconds_max.saturating_sub(report.seconds as u64);
    };
    found.always.extend(
        own.always
            .iter()
            .map(|property| outcome(&**property, &own, &report, None)),
    );
    if is_changed && report.exhausted {
        found.unused = spent.unused(&system());
    }
    (report, found)
}

fn outcome(property: &dyn Condition, own: &Own, report: &ScopeReport, trace: Option<Trace>) -> Outcome {
    let (states, idle) = (
        format!("{} states{}", grouped(report.unique), own.restriction()),
        property.never_applied(),
    );
    let (verdict, text) = match (&trace, report.exhausted, idle) {
        (Some(_), ..) => (Verdict::Fails, "VIOLATED".to_owned()),
        (None, true, None) => (Verdict::Holds, format!("true in all {states}")),
        (None, true, Some(part)) => (
            Verdict::Holds,
            format!("not exercised: `{part}` never applied in any of {states}"),
        ),
        (None, false, None) => (
            Verdict::NotExhausted,
            format!("not exhausted: no violation in {states}"),
        ),
        (None, false, Some(part)) => (
            Verdict::NotExhausted,
            format!("not exhausted, and `{part}` never applied in {states}"),
        ),
    };
    let path = trace.map(|trace| Claimed::new(trace, Question::Always(property.text().to_owned())));
    Outcome {
        name: format!("`{}` in {}", property.text(), report.scope.name),
        verdict,
        is_exercised: verdict != Verdict::Holds || idle.is_none(),
        text,
        path_text: own::path_text(path.as_ref()),
        path,
        unique: report.unique,
        seconds: report.seconds,
    }
}
