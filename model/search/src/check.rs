//! Checks scopes and reports the result. Scopes are searched exhaustively, with Stateright's depth-first
//! search; those of the set `deep` by random walks.

pub use crate::options::SearchOptions;
pub use crate::progress::{Progress, Stage};
pub use crate::scope_report::{Departure, ScopeReport};
pub use crate::verdict::{Verdict, exit_code};

use crate::coverage::Coverage;
use crate::exhaustive::Exhaustive;
use crate::find::{self, Answer};
use crate::own::{self, Own};
use crate::progress::{POLL_INTERVAL, is_out_of_memory};
use crate::random_walks::{self};
use crate::reached::UsageRecorder;
use crate::recoverability::{self, DrainRecorder, Recoverability};
use crate::scenarios::WHOLE_DESIGN;
use crate::{shortest, shrink};
use katakv_core::Correct;
use katakv_model_actors::cluster::listed::Listed;
use katakv_model_actors::properties::{self, steps_refine, subjects, witnesses};
use katakv_model_actors::scopes::GUARANTEES;
use katakv_model_actors::{Cluster, DynRules, Scope, ScopeSet, State};
use katakv_model_mutants::Mutant;
use katakv_model_process::{interrupt, memory};
use katakv_model_trace::Trace;
use stateright::{Checker, Expectation, Model};
use std::convert::Infallible;
use std::ops::ControlFlow;
use std::sync::atomic::Ordering;
use std::thread;
use std::time::{Duration, Instant};

/// Checks a scope under the correct rules. After Ctrl-C, the report has what was found until then.
pub fn run(scope: Scope, options: SearchOptions, progress: impl FnMut(Stage) + Send) -> ScopeReport {
    let searched = run_with_own_properties(scope, None, &own::NONE, None, options, progress);
    searched.expect("there is no trace to follow")
}

/// Checks `scope` with the user's `own` properties, and under the rules of `mutant` if one is given. Fails if
/// [`Own::watch`] does.
pub(crate) fn run_with_own_properties(
    mut scope: Scope,
    mutant: Option<&Mutant>,
    own: &Own,
    spent: Option<&UsageRecorder>,
    options: SearchOptions,
    mut progress: impl FnMut(Stage) + Send,
) -> Result<ScopeReport, String> {
    crate::watchdog::release_memory();
    scope.stop.seconds_max = options.seconds_max.unwrap_or(scope.stop.seconds_max);
    let mut search = |cluster: Cluster, rules| {
        let time_max = Duration::from_secs(cluster.scope.stop.seconds_max);
        let mut cluster = own.watch(cluster, Some(time_max))?;
        cluster
            .watchers
            .extend(spent.map(|spent| Box::new(spent.clone()) as _));
        let afterwards = own
            .constraints()
            .watch(Cluster::new(cluster.scope, rules), None)?;
        Ok(search_and_explain(cluster, afterwards, options, &mut progress))
    };
    if let Some(mutant) = mutant {
        return search(Cluster::new(scope, mutant.rules), mutant.rules);
    }
    if !options.coverage {
        let cluster = Cluster::new(scope, &Correct).with_refinement();
        return search_past_refinement_failure(cluster, |cluster| search(cluster, &Correct));
    }
    // Rules must be `'static`. This leaks only a few hundred bytes.
    let coverage: &'static Coverage = Box::leak(Box::default());
    let mut cluster = Cluster::new(scope, coverage)
        .with_all_witnesses()
        .with_refinement();
    cluster.watchers.push(Box::new(coverage));
    // What happens after the search does not count as covered.
    let mut report = search_past_refinement_failure(cluster, |cluster| search(cluster, &Correct))?;
    report.coverage = Some(coverage.seen(witnesses::bits(report.shown.iter().copied())));
    Ok(report)
}

