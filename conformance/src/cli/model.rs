//! The parts of the main job that need the model alone. `katakv-model` has more of them, and more options.

use super::part::{Part, number};
use katakv_model_actors::Scope;
use katakv_model_mutants::{self as mutants, Mutant};
use katakv_model_process::terminal::{ParallelProgress, Progress, say};
use katakv_model_proof as proof;
use katakv_model_proof::threads::side_by_side;
use katakv_model_search::check::{ScopeReport, SearchOptions, Verdict};
use katakv_model_search::liveness::BuiltIn;
use katakv_model_search::matrix::Matrix;
use katakv_model_search::own::Outcome;
use katakv_model_search::verdicts::{self, PropertyVerdict};
use katakv_model_search::{mutant_search, watchdog};
use katakv_model_ui::nearest_miss::{self, NearestMiss};
use katakv_model_ui::report::{PartResult, Report};
use katakv_model_ui::{json, live_check, outcomes, table};
use serde_json::json;

/// Searches those of `scopes` that `report` has no result for, and adds the results to it. With `verbose`, prints
/// the line of each scope as soon as it is done.
pub fn search(scopes: &[Scope], report: &mut Report, verbose: bool) {
    let is_new = |scope: &Scope| report.checked.iter().all(|known| known.scope.name != scope.name);
    let scopes = Vec::from_iter(scopes.iter().copied().filter(is_new));
    let reports = live_check::check(
        &scopes,
        SearchOptions::with_threads(threads()),
        |scope, stage| report.sample(scope, stage),
        |report| {
            if verbose {
                say(table::scope(report));
            }
        },
    );
    report.checked.extend(reports);
}

/// Checks `scopes` exhaustively. The result also covers the scopes that earlier parts have searched.
pub fn check(scopes: &[Scope], report: &mut Report, verbose: bool) -> Part {
    if verbose {
        say(table::scope_titles());
        report.checked.iter().map(table::scope).for_each(say);
    }
    search(scopes, report, verbose);
    let reports = &report.checked;
    let part = Part {
        text: format!("{}\n{}", refinement_summary(reports), text(reports, verbose)),
        summary: summary(reports),
        brief: summary_line(reports),
        holds: reports.iter().all(ScopeReport::passes),
        json: json::check_report(reports),
    };
    let worst = reports.iter().map(ScopeReport::verdict).max();
    blame_lack_of_memory(part, worst, watchdog::has_lacked_memory())
}

fn summary_line(reports: &[ScopeReport]) -> String {
    format!(
        "every state of {} scopes: {}",
        reports.len(),
        verdicts::counted(reports)
    )
}

/// How far the search got, the verdicts on the properties, and how much of the search the proof covers.
fn summary(reports: &[ScopeReport]) -> String {
    let exhausted = reports.iter().filter(|report| report.exhausted).count();
    let states = number(reports.iter().map(|report| report.unique).sum());
    let mut text = format!(
        "{exhausted} of {} scopes were searched completely: {states} states.",
        reports.len()
    );
    let verdicts = Vec::from_iter(PropertyVerdict::all(reports));
    let count = |wanted| verdicts.iter().filter(|(_, verdict)| *verdict == wanted).count();
    text += &format!(" {} properties hold.", count(PropertyVerdict::Holds));
    for (name, verdict) in &verdicts {
        if reports.iter().any(|report| report.violated.contains(name)) {
            text += &format!(" “{name}” is {verdict}.");
        }
    }
    text.extend(
        reports
            .iter()
            .find_map(table::departure)
            .map(|it| format!(" {it}")),
    );
    let idle = count(PropertyVerdict::NotExercised);
    if idle > 0 {
        text += &format!(
            " {idle} more are about something that never occurs in these scopes; `--verbose` names them."
        );
    }
    if reports.iter().all(ScopeReport::passes) {
        let refined = reports.iter().filter(|report| report.refined_edges() > 0).count();
        text += &format!("\nIn {refined} scopes, every step also matches the abstract protocol of `prove`.");
        if refined < reports.len() {
            text += " The other scopes have steps that the proof does not cover, such as a disk rollback.";
        }
    }
    text
}

/// Blames the machine in the summary of `part` if memory ran out before its search found anything wrong. Such
/// a search says nothing about the protocol.
pub fn blame_lack_of_memory(mut part: Part, worst: Option<Verdict>, has_lacked_memory: bool) -> Part {
    if worst == Some(Verdict::NotExhausted) && has_lacked_memory {
        part.summary = format!("{}: too little memory. {}", PartResult::TROUBLE, part.summary);
    }
    part
}

/// How many edges count as steps of the proved protocol.
fn refinement_summary(reports: &[ScopeReport]) -> String {
    let refined = number(reports.iter().map(ScopeReport::refined_edges).sum());
    let others = number(reports.iter().map(ScopeReport::unrefined_edges).sum());
    format!(
        "{refined} edges are in scopes whose every step refines the proved protocol, and {others} in others."
    )
}

