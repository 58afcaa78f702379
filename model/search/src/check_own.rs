//! Checks a scope against the built-in properties and a user's own.

use crate::check::{self, ScopeReport, SearchOptions, Stage, Verdict};
use crate::find::{self, Answer, Goal};
use crate::own::{self, Condition, EVALUATION_TIMEOUT, Outcome, Own};
use crate::reached::{Reached, UsageRecorder};
use crate::shrink;
use katakv_core::Correct;
use katakv_model_actors::{Cluster, Scope, State, scopes};
use katakv_model_mutants::Mutant;
use katakv_model_process::text::grouped;
use katakv_model_trace::{Claimed, Question, Trace};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// The most states that the search for a shortest counterexample visits.
const SHORTENING_STATES_MAX: usize = 300_000;

/// What the searches of several scopes have found for a user's own question.
#[derive(Default)]
pub struct OwnReport {
    /// The outcome of each of the user's properties.
    pub always: Vec<Outcome>,
    /// What the search of each scope has reached.
    pub reached: Vec<Reached>,
    /// The scopes in which the search for a shorter counterexample has given up.
    pub with_long_path: BTreeSet<&'static str>,
}

/// Searches `scope`. A violation of one of the user's properties ends the search. If an exhaustive search has
/// other such properties left, it passes the violation to `found_early`, and starts again with the others.
///
/// # Errors
/// Why an expression cannot be evaluated, with the path; or which step of the trace is not possible.
pub fn run(
    scope: Scope,
    mutant: Option<&'static Mutant>,
    mut own: Own,
    options: SearchOptions,
    mut progress: impl FnMut(Stage) + Send,
    mut found_early: impl FnMut(&Outcome),
) -> Result<(ScopeReport, OwnReport), String> {
    // The built-in scopes are known to recover under the correct rules, and a constraint only removes states.
    let is_known_to_recover = mutant.is_none() && scopes::names().contains(&scope.name);
    let may_be_stuck = scope.recoverability && !is_known_to_recover;
    let mut scope = own.fit(scope);
    let spent = UsageRecorder::default();
    let mut found = OwnReport::default();
    let cluster = move || Cluster::new(scope, mutant.map_or(&Correct, |mutant| mutant.rules));
    // Removes from `own`, and returns, the user's property that is violated at the end of `trace`.
    let take_violated = |own: &mut Own, trace: &Trace| {
        let violated = own.violated(&own.constraints().watch(cluster(), None)?, trace)?;
        Ok::<_, String>(violated.map(|place| own.always.remove(place)))
    };
    let report = loop {
        let mut report =
            check::run_with_own_properties(scope, mutant, &own, Some(&spent), options, &mut progress)?;
        if report.has_long_path {
            found.with_long_path.insert(scope.name);
        }
        // With a constraint, the main search does not look for stuck states, so look for them now.
        if may_be_stuck && report.exhausted && report.recovery.is_none() && report.counterexample.is_none() {
            let plain = own.constraints().watch(cluster(), None)?;
            report.recovery = check::find_stuck_states(&plain, report.unique, Instant::now(), &mut progress);
            report.exhausted = report.recovery.is_some();
            report.counterexample = report.recovery.as_ref().and_then(|it| it.nearest.clone());
            // Under a constraint, a stuck state is a real one, but finding none proves nothing.
            report
                .recovery
                .take_if(|found| found.stuck == 0 && !own.only.is_empty());
        }
        report
            .counterexample
            .iter_mut()
            .for_each(|trace| trace.mutant = mutant.map(|it| it.name.to_owned()));
        let is_built_in = !report.violated.is_empty() || report.recovery.is_some();
        let Some(mut trace) = report.counterexample.take_if(|_| !is_built_in) else {
            break report;
        };
        if !shorten(&own, cluster, &mut trace, &mut progress)? {
            found.with_long_path.insert(scope.name);
        }
        let Some(property) = take_violated(&mut own, &trace)? else {
            break report;
        };
        let violation = outcome(&*property, &own, &report, SearchEnd::Violated(trace));
        if report.walks.is_some() || own.always.is_empty() {
            // A report holds `'static` names. This leaks only once per search.
            report.violated.push(format!("`{}`", property.text()).leak());
            found.always.push(violation);
            break report;
        }
        found_early(&violation);
        found.always.push(violation);
        scope.stop.seconds_max = scope.stop.seconds_max.saturating_sub(report.seconds as u64);
    };
    let mut end = if report.exhausted {
        SearchEnd::Exhausted(report.unique)
    } else {
        SearchEnd::Stopped(report.unique)
    };
    // The violation of a built-in property has ended the search. The verdicts on the user's properties must
    // not depend on which violation came first, so they get a search of their own among the nearest states.
    while !report.violated.is_empty() && report.walks.is_none() && !own.always.is_empty() {
        let seconds = scope.stop.seconds_max.saturating_sub(report.seconds as u64);
        let mut nearby = own.watch(cluster(), Some(Duration::from_secs(seconds)))?;
        nearby.scope.stop.seconds_max = seconds;
        nearby.scope.stop.states_max = scope.stop.states_max.min(SHORTENING_STATES_MAX);
        match find::until_stopped(&nearby, &Goal::Flagged, &mut |_| true) {
            Answer::Found(steps) => {
                let trace = Trace::new(scope.name, mutant.map(|mutant| mutant.name), steps);
                if let Some(property) = take_violated(&mut own, &trace)? {
                    found
                        .always
                        .push(outcome(&*property, &own, &report, SearchEnd::Violated(trace)));
                    continue;
                }
            }
            Answer::Unreachable(states) => end = SearchEnd::Exhausted(states),
            Answer::NotExhausted(so_far) => end = SearchEnd::Stopped(so_far.unique),
        }
        break;
    }
    let others = own.always.iter();
    found
        .always
        .extend(others.map(|property| outcome(&**property, &own, &report, end.clone())));
    found.reached.push(spent.total(&cluster()));
    Ok((report, found))
}

