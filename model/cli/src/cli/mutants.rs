//! The `mutants` command, which checks that each mutant is caught.

mod harm;

use super::output::Show;
use super::scope_args::With;
use super::{FAILURE, error, interrupt, report_unknown_name};
use katakv_model_actors::properties;
use katakv_model_mutants as mutants;
use katakv_model_mutants::Mutant;
use katakv_model_process::interrupt::requested as is_interrupted;
use katakv_model_process::terminal::{ParallelProgress, say};
use katakv_model_search::check::{Verdict, exit_code};
use katakv_model_search::matrix::Matrix;
use katakv_model_search::mutant_search;
use katakv_model_search::mutant_search::{MutantResult, without_counterexample};
use katakv_model_trace::{Trace, comment};
use katakv_model_ui::explain::lacked_path;
use katakv_model_ui::junit;
use katakv_model_ui::junit::Case;
use std::path::PathBuf;
use std::process::ExitCode;

#[derive(clap::Args)]
#[command(after_help = "\
Examples:
  katakv-model mutants                                all of them, in a quarter of a minute
  katakv-model mutants early-vote-request --trace     one, with its shortest counterexample
  katakv-model mutants vote-not-persisted --harm      continued until a client is harmed
  katakv-model mutants commit-on-one-copy --until \"leader completeness\"
                                                      the shortest path that violates that property
  katakv-model mutants --refinement                   which of them the proved protocol catches

Exit codes:
  0    every mutant is caught as expected; if all were searched, each property is needed, too
  1    a mutant survives, or another property catches it
  2    wrong usage
  3    with --harm: the search could not be finished
  130  stopped with Ctrl-C; the results so far are printed")]
pub(crate) struct Args {
    /// The mutants to search; all of them by default.
    #[arg(value_name = "MUTANT")]
    mutants: Vec<String>,
    /// Search this scope, a name or a TOML file, instead of each mutant's own.
    #[arg(long)]
    scope: Option<String>,
    #[command(flatten)]
    with: With,
    /// Also write the result to FILE as JUnit XML.
    #[arg(long, value_name = "FILE", conflicts_with = "until")]
    junit: Option<PathBuf>,
    /// Print the matrix of mutants and properties as JSON.
    #[arg(long, conflicts_with = "trace")]
    json: bool,
    /// Print the shortest counterexample of each mutant, and why it is one. For named mutants, print nothing
    /// else.
    #[arg(long)]
    trace: bool,
    /// Print the shortest path on which the mutants violate PROPERTY, even if others are violated before.
    /// `properties` lists them.
    #[arg(long, value_name = "PROPERTY", requires = "mutants", conflicts_with = "json")]
    until: Option<String>,
    #[command(flatten)]
    show: Show,
    /// Print which mutants leave the proved protocol, after how many steps, and how many a property needs.
    #[arg(long, conflicts_with_all = ["until", "json", "junit"])]
    refinement: bool,
    /// Continue each counterexample until a client notices: a write is gone or applied twice, a read is
    /// stale, or no answer comes. For named mutants, or with --trace, print the whole path. Otherwise print a
    /// line each.
    #[arg(long, conflicts_with_all = ["until", "json", "junit", "refinement", "show"])]
    harm: bool,
}

/// The mutants that were asked for, each with the scope to search.
fn selected_mutants(args: &Args) -> Result<Vec<&'static Mutant>, ExitCode> {
    args.mutants
        .iter()
        .try_for_each(|name| super::mutant(name).map(drop))?;
    let is_named = |mutant: &&Mutant| {
        args.mutants.is_empty()
            || args
                .mutants
                .iter()
                .any(|name| name.eq_ignore_ascii_case(mutant.name))
    };
    let in_its_scope = |mutant: &'static Mutant| {
        let scope = args
            .with
            .scope(args.scope.as_deref().unwrap_or(mutant.scope))?
            .name;
        Ok(&*Box::leak(Box::new(Mutant { scope, ..*mutant })))
    };
    mutants::ALL.iter().filter(is_named).map(in_its_scope).collect()
}

