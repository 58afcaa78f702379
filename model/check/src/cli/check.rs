//! `check`: its flags and its searches. `check/results.rs` prints what they have found.

mod results;

use super::onward::Prefix;
use super::output::Then;
use super::own_args::{LivenessArgs, OwnArgs, client_steps_hint};
use super::scope_args::{Limits, With};
use super::{FAILURE, USAGE, code, error, interrupt};
use katakv_core::Sound;
use katakv_model::process::terminal::{Progress, note, say};
use katakv_model::search::check::{ScopeReport, SearchOptions, Stage};
use katakv_model::search::shard::Shard;
use katakv_model::search::{coverage, recoverability};
use katakv_model::{Scope, ScopeSet, scopes};
use katakv_model_lib::scopes::{Guarantee, Selection};
use katakv_model_search::check_own::{self, OwnReport};
use katakv_model_search::guarantee::GuaranteeReport;
use katakv_model_search::own::onward::keep_budgets;
use katakv_model_search::own::{Outcome, Own};
use katakv_model_search::trigger::Trigger;
use katakv_model_show::{junit, live_check, table};
use katakv_model_trace::{Claimed, Question, comment};
use results::Results;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};

#[derive(clap::Args)]
#[command(after_help = "\
Examples:
  katakv-model check                                  the quick scopes
  katakv-model check read-your-writes                 one guarantee; `replication` is another
  katakv-model check --guarantee failover             the third; plain `failover` is one scope
  katakv-model check standard                         what CI checks: some minutes
  katakv-model check tiny votes --coverage            two scopes, and the branches, messages and
                                                      faults that they cover
  katakv-model check tiny --with writes=2,crashes=1   other bounds
  katakv-model check mine.toml                        your own scope; start from `scopes --keys`
  katakv-model check tiny --always 'n0.applied <= n0.commit'
                                                      your own property; see `find --help`
  katakv-model check tiny --whenever 'crashes > 0' \\
      --eventually 'nodes.exists(n, n.serves)'
                                                      something that must happen in every fair run
  katakv-model check tiny --always 'n0.commit <= n0.synced' \\
      --show n0.disk.last -o why.html
                                                      a counterexample as a page; or try --explore
  katakv-model check main --only 'n2.epoch < 2'       a part of a scope
  katakv-model check --from lost.trace                what can follow this trace, with fresh budgets
  katakv-model check votes --always 'n0.disk.epoch >= before.n0.disk.epoch'
                                                      a property of each step
  katakv-model check --actors                         as Stateright actors: twice as long
  katakv-model check full --seconds 60                every exhaustive scope, a minute each at most
  katakv-model check full --shard 2/8                 the second of eight shares
  katakv-model check full --except standard           only the largest scopes
  katakv-model check storm --seconds 600 --seed 7     random walks in a large scope; exit code 3

Exit codes:
  0    no property is violated in any state; the output says what was not exercised, and what
       --with, --only or --except has left out
  1    a property is violated, or a witness or a scenario is missing, or --with leaves a guarantee
       no failover at all
  2    wrong usage, or an expression cannot be evaluated
  3    nothing was found, but not every state was seen, or --whenever was never true, or no node had
       to stay away, or the mutant was never triggered, or a guarantee's own property was not
       exercised
  130  ended with Ctrl-C, after printing what was found so far")]
