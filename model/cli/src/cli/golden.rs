//! The `golden` command, which writes or checks the golden traces and their pictures.

use super::{FAILURE, error};
use katakv_model_process::terminal::{Progress, note, say};
use katakv_model_search::check::{Verdict, exit_code};
use katakv_model_ui::golden;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

#[derive(clap::Args)]
#[command(after_help = "\
Examples:
  katakv-model golden                  after a change of the protocol: searches every trace again
  katakv-model golden --missing        after you have added a mutant or a witness: seconds

Exit codes:
  0    all files are up to date, or with --missing, all exist
  1    a file is out of date or cannot be written")]
pub(crate) struct Args {
    /// Write nothing, and fail if a file is out of date.
    #[arg(long)]
    check: bool,
    /// Make only the missing files; a picture and its trace are made together. The test `golden` replays the others.
    #[arg(long, conflicts_with = "check")]
    missing: bool,
    /// The folder of the specification.
    #[arg(long, value_name = "DIR", default_value = "specs")]
    specs: PathBuf,
}

pub(crate) fn run(args: &Args) -> ExitCode {
    if !args.specs.is_dir() {
        let specs = args.specs.display();
        let next = "Run this in the root of the project, or name the folder with --specs";
        return error(FAILURE, format_args!("there is no folder {specs}. {next}"));
    }
    let mut progress = Progress::new();
    let expected = golden::expected();
    let present = golden::present(&args.specs);
    let is_wanted = |path: &Path| !args.missing || !present.contains(path);
    let files = golden::files(is_wanted, |name| {
        progress.show(|| format!("searching the shortest traces: {name}"));
    });
    progress.clear();
    let files = match files {
        Ok(files) => files,
        Err(problem) => return error(FAILURE, problem),
    };
    let not_found = expected
        .iter()
        .filter(|path| is_wanted(path) && !files.contains_key(*path));
    let mut problems: Vec<String> = not_found
        .map(|path| format!("no trace found for {}", path.display()))
        .collect();
    let texts = files.iter().map(|(path, text)| (path.clone(), Some(text)));
    let left_over = present.difference(&expected);
    for (path, text) in texts.chain(left_over.map(|path| (path.clone(), None))) {
        let path = args.specs.join(path);
        if std::fs::read_to_string(&path).ok().as_ref() == text {
            continue;
        }
        let changed = match text {
            _ if args.check => Err(std::io::Error::other("it is out of date")),
            Some(text) => write(&path, text),
            None => std::fs::remove_file(&path),
        };
        match changed {
            Ok(()) => say(format_args!("updated {}", path.display())),
            Err(problem) => problems.push(format!("{}: {problem}", path.display())),
        }
    }
    problems
        .iter()
        .for_each(|problem| note(format_args!("error: {problem}")));
    if problems.is_empty() && args.missing {
        say("No file is missing. `golden --check` says whether the older ones are up to date");
    } else if problems.is_empty() {
        say(format_args!("{} files are up to date", expected.len()));
    } else if args.check {
        note(
            "check the model first: `katakv-model check standard`. Then `katakv-model golden` writes them again",
        );
    }
    exit_code([Verdict::of(problems.is_empty())])
}

fn write(path: &Path, text: &str) -> std::io::Result<()> {
    path.parent().map_or(Ok(()), std::fs::create_dir_all)?;
    std::fs::write(path, text)
}