/// Like [`run`], but checks `cluster`, which may have any rules.
pub fn run_cluster(
    cluster: Cluster,
    options: SearchOptions,
    mut progress: impl FnMut(Stage) + Send,
) -> ScopeReport {
    let Ok(report) = search_past_refinement_failure(cluster, |cluster| {
        let afterwards = Cluster::new(cluster.scope, cluster.rules);
        Ok::<_, Infallible>(search_and_explain(cluster, afterwards, options, &mut progress))
    });
    report
}

/// Calls `search` on `cluster`. If a step fails the refinement check, calls it again without that check. Such
/// a step ends the first search, but says nothing about the other properties.
fn search_past_refinement_failure<E>(
    cluster: Cluster,
    mut search: impl FnMut(Cluster) -> Result<ScopeReport, E>,
) -> Result<ScopeReport, E> {
    let mut scope = cluster.scope;
    let rules = cluster.rules;
    let checking = cluster.fresh();
    let first = search(cluster)?;
    let departure = first.counterexample.as_ref().and_then(|path| {
        let end = path.replay(&checking).ok()?.pop()?;
        let why = (steps_refine::PROPERTY.why)(&checking, &end)?;
        let path = path.clone();
        Some(Departure { path, why })
    });
    if departure.is_none() {
        return Ok(first);
    }
    scope.stop.seconds_max = scope.stop.seconds_max.saturating_sub(first.seconds as u64);
    let mut second = search(Cluster::new(scope, rules))?;
    let is_of_proof =
        |name| witnesses::all().any(|it| it.name == name && it.of == steps_refine::PROPERTY.name);
    second.missing.retain(|name| !is_of_proof(*name));
    Ok(ScopeReport {
        scope: first.scope,
        seconds: first.seconds + second.seconds,
        departure,
        ..second
    })
}

/// Searches `cluster`. The follow-up searches, for a shortest counterexample and for stuck states, use
/// `afterwards`: the same cluster with the user's constraints, but without the user's properties.
fn search_and_explain(
    mut cluster: Cluster,
    afterwards: Cluster,
    options: SearchOptions,
    mut progress: impl FnMut(Stage) + Send,
) -> ScopeReport {
    let scope = cluster.scope;
    let mut afterwards = afterwards.with_refinement_if(cluster.checks_refinement());
    if scope.set == ScopeSet::Deep && !options.exhausts_deep_scopes {
        let mut report = walk(&cluster, options, |so_far| progress(Stage::Search(so_far)));
        if let Some(trace) = &mut report.counterexample {
            shrink_violation(&afterwards, trace);
        }
        return report;
    }
    let drains = scope.recoverability.then(DrainRecorder::default);
    if let Some(drains) = &drains {
        cluster.watchers.push(Box::new(drains.clone()));
    }
    let mut report = exhaust(cluster, options.threads, |so_far| progress(Stage::Search(so_far)));
    let recovery = drains.filter(|_| report.exhausted).and_then(|drains| {
        let began = Instant::now();
        let recovery = drains.all_recover(&afterwards, || !must_end(&scope, began));
        let recovery =
            recovery.or_else(|| find_stuck_states(&afterwards, report.unique, began, &mut progress));
        if recovery.is_none() {
            report.exhausted = false;
            report.seconds += began.elapsed().as_secs_f64();
        }
        recovery
    });
    require_scenario(&mut report, afterwards.rules);
    if !report.violated.is_empty() {
        report.has_long_path = !shorten_violation(&mut afterwards, &mut report, progress);
    } else if let Some(recovery) = recovery {
        report.counterexample.clone_from(&recovery.nearest);
        report.recovery = Some(recovery);
    }
    report
}

/// Requires the scope `whole-design` to show its scenario, as if that were a witness. With the user's own
/// bounds or constraints, neither the witnesses nor the scenario are required.
fn require_scenario(report: &mut ScopeReport, rules: &'static DynRules) {
    let scope = report.scope;
    if report.exhausted && scope.name == WHOLE_DESIGN.scope && !scope.shows.is_empty() {
        match find::find_scenario(Cluster::new(scope, rules), &WHOLE_DESIGN) {
            Answer::Found(_) => {}
            Answer::Unreachable(_) => report.missing.push(WHOLE_DESIGN.name),
            Answer::NotExhausted(_) => report.exhausted = false,
        }
    }
}

