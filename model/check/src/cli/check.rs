//! `check`.

use super::scope_args::{Limits, With};
use super::{FAILURE, USAGE, code, error, find, interrupt};
use katakv_model::process::terminal::say;
use katakv_model::search::check::{ScopeReport, SearchOptions, Verdict};
use katakv_model::search::coverage;
use katakv_model::search::question::{Answer, Question};
use katakv_model::search::shard::Shard;
use katakv_model::show::junit::{self, Case};
use katakv_model::show::{json, live_check, table};
use katakv_model::{Scope, ScopeSet, Trace};
use serde_json::json;
use std::path::PathBuf;
use std::process::ExitCode;

#[derive(clap::Args)]
#[command(after_help = "\
Examples:
  katakv-model check                                  the quick scopes: a minute on two cores
  katakv-model check standard                         what CI checks: some minutes
  katakv-model check tiny votes --coverage            two scopes, and which branches, messages and faults they cover
  katakv-model check tiny --with writes=2,crashes=1   other bounds
  katakv-model check mine.toml                        a scope of your own; `scopes --keys` prints one to start from
  katakv-model check tiny --always 'n0.applied <= n0.commit'
                                                      also a property of your own; `find --help` has the variables
  katakv-model check --actors                         the quick scopes as Stateright actors: twice as long
  katakv-model check full --seconds 60                every exhaustive scope, a minute each at most
  katakv-model check full --shard 2/8                 the second of eight shares
  katakv-model check full --except standard           only the largest scopes
  katakv-model check storm --seconds 600 --seed 7     random walks through a large scope; exit code 3

Exit codes:
  0    no property is violated in any state; the table says which were not exercised
  1    a property is violated, or a witness is missing
  2    wrong usage
  3    nothing was found, but not every state was seen
  130  ended with Ctrl-C, after printing what was found so far")]
pub(crate) struct Args {
    /// What to check: a set (quick, standard, full, deep) or scopes by name, or TOML files.
    #[arg(value_name = "SET|SCOPE", default_value = "quick")]
    what: Vec<String>,
    #[command(flatten)]
    with: With,
    /// Leave out this set or scope. May be repeated.
    #[arg(long, value_name = "SET|SCOPE")]
    except: Vec<String>,
    /// A property of your own: an expression that must be true in every state.
    #[arg(long, value_name = "EXPRESSION")]
    always: Vec<String>,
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
    /// The number of the first random walk: where an earlier search with this seed ended.
    #[arg(long, default_value_t = 0)]
    from: u64,
    /// Only share K of N, to divide the work among machines: every N-th exhaustive scope, and walks of its own through each deep one.
    #[arg(long, value_name = "K/N")]
    shard: Option<Shard>,
    /// Also print what is covered: branches of the core, messages, replies, faults, witnesses. After `full`,
    /// fail if something is never covered and has no documented reason.
    #[arg(long)]
    coverage: bool,
    /// Print the result as JSON.
    #[arg(long, conflicts_with = "coverage")]
    json: bool,
    /// Also write the result to FILE as JUnit XML.
    #[arg(long, value_name = "FILE")]
    junit: Option<PathBuf>,
}

pub(crate) fn run(args: &Args) -> Result<ExitCode, ExitCode> {
    let mut scopes = Vec::from_iter(
        args.with
            .scopes(&args.what)?
            .into_iter()
            .map(|scope| args.limits.on(scope)),
    );
    let except = args.with.scopes(&args.except)?;
    scopes.retain(|scope| except.iter().all(|other| other.name != scope.name));
    if scopes.is_empty() {
        return Err(error(
            USAGE,
            "`--except` leaves no scope: nothing would be checked",
        ));
    }
    let scopes = match args.shard {
        Some(shard) => share(scopes, shard).map_err(|problem| error(USAGE, problem))?,
        None => scopes,
    };
    let own: Result<Vec<_>, _> = args.always.iter().map(|text| Question::against(text)).collect();
    let own = own.map_err(|problem| error(USAGE, problem))?;
    let options = SearchOptions {
        threads: usize::from(args.threads),
        actors: args.actors,
        seed: args.seed,
        from: args.shard.map_or(args.from, |shard| shard.first_walk(args.from)),
        coverage: args.coverage,
        seconds_max: None,
    };
    interrupt::ends_early();
    // First, since an expression may turn out to be wrong.
    let mut own_cases = Vec::new();
    for (text, question) in args.always.iter().zip(&own) {
        for scope in &scopes {
            own_cases.push(own_property(text, question, *scope)?);
        }
    }
    let print_line = |line: String| {
        if !args.json {
            say(line);
        }
    };
    print_line(table::scope_titles());
    let reports = live_check::check(
        &scopes,
        options,
        |_, _| {},
        |report| print_line(table::scope(report)),
    );
    let verdicts = reports.iter().map(ScopeReport::verdict);
    let worst = verdicts.chain(own_cases.iter().map(|case| case.verdict)).max();
    let worst = worst.unwrap_or(Verdict::Holds);
    if args.json {
        let mut run = json::check_report(&reports);
        let own = |case: &Case| json!({"name": case.name, "verdict": json::verdict_text(case.verdict), "text": case.text});
        run["always"] = own_cases.iter().map(own).collect();
        run["verdict"] = json::verdict_text(worst).into();
        say(format_args!("{run:#}"));
    } else {
        print(&reports, &own_cases);
    }
    let cases = Vec::from_iter(junit::of_check(&reports).into_iter().chain(own_cases));
    junit::write(args.junit.as_deref(), "check", &cases).map_err(|problem| error(FAILURE, problem))?;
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

fn share(scopes: Vec<Scope>, shard: Shard) -> Result<Vec<Scope>, String> {
    let (deep, exhaustive): (Vec<Scope>, _) =
        scopes.into_iter().partition(|scope| scope.set == ScopeSet::Deep);
    match shard.of(exhaustive) {
        Err(problem) if deep.is_empty() => Err(problem.to_string()),
        own => Ok([own.unwrap_or_default(), deep].concat()),
    }
}

fn own_property(expression: &str, question: &Question, scope: Scope) -> Result<Case, ExitCode> {
    let (verdict, text) = match find::ask(question, scope, None)? {
        Answer::Unreachable(unique) => (
            Verdict::Holds,
            format!("true in all {} states", table::grouped(unique)),
        ),
        Answer::NotExhausted(so_far) => (Verdict::NotExhausted, format!("not exhausted: {so_far}")),
        Answer::Found(steps) => (
            Verdict::Fails,
            format!("VIOLATED\n{}", text_of(&Trace::new(scope.name, None, steps))),
        ),
    };
    let name = format!("`{expression}` in {}", scope.name);
    Ok(Case { name, verdict, text })
}

fn text_of(trace: &Trace) -> String {
    let text = trace
        .with_violations()
        .expect("the search has just taken these steps");
    text.trim_end().to_owned()
}

/// The paths come last, so that the output is a file of traces.
fn print(reports: &[ScopeReport], own_cases: &[Case]) {
    say(table::scopes_summary(reports).trim_end());
    let (failed, others): (Vec<&Case>, _) = own_cases.iter().partition(|case| case.verdict == Verdict::Fails);
    for case in others.into_iter().chain(failed) {
        say(format_args!("\n{}: {}", case.name, case.text));
    }
    for trace in reports.iter().filter_map(|report| report.counterexample.as_ref()) {
        say(format_args!("\nA path to the violation:\n{}", text_of(trace)));
    }
}
