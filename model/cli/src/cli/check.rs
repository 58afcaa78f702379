//! The searches of `check`. `check/args.rs` has its flags, and `check/results.rs` prints what they have found.

mod args;
mod results;

pub(crate) use args::Args;

use super::onward::Prefix;
use super::own_args::client_steps_hint;
use super::{FAILURE, USAGE, error, interrupt};
use katakv_core::Correct;
use katakv_model_actors::scopes::{Guarantee, Selection};
use katakv_model_actors::{Scope, scopes};
use katakv_model_process::terminal::{Progress, note, say};
use katakv_model_search::check::{ScopeReport, SearchOptions, Stage, Verdict, exit_code};
use katakv_model_search::check_own::{self, OwnReport};
use katakv_model_search::guarantee::GuaranteeReport;
use katakv_model_search::own::onward::keep_budgets;
use katakv_model_search::own::{Outcome, Own};
use katakv_model_search::trigger::Trigger;
use katakv_model_search::{recoverability, unseen};
use katakv_model_trace::{Claimed, Question, comment};
use katakv_model_ui::{junit, live_check, nearest_miss, table};
use results::Results;
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};

pub(crate) fn run(args: &Args) -> Result<ExitCode, ExitCode> {
    let mut prefix = Prefix::new(args.from.as_deref(), args.mutant.as_deref(), &args.limits)?;
    let trigger = prefix.mutant.map(Trigger::watch);
    prefix.mutant = trigger.map(|it| it.mutant);
    let mut selection = args.selection(&prefix)?;
    if args.shard.is_some() {
        for Guarantee { name, .. } in selection.guarantees.drain(..) {
            note(format_args!(
                "note: a share of its scopes gives no verdict on {name}, and requires no scenario. Under --with it requires no witness either."
            ));
        }
    }
    let chosen = &selection.scopes;
    let scopes: Vec<_> = Result::from_iter(chosen.iter().map(|scope| prefix.scope(*scope)))?;
    let constraints = Own {
        from: prefix.steps(),
        ..args.own.own(&scopes)?.constraints()
    };
    let liveness = args.liveness.properties(&scopes)?;
    let options = SearchOptions {
        threads: usize::from(args.threads),
        exhausts_deep_scopes: args.actors,
        seed: args.seed,
        from: args
            .shard
            .map_or(args.first_walk, |shard| shard.first_walk(args.first_walk)),
        coverage: args.coverage,
        seconds_max: None,
    };
    args.then.show.check(&scopes)?;
    args.then.handle_interrupts();
    let (mut reports, own) = check_safety(args, &scopes, &selection, &prefix, trigger, options)?;
    let mut outcomes = own.always;
    let mut progress = Progress::new();
    let always = outcomes.len();
    for property in &liveness {
        for (scope, chosen) in scopes.iter().zip(chosen) {
            let outcome = property.check(*scope, prefix.mutant, &constraints, |so_far| {
                progress.show(|| format!("liveness in {}: {so_far}", scope.name))
            });
            progress.clear();
            let mut outcome = outcome.map_err(|problem| error(USAGE, problem))?;
            outcome
                .path
                .iter_mut()
                .for_each(|path| keep_budgets(path, chosen));
            outcomes.push(outcome);
        }
    }
    let violations = Results::indexes_with_paths(&reports)
        .into_iter()
        .filter_map(|place| {
            let report = &reports[place];
            let chosen = &chosen[place];
            let mut path = claimed_counterexample(report)?;
            keep_budgets(&mut path, chosen);
            Some(path)
        });
    let violations = violations.map(|claimed| args.then.show.explain(claimed));
    let violations = violations.collect::<Result<Vec<_>, _>>()?;
    let paths = args.then.show.explain_all(&mut outcomes)?;
    let miss = nearest_miss::of(&reports, prefix.mutant.map(|it| it.name))
        .filter(|_| violations.is_empty() && paths.is_empty())
        .map(|miss| Ok::<_, ExitCode>((miss.text, args.then.show.explain(miss.path.into())?)))
        .transpose()?;
    let never_triggered = trigger.and_then(|it| it.revise(&mut reports, &mut outcomes));
    let report_of = |guarantee: &&'static Guarantee| {
        let mut report = GuaranteeReport::new(guarantee, &reports);
        report.reached = &own.reached;
        report.is_restricted = !args.own.only.is_empty();
        if !report.is_restricted {
            report = report.with_scenarios(prefix.mutant.map_or(&Correct, |mutant| mutant.rules));
        }
        if reports.len() < scopes.len() || katakv_model_process::interrupt::requested() {
            report.caveat = Some("the search was interrupted");
        } else if never_triggered.is_some() {
            report.caveat = Some("the mutant was never triggered");
        }
        report
    };
    let expressions = args
        .own
        .always
        .iter()
        .chain(&args.own.only)
        .chain(args.liveness.texts());
    let mut unused_bounds = selection.remarks.clone();
    let was_chosen = |it: &ScopeReport| !selection.shared.contains(&it.scope.name);
    let searched = reports.iter().zip(&own.reached);
    for (report, reached) in searched.filter(|(it, _)| it.exhausted && was_chosen(it)) {
        unused_bounds.extend(
            reached
                .unused()
                .iter()
                .map(|bound| format!("In {}, {bound}", report.scope.name)),
        );
    }
    let long_paths = own.with_long_path.iter().map(|scope| {
        format!(
            "A shorter path may exist in {scope}: the search for one was stopped by its fixed cap on states, \
             by a limit of time or memory, or by Ctrl-C"
        )
    });
    let results = Results {
        reports: &reports,
        guarantees: selection.guarantees.iter().map(report_of).collect(),
        outcomes: &outcomes,
        always,
        violations: &violations,
        miss: miss.as_ref(),
        restriction: constraints.restriction(),
        unused_bounds,
        long_paths: long_paths.collect(),
        reached: &own.reached,
        hint: client_steps_hint(expressions, &scopes),
        mutant: prefix.mutant,
        never_triggered,
    };
    if args.json {
        for remark in &results.long_paths {
            note(format_args!("note: {remark}."));
        }
        say(format_args!("{:#}", results.json(&args.own.only)));
    } else {
        say(results.text(args.is_brief(&selection), args.verbose).trim_end());
    }
    junit::write(args.junit.as_deref(), "check", &results.cases())
        .map_err(|problem| error(FAILURE, problem))?;
    let mut obligations = results.all_verdicts();
    let paths = violations
        .into_iter()
        .chain(paths)
        .chain(miss.map(|(_, path)| path));
    args.then.output_first_path(paths, &constraints)?;
    if let Some(code) = interrupt::exit_code_if_pressed() {
        return Ok(code);
    }
    if args.coverage {
        say(format_args!("\n{}", unseen::render(&reports).trim_end()));
        obligations.extend(unseen::is_whole(&reports).map(Verdict::of));
    }
    Ok(exit_code(obligations))
}

