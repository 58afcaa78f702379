//! The command line. Without a command it runs the main job: every check, then a verdict.
//!
//! | file | what it holds |
//! |---|---|
//! | `args` | commands, flags and their help |
//! | `part.rs` | what every check returns: text, a summary, JSON, and whether it holds |
//! | `main_job.rs` | all checks, the verdict, and the report page |
//! | `guarantee.rs` | one of the three guarantees: checked in the model, with its generated tests |
//! | `model.rs` | the parts of the main job that need the model alone |
//! | `replay.rs` | `generate` and `replay` |
//! | `endings.rs` | how the traces of a file end, and `replay --expect` |
//! | `server_steps.rs`, `servers.rs` | `replay` with server steps, and on whole servers |
//! | `server_page.rs` | a failure on whole servers as a page |
//! | `generated.rs` | `generate --guarantee` and `replay --generated` |
//! | `test.rs` | `test`: any program as a replica |
//! | `promises.rs` | `test --promises`: any program as all three replicas |
//! | `simulate.rs` | `simulate`: whole clusters, each from one seed |
//! | `run_picture.rs` | a failing seed as a picture |
//! | `recorded.rs` | `failover`, `lifecycle`, `validate` and `show`, which validate what nodes have recorded |
//! | `wrong_code.rs` | `matrix` and `mutate`, which need the sources |
//! | `visited_edges.rs` | how much of the model real nodes have visited |

pub mod args;
mod endings;
mod generated;
mod guarantee;
mod main_job;
mod mix;
mod model;
pub mod part;
mod promises;
mod recorded;
mod replay;
mod run_picture;
mod server_page;
mod server_steps;
mod servers;
mod serving;
mod simulate;
mod test;
mod visited_edges;
pub mod wrong_code;

use crate::processes::NodeProcess;
use crate::seeded_bugs::layers::{self, Layer};
use crate::seeded_bugs::matrix::Matrix;
use args::{Args, Command};
use clap::{CommandFactory, FromArgMatches};
use katakv_model_process::terminal::{note, say};
use katakv_model_search::check::{self, Verdict};
use katakv_model_ui::help;
use katakv_model_ui::junit::{self, Case};
use katakv_model_ui::report::Report;
use katakv_simulation::data_dir::DataDir;
use recorded::print_step;
use std::io::{stdin, stdout};
use std::path::Path;
use std::process::ExitCode;

/// Runs the command that the process was started with.
pub fn main() -> ExitCode {
    let matches =
        help::with_groups(Args::command(), &args::GROUPS, &args::CONTRIBUTOR_COMMANDS).get_matches();
    let args = Args::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    let junit = args.junit.as_deref();
    let name = matches.subcommand_name().unwrap_or("main job");
    // If an error ends a check early, write it to the JUnit file, so that no earlier success remains there.
    let failed = |error: &anyhow::Error| {
        let case = Case::new(name, Verdict::Fails, format!("{error:#}"));
        // The error may be that this very file cannot be written.
        if let Err(problem) = junit::write(junit, name, &[case])
            && problem != error.to_string()
        {
            note(problem);
        }
    };
    let result = match args.command {
        None => main_job::run(args.job, None, None, junit).map(Verdict::of),
        Some(command) => run(command, name, junit),
    };
    exit_code(result.inspect_err(failed))
}

/// The exit code for `result`. Prints the error, if there is one.
pub fn exit_code(result: anyhow::Result<Verdict>) -> ExitCode {
    match result {
        Ok(verdict) => check::exit_code([verdict]),
        Err(error) => {
            note(format_args!("katakv-conformance: {error:#}"));
            if error.is::<katakv_blackbox::guarantees::UsageError>() {
                ExitCode::from(2)
            } else {
                ExitCode::FAILURE
            }
        }
    }
}

fn run(command: Command, name: &str, junit: Option<&Path>) -> anyhow::Result<Verdict> {
    let (part, json) = match command {
        Command::Report {
            directory,
            job,
            matrix,
        } => {
            // Read the matrix first, so that a bad file fails before the main job takes minutes.
            let matrix = matrix.map(|file| Matrix::read(&file)).transpose()?;
            return main_job::run(job, Some(&directory), matrix.as_ref(), junit).map(Verdict::of);
        }
        Command::Node { json } => {
            return serde_json::from_str::<NodeProcess>(&json)?
                .run()
                .map(|()| Verdict::Holds);
        }
        Command::Completions { shell } => {
            let mut script = Vec::new();
            clap_complete::generate(shell, &mut Args::command(), "katakv-conformance", &mut script);
            say(String::from_utf8_lossy(&script).trim_end());
            return Ok(Verdict::Holds);
        }
        Command::Layer {
            layer,
            nodes,
            output,
            traces,
            seeds,
        } => {
            match layer {
                Layer::Replay => layers::replay(&nodes, &output, &traces)?,
                Layer::Simulation | Layer::Suite => layers::simulate(&output, seeds)?,
            }
            return Ok(Verdict::Holds);
        }
        Command::Generate {
            scope,
            guarantee,
            output,
        } => match (scope, guarantee) {
            (Some(scope), _) => (replay::generate(scope, &output)?, false),
            (_, guarantee) => (
                generated::generate(guarantee.expect("clap requires one"), &output)?,
                false,
            ),
        },
        Command::Replay {
            selection,
            on_disk,
            output,
        } => {
            if selection.list {
                generated::list(&generated::selected_tests(&selection)?, output.json);
                return Ok(Verdict::Holds);
            }
            anyhow::ensure!(
                !selection.servers || output.data.is_none(),
                "whole servers have simulated disks, which leave no files: use --servers without --data"
            );
            let data_dir = match on_disk {
                true => DataDir::new(None)?,
                false => DataDir::in_memory(output.data)?,
            };
            let part = replay::replay(selection, data_dir.path(), &mut Report::default())?;
            (part, output.json)
        }
        Command::Test(test) => return test.run(junit).map(Verdict::of),
        Command::Replica => {
            return katakv_blackbox::adapter::serve(stdin().lock(), stdout()).map(|()| Verdict::Holds);
        }
        Command::Simulate { seeds, json } => (simulate::simulate(&seeds)?, json),
        Command::Validate { dir, scopes, json } => {
            let validated = recorded::validate(&dir, &scopes);
            if let (Err(error), true) = (&validated, json) {
                say(format_args!(
                    "{:#}",
                    serde_json::json!({"holds": false, "error": format!("{error:#}")})
                ));
            }
            (validated?, json)
        }
        Command::Show(excerpt) => return recorded::show(excerpt).map(|()| Verdict::Holds),
        Command::Lifecycle { scopes, output } => {
            let data_dir = DataDir::new(output.data)?;
            (
                recorded::lifecycle(data_dir.path(), &scopes, print_step)?,
                output.json,
            )
        }
        Command::Failover { kills, output } => {
            let data_dir = DataDir::new(output.data)?;
            (
                recorded::failover(data_dir.path(), usize::from(kills), print_step)?,
                output.json,
            )
        }
        Command::Mutate { .. } => return wrong_code::delegate_to_mutate().map(Verdict::of),
        Command::Matrix { only, shard, .. } => {
            // A mistyped name is an error before anything is built.
            wrong_code::bugs(&only, shard)?;
            return wrong_code::delegate_to_mutate().map(Verdict::of);
        }
    };
    let cases = part.cases(name);
    let verdict = part.verdict();
    part.print(json);
    junit::write(junit, name, &cases).map_err(anyhow::Error::msg)?;
    Ok(verdict)
}