/// Replaces `path`, which violates one of the user's properties, by a shortest such path. If that search
/// gives up, only removes the steps that the violation does not need, and returns false.
///
/// # Errors
/// As [`Own::watch`].
pub fn shorten(
    own: &Own,
    cluster: impl Fn() -> Cluster,
    path: &mut Trace,
    progress: impl FnMut(Stage),
) -> Result<bool, String> {
    let watched = || own.watch(cluster(), Some(EVALUATION_TIMEOUT));
    let is_flagged = |_: &Cluster, state: &State| state.is_flagged();
    let shortest = find::shortest_path_to(&mut watched()?, SHORTENING_STATES_MAX, is_flagged, progress);
    let is_shortest = shortest.is_some();
    path.steps = match shortest {
        Some(steps) => steps,
        None => shrink::path_to_goal(&watched()?, &path.steps, State::is_flagged),
    };
    Ok(is_shortest)
}

/// How the search for a property's violation has ended. Each `usize` counts the unique states visited.
#[derive(Clone)]
enum SearchEnd {
    Violated(Trace),
    Exhausted(usize),
    Stopped(usize),
}

fn outcome(property: &dyn Condition, own: &Own, report: &ScopeReport, end: SearchEnd) -> Outcome {
    let (verdict, unique, trace) = match end {
        SearchEnd::Violated(trace) => (Verdict::Fails, report.unique, Some(trace)),
        SearchEnd::Exhausted(unique) => (Verdict::Holds, unique, None),
        SearchEnd::Stopped(unique) => (Verdict::NotExhausted, unique, None),
    };
    let states = format!("{} states{}", grouped(unique), own.restriction());
    let idle = property.never_applied();
    let text = match (verdict, idle) {
        (Verdict::Fails, _) => "VIOLATED".to_owned(),
        (Verdict::Holds, None) => format!("true in all {states}"),
        (Verdict::Holds, Some(part)) => format!("not exercised: `{part}` never applied in any of {states}"),
        (Verdict::NotExhausted, None) => format!("not exhausted: no violation in {states}"),
        (Verdict::NotExhausted, Some(part)) => {
            format!("not exhausted, and `{part}` never applied in {states}")
        }
    };
    let path = trace.map(|trace| Claimed::new(trace, Question::Always(property.text().to_owned())));
    Outcome {
        property: property.text().to_owned(),
        name: format!("`{}` in {}", property.text(), report.scope.name),
        verdict,
        is_exercised: verdict != Verdict::Holds || idle.is_none(),
        text,
        path_text: own::path_text(path.as_ref()),
        path,
        unique,
        seconds: report.seconds,
    }
}
