//! `mutants --harm`: continues each mutant's counterexample until a client notices the bug.

use super::title;
use crate::cli::{NOT_EXHAUSTED, error, interrupt};
use katakv_model_actors::Scope;
use katakv_model_mutants::Mutant;
use katakv_model_process::terminal::say;
use katakv_model_process::text::grouped;
use katakv_model_search::watchdog::Deadline;
use katakv_model_trace::{Trace, comment};
use katakv_model_ui::harm::{Futures, WALKS_MAX};
use katakv_model_ui::trace_source;
use std::process::ExitCode;

/// Prints what a client suffers from each mutant.
pub(super) fn run(mutants: &[&'static Mutant], with_steps: bool) -> Result<ExitCode, ExitCode> {
    interrupt::exit_with_message("the search is stopped");
    let walks = grouped(WALKS_MAX as usize);
    let not_found =
        format!("No harm to a client was found in {walks} random continuations. There may still be some.");
    for mutant in mutants {
        let harm = describe_client_harm(&counterexample(mutant), with_steps)
            .map_err(|problem| error(NOT_EXHAUSTED, format_args!("{}: {problem}", mutant.name)))?;
        if with_steps {
            say(format_args!(
                "{}\n{}",
                title(mutant),
                harm.unwrap_or_else(|| comment(&not_found))
            ));
        } else {
            say(format_args!(
                "{:<34} {}",
                mutant.name,
                harm.as_ref().unwrap_or(&not_found)
            ));
        }
    }
    Ok(ExitCode::SUCCESS)
}

/// The mutant's shortest counterexample. If there is none, an empty trace in the mutant's scope.
fn counterexample(mutant: &'static Mutant) -> Trace {
    let golden = trace_source::golden_counterexample(mutant).filter(|trace| trace.scope == mutant.scope);
    golden
        .or_else(|| super::search_mutants(&[mutant]).pop()?.trace)
        .unwrap_or_else(|| Trace::new(mutant.scope, Some(mutant.name), Vec::new()))
}

/// Searches on from `path` for a failure that a client notices. Describes the failure in one line, or as a
/// summary and a trace if `with_steps` is set. Returns `None` if the search finds none.
fn describe_client_harm(path: &Trace, with_steps: bool) -> Result<Option<String>, String> {
    let mut deadline = Deadline::new(Scope::BASE.stop);
    let start = Futures::new(path, &mut deadline)?;
    let commands = start.search(WALKS_MAX, &mut |_| deadline.check())?;
    let futures = start.after(&commands.unwrap_or_default(), &mut deadline)?;
    let Futures { wrong, correct, .. } = &futures;
    if !with_steps || wrong.current.client.harm.is_none() {
        return Ok(wrong.current.client.harm.as_ref().map(ToString::to_string));
    }
    let actions = (1..)
        .zip(&wrong.turns)
        .map(|(number, turn)| format!("Action {number}: {}", turn.title()));
    let mut summary = Vec::from_iter(futures.path_summary().into_iter().chain(actions));
    summary.push(format!("With the bug:\n  {}", wrong.ending(correct).join("\n  ")));
    summary.push(format!(
        "Without the bug:\n  {}",
        correct.ending(wrong).join("\n  ")
    ));
    summary.extend(futures.differences());
    wrong.text(&summary).map(Some)
}
