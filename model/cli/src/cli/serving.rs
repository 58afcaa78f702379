//! The `serving` command, which checks the two models of the server's own rules.

mod page;

use super::explore::PORT;
use super::{FAILURE, USAGE, error, interrupt};
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use katakv_model_policy::{Finding, Mutant, Outcome, Subject};
use katakv_model_process::suggest;
use katakv_model_process::terminal::{Progress, say};
use katakv_model_process::text::grouped;
use katakv_model_search::check::{Verdict, exit_code};
use katakv_model_ui::explore::server::{Page, Server};
use page::Serving;
use std::process::ExitCode;
use std::sync::Arc;

#[derive(clap::Args)]
#[command(after_help = "\
The server has two sets of rules beside the protocol: what a replica with a fault may serve and who leads in \
its place, and what a Redis connection may see. Each has a small Stateright actor model of its own. \
specs/model.md says what they check, and what they leave out.

Examples:
  katakv-model serving                                     search every state of both models
  katakv-model serving --mutants                           check that every wrong rule is caught
  katakv-model serving --mutant halt-never-ends            print how one of them fails
  katakv-model serving --mutant halt-never-ends --explore  open that in Stateright's Explorer

Exit codes:
  0    every property holds, or every mutant is caught
  1    a property is violated, a mutant is not caught, or the port cannot be used
  2    wrong usage
  3    a model has too many states
  130  ended with Ctrl-C")]
#[command(group = clap::ArgGroup::new("one").multiple(true).args(["model", "mutant"]))]
pub(crate) struct Args {
    /// Search only this model.
    #[arg(value_parser = subject_parser())]
    model: Option<Subject>,
    /// Search under these wrong rules, and print a counterexample.
    #[arg(long, value_name = "NAME")]
    mutant: Option<String>,
    /// List the mutants, and check that each violates its property.
    #[arg(long, conflicts_with_all = ["mutant", "explore"])]
    mutants: bool,
    /// After the search, serve Stateright's Explorer: at the end of the counterexample, if there is one.
    #[arg(long, requires = "one")]
    explore: bool,
    /// The Explorer's port on the loopback interface.
    #[arg(long, default_value_t = PORT, requires = "explore")]
    port: u16,
}

fn subject_parser() -> impl TypedValueParser<Value = Subject> {
    let values = Subject::ALL.map(|it| PossibleValue::new(it.name()).help(it.description()));
    let named = |name: String| Subject::ALL.into_iter().find(|it| it.name() == name);
    PossibleValuesParser::new(values).map(move |name| named(name).expect("the name is listed"))
}

pub(crate) fn run(args: &Args) -> Result<ExitCode, ExitCode> {
    interrupt::exit_with_message("stopped");
    let mut subjects = args.model.map_or(Subject::ALL.to_vec(), |one| vec![one]);
    let mutant = args.mutant.as_deref();
    if let Some(name) = mutant {
        let names = |subject: &Subject| Vec::from_iter(subject.mutants().iter().map(|it| it.name));
        let known = Vec::from_iter(subjects.iter().flat_map(names));
        subjects.retain(|subject| names(subject).contains(&name));
        if subjects.is_empty() {
            let list = "`katakv-model serving --mutants`";
            return Err(error(USAGE, suggest::unknown("mutant", name, &known, list)));
        }
    }
    if args.mutants {
        let mutants = (subjects.iter()).flat_map(|it| it.mutants().into_iter().map(move |one| (*it, one)));
        return Ok(exit_code(
            mutants.map(|(subject, it)| Verdict::of(is_caught(subject, &it))),
        ));
    }
    let mut verdicts = Vec::new();
    for subject in subjects {
        let outcome = search(subject, mutant);
        verdicts.push(print(subject, mutant, &outcome, args.explore));
        if args.explore {
            return explore(subject, mutant, &outcome.finding, args.port);
        }
    }
    Ok(exit_code(verdicts))
}

fn search(subject: Subject, mutant: Option<&str>) -> Outcome {
    let name = mutant.unwrap_or(subject.name());
    let mut progress = Progress::new();
    let outcome = subject.check(mutant, &mut |states| {
        progress.show(|| format!("{name}: {} states", grouped(states)));
    });
    progress.clear();
    outcome
}

/// Searches under a mutant, and prints the result.
fn is_caught(subject: Subject, mutant: &Mutant<()>) -> bool {
    let finding = search(subject, Some(mutant.name)).finding;
    let is_caught = matches!(finding, Finding::Violated(_));
    let verdict = if is_caught { "caught" } else { "NOT CAUGHT" };
    say(format_args!(
        "{} ({}): {}\n  {verdict}: {finding}",
        mutant.name,
        subject.name(),
        mutant.description
    ));
    is_caught
}

fn print(subject: Subject, mutant: Option<&str>, outcome: &Outcome, explores: bool) -> Verdict {
    let name = subject.name();
    let finding = &outcome.finding;
    let about = format!(
        "{name} ({}; part of {})",
        subject.description(),
        subject.guarantee()
    );
    match finding {
        Finding::Holds => {
            say(format_args!(
                "{about}: {finding} in all {} states",
                grouped(outcome.states)
            ));
            (outcome.properties.iter()).for_each(|property| say(format_args!("  {property}")));
        }
        Finding::Violated(found) => {
            say(format_args!("{}\n", subject.terms()));
            for wrong in subject.mutants().iter().filter(|it| Some(it.name) == mutant) {
                say(format_args!("What is wrong: {}\n", wrong.description));
            }
            say(format_args!("{}\n{about}: {finding}", subject.tell(found)));
            if !explores {
                let mutant = mutant.map(|it| format!(" --mutant {it}")).unwrap_or_default();
                say(format_args!(
                    "To open it: katakv-model serving {name}{mutant} --explore"
                ));
            }
        }
        _ => say(format_args!("{about}: {finding}")),
    }
    finding.holds().map_or(Verdict::NotExhausted, Verdict::of)
}

fn explore(
    subject: Subject,
    mutant: Option<&str>,
    finding: &Finding,
    port: u16,
) -> Result<ExitCode, ExitCode> {
    let (start, steps) = match finding {
        Finding::Violated(found) => (Arc::clone(&found.start), found.steps),
        _ => (subject.start(mutant), 0),
    };
    let model = Serving {
        subject,
        mutant: subject.mutants().into_iter().find(|it| Some(it.name) == mutant),
        start,
    };
    let server = Server {
        port,
        // The page offers no search, because the command has just made one.
        states_max: 1,
        ready: |address: &str| say(format_args!("Open {address}\nEnd it with Ctrl-C.")),
    };
    let served = server.serve(model, &format!("#/steps/0{}", "/0".repeat(steps)), Page::Pictures);
    served
        .map(|()| ExitCode::SUCCESS)
        .map_err(|problem| error(FAILURE, problem))
}
