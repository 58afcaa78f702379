//! Handles signals, and decides when a server stops.
//!
//! A dedicated thread waits for signals, so a process whose other threads hang still exits.

use crate::cli::exit::{CliError, Code};
use crate::cli::{print, stderr};
use katakv_server::child;
use rustix::process::Signal;
use std::future::{pending, poll_fn};
use std::task::Poll;
use std::time::Duration;
use std::{io, thread};
use tokio::signal::unix::{self, SignalKind};
use tokio::sync::oneshot;

/// How long a process may take to stop cleanly. After that it exits as if it were killed, which loses
/// nothing.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// The signals that stop a process cleanly.
const STOP_SIGNALS: [Signal; 3] = [Signal::INT, Signal::TERM, Signal::QUIT];
/// The signals that a server ignores, because they would end it by accident. Log rotation sends the first
/// three, and the system sends the last when a log file is too large.
const IGNORED_SIGNALS: [Signal; 4] = [Signal::HUP, Signal::USR1, Signal::USR2, Signal::XFSZ];

/// Resolves when a node or a router should stop. With `exit_with_parent`, also when stdin ends.
pub(crate) fn requested(exit_with_parent: bool) -> Result<impl Future<Output = ()>, CliError> {
    watch(&STOP_SIGNALS, &IGNORED_SIGNALS, exit_with_parent)
}

/// Resolves when a command should stop. It leaves SIGHUP alone, so that `nohup` works.
pub(crate) fn requested_by_user() -> Result<impl Future<Output = ()> + use<>, CliError> {
    watch(&STOP_SIGNALS, &[], false)
}

/// Resolves when a process that belongs to a terminal should stop.
pub(crate) fn requested_in_terminal() -> Result<impl Future<Output = ()> + use<>, CliError> {
    watch(
        &[Signal::INT, Signal::TERM, Signal::QUIT, Signal::HUP],
        &[],
        false,
    )
}

fn watch(
    stopping: &'static [Signal],
    ignored: &'static [Signal],
    exit_with_parent: bool,
) -> Result<impl Future<Output = ()>, CliError> {
    let (stop, stopped) = oneshot::channel::<()>();
    let (started, has_started) = std::sync::mpsc::channel();
    let run = move || -> io::Result<()> {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()?;
        let _entered = runtime.enter();
        let mut stopping = listen(stopping)?;
        let mut ignored = listen(ignored)?;
        let _ = started.send(());
        let parent_gone = async {
            match exit_with_parent {
                true => child::parent_gone().await,
                false => pending().await,
            }
        };
        let ignore = async {
            loop {
                let signal = next_signal(&mut ignored).await.as_raw();
                tracing::info!(
                    signal,
                    "ignoring a signal: there is nothing to reload, and no log file to open again"
                );
            }
        };
        runtime.block_on(async {
            tokio::select! {
                _ = next_signal(&mut stopping) => {}
                () = parent_gone => {}
                () = ignore => {}
            }
        });
        drop(stop);
        thread::sleep(STOP_TIMEOUT);
        print::note("katakv: cannot stop in good order, and ends now. Its disk may hang");
        stderr::drain();
        std::process::exit(Code::Failed as i32)
    };
    let failed = |error: io::Error| CliError::failed(format!("cannot watch for signals: {error}"));
    let thread = thread::Builder::new().name("signals".to_owned()).spawn(run);
    let thread = thread.map_err(failed)?;
    if has_started.recv().is_err() {
        let ended = thread.join().unwrap_or_else(|_| Err(io::Error::other("a panic")));
        ended.map_err(failed)?;
    }
    Ok(async { drop(stopped.await) })
}

fn listen(signals: &[Signal]) -> io::Result<Vec<(Signal, unix::Signal)>> {
    let one = |signal: &Signal| Ok((*signal, unix::signal(SignalKind::from_raw(signal.as_raw()))?));
    signals.iter().map(one).collect()
}

async fn next_signal(signals: &mut [(Signal, unix::Signal)]) -> Signal {
    poll_fn(|context| {
        let mut polled = signals.iter_mut();
        let arrived =
            polled.find_map(|(signal, stream)| stream.poll_recv(context).is_ready().then_some(*signal));
        arrived.map_or(Poll::Pending, Poll::Ready)
    })
    .await
}