pub(crate) struct Args {
    /// What to check: a guarantee, a set (quick, standard, full, deep), scopes by name, or TOML files
    /// [default: quick, or the scope of the trace of --from].
    #[arg(value_name = "SET|SCOPE")]
    what: Vec<String>,
    /// Check the scopes of a guarantee, as Stateright actors: replication, failover or read-your-writes.
    #[arg(long, value_name = "NAME", value_parser = Guarantee::named, conflicts_with_all = ["what"])]
    guarantee: Option<&'static Guarantee>,
    #[command(flatten)]
    with: With,
    /// Leave out this set or scope. May be repeated.
    #[arg(long, value_name = "SET|SCOPE")]
    except: Vec<String>,
    #[command(flatten)]
    own: OwnArgs,
    #[command(flatten)]
    liveness: LivenessArgs,
    /// Check this wrong protocol, to see whether a property catches it.
    #[arg(long, value_name = "NAME", conflicts_with = "coverage")]
    mutant: Option<String>,
    /// Search the Stateright actors instead of the faster model. Both have the same states and properties.
    #[arg(long)]
    actors: bool,
    /// Threads to search with. Scopes of the sets quick and standard are searched side by side, and share them.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u8).range(1..=64))]
    threads: u8,
    #[command(flatten)]
    limits: Limits,
    /// The seed of the random walks through deep scopes.
    #[arg(long, default_value_t = 0)]
    seed: u64,
    /// The number of the first random walk: where an earlier search with this seed ended [default: 0].
    #[arg(long, value_name = "N")]
    first_walk: Option<u64>,
    /// Begin at the end of this trace: a file, or a mutant for its counterexample. The budgets of the scope
    /// count from there, and the result is the whole path. A number here is the older form of --first-walk.
    #[arg(long, value_name = "TRACE")]
    from: Vec<String>,
    /// Only share K of N, to divide the work among machines: every N-th exhaustive scope, and walks of its own through each deep one.
    #[arg(long, value_name = "K/N")]
    shard: Option<Shard>,
    /// Also print what is covered: branches of the core, messages, replies, faults, witnesses. After `full`,
    /// fail if something is never covered and has no documented reason.
    #[arg(long)]
    coverage: bool,
    /// List every property, also those that were not exercised. For a guarantee, also print the statistics and all
    /// bounds of each scope, and search the remaining scopes after a violation.
    #[arg(long)]
    verbose: bool,
    /// Print the result as JSON.
    #[arg(long, conflicts_with = "coverage")]
    json: bool,
    #[command(flatten)]
    then: Then,
    /// Also write the result to FILE as JUnit XML.
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
}

impl Args {
    /// The number of the first random walk, and the trace of `--from`.
    fn beginnings(&self) -> Result<(u64, Option<&str>), ExitCode> {
        let numbers = self.from.iter().filter_map(|from| from.parse::<u64>().ok());
        let walks = Vec::from_iter(numbers.chain(self.first_walk));
        let traces = Vec::from_iter(self.from.iter().filter(|from| from.parse::<u64>().is_err()));
        if walks.len() > 1 || traces.len() > 1 {
            return Err(error(
                USAGE,
                "give at most one trace with --from, and one number with --first-walk",
            ));
        }
        Ok((
            walks.first().copied().unwrap_or(0),
            traces.first().map(|trace| trace.as_str()),
        ))
    }

    /// The scopes to search, before `--from` raises their budgets.
    fn selection(&self, prefix: &Prefix) -> Result<Selection, ExitCode> {
        let default = [prefix.scope_name().unwrap_or("quick").to_owned()];
        let names = if self.what.is_empty() {
            &default
        } else {
            &self.what[..]
        };
        let mut selection = Selection::new(self.guarantee, names).map_err(|problem| error(USAGE, problem))?;
        let except = scopes::all_chosen(&self.except, "").map_err(|problem| error(USAGE, problem))?;
        let except = Vec::from_iter(except.iter().map(|scope| self.with.name_of(scope)));
        selection
            .scopes
            .retain(|scope| !except.contains(&self.with.name_of(scope)));
        let mut selection = self.with.on(selection, |scope| prefix.as_searched(scope))?;
        if !self.own.only.is_empty() {
            selection.leave_out_shared_scopes("--only");
        }
        if !self.own.always.is_empty() {
            selection.leave_out_shared_scopes("--always");
        }
        if self.liveness.texts().next().is_some() {
            selection.leave_out_shared_scopes("--eventually");
        }
        if selection.scopes.is_empty() {
            return Err(error(
                USAGE,
                "`--except` leaves no scope: nothing would be checked",
            ));
        }
        if let Some(scope) = prefix.scope_name().filter(|_| !selection.guarantees.is_empty()) {
            let problem =
                format!("a trace belongs to one scope. Leave out the guarantee, to search `{scope}`");
            return Err(error(USAGE, problem));
        }
        if let Some(shard) = self.shard {
            selection.scopes = share(selection.scopes, shard).map_err(|problem| error(USAGE, problem))?;
        }
        selection.scopes = selection
            .scopes
            .into_iter()
            .map(|scope| self.limits.on(scope))
            .collect();
        Ok(selection)
    }

    fn namesake_hint(&self) -> Option<String> {
        Guarantee::namesake_hint(&self.what, "katakv-model check")
    }

    /// Whether the screens of the guarantees take the place of the tables of all scopes and properties.
    fn is_brief(&self, selection: &Selection) -> bool {
        !self.verbose && selection.has_only_guarantees()
    }
}

