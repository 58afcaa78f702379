//! `report`.

use super::mutants::search_mutants;
use super::{FAILURE, USAGE, error, interrupt};
use katakv_model_actors::process::terminal::say;
use katakv_model_actors::{ScopeSet, scopes};
use katakv_model_mutants as mutants;
use katakv_model_mutants::Mutant;
use katakv_model_search::check::{ScopeReport, SearchOptions, Verdict, exit_code};
use katakv_model_search::matrix::Matrix;
use katakv_model_ui::live_check;
use katakv_model_ui::report::{PartResult, Report};
use std::path::PathBuf;
use std::process::ExitCode;

#[derive(clap::Args)]
#[command(after_help = "\
Examples:
  katakv-model report page                            quick scopes and mutants, as page/index.html
  katakv-model report page tiny votes                 two scopes, and their mutants

Exit codes:
  0    everything holds
  1    something does not hold, or the page cannot be written
  2    wrong usage
  130  stopped with Ctrl-C; the page has the results so far")]
pub(crate) struct Args {
    /// The folder of the page. It is created if it does not exist.
    #[arg(value_name = "DIR")]
    directory: PathBuf,
    /// What to check, with its mutants: sets or scopes by name. By default the quick set, and all mutants.
    #[arg(value_name = "SET|SCOPE")]
    what: Vec<String>,
}

pub(crate) fn run(args: &Args) -> ExitCode {
    let quick = [ScopeSet::Quick.name().to_owned()];
    let what = if args.what.is_empty() {
        &quick[..]
    } else {
        &args.what
    };
    let scopes = match scopes::all_chosen(what, "") {
        Ok(scopes) => scopes,
        Err(problem) => return error(USAGE, problem),
    };
    let cannot_write = |problem: std::io::Error| {
        let directory = args.directory.display();
        error(FAILURE, format_args!("cannot write {directory}: {problem}"))
    };
    interrupt::ends_early();
    // Now, and not after minutes.
    if let Err(problem) = std::fs::create_dir_all(&args.directory) {
        return cannot_write(problem);
    }
    let mut report = Report::default();
    let options = SearchOptions {
        coverage: true,
        ..SearchOptions::with_threads(2)
    };
    report.checked = live_check::check(
        &scopes,
        options,
        |scope, stage| report.sample(scope, stage),
        |_| {},
    );
    let is_wanted =
        |mutant: &&Mutant| args.what.is_empty() || scopes.iter().any(|scope| scope.name == mutant.scope);
    let mutants: Vec<_> = mutants::ALL.iter().filter(is_wanted).collect();
    report.mutant_results = search_mutants(&mutants);
    let matrix = Matrix::of(&report.mutant_results);
    let unique: usize = report.checked.iter().map(|checked| checked.unique).sum();
    let checked = format!("{} scopes, {unique} unique states", report.checked.len());
    let caught = format!("{} of {} caught", matrix.killed(), report.mutant_results.len());
    let (scopes_hold, mutants_caught) = (report.checked.iter().all(ScopeReport::passes), matrix.holds());
    let interrupted = interrupt::code();
    if interrupted.is_some() {
        let why =
            "Ctrl-C has stopped this run. The page has the results so far, and no verdict on the whole.";
        report.texts.push(("Incomplete".to_owned(), why.to_owned()));
    } else {
        report.parts = vec![
            PartResult::whole("check", scopes_hold, checked),
            PartResult::whole("mutants", mutants_caught, caught),
        ];
    }
    if let Err(problem) = report.write(&args.directory) {
        return cannot_write(problem);
    }
    say(args.directory.join("index.html").display());
    interrupted.unwrap_or_else(|| exit_code([scopes_hold, mutants_caught].map(Verdict::of)))
}
