//! Builds wrong code, to test the tests. `katakv-conformance` starts this program for `matrix` and `mutate`, with
//! its own arguments. It is a crate of its own, so that the main job builds no parser of Rust.
//!
//! | file | what it holds |
//! |---|---|
//! | `matrix` | the seeded bugs, and which layer of tests catches each; `place` finds their code |
//! | `mutation` | small mistakes that a tool makes, and whether tests notice them |
//! | `changes` | how wrong code gets into a source file |
//! | `workspace` | the copy of the workspace, and its build |
//! | `run` | runs a program that may crash or hang |

mod changes;
mod matrix;
mod mutation;
mod place;
mod run;
mod workspace;

use anyhow::bail;
use clap::Parser;
use katakv_conformance::cli::args::{Args, Command};
use katakv_conformance::cli::part::Part;
use katakv_conformance::cli::{exit_code, wrong_code};
use katakv_model_ui::junit;
use katakv_simulation::data_dir::DataDir;
use serde_json::json;
use std::process::ExitCode;
use std::time::Duration;

fn main() -> ExitCode {
    let args = Args::parse();
    exit_code(run(args.command).and_then(|(name, part, json)| {
        let cases = [part.case(name)];
        let verdict = part.verdict();
        part.print(json);
        junit::write(args.junit.as_deref(), name, &cases).map_err(anyhow::Error::msg)?;
        Ok(verdict)
    }))
}

/// Returns the name of the check, its result, and whether that is wanted as JSON.
fn run(command: Option<Command>) -> anyhow::Result<(&'static str, Part, bool)> {
    match command {
        Some(Command::Mutate {
            package,
            tests,
            budget,
            seconds,
            json,
            select,
        }) => {
            let (each, all) = (Duration::from_secs(seconds), budget.map(Duration::from_secs));
            let mutation = mutation::run(package.as_deref(), &tests, (each, all), &select)?;
            let part = Part {
                text: mutation.to_string(),
                summary: mutation.summary(),
                holds: mutation.all_noticed(),
                json: json!(mutation),
                ..Part::default()
            };
            Ok(("mutate", part, json))
        }
        Some(Command::Matrix {
            only,
            layer,
            seeds,
            shard,
            output,
        }) => {
            let (bugs, data_dir) = (wrong_code::bugs(&only, shard)?, DataDir::new(output.data)?);
            let matrix = matrix::run(&bugs, &layer, seeds, data_dir.path())?;
            Ok(("matrix", Part::of_matrix(&matrix)?, output.json))
        }
        _ => bail!("this program has only `matrix` and `mutate`: run `katakv-conformance`"),
    }
}
