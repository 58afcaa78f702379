//! When a server stops: on Ctrl-C, on SIGTERM and, if asked to, when its parent process has ended.

use crate::cli::exit::CliError;
use katakv_server::child;
use tokio::signal::unix::{SignalKind, signal};

/// Resolves when the process should stop.
///
/// With `exit_with_parent` it also resolves when stdin ends.
pub(crate) fn requested(exit_with_parent: bool) -> Result<impl Future<Output = ()>, CliError> {
    let failed = |error| CliError::failed(format!("cannot watch for signals: {error}"));
    let mut interrupt = signal(SignalKind::interrupt()).map_err(failed)?;
    let mut terminate = signal(SignalKind::terminate()).map_err(failed)?;
    let parent_gone = exit_with_parent.then(child::parent_gone);
    Ok(async move {
        let parent_gone = async {
            match parent_gone {
                Some(parent_gone) => parent_gone.await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = terminate.recv() => {}
            () = parent_gone => {}
        }
    })
}