/// The detailed report: the failed scopes, unless they are printed already, the verdict on each property, and
/// the counterexamples.
fn text(reports: &[ScopeReport], are_printed: bool) -> String {
    let failed = reports.iter().filter(|report| !are_printed && !report.passes());
    let failed: String = failed.map(|report| table::scope(report) + "\n").collect();
    failed
        + &table::scopes_summary(reports)
        + &String::from_iter(reports.iter().filter_map(path).chain(nearest_miss_text(reports)))
}

/// The path that comes nearest to a missing witness.
pub fn nearest_miss_text(reports: &[ScopeReport]) -> Option<String> {
    let NearestMiss { path, text } = nearest_miss::of(reports, None)?;
    Some(format!("\n{text}\n\n{}", path.with_violations().ok()?))
}

/// The path of a scope that fails, below a title.
pub fn path(report: &ScopeReport) -> Option<String> {
    let path = report.path()?.with_violations().ok()?;
    Some(format!("\n{}\n{path}", table::path_title(report)))
}

/// Checks the liveness property called `name`, which belongs to none of the three guarantees. `brief` says what it shows.
pub fn check_other_liveness(name: &str, brief: &str) -> Part {
    let live = liveness(name);
    let part = Part {
        text: outcomes::text(&live),
        summary: liveness_summary(&live),
        brief: format!("{brief} in every fair run ({} states)", state_count_text(&live)),
        holds: worst_verdict(&live) == Verdict::Holds,
        json: json!({"eventually": outcomes::json(&live)}),
    };
    blame_lack_of_memory(part, Some(worst_verdict(&live)), watchdog::has_lacked_memory())
}

/// Checks the built-in liveness property called `name`, in each of its scopes.
pub fn liveness(name: &str) -> Vec<Outcome> {
    let property = BuiltIn::find(name).expect("it is built in");
    side_by_side(&property.scopes(), threads(), |_, scope| {
        let mut progress = Progress::new();
        let outcome = property.check(*scope, None, |so_far| {
            progress.show(|| format!("{name}: {so_far}"));
        });
        progress.clear();
        Some(outcome)
    })
}

pub fn worst_verdict(outcomes: &[Outcome]) -> Verdict {
    Verdict::worst(outcomes.iter().map(|outcome| outcome.verdict))
}

/// How many states the searches have visited.
pub fn state_count_text(outcomes: &[Outcome]) -> String {
    number(outcomes.iter().map(|outcome| outcome.unique).sum())
}

pub fn liveness_summary(outcomes: &[Outcome]) -> String {
    let states = state_count_text(outcomes);
    match worst_verdict(outcomes) {
        Verdict::Holds => format!(
            "Liveness holds in every fair run of the model, where messages arrive and timers fire \
             ({states} states, with bounds of its own)."
        ),
        Verdict::NotExhausted => format!("Liveness is NOT SHOWN after {states} states."),
        Verdict::Fails => "Liveness is VIOLATED: a fair run waits for ever.".to_owned(),
    }
}

/// Has z3 prove the protocol.
pub fn prove(report: &mut Report) -> anyhow::Result<Part> {
    let progress = ParallelProgress::new(proof::cases(), "actions");
    let proof = proof::prove(threads(), |begun| progress.show(begun));
    progress.clear();
    let proof = proof?;
    report.texts.push(("The proof".to_owned(), proof.to_string()));
    let trouble = String::from_iter(proof.is_undecided().then(|| format!("{}: ", PartResult::TROUBLE)));
    Ok(Part {
        text: proof.to_string(),
        summary: trouble + &proof.summary(),
        brief: "z3 proves an abstract protocol safe for any number of nodes".to_owned(),
        holds: proof.holds(),
        json: json!(proof),
    })
}

/// Searches for a counterexample to every mutant whose scope is among `scopes`.
pub fn mutants(scopes: &[Scope], report: &mut Report) -> Part {
    // A mutant's scope may be one of these with other bounds.
    let is_here = |mutant: &&Mutant| {
        let root = mutant.scope.split(' ').next();
        scopes.iter().any(|scope| Some(scope.name) == root)
    };
    let chosen: Vec<_> = mutants::ALL.iter().filter(is_here).collect();
    let progress = ParallelProgress::new(chosen.len(), "mutants");
    report.mutant_results = mutant_search::run_all(&chosen, threads(), |done, _| progress.show(done));
    progress.clear();
    let matrix = Matrix::of(&report.mutant_results);
    let part = Part {
        text: matrix.render(),
        summary: format!("{} of {} bugs were found.", matrix.killed(), chosen.len()),
        brief: format!(
            "the model checker finds {} bugs that were put into the protocol",
            matrix.killed()
        ),
        holds: matrix.holds(),
        json: json!(matrix),
    };
    let worst = if part.holds {
        Verdict::Holds
    } else {
        Verdict::NotExhausted
    };
    blame_lack_of_memory(part, Some(worst), watchdog::has_lacked_memory())
}

/// The number of threads for a search: one for each core.
pub fn threads() -> usize {
    std::thread::available_parallelism().map_or(1, |cores| cores.get())
}
