//! Runs blocking work: on a thread, or inline if the platform has no threads.

use super::current;
use std::future::poll_fn;
use std::io;
use std::sync::Arc;
use std::thread::{self, JoinHandle};
use tokio::sync::Notify;
use tokio::task::AbortHandle;

/// What a disk is used for. In a simulation, each use can have its own faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskWork {
    Log,
    Tables,
    Other,
}

/// Waits for the latency of a simulated disk. The simulated machine may lose power during the wait.
pub async fn disk_latency(work: DiskWork) {
    if let Some(latency) = current().disk_latency(work) {
        tokio::time::sleep(latency).await;
    }
    poll_fn(|context| current().poll_disk(work, context)).await;
}

/// Does work that may block, on a thread that is free.
pub async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    if !current().has_threads() {
        disk_latency(DiskWork::Other).await;
        return work();
    }
    match tokio::task::spawn_blocking(work).await {
        Ok(done) => done,
        Err(failed) => std::panic::resume_unwind(failed.into_panic()),
    }
}

/// A handle to work that [`begin`] has started. Dropping the handle waits until the work has ended.
#[derive(Debug)]
pub struct Begun<T>(Option<Work<T>>);

#[derive(Debug)]
enum Work<T> {
    Running(JoinHandle<T>),
    Done(T),
}

/// Begins work on a new thread. Fails only if the system has no thread left.
pub fn begin<T: Send + 'static>(
    name: &str,
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<Begun<T>> {
    Ok(Begun(Some(match current().has_threads() {
        true => Work::Running(thread::Builder::new().name(name.to_owned()).spawn(work)?),
        false => Work::Done(work()),
    })))
}

impl<T> Begun<T> {
    /// Waits for the result.
    pub fn finish(mut self) -> T {
        match self.0.take().expect("only this and `drop` take it") {
            Work::Running(thread) => thread
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic)),
            Work::Done(result) => result,
        }
    }
}

impl<T> Drop for Begun<T> {
    fn drop(&mut self) {
        if let Some(Work::Running(thread)) = self.0.take() {
            // The message of a panic is on the standard error output already.
            let _ = thread.join();
        }
    }
}

/// A task that blocks, and so has a thread of its own. Dropping this handle stops the task the next time that
/// it has to wait, and blocks until then.
#[derive(Debug)]
pub struct BackgroundTask(TaskRunner);

#[derive(Debug)]
enum TaskRunner {
    Thread {
        stop: Arc<Notify>,
        _thread: Begun<()>,
    },
    /// An ordinary tokio task, on a platform without threads.
    Task(AbortHandle),
}

impl BackgroundTask {
    /// Starts `task` in the background. Fails only if the system has no thread left.
    pub fn spawn(name: &str, task: impl Future<Output = ()> + Send + 'static) -> io::Result<BackgroundTask> {
        if !current().has_threads() {
            return Ok(BackgroundTask(TaskRunner::Task(
                tokio::spawn(task).abort_handle(),
            )));
        }
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .build()?;
        let stop = Arc::<Notify>::default();
        let stopped = Arc::clone(&stop);
        let run = move || {
            runtime.block_on(tokio::task::unconstrained(async move {
                tokio::select! {
                    biased;
                    () = task => {}
                    () = stopped.notified() => {}
                }
            }));
        };
        let _thread = begin(name, run)?;
        Ok(BackgroundTask(TaskRunner::Thread { stop, _thread }))
    }
}

impl Drop for BackgroundTask {
    fn drop(&mut self) {
        match &self.0 {
            TaskRunner::Thread { stop, .. } => stop.notify_one(),
            TaskRunner::Task(task) => task.abort(),
        }
    }
}
