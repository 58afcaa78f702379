//! The session that a command runs under: `--session`, `--token` and `--forget-lost`.

use crate::cli::exit::{CliError, Code};
use crate::cli::print;
use katakv_client::client::Client;
use katakv_core::{LostRange, Partition};
use katakv_wire::session::{self, MergeError, Session};
use std::path::{Path, PathBuf};

#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Session")]
pub(crate) struct SessionArgs {
    /// Keep the session token in FILE, which parallel commands may share; a missing or empty file starts a new session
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
    /// Whether the command names a session.
    pub(crate) fn is_given(&self) -> bool {
        self.session.is_some() || self.token.is_some()
    }

    /// Runs `operation` under the session, stores the session, and prints the result.
    ///
    /// The session is stored first, so that whatever was printed is in it, even if the process is killed in
    /// between. It is stored after an error, too: lost entries stay forgotten, and a conflict was seen. If it
    /// cannot be stored, the result is printed all the same: an acknowledged write must not go unreported.
    pub(crate) async fn run<T>(
        &self,
        client: &Client,
        mut operation: impl AsyncFnMut(&mut Session) -> Result<T, CliError>,
        print: impl FnOnce(T, &Session) -> Result<Code, CliError>,
    ) -> Result<Code, CliError> {
        let before = match (&self.session, &self.token) {
            (Some(path), _) => session::load(path)?,
            (None, token) => token.clone().unwrap_or_default(),
        };
        if let Some(path) = &self.session
            && path
                .metadata()
                .is_ok_and(|file| file.is_file() && file.len() == 0)
        {
            // Warn, because an empty file may come from `mktemp`, but may also have been truncated.
            crate::cli::print::note(format_args!(
                "{} is empty: this begins a new session, which has seen nothing",
                path.display()
            ));
        }
        if let Some(path) = &self.session
            && !path.exists()
        {
            // Create the file first. If the session cannot be stored, the operation should not run.
            let _lock = session::lock(path, client.timeout()).await?;
            session::store(path, &session::load(path)?)?;
        }
        let mut session = before.clone();
        let mut result = operation(&mut session).await;
        let mut forgotten = Vec::new();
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
            forgotten.push((partition, range));
            print::note(format_args!("LOST: going on without {range} of {partition}"));
            result = operation(&mut session).await;
        }
        let stored = match &self.session {
            Some(path) if session != before => update_file(client, path, &before, &session, &forgotten).await,
            _ => Ok(()),
        };
        if let (Err(_), Err(error)) = (&result, &stored) {
            print::note(&error.message);
        }
        if result.is_err() && self.token.is_some() && session != before {
            // Print the changed token despite the error, just as a session file is updated.
            print::note(format_args!("token {session}"));
        }
        let code = print(result?, &session)?;
        stored.map_err(|error| CliError::new(Code::NotReported, error.message))?;
        Ok(code)
    }
}

/// Stores the `session` of a command that found `before` in the file, and keeps what parallel commands have stored since.
async fn update_file(
    client: &Client,
    path: &Path,
    before: &Session,
    session: &Session,
    forgotten: &[(Partition, LostRange)],
) -> Result<(), CliError> {
    let not_stored = |why: String| {
        CliError::failed(format!(
            "{why}\nAdd the token {session} with `katakv session merge`."
        ))
    };
    let locked = session::lock(path, client.timeout()).await;
    let _lock = locked.map_err(|error| not_stored(error.to_string()))?;
    // Do not read a pipe again, since that would block for ever.
    let is_pipe = path.metadata().is_ok_and(|file| !file.is_file());
    let mut stored = if is_pipe {
        before.clone()
    } else {
        session::load(path)?
    };
    let mut own = session.clone();
    for (partition, range) in forgotten {
        stored.forget(*partition, range);
    }
    // If only one side has changed a partition, the other must not bring back a resolved or forgotten position.
    for partition in Partition::all() {
        if stored.token(partition) == before.token(partition) {
            stored.take_over(partition, &own);
        } else if own.token(partition) == before.token(partition) {
            own.take_over(partition, &stored);
        }
    }
    let merged = merge(&mut stored, &own, || Ok(client.clone())).await;
    merged.map_err(|CliError { message, .. }| {
        not_stored(format!(
            "session file {}: cannot be merged: {message}",
            path.display()
        ))
    })?;
    Ok(session::store(path, &stored)?)
}

/// Merges `other` into `session`. Asks the sessions' cluster only if their positions do not fit into one token.
pub(crate) async fn merge(
    session: &mut Session,
    other: &Session,
    client: impl FnOnce() -> Result<Client, CliError>,
) -> Result<(), CliError> {
    match session.merge(other) {
        Err(MergeError::InDoubt { .. }) if session.cluster().or(other.cluster()).is_some() => {
            for (partition, range) in client()?.merge(session, other).await? {
                print::note(format_args!(
                    "LOST: {range} of {partition}. The next read reports an earlier loss, too"
                ));
            }
            Ok(())
        }
        merged => merged.map_err(CliError::failed),
    }
}
