//! `session merge`: combines what several clients have seen.

use crate::cli::args::session::merge;
use crate::cli::args::target::Target;
use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use katakv_wire::session::{self, Session};
use std::path::{Path, PathBuf};

/// Combine session tokens
#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    Merge(MergeArgs),
}

/// Combine what several clients have seen
///
/// Prints one token. A read with it includes every write that any of the clients saw acknowledged, or reports
/// LOST. A service can pass such a token on to the next one. The cluster is asked only if the tokens name more
/// than two epochs of a partition.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  katakv session merge one.txt other.txt
  katakv session merge kv1:... kv1:... --into both.txt")]
pub(crate) struct MergeArgs {
    /// Session tokens, or files that hold them
    #[arg(required = true, num_args = 2.., value_name = "SESSION")]
    sessions: Vec<String>,
    /// Store the combined session in FILE, too
    #[arg(long, value_name = "FILE")]
    into: Option<PathBuf>,
    #[command(flatten)]
    target: Target,
}

pub(crate) async fn run(Command::Merge(args): Command) -> Result<Code, CliError> {
    // The output may be one of the inputs, which a parallel command must not change meanwhile.
    let existing = args.into.as_deref().filter(|path| path.exists());
    let lock = match existing {
        Some(path) => Some(session::lock(path, args.target.timeout()).await?),
        None => None,
    };
    let mut merged = Session::default();
    for text in &args.sessions {
        merge(&mut merged, &read_session(text)?, || args.target.client(None)).await?;
    }
    if let Some(path) = &args.into {
        // Lock a new file only after the merge has succeeded, because locking creates a link's missing
        // target.
        let _lock = match lock {
            Some(lock) => lock,
            None => session::lock(path, args.target.timeout()).await?,
        };
        session::store(path, &merged)?;
    }
    print::result(merged)
}

/// Parses `text` as a token, or reads the token in the file of that name. The file must exist, since a
/// missing one would stand for a client that has seen nothing.
fn read_session(text: &str) -> Result<Session, CliError> {
    match (text.trim().parse(), Path::new(text)) {
        (Ok(session), _) => Ok(session),
        (Err(_), path) if path.exists() => Ok(session::load(path)?),
        (Err(error), _) => Err(CliError::usage(format!(
            "{text} is neither a file nor a session token: {error}"
        ))),
    }
}
