//! `find`.

use super::output::Output;
use super::scope_args::{Limits, With};
use super::{FAILURE, NOT_EXHAUSTED, USAGE, error, explore, interrupt};
use katakv_core::Sound;
use katakv_model::mutants::Mutant;
use katakv_model::process::terminal::{Progress, say};
use katakv_model::search::question::{Answer, Question};
use katakv_model::show::table::{self, grouped};
use katakv_model::{Scope, Trace};
use serde_json::json;
use std::process::ExitCode;

#[derive(clap::Args)]
#[command(after_help = "\
Examples:
  katakv-model find failover 'n1.role == \"leader\" && n0.commit > n1.commit'
  katakv-model find takeover 'a session gets LOST' -o lost.trace        a witness; `katakv-conformance replay` reads it
  katakv-model find tiny --with crashes=1 'acks.exists(a, a.copies < 2)'
  katakv-model find takeover 'nodes.all(n, n.role == \"candidate\")' --explore

An expression is in CEL (https://cel.dev). Its variables:
  n0, n1, n2    id, role (follower, pre-candidate, candidate, leader), serves, is_voter, epoch, vote, leader, value,
                the indexes last, synced, commit, applied, compacted, and log: a list with epoch, index, is_write
  nodes         the list of these three
  acks          the acknowledged writes: value, level, node, epoch, index, copies (on synced disks), and answers:
                what its session gets from each replica (value, not caught up, LOST)
  writes, crashes, losses    how many there have been

Exit codes:
  0    found
  1    unreachable in this scope
  2    wrong usage
  3    not found, but not every state was seen
  130  ended with Ctrl-C")]
pub(crate) struct Args {
    /// The scope: a name, or a TOML file.
    scope: String,
    /// An expression, or the name of a witness.
    question: String,
    #[command(flatten)]
    with: With,
    /// Search under this wrong protocol.
    #[arg(long)]
    mutant: Option<String>,
    /// Also write the path: .trace, .json, .itf.json, or a picture as .svg or .html.
    #[arg(long, short, value_name = "FILE", value_parser = Output::parse)]
    output: Option<Output>,
    /// Then open Stateright's Explorer at the end of the path.
    #[arg(long)]
    explore: bool,
    /// The port of the Explorer.
    #[arg(long, default_value_t = explore::PORT, requires = "explore")]
    port: u16,
    #[command(flatten)]
    limits: Limits,
    /// Print the result as JSON.
    #[arg(long, conflicts_with = "explore")]
    json: bool,
}

pub(crate) fn run(args: &Args) -> Result<ExitCode, ExitCode> {
    let scope = args.limits.on(args.with.scope(&args.scope)?);
    let question = Question::new(&args.question).map_err(|problem| error(USAGE, problem))?;
    let mutant = args.mutant.as_deref().map(super::mutant).transpose()?;
    match args.explore {
        true => interrupt::ends_with("it is stopped"),
        false => interrupt::ends_early(),
    }
    let (code, answer, text, trace) = match ask(&question, scope, mutant)? {
        Answer::Found(steps) => {
            let trace = Trace::new(scope.name, args.mutant.as_deref(), steps);
            let steps = trace
                .with_violations()
                .expect("the search has just taken these steps");
            let text = format!("The shortest path has {} steps.\n{steps}", trace.steps.len());
            (0, "found", text, Some(trace))
        }
        Answer::Unreachable(unique) => {
            let text = format!(
                "Unreachable in this scope: it is true in none of its {} states.",
                grouped(unique)
            );
            (FAILURE, "unreachable", text, None)
        }
        Answer::NotExhausted(so_far) => {
            let advice = table::too_large(&scope, so_far.unique, so_far.seconds, so_far.memory_mib);
            let text = format!(
                "Not found, not exhausted: no path of under {} steps leads there.\n{advice}",
                so_far.depth
            );
            (NOT_EXHAUSTED, "not exhausted", text, None)
        }
    };
    match args.json {
        true => say(format_args!(
            "{:#}",
            json!({"answer": answer, "scope": scope.name, "trace": trace})
        )),
        false => say(text.trim_end()),
    }
    if let (Some(trace), Some(output)) = (&trace, &args.output) {
        output.write(trace)?;
    }
    match trace.filter(|_| args.explore) {
        Some(trace) => explore::serve(
            &trace,
            "It shows the end of this path.",
            false,
            args.port,
            explore::STATES,
        ),
        None => Ok(interrupt::code().unwrap_or(code.into())),
    }
}

/// Searches, and shows the progress.
pub(super) fn ask(question: &Question, scope: Scope, mutant: Option<&Mutant>) -> Result<Answer, ExitCode> {
    let (rules, mut progress) = (mutant.map_or(&Sound as _, |mutant| mutant.rules), Progress::new());
    let answer = question.ask(scope, rules, |so_far| progress.show(|| so_far.to_string()));
    progress.clear();
    answer.map_err(|problem| error(USAGE, problem))
}
