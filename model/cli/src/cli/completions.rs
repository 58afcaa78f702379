//! The `completions` command, which prints a completion script for a shell.

use clap::CommandFactory;
use clap_complete::Shell;
use katakv_model_process::terminal::say;
use std::process::ExitCode;

#[derive(clap::Args)]
#[command(after_help = "\
Example for bash:
  katakv-model completions bash \\
      > ~/.local/share/bash-completion/completions/katakv-model")]
pub(crate) struct Args {
    /// The shell.
    shell: Shell,
}

pub(crate) fn run(args: &Args) -> ExitCode {
    let mut script = Vec::new();
    clap_complete::generate(
        args.shell,
        &mut super::Args::command(),
        "katakv-model",
        &mut script,
    );
    say(String::from_utf8_lossy(&script).trim_end());
    ExitCode::SUCCESS
}
