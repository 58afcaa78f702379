//! The `diagram` command, which draws a trace or writes it in another format.

use super::output::{Output, Show, warn_if_server_run};
use super::scope_args::{Limits, With};
use super::{USAGE, error};
use katakv_model_process::terminal::say;
use katakv_model_ui::trace_source;
use std::process::ExitCode;

#[derive(clap::Args)]
#[command(after_help = "\
Examples:
  katakv-model diagram early-vote-request -o early.svg             a mutant's counterexample
  katakv-model diagram tiny --witness \"a leader serves\" -o a.html  the shortest trace to a witness
  katakv-model diagram storm --walk 7 --steps 100 -o walk.html     a random walk
  katakv-model diagram lost.trace -o lost.itf.json                 a trace for Quint and Apalache
  katakv-model diagram traces.jsonl --trace 17 -o 17.html          one trace of a file

Exit codes:
  0    the file is written
  1    the file cannot be written
  2    wrong usage, or no such trace
  3    the trace needs more than --seconds or --memory-mib")]
pub(crate) struct Args {
    /// A mutant, a scope, or a file with traces.
    trace: String,
    #[command(flatten)]
    with: With,
    /// In a scope: the witness that the trace leads to.
    #[arg(long, value_name = "NAME")]
    witness: Option<String>,
    /// In a scope: the number of a random walk, as printed by `check`.
    #[arg(long, value_name = "N", conflicts_with = "witness")]
    walk: Option<u64>,
    /// The seed of the random walk.
    #[arg(long, default_value_t = 0, requires = "walk")]
    seed: u64,
    /// How many steps of the random walk to draw at most.
    #[arg(long, value_name = "N", default_value_t = 200, requires = "walk")]
    steps: usize,
    /// In a file: the number of the trace, counted from 0.
    #[arg(
        long = "trace",
        value_name = "N",
        default_value_t = 0,
        conflicts_with = "walk"
    )]
    number: usize,
    /// The file to write: .svg for the picture, .html for a page with the whole state of each step; .trace, .json or
    /// .itf.json for the trace itself.
    #[arg(long, short, value_name = "FILE", value_parser = Output::parse)]
    output: Output,
    #[command(flatten)]
    show: Show,
    #[command(flatten)]
    limits: Limits,
}

pub(crate) fn run(args: &Args) -> Result<ExitCode, ExitCode> {
    let name = match args.with.is_given() {
        true => args.with.scope(&args.trace)?.name,
        false => &args.trace,
    };
    let path = args.limits.load(name, || {
        let found = match args.walk {
            Some(number) => trace_source::walk(name, args.seed, number, args.steps).map(Into::into),
            None => trace_source::with_claim(name, args.witness.as_deref(), args.number),
        };
        args.show.explain(found.map_err(|problem| error(USAGE, problem))?)
    })?;
    args.output.write(&path)?;
    warn_if_server_run(name);
    let steps = path.explained.claimed.trace.steps.len();
    say(format_args!("{}: {steps} steps", args.output.name));
    Ok(ExitCode::SUCCESS)
}