/// Replaces the counterexample of `report` by a shortest one. Returns false if that search gives up.
fn shorten_violation(cluster: &mut Cluster, report: &mut ScopeReport, progress: impl FnMut(Stage)) -> bool {
    let violates = |cluster: &Cluster, state: &State| properties::violated(cluster, state) != 0;
    let Some(steps) = find::shortest_path_to(cluster, shortest::UNIQUE_MAX, violates, progress) else {
        return false;
    };
    let path = Trace::new(cluster.scope.name, None, steps);
    // The shortest path may end in another violation than the one that the search has met first.
    if let Some(end) = path.replay(cluster).ok().and_then(|mut states| states.pop()) {
        let nearest = properties::names(properties::violated(cluster, &end));
        report.violated.retain(|name| !nearest.contains(name));
        report.violated.splice(..0, nearest);
    }
    report.counterexample = Some(path);
    true
}

/// If `walk` ends in the violation of a built-in property, removes the steps that the violation does not
/// need.
fn shrink_violation(cluster: &Cluster, walk: &mut Trace) {
    let states = walk.replay(cluster).expect("the walk has taken these steps");
    let end = &states[walk.steps.len()];
    if let Some(property) = properties::ALL.iter().find(|it| !it.holds(cluster, end)) {
        walk.steps = shrink::path_to_goal(cluster, &walk.steps, |state| !property.holds(cluster, state));
    }
}

/// Whether a search that `began` then is out of time, or the user has pressed Ctrl-C.
fn must_end(scope: &Scope, began: Instant) -> bool {
    began.elapsed().as_secs() >= scope.stop.seconds_max.max(1) || interrupt::requested()
}

/// Searches the state graph again, for states from which the cluster cannot recover. `of` is the total number
/// of states, for progress reports. Returns `None` after Ctrl-C, or at the limit of memory or time.
pub(crate) fn find_stuck_states(
    cluster: &Cluster,
    of: usize,
    began: Instant,
    mut progress: impl FnMut(Stage),
) -> Option<Recoverability> {
    let mut reported = Instant::now();
    recoverability::analyze(cluster, None, |unique| {
        if reported.elapsed() >= POLL_INTERVAL {
            reported = Instant::now();
            let memory_mib = memory::resident_mib();
            if is_out_of_memory(memory_mib, &cluster.scope.stop) {
                return ControlFlow::Break(());
            }
            progress(Stage::Recoverability {
                unique,
                of,
                seconds: began.elapsed().as_secs_f64(),
                memory_mib,
            });
        }
        match must_end(&cluster.scope, began) {
            true => ControlFlow::Break(()),
            false => ControlFlow::Continue(()),
        }
    })
}

/// Takes random walks until a limit of the scope is reached or a property is violated.
pub fn walk(cluster: &Cluster, options: SearchOptions, progress: impl FnMut(Progress) + Send) -> ScopeReport {
    let started = Instant::now();
    let walked = random_walks::walk(cluster, options, progress);
    ScopeReport {
        states: walked.steps,
        unique: walked.unique,
        depth: walked.depth,
        walks: Some(walked.walks),
        counterexample: walked
            .violation
            .map(|(_, steps)| Trace::new(cluster.scope.name, None, steps)),
        ..initial_report(cluster, started)
    }
}

