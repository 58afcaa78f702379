//! The command line, a file for each subcommand.
//!
//! Exit codes: 0 success, 1 something does not hold, 2 wrong usage, 3 nothing was found but the search is
//! incomplete, 130 stopped with Ctrl-C.

mod check;
mod completions;
mod diagram;
mod explore;
mod find;
mod golden;
mod interrupt;
mod list;
mod liveness;
mod mix;
mod mutants;
mod onward;
mod output;
mod own_args;
mod prove;
mod scope_args;
mod serving;

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use katakv_model_mutants::Mutant;
use katakv_model_process::suggest;
use katakv_model_process::terminal::note;
use katakv_model_ui::help;
use std::fmt::Display;
use std::process::ExitCode;

const FAILURE: u8 = 1;
const USAGE: u8 = 2;
/// A limit has ended the command before it had an answer.
const NOT_EXHAUSTED: u8 = 3;

/// The headings in `--help`, each with its commands.
const GROUPS: [(&str, &[&str]); 4] = [
    (
        "Checking commands",
        &["check", "liveness", "serving", "mix", "prove"],
    ),
    (
        "Counterexample commands",
        &["explore", "find", "mutants", "diagram"],
    ),
    ("Listing commands", &["scopes", "properties"]),
    ("Other commands", &["completions"]),
];

/// The commands for those who change KataKV itself.
const CONTRIBUTOR_COMMANDS: [&str; 1] = ["golden"];

/// Checks KataKV's three guarantees in a model of its protocol.
#[derive(Parser)]
#[command(
    name = "katakv-model",
    version,
    max_term_width = 100,
    after_help = "\
The model runs the server's own protocol code in scopes: small clusters with a few elections, writes and faults. \
In each scope it visits every reachable state, and evaluates every property there.

Check a guarantee:
  katakv-model check replication                      its safety, in every state of its scopes
  katakv-model check failover
  katakv-model check read-your-writes
  katakv-model liveness                               what must happen once the faults stop

More examples:
  katakv-model check                                  check the quick scopes
  katakv-model check full                             check all scopes that can be exhausted
  katakv-model check deep --seconds 60 --seed 7       random walks: they find bugs, prove nothing
  katakv-model check tiny --with writes=2,crashes=1   a scope with your own bounds
  katakv-model mix                                    every two and three features together
  katakv-model find tiny 'n0.commit < n1.commit'      the shortest path to where this is true
  katakv-model prove                                  the proof for every size, with z3
  katakv-model mutants                                check that every wrong protocol is caught
  katakv-model mutants no-owner-check --trace         print how one of them fails, step by step
  katakv-model diagram no-owner-check -o lost.html    the same as a page, with every state
  katakv-model explore votes --mutant vote-not-persisted
                                                      a wrong protocol in Stateright's Explorer"
)]
struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Check the safety of a guarantee, or search any scopes and print which properties hold.
    Check(check::Args),
    /// Check that failovers, replication, reads and moves finish in every fair run.
    Liveness(liveness::Args),
    /// Check the server's own rules: who serves despite a fault, and what a Redis connection may see.
    Serving(serving::Args),
    /// Check features and faults together, in scopes that it draws by itself.
    Mix(mix::Args),
    /// Find the shortest path to a state that you describe, or show that there is none.
    Find(find::Args),
    /// Search counterexamples of wrong protocols. Each must violate a property, or never show a witness.
    Mutants(mutants::Args),
    /// Prove the protocol for every size, with z3. `check` shows that each step of the code follows it.
    Prove(prove::Args),
    /// Draw a trace: as a picture, or as a page with the whole state of each step.
    Diagram(diagram::Args),
    /// Write the golden traces and pictures beside the specification, or check them.
    Golden(golden::Args),
    /// Serve Stateright's Explorer for a scope, a mutant or a trace.
    Explore(explore::Args),
    /// List the scopes: what each is for, and its bounds.
    Scopes {
        /// Explain the keys of `--with` and of scope files instead, as a file to start from.
        #[arg(long)]
        keys: bool,
    },
    /// List the properties, their witnesses, the scenarios, and the mutants.
    Properties,
    /// Print a script that completes the command in a shell.
    Completions(completions::Args),
}

/// Runs the command that the process was started with.
pub(crate) fn run() -> ExitCode {
    let matches = help::with_groups(Args::command(), &GROUPS, &CONTRIBUTOR_COMMANDS).get_matches();
    let args = Args::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    let ended = match args.command {
        Command::Check(args) => check::run(&args),
        Command::Liveness(args) => liveness::run(&args),
        Command::Serving(args) => serving::run(&args),
        Command::Mix(args) => mix::run(&args),
        Command::Find(args) => find::run(&args),
        Command::Mutants(args) => mutants::run(&args),
        Command::Prove(args) => prove::run(&args),
        Command::Diagram(args) => diagram::run(&args),
        Command::Golden(args) => Ok(golden::run(&args)),
        Command::Explore(args) => explore::run(&args),
        Command::Scopes { keys: false } => Ok(list::scopes()),
        Command::Scopes { keys: true } => Ok(list::keys()),
        Command::Properties => Ok(list::properties()),
        Command::Completions(args) => Ok(completions::run(&args)),
    };
    ended.unwrap_or_else(|early| early)
}

fn mutant(name: &str) -> Result<&'static Mutant, ExitCode> {
    let known = || Vec::from_iter(katakv_model_mutants::ALL.iter().map(|mutant| mutant.name));
    katakv_model_mutants::find(name).ok_or_else(|| report_unknown_name("mutant", name, &known()))
}

/// Reports an `unknown` name of a mutant or a property, and suggests one of the `known` names.
fn report_unknown_name(what: &str, unknown: &str, known: &[&str]) -> ExitCode {
    error(
        USAGE,
        suggest::unknown(what, unknown, known, "`katakv-model properties`"),
    )
}

/// Prints an error. Returns its exit code.
fn error(code: u8, error: impl Display) -> ExitCode {
    note(format_args!("error: {error}"));
    ExitCode::from(code)
}