pub(crate) fn run(args: &Args) -> Result<ExitCode, ExitCode> {
    let (first_walk, trace) = args.beginnings()?;
    let mut prefix = Prefix::new(trace, args.mutant.as_deref(), &args.limits)?;
    let trigger = prefix.mutant.map(Trigger::watch);
    prefix.mutant = trigger.map(|it| it.mutant);
    let mut selection = args.selection(&prefix)?;
    let actors = args.actors || !selection.guarantees.is_empty();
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
        actors,
        seed: args.seed,
        from: args
            .shard
            .map_or(first_walk, |shard| shard.first_walk(first_walk)),
        coverage: args.coverage,
        seconds_max: None,
    };
    args.then.show.check(&scopes)?;
    args.then.handle_interrupts();
    let (mut reports, own) = check_safety(args, &scopes, &selection, &prefix, trigger, options)?;
    let (mut outcomes, mut progress) = (own.always, Progress::new());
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
    let violations = reports.iter().zip(chosen).filter_map(|(report, chosen)| {
        let mut path = claimed(report)?;
        keep_budgets(&mut path, chosen);
        Some(path)
    });
    let violations = violations.map(|claimed| args.then.show.explain(claimed));
    let violations = violations.collect::<Result<Vec<_>, _>>()?;
    let paths = args.then.show.explain_all(&mut outcomes)?;
    let never_triggered = trigger.and_then(|it| it.revise(&mut reports, &mut outcomes));
    let judge = |guarantee: &&'static Guarantee| {
        let mut report = GuaranteeReport::new(guarantee, &reports);
        report.reached = &own.reached;
        report.is_restricted = !args.own.only.is_empty();
        if !report.is_restricted {
            report = report.with_scenarios(prefix.mutant.map_or(&Sound, |mutant| mutant.rules));
        }
        if reports.len() < scopes.len() || katakv_model::process::interrupt::requested() {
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
        guarantees: selection.guarantees.iter().map(judge).collect(),
        outcomes: &outcomes,
        always,
        violations: &violations,
        restriction: constraints.restriction(),
        unused_bounds,
        long_paths: long_paths.collect(),
        reached: &own.reached,
        hint: client_steps_hint(expressions, &scopes),
        namesake: args.namesake_hint(),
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
    let worst = results.verdict();
    args.then
        .with_first(violations.into_iter().chain(paths), &constraints)?;
    if let Some(code) = interrupt::code() {
        return Ok(code);
    }
    if args.coverage {
        say(format_args!("\n{}", coverage::render(&reports).trim_end()));
        if coverage::is_whole(&reports) == Some(false) {
            return Ok(ExitCode::FAILURE);
        }
    }
    Ok(code(worst))
}

/// The counterexample of a scope. Recoverability is checked only where no safety property is violated.
fn claimed(report: &ScopeReport) -> Option<Claimed> {
    let trace = report.counterexample.clone()?;
    if report.recovery.is_some() {
        return Some(Claimed::new(
            trace,
            Question::Always(recoverability::NAME.to_owned()),
        ));
    }
    Some(trace.into())
}

fn share(scopes: Vec<Scope>, shard: Shard) -> Result<Vec<Scope>, String> {
    let (deep, exhaustive): (Vec<Scope>, _) =
        scopes.into_iter().partition(|scope| scope.set == ScopeSet::Deep);
    match shard.of(exhaustive) {
        Err(problem) if deep.is_empty() => Err(problem.to_string()),
        own => Ok([own.unwrap_or_default(), deep].concat()),
    }
}

/// Prints a violation while the search goes on with other properties. The path is in comments, because the
/// lines of the table follow it, and the whole output is a file of traces. Beside JSON it goes to stderr.
fn tell_early(args: &Args, violation: &Outcome) {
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
    args.namesake_hint().into_iter().for_each(print_line);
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
        let tell = |violation: &Outcome| tell_early(args, violation);
        // Other bounds lift a scope's witnesses, but the verdict on a guarantee asks which of them have occurred.
        let is_lifted = scope.shows.is_empty() && selection.guarantees.iter().any(|it| it.has(&scope));
        if let Some(built_in) = scopes::find(scope.root_name()).filter(|_| is_lifted) {
            scope.shows = built_in.shows;
        }
        check_own::run(scope, prefix.mutant, own, options, progress, tell)
            .map(|(mut report, found)| {
                is_decided.fetch_or(!report.violated.is_empty(), Ordering::Relaxed);
                report.missing.retain(|_| !is_lifted);
                (report, found)
            })
            .inspect_err(|_| {
                katakv_model::process::interrupt::request();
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
    let (mut reports, mut all) = (Vec::new(), OwnReport::default());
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