/// Searches every state of a cluster, unless a limit of its scope or a violated property ends the search.
pub fn exhaust(cluster: Cluster, threads: usize, mut progress: impl FnMut(Progress)) -> ScopeReport {
    let stop = cluster.scope.stop;
    let started = Instant::now();
    let mut memory_mib = memory::resident_mib();
    cluster.observed.expanded_max.get_or_init(|| stop.states_max);
    cluster.observed.ends_at_violation.store(true, Ordering::Relaxed);
    // The report names each violated property itself, so Stateright needs only the guarantees.
    let guarantees = GUARANTEES
        .iter()
        .map(|it| (it.name, properties::bits(it.properties)));
    let listed = Listed::of_groups(&cluster, guarantees);
    let checker = cluster.with_listed(listed).checker().threads(threads).spawn_dfs();
    while !checker.is_done() {
        thread::sleep(POLL_INTERVAL.min(started.elapsed() / 64));
        let observed = &checker.model().observed;
        let expanded = observed.expanded.load(Ordering::Relaxed);
        let unique = checker.unique_state_count();
        let so_far = Progress {
            unique,
            states: checker.state_count(),
            queue: Some(unique.saturating_sub(expanded)),
            depth: checker.max_depth(),
            seconds: started.elapsed().as_secs_f64(),
            seconds_max: stop.seconds_max,
            memory_mib: memory::resident_mib(),
        };
        memory_mib = memory_mib.max(so_far.memory_mib);
        if so_far.exceeds(&stop) {
            observed.stop.store(true, Ordering::Relaxed);
        }
        progress(so_far);
    }
    let checker = checker.join();
    let cluster = checker.model();
    let report = initial_report(cluster, started);
    let unique = checker.unique_state_count();
    let expanded = cluster.observed.expanded.load(Ordering::Relaxed);
    cluster.observed.has_ended.store(true, Ordering::Relaxed);
    let mut discoveries = checker.discoveries();
    let properties = checker.model().properties().into_iter();
    let violation = properties
        .filter(|property| property.expectation != Expectation::Sometimes)
        .find_map(|property| discoveries.remove(property.name));
    ScopeReport {
        states: checker.state_count(),
        unique,
        left: unique - expanded,
        depth: checker.max_depth(),
        memory_mib: memory_mib.max(report.memory_mib),
        exhausted: violation.is_none() && Exhaustive::of(cluster, unique, expanded).is_some(),
        counterexample: violation.map(|path| {
            let steps = [cluster.prefix.clone(), path.into_actions()].concat();
            Trace::new(cluster.scope.name, None, steps)
        }),
        ..report
    }
}

/// A report of what the watchers of `cluster` have observed. The caller fills in what only the search knows,
/// such as its counts of states and its counterexample.
fn initial_report(cluster: &Cluster, started: Instant) -> ScopeReport {
    let witnessed = cluster.observed.witnessed.bits();
    let shown = witnesses::names(witnessed);
    let mut exercised = subjects::properties(cluster.observed.subjects.bits());
    exercised.retain(|property| cluster.vouches_for(property));
    let must_show = cluster.scope.shows.iter().copied();
    ScopeReport {
        scope: cluster.scope,
        states: 0,
        unique: 0,
        left: 0,
        depth: 0,
        seconds: started.elapsed().as_secs_f64(),
        memory_mib: memory::resident_mib(),
        exhausted: false,
        walks: None,
        violated: properties::names(cluster.observed.violated.bits() as u64),
        exercised,
        missing: must_show.filter(|name| !shown.contains(name)).collect(),
        shown,
        recovery: None,
        coverage: None,
        counterexample: None,
        has_long_path: false,
        departure: None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_model_actors::scopes;

    #[test]
    fn the_scope_of_the_whole_design_fails_without_its_scenario() {
        struct WaitsForAll;
        impl katakv_core::Rules for WaitsForAll {
            fn commit_quorum(&self) -> usize {
                3
            }
        }
        let verdict = |rules: &'static DynRules, states_max| {
            // The report of a small search stands in for that of ten million states.
            let mut report = exhaust(Cluster::new(Scope::BASE, &Correct), 1, |_| {});
            report.scope = scopes::find(WHOLE_DESIGN.scope).unwrap();
            report.scope.stop.states_max = states_max;
            require_scenario(&mut report, rules);
            report.verdict()
        };
        assert_eq!(verdict(&Correct, usize::MAX), Verdict::Holds);
        assert_eq!(verdict(&Correct, 10), Verdict::NotExhausted);
        assert_eq!(verdict(&WaitsForAll, usize::MAX), Verdict::Fails);
    }
}