/// The counterexample of a scope. Recoverability is checked only where no safety property is violated.
fn claimed_counterexample(report: &ScopeReport) -> Option<Claimed> {
    let trace = report.path()?.clone();
    if report.recovery.is_some() && report.counterexample.is_some() {
        return Some(Claimed::new(
            trace,
            Question::Always(recoverability::NAME.to_owned()),
        ));
    }
    Some(trace.into())
}

/// Prints a violation while the search goes on with other properties. The path is printed as comments,
/// because the lines of the table follow it, and the whole output must be a valid trace file. With `--json`,
/// the text goes to stderr.
fn print_early_violation(args: &Args, violation: &Outcome) {
    let path = violation
        .path
        .clone()
        .and_then(|path| args.then.show.explain(path).ok());
    let path = path.map_or(String::new(), |path| comment(path.explained.text().trim_end()));
    let text = format!(
        "{}: VIOLATED. The search goes on with your other properties.\n{path}",
        violation.name
    );
    if args.json {
        note(text.trim_end());
    } else {
        say(text.trim_end());
    }
}

/// Searches the scopes, and prints the line of each as soon as it is done.
fn check_safety(
    args: &Args,
    scopes: &[Scope],
    selection: &Selection,
    prefix: &Prefix,
    trigger: Option<Trigger>,
    options: SearchOptions,
) -> Result<(Vec<ScopeReport>, OwnReport), ExitCode> {
    let is_brief = args.is_brief(selection);
    let print_line = |line: String| {
        if !args.json && !is_brief {
            say(line);
        }
    };
    print_line(table::scope_titles());
    // One violation decides the verdict on a guarantee, and a broken protocol may make the other scopes huge.
    let stops_early = is_brief && selection.guarantees.len() == 1;
    let is_decided = AtomicBool::new(false);
    let search = |mut scope: Scope, options, progress: &mut (dyn FnMut(Stage) + Send)| {
        if stops_early && is_decided.load(Ordering::Relaxed) {
            scope.stop.states_max = 0;
        }
        // Each scope has to exercise the expressions by itself.
        let mut own = args.own.own(scopes).expect("they were read before");
        own.from = prefix.steps();
        let on_violation = |violation: &Outcome| print_early_violation(args, violation);
        // Changing a scope's bounds clears its required witnesses. Restore them, because the verdict on a
        // guarantee asks which of them have occurred.
        let is_lifted = scope.shows.is_empty() && selection.guarantees.iter().any(|it| it.has(&scope));
        if let Some(built_in) = scopes::find(scope.root_name()).filter(|_| is_lifted) {
            scope.shows = built_in.shows;
        }
        check_own::run(scope, prefix.mutant, own, options, progress, on_violation)
            .map(|(mut report, found)| {
                is_decided.fetch_or(!report.violated.is_empty(), Ordering::Relaxed);
                report.missing.retain(|_| !is_lifted);
                (report, found)
            })
            .inspect_err(|_| {
                katakv_model_process::interrupt::request();
            })
    };
    let restricted = match (args.own.only.is_empty(), prefix.scope_name()) {
        (true, None) => "",
        (true, Some(_)) => " (from the trace on)",
        (false, None) => " (restricted by --only)",
        (false, Some(_)) => " (from the trace on, restricted by --only)",
    };
    let results = live_check::check_by(
        search,
        scopes,
        options,
        |_, _| {},
        |result| {
            if let Ok((report, _)) = result {
                let is_idle = trigger.is_some_and(|it| !it.has_fired()) && report.passes();
                let line = if is_idle {
                    table::scope_with_verdict(report, "exhausted, the mutant was never triggered here")
                } else {
                    table::scope(report)
                };
                print_line(line + restricted);
            }
        },
    );
    let mut reports = Vec::new();
    let mut all = OwnReport::default();
    for (result, chosen) in results.into_iter().zip(&selection.scopes) {
        let (report, mut found) = result.map_err(|problem| error(USAGE, problem))?;
        for path in found.always.iter_mut().flat_map(|outcome| &mut outcome.path) {
            keep_budgets(path, chosen);
        }
        all.always.extend(found.always);
        all.reached.extend(found.reached);
        all.with_long_path.extend(found.with_long_path);
        reports.push(report);
    }
    all.always.sort_by_key(|it| {
        args.own
            .always
            .iter()
            .position(|text| it.name.starts_with(&format!("`{text}`")))
    });
    Ok((reports, all))
}
