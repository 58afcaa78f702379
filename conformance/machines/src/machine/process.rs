//! A process on a simulated machine.

use super::{Machine, empty_disk};
use parking_lot::Mutex;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::Notify;
use tokio::task::{JoinHandle, yield_now};

/// A process: everything that runs on one machine, with its own runtime. Dropping it acts like `kill -9`: the
/// writes that it has handed to the operating system survive.
pub struct Process<T> {
    machine: Machine,
    /// `None` once the process has ended.
    runtime: Option<Runtime>,
    main: Option<JoinHandle<T>>,
    /// Notified whenever all tasks of the process wait.
    idle: Arc<Notify>,
}

const RUNS: &str = "only `result` and `drop` end it";

impl<T: Send + 'static> Process<T> {
    /// Starts a process, which does nothing before [`Process::run`].
    ///
    /// # Errors
    /// Fails if the operating system cannot create the runtime.
    pub fn start(
        machine: &Machine,
        main: impl Future<Output = T> + Send + 'static,
    ) -> io::Result<Process<T>> {
        let state = &mut *machine.0.state.lock();
        state.processes = state.processes.wrapping_add(1);
        state.disk.has_met_damage = false;
        state.disk.hides_damage = false;
        state.disk.has_refused_call = false;
        let idle = Arc::new(Notify::new());
        let parked = Arc::clone(&idle);
        let runtime = Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .on_thread_park(move || parked.notify_waiters())
            .build()?;
        Ok(Process {
            machine: machine.clone(),
            main: Some(runtime.spawn(main)),
            runtime: Some(runtime),
            idle,
        })
    }

    /// Runs the process for `time` on its own clock. With a `time` of zero, the process runs until all its
    /// tasks wait. Returns whether it has ended.
    pub fn run(&self, time: Duration) -> bool {
        self.block_on(async {
            if time.is_zero() {
                // Yielding lets the runtime fire the timers that are due.
                yield_now().await;
                self.idle.notified().await;
            } else {
                tokio::time::sleep(time).await;
            }
        });
        self.main.as_ref().expect(RUNS).is_finished()
    }

    /// Advances the process's clock by `time`, as after a pause that the process has not noticed.
    pub fn skip(&self, time: Duration) {
        self.block_on(async { tokio::time::advance(time).await });
    }

    /// Waits for the process to end, and returns its result. `None` if it panics.
    pub fn result(mut self) -> Option<T> {
        let main = self.main.take().expect(RUNS);
        self.block_on(main).ok()
    }

    fn block_on<F: Future>(&self, future: F) -> F::Output {
        let runtime = self.runtime.as_ref().expect(RUNS);
        self.machine.run(|| runtime.block_on(future))
    }
}

impl<T> Drop for Process<T> {
    fn drop(&mut self) {
        // From here on the dying process sees another disk, because a killed process cleans nothing up.
        for tables in self.machine.0.state.lock().tables.values_mut() {
            let left = tables.lock().clone();
            *tables = Arc::new(Mutex::new(left));
        }
        let main = self.main.take();
        let runtime = self.runtime.take();
        self.machine.run_with(&empty_disk(0), || drop((main, runtime)));
        self.machine.0.state.lock().locks.clear();
    }
}
