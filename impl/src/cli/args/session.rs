//! The session that a command runs under: `--session`, `--token` and `--forget-lost`.

use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use katakv_common::session::{self, Session};
use std::path::PathBuf;

#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Session")]
pub(crate) struct SessionArgs {
    /// Keep the session token in FILE; a missing or empty file starts a new session
    #[arg(long, value_name = "FILE", conflicts_with = "token")]
    session: Option<PathBuf>,

    /// Use this session token, as printed by an earlier command; the new token is printed
    #[arg(long, value_name = "TOKEN", value_parser = |text: &str| text.trim().parse::<Session>())]
    token: Option<Session>,

    /// If entries that the session has seen are LOST, forget them and go on
    #[arg(long)]
    forget_lost: bool,
}

impl SessionArgs {
    /// Runs `operation` under the session, stores the session, and prints the result.
    ///
    /// The session is stored first, so that whatever was printed is in it, even if the process is killed in
    /// between. It is stored after an error, too: lost entries stay forgotten, and a conflict was seen. If it
    /// cannot be stored, the result is printed all the same: an acknowledged write must not go unreported.
    pub(crate) async fn run<T>(
        &self,
        mut operation: impl AsyncFnMut(&mut Session) -> Result<T, CliError>,
        print: impl FnOnce(T, &Session) -> Result<Code, CliError>,
    ) -> Result<Code, CliError> {
        let before = match (&self.session, &self.token) {
            (Some(path), _) => session::load(path)?,
            (None, token) => token.clone().unwrap_or_default(),
        };
        if let Some(path) = &self.session
            && path.metadata().is_ok_and(|file| file.len() == 0)
        {
            // It may come from `mktemp`, or have been cut.
            crate::cli::print::note(format_args!(
                "{} is empty: this begins a new session, which has seen nothing",
                path.display()
            ));
        }
        if let Some(path) = &self.session
            && !path.exists()
        {
            // If it cannot be stored, nothing should happen.
            session::store(path, &before)?;
        }
        let mut session = before.clone();
        let mut result = operation(&mut session).await;
        while self.forget_lost
            && let Err(error) = &result
            && let Some((partition, range)) = error.lost
        {
            let seen = session.clone();
            session.forget(partition, &range);
            if session == seen {
                // The session has not seen these entries, so another attempt would fail in the same way.
                break;
            }
            print::note(format_args!("LOST: going on without {range} of {partition}"));
            result = operation(&mut session).await;
        }
        let stored = match &self.session {
            Some(path) if session != before => session::store(path, &session),
            _ => Ok(()),
        };
        if let (Err(_), Err(error)) = (&result, &stored) {
            print::note(error);
        }
        if result.is_err() && self.token.is_some() && session != before {
            // With a file it would be stored.
            print::note(format_args!("token {session}"));
        }
        let code = print(result?, &session)?;
        stored.map_err(|error| CliError::new(Code::NotReported, error))?;
        Ok(code)
    }
}
