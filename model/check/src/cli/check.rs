//! `check`.

use super::{interrupt, no_such};
use katakv_model::process::terminal::{note, say};
use katakv_model::scopes;
use katakv_model::search::check::{ScopeReport, SearchOptions, Verdict};
use katakv_model::search::coverage;
use katakv_model::show::{json, live_check, table};
use std::process::ExitCode;

/// Nothing was found, but not every state was seen.
const NOT_EXHAUSTED: u8 = 3;

#[derive(clap::Args)]
#[command(after_help = "\
Examples:
  katakv-model check                                  the quick scopes: a minute on two cores
  katakv-model check standard                         what CI checks: some minutes
  katakv-model check tiny votes --coverage            two scopes, and which branches, messages and faults they cover
  katakv-model check --actors                         the quick scopes as Stateright actors: twice as long
  katakv-model check full --seconds 60                every exhaustive scope, a minute each at most
  katakv-model check storm --seconds 600 --seed 7     random walks through a large scope; exit code 3

Exit codes:
  0    every property holds in every state
  1    a property is violated, or a witness is missing
  2    wrong usage
  3    nothing was found, but not every state was seen
  130  ended with Ctrl-C, after printing what was found so far")]
pub(crate) struct Args {
    /// What to check: a set (quick, standard, full, deep) or scopes by name.
    #[arg(value_name = "SET|SCOPE", default_value = "quick")]
    what: Vec<String>,
    /// Search the Stateright actors instead of the faster model. Both have the same states and properties.
    #[arg(long)]
    actors: bool,
    /// Threads to search with. Scopes of the sets quick and standard are searched side by side, and share them.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u8).range(1..=64))]
    threads: u8,
    /// Seconds for each scope at most, instead of the scope's own limit.
    #[arg(long)]
    seconds: Option<u64>,
    /// The seed of the random walks through deep scopes.
    #[arg(long, default_value_t = 0)]
    seed: u64,
    /// The number of the first random walk: where an earlier search with this seed ended.
    #[arg(long, default_value_t = 0)]
    from: u64,
    /// Also print what is covered: branches of the core, messages, replies, faults, witnesses. After `full`,
    /// fail if something is never covered and has no documented reason.
    #[arg(long)]
    coverage: bool,
    /// Print the result as JSON.
    #[arg(long, conflicts_with = "coverage")]
    json: bool,
}

pub(crate) fn run(args: &Args) -> ExitCode {
    let scopes = match scopes::named(&args.what) {
        Ok(scopes) => scopes,
        Err(unknown) => return no_such("set or scope", unknown, &scopes::names()),
    };
    let options = SearchOptions {
        threads: usize::from(args.threads),
        actors: args.actors,
        seed: args.seed,
        from: args.from,
        coverage: args.coverage,
        seconds_max: args.seconds,
    };
    interrupt::ends_early();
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
    if args.json {
        let run = json::check_report(&reports);
        say(serde_json::to_string_pretty(&run).expect("names and numbers are JSON"));
    } else {
        print(&reports);
    }
    if let Some(code) = interrupt::code() {
        return code;
    }
    if args.coverage {
        say(format_args!("\n{}", coverage::render(&reports).trim_end()));
        if coverage::is_whole(&reports) == Some(false) {
            return ExitCode::FAILURE;
        }
    }
    match reports.iter().map(ScopeReport::verdict).max() {
        None | Some(Verdict::Holds) => ExitCode::SUCCESS,
        Some(Verdict::Fails) => ExitCode::FAILURE,
        Some(Verdict::NotExhausted) => ExitCode::from(NOT_EXHAUSTED),
    }
}

fn print(reports: &[ScopeReport]) {
    say(table::scopes_summary(reports).trim_end());
    for trace in reports.iter().filter_map(|report| report.counterexample.as_ref()) {
        say(format_args!("\nA path to the violation in {}:", trace.scope));
        match trace.system().and_then(|system| trace.describe(&system)) {
            Ok(text) => say(text.trim_end()),
            Err(error) => note(format_args!("error: {error}")),
        }
    }
}
