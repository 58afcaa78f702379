//! The `mix` command, which checks features and faults in combination.

use super::output::Then;
use super::{USAGE, error, interrupt, mutant, own_args};
use katakv_model_mutants as mutants;
use katakv_model_process::terminal::{Progress, note, say};
use katakv_model_search::check::{Verdict, exit_code};
use katakv_model_search::mix::{Mixed, OWN, Plan, blind};
use katakv_model_search::shard::Shard;
use katakv_model_search::trigger::Trigger;
use katakv_model_search::{check_own, own};
use katakv_model_trace::Trace;
use katakv_model_ui::json::verdict_text;
use katakv_model_ui::mix as show;
use serde_json::json;
use std::fs;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

#[derive(clap::Args)]
#[command(after_help = "\
Every two features are exhausted in a small scope. Then random walks go through large scopes with three or \
more. A combination counts only where its features have occurred in one path. A finding is shrunk, and \
printed as a trace.

Examples:
  katakv-model mix                                    the pairs, then walks: a minute
  katakv-model mix --seconds 3600 --seed 7 > out      an hour; `explore --trace out` opens a finding
  katakv-model mix --scopes 0                         only the pairs
  katakv-model mix --mutant later-epoch-excuses       find a mistake without being told its scope
  katakv-model mix --mutants --seconds 600            how many of all mutants it finds so

Exit codes:
  0    with `--scopes 0`: no property is violated in any state; with `--mutants`: all are caught
  1    a property is violated, or two features never occur together
  2    wrong usage
  3    nothing was found, but not every state was seen, as after any walk; or --always or
       --mutant never applied; with `--mutants`: some are not caught
  130  ended with Ctrl-C, after printing what was found so far")]
pub(crate) struct Args {
    /// Decides the scopes that are walked, and every step in them.
    #[arg(long, default_value_t = 0)]
    seed: u64,
    /// Stop searching after so many seconds. The walks get at least half of them.
    #[arg(long, default_value_t = 60, value_parser = clap::value_parser!(u64).range(1..))]
    seconds: u64,
    /// Stop after walks through so many scopes.
    #[arg(long, value_name = "N")]
    scopes: Option<usize>,
    /// Only share K of N, to divide the work among machines: every N-th pair, and walks of its own.
    #[arg(long, value_name = "K/N", default_value = "1/1")]
    shard: Shard,
    /// Threads to search with.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u8).range(1..=64))]
    threads: u8,
    /// Search this wrong protocol.
    #[arg(long, value_name = "NAME")]
    mutant: Option<String>,
    /// A property of your own: an expression that must be true in every state. `find --help` has the variables.
    #[arg(long, value_name = "EXPRESSION", conflicts_with = "mutants")]
    always: Vec<String>,
    /// Measure the search: try every wrong protocol, or these, and say which are caught.
    #[arg(long, value_name = "NAME", num_args = 0..)]
    #[arg(conflicts_with_all = ["mutant", "output", "explore", "show"])]
    mutants: Option<Vec<String>>,
    /// Write one walk through each of the first 64 scopes to FILE, for `katakv-conformance replay --traces`.
    #[arg(long, value_name = "FILE", conflicts_with = "mutants")]
    samples: Option<PathBuf>,
    #[command(flatten)]
    then: Then,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(args: &Args) -> Result<ExitCode, ExitCode> {
    let trigger = args
        .mutant
        .as_deref()
        .map(mutant)
        .transpose()?
        .map(Trigger::watch);
    let plan = Plan {
        seed: args.seed,
        time: Duration::from_secs(args.seconds),
        scopes: args.scopes.unwrap_or(usize::MAX),
        states_max: usize::MAX,
        shard: args.shard,
        threads: args.threads.into(),
        mutant: trigger.map(|it| it.mutant),
        own: Box::leak(Box::new(own_args::compile_own_expressions(
            &args.always,
            &[],
            &[],
        )?)),
    };
    let write_samples = |traces: &[Trace]| {
        let Some(file) = &args.samples else { return Ok(()) };
        let lines = String::from_iter(traces.iter().map(|trace| format!("{}\n", json!(trace))));
        fs::write(file, lines)
            .map_err(|why| error(USAGE, format_args!("cannot write {}: {why}", file.display())))
    };
    // Write the file now, so that an error does not appear only after an hour of searching.
    write_samples(&[])?;
    args.then.show.check(&[])?;
    args.then.handle_interrupts();
    let mut progress = Progress::new();
    let mut paths = Vec::new();
    let show_progress = &mut |line| progress.show(|| line);
    let (verdict, text, json) = if let Some(names) = &args.mutants {
        let chosen = match names.is_empty() {
            true => Vec::from_iter(mutants::ALL),
            false => names.iter().map(|name| mutant(name)).collect::<Result<_, _>>()?,
        };
        let hunts = blind::hunt(&plan, &chosen, show_progress);
        let verdict = match hunts.iter().all(|hunt| hunt.caught_by.is_some()) {
            true => Verdict::Holds,
            false => Verdict::NotExhausted,
        };
        (verdict, show::hunts_text(&hunts), show::hunts_json(&hunts))
    } else {
        let mut mixed = plan.run(show_progress).map_err(|problem| error(USAGE, problem))?;
        name_violated_property(&plan, &mut mixed)?;
        write_samples(&mixed.samples)?;
        for finding in &mixed.findings {
            paths.push(args.then.show.explain(finding.claimed())?);
        }
        let explained = paths.iter().map(|path| &path.explained);
        let told = Vec::from_iter(explained.map(|it| (it.claimed.clone(), it.text())));
        let idle = plan.own.always.iter().filter_map(|own| own.never_applied());
        let mut doubts = Vec::from_iter(idle.map(|part| format!("not exercised: `{part}` never applied")));
        doubts.extend(trigger.and_then(|it| it.revise(&mut [], &mut [])));
        progress.clear();
        doubts.iter().for_each(note);
        let verdict = Verdict::worst(
            doubts
                .iter()
                .map(|_| Verdict::NotExhausted)
                .chain([mixed.verdict()]),
        );
        let mut json = show::json_with(&mixed, &told);
        json["verdict"] = verdict_text(verdict).into();
        (verdict, show::text_with(&mixed, &told), json)
    };
    progress.clear();
    match args.json {
        true => say(format_args!("{json:#}")),
        false => say(text.trim_end()),
    }
    args.then.output_first_path(paths, &own::NONE)?;
    Ok(interrupt::exit_code_if_pressed().unwrap_or(exit_code([verdict])))
}

/// Names the user's own property that a finding violates, and shrinks its path and its bounds.
fn name_violated_property(plan: &Plan, mixed: &mut Mixed) -> Result<(), ExitCode> {
    for finding in mixed
        .findings
        .iter_mut()
        .filter(|finding| finding.property == OWN)
    {
        let found = finding.trace.clone();
        let cluster = || found.cluster().expect("it was just searched");
        check_own::shorten(plan.own, cluster, &mut finding.trace, |_| {})
            .map_err(|problem| error(USAGE, problem))?;
        let violated = plan
            .own
            .violated(&cluster(), &finding.trace)
            .map_err(|problem| error(USAGE, problem))?;
        if let Some(property) = violated.map(|violated| &plan.own.always[violated]) {
            finding.property = property.text();
            finding.shrink_own(property);
        }
    }
    Ok(())
}
