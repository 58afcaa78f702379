//! The `prove` command, which proves the abstract protocol with z3.

use super::{FAILURE, NOT_EXHAUSTED, USAGE, error};
use katakv_model_process::suggest;
use katakv_model_process::terminal::{ParallelProgress, say};
use katakv_model_proof as proof;
use katakv_model_proof::{Counterexample, ProofError, WrongProtocol};
use katakv_model_search::check::{Verdict, exit_code};
use katakv_model_ui::diagram;
use katakv_model_ui::diagram::TraceSteps;
use serde_json::json;
use std::process::ExitCode;

#[derive(clap::Args)]
#[command(after_help = "\
Examples:
  katakv-model prove                                  the proof; it needs the program z3
  katakv-model prove --protocol                       the text that is proved
  katakv-model prove --wrong                          the invariant that each wrong protocol breaks
  katakv-model prove --wrong count-older-epochs -o older.html
                                                      one of them, with its counterexample as a page
  katakv-model prove --smt > proof.smt2               all questions, for another solver

Exit codes:
  0    everything is proved; with --wrong, each wrong protocol is refuted
  1    something is open, or z3 has failed
  2    wrong usage
  3    z3 is not installed, or has not decided a question: that says nothing about the protocol")]
pub(crate) struct Args {
    /// Refute protocols that lack one condition: this one, or all.
    #[arg(long, value_name = "NAME", num_args = 0..=1)]
    wrong: Option<Option<String>>,
    /// Draw the counterexample, if there is one: .svg for the picture, .html for a page.
    #[arg(long, short, value_name = "FILE", value_parser = parse_picture_name)]
    output: Option<String>,
    /// Print the abstract protocol, and prove nothing.
    #[arg(long, exclusive = true)]
    protocol: bool,
    /// Print the questions to z3 as SMT-LIB, and prove nothing.
    #[arg(long, exclusive = true)]
    smt: bool,
    /// How many z3 processes run at a time.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u8).range(1..=64))]
    threads: u8,
    /// Print the result as JSON.
    #[arg(long)]
    json: bool,
}

fn parse_picture_name(name: &str) -> Result<String, &'static str> {
    let is_known = name.ends_with(".svg") || name.ends_with(".html");
    is_known
        .then(|| name.to_owned())
        .ok_or("the name must end in .svg or .html")
}

fn report_proof_error(problem: ProofError) -> ExitCode {
    error(
        if matches!(problem, ProofError::NoZ3 | ProofError::Undecided(_)) {
            NOT_EXHAUSTED
        } else {
            FAILURE
        },
        problem,
    )
}

pub(crate) fn run(args: &Args) -> Result<ExitCode, ExitCode> {
    if args.protocol || args.smt {
        say(if args.smt {
            proof::script()
        } else {
            proof::TEXT.to_owned()
        }
        .trim_end());
        return Ok(ExitCode::SUCCESS);
    }
    if let Some(name) = &args.wrong {
        return refute(args, &selected_wrong_protocols(args, name.as_deref())?);
    }
    let progress = ParallelProgress::new(proof::cases(), "actions");
    let proof = proof::prove(args.threads.into(), |begun| progress.show(begun));
    progress.clear();
    let proof = proof.map_err(report_proof_error)?;
    match args.json {
        true => say(format_args!(
            "{:#}",
            json!({"holds": proof.holds(), "proof": proof})
        )),
        false => say(proof.to_string().trim_end()),
    }
    draw(args, proof.counterexample.as_ref())?;
    Ok(exit_code([match proof.is_undecided() {
        true => Verdict::NotExhausted,
        false => Verdict::of(proof.holds()),
    }]))
}

fn selected_wrong_protocols(args: &Args, name: Option<&str>) -> Result<Vec<WrongProtocol>, ExitCode> {
    let all = proof::wrong_protocols();
    let names = Vec::from_iter(all.iter().map(|wrong| wrong.name));
    match name {
        None if args.output.is_some() => Err(error(
            USAGE,
            "a file shows one counterexample: name it, as in `--wrong count-older-epochs`",
        )),
        None => Ok(all),
        Some(name) => match all.into_iter().find(|wrong| wrong.name == name) {
            Some(wrong) => Ok(vec![wrong]),
            None => Err(error(
                USAGE,
                suggest::unknown("wrong protocol", name, &names, "`katakv-model prove --wrong`"),
            )),
        },
    }
}

fn refute(args: &Args, chosen: &[WrongProtocol]) -> Result<ExitCode, ExitCode> {
    let mut results = Vec::new();
    let mut holds = true;
    for wrong in chosen {
        let found = wrong.refute().map_err(report_proof_error)?;
        let WrongProtocol {
            name, action, lacks, ..
        } = wrong;
        match &found {
            _ if args.json => results.push(json!({"wrong": wrong, "counterexample": found})),
            Some(found) if chosen.len() == 1 => say(found.to_string().trim_end()),
            Some(found) => say(format_args!(
                "{name:<26} {action} without `{lacks}` breaks “{}”",
                found.invariant
            )),
            None => say(format_args!(
                "{name:<26} NOT REFUTED: {action} does not need `{lacks}`"
            )),
        }
        draw(args, found.as_ref())?;
        holds &= found.is_some();
    }
    if args.json {
        say(format_args!(
            "{:#}",
            json!({"holds": holds, "wrong_protocols": results})
        ));
    }
    Ok(exit_code([Verdict::of(holds)]))
}

fn draw(args: &Args, found: Option<&Counterexample>) -> Result<(), ExitCode> {
    let Some((name, found)) = args.output.as_ref().zip(found) else {
        return Ok(());
    };
    let form = if name.ends_with(".svg") {
        diagram::picture
    } else {
        diagram::page
    };
    let written = std::fs::write(name, form(&TraceSteps::of_counterexample(found)));
    written.map_err(|problem| error(FAILURE, format_args!("cannot write {name}: {problem}")))
}