pub(crate) fn run(args: &Args) -> Result<ExitCode, ExitCode> {
    let mutants = selected_mutants(args)?;
    args.show.check(&[])?;
    if let Some(name) = &args.until {
        return print_paths_to_violation(&mutants, name, &args.show);
    }
    if args.harm {
        return harm::run(&mutants, args.trace || !args.mutants.is_empty());
    }
    interrupt::stop_search_early();
    let results = search_mutants(&mutants);
    if args.refinement {
        print_proof_departures(&results, args.trace);
        return Ok(interrupt::exit_code_if_pressed().unwrap_or(ExitCode::SUCCESS));
    }
    let matrix = Matrix::of(&results);
    let mut parts = Vec::new();
    if args.json {
        parts.push(serde_json::to_string_pretty(&matrix).expect("names and numbers are JSON"));
    } else if args.mutants.is_empty() || !args.trace {
        parts.push(matrix.render());
    }
    let told = results.iter().filter(|_| args.trace || args.junit.is_some());
    let texts = told
        .map(|result| counterexample(result, &args.show))
        .collect::<Result<Vec<_>, _>>()?;
    if args.trace {
        parts.extend(texts.iter().cloned());
    }
    say(parts.join("\n").trim_end());
    let case = |(result, text): (&MutantResult, String)| {
        Case::new(result.mutant.name, Verdict::of(result.as_expected()), text)
    };
    let cases = Vec::from_iter(results.iter().zip(texts).map(case));
    junit::write(args.junit.as_deref(), "mutants", &cases).map_err(|problem| error(FAILURE, problem))?;
    Ok(interrupt::exit_code_if_pressed().unwrap_or_else(|| exit_code([Verdict::of(matrix.holds())])))
}

/// Prints the shortest path on which each of the mutants violates the property called `name`.
fn print_paths_to_violation(
    mutants: &[&'static Mutant],
    name: &str,
    show: &Show,
) -> Result<ExitCode, ExitCode> {
    let Some(property) = properties::ALL.iter().find(|property| property.name == name) else {
        let known: Vec<&str> = properties::ALL.iter().map(|property| property.name).collect();
        return Err(report_unknown_name("property", name, &known));
    };
    let mut all_found = true;
    for mutant in mutants {
        say(title(mutant));
        match mutant_search::trace_until(mutant, property) {
            Some(trace) => say(show.explain(trace.into())?.explained.text().trim_end()),
            None => {
                all_found = false;
                say(format_args!(
                    "      It was not seen to violate “{name}” in the scope {}.",
                    mutant.scope
                ));
            }
        }
    }
    Ok(exit_code([Verdict::of(all_found)]))
}

/// Prints where each mutant first leaves the proved protocol.
fn print_proof_departures(results: &[MutantResult], with_traces: bool) {
    let mut caught = 0;
    let mut earlier = Vec::new();
    say(format_args!(
        "{:<34} {:>8} {:>10}",
        "mutant", "property", "refinement"
    ));
    let steps = |trace: Option<&Trace>| trace.map_or("-".to_owned(), |trace| trace.steps.len().to_string());
    for result in results.iter().take_while(|_| !is_interrupted()) {
        let (trace, how) = mutant_search::departure(result).unzip();
        let name = result.mutant.name;
        let own = steps(result.trace.as_ref());
        let refined = steps(trace.as_ref());
        say(format!("{name:<34} {own:>8} {refined:>10}  {}", how.unwrap_or_default()).trim_end());
        let Some(trace) = trace else { continue };
        if with_traces {
            say(trace
                .with_violations()
                .expect("the search has just taken these steps")
                .trim_end());
        }
        caught += 1;
        earlier.extend(
            result
                .trace
                .as_ref()
                .map(|own| own.steps.len().saturating_sub(trace.steps.len())),
        );
    }
    if is_interrupted() {
        return;
    }
    earlier.retain(|steps| *steps > 0);
    earlier.sort_unstable();
    say(format_args!(
        "\nRefinement alone catches {caught} of {}, and {} of them earlier than a property.",
        results.len(),
        earlier.len()
    ));
    if let Some(most) = earlier.last() {
        say(format_args!(
            "That is by {} steps in the median, and by {most} at most.",
            earlier[earlier.len() / 2]
        ));
    }
}

/// Searches for counterexamples, and shows the progress.
fn search_mutants(mutants: &[&'static Mutant]) -> Vec<MutantResult> {
    let progress = ParallelProgress::new(mutants.len(), "mutants");
    let results = mutant_search::run_all(mutants, 2, |place, mutant| {
        progress.show_with(place, || format!(": {}", mutant.name));
    });
    progress.clear();
    results
}

/// Renders the steps that lead to where a mutant is caught, and the reasons.
fn counterexample(result: &MutantResult, show: &Show) -> Result<String, ExitCode> {
    let mutant = result.mutant;
    let mut reasons = Vec::new();
    let mut text = title(mutant) + "\n";
    if let Some(trace) = &result.trace {
        text += &show.explain(trace.clone().into())?.explained.text();
    }
    if result.as_expected() {
        reasons.extend(without_counterexample(mutant));
        reasons.extend(lacked_path(mutant));
    }
    if !result.as_expected() {
        let caught_by = mutant.caught_by.name();
        reasons.push(format!("NOT AS EXPECTED: “{caught_by}” should catch it."));
    }
    text.extend(reasons.iter().map(|reason| comment(reason)));
    Ok(text)
}

fn title(mutant: &Mutant) -> String {
    format!("{}: {}.", mutant.name, mutant.description)
}
