//! The threads that wait for interpreters. This process may be a node, whose peers must not wait for a
//! script.
//!
//! Each thread keeps one interpreter, and works for one access token. So a script that takes over its
//! interpreter never sees the scripts of another token, and cannot send commands in their name.
//!
//! A thread and its interpreter are two tasks, and the system may limit those. So a thread ends with its
//! interpreter, and idle threads end when a script of another token needs their tasks.

use super::interpreter;
use super::process::StartFailure;
use crate::failure::{Code, Failure};
use katakv_wire::wire::AccessToken;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};
use std::thread;
use std::time::Duration;
use tokio::sync::{Semaphore, oneshot};
use tokio::time::{Instant, sleep, timeout};

/// How many scripts run at the same time.
const RUNNING_MAX: usize = 4;
/// How many idle threads are kept, because starting an interpreter takes longer than most scripts.
const IDLE_MAX: usize = 8;
/// How often a script tries again to get a thread and an interpreter.
const RETRY_INTERVAL: Duration = Duration::from_millis(5);

pub(crate) struct Threads {
    running: Arc<Semaphore>,
    /// The idle threads, the most recently used one last.
    idle: Arc<Mutex<Vec<Thread>>>,
    /// Lets only one thread start at a time. Two threads could each take the task that the other's
    /// interpreter needs.
    starting: Semaphore,
    start_interpreter: fn() -> Result<(), StartFailure>,
}

/// A handle of a script thread. The thread and its interpreter end when the last clone is dropped.
#[derive(Clone)]
struct Thread {
    token: Option<AccessToken>,
    work: Sender<Box<dyn FnOnce() + Send>>,
}

impl Default for Threads {
    fn default() -> Threads {
        Threads {
            running: Arc::new(Semaphore::new(RUNNING_MAX)),
            idle: Arc::default(),
            starting: Semaphore::new(1),
            start_interpreter: interpreter::start,
        }
    }
}

impl Threads {
    /// Runs `work` on a thread that belongs to this access token. Fails if the work cannot begin `within`
    /// this time.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        token: Option<AccessToken>,
        within: Duration,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Failure> {
        if !katakv_platform::current().has_threads() {
            return Ok(work());
        }
        let asked = Instant::now();
        let permit = timeout(within, Arc::clone(&self.running).acquire_owned()).await;
        let permit = permit.map_err(|_| {
            Failure::new(
                Code::TryAgain,
                "too many scripts are running. Nothing was changed",
            )
        })?;
        let no_thread = || {
            let why = "the system has no thread or process for the script. Nothing was changed";
            Failure::new(Code::TryAgain, why)
        };
        let thread = loop {
            match self.idle_or_new(token).await {
                Some(thread) => break thread,
                None if asked.elapsed() >= within => return Err(no_thread()),
                None => sleep(RETRY_INTERVAL).await,
            }
        };
        let (done, result) = oneshot::channel();
        let idle = Arc::clone(&self.idle);
        let again = thread.clone();
        let _ = thread.work.send(Box::new(move || {
            let result = work();
            if interpreter::is_started() {
                let mut idle = idle.lock();
                if idle.len() == IDLE_MAX {
                    idle.remove(0);
                }
                idle.push(again);
            }
            drop(permit);
            drop(done.send(result));
        }));
        result.await.map_err(|_| no_thread())
    }

    /// Returns an idle thread of `token`, or starts a new one. If the system allows no more tasks, this ends
    /// the idle threads of other tokens, and returns `None`.
    async fn idle_or_new(&self, token: Option<AccessToken>) -> Option<Thread> {
        if let Some(thread) = self.take_idle(token) {
            return Some(thread);
        }
        let _alone = self.starting.acquire().await;
        let started = Thread::start(token, self.start_interpreter).await;
        if started.is_none() {
            self.idle.lock().retain(|thread| thread.token == token);
        }
        started
    }

    fn take_idle(&self, token: Option<AccessToken>) -> Option<Thread> {
        let mut idle = self.idle.lock();
        let place = idle.iter().rposition(|thread| thread.token == token)?;
        Some(idle.remove(place))
    }
}

impl Thread {
    /// Starts a thread with its interpreter. Returns `None` if the system allows no more tasks. Any other
    /// failure to start is reported when the script runs.
    async fn start(
        token: Option<AccessToken>,
        start_interpreter: fn() -> Result<(), StartFailure>,
    ) -> Option<Thread> {
        let (work, arrivals) = channel::<Box<dyn FnOnce() + Send>>();
        let (has_started, started) = oneshot::channel();
        let spawned = thread::Builder::new().name("script".into()).spawn(move || {
            if start_interpreter() != Err(StartFailure::Tasks) && has_started.send(()).is_ok() {
                arrivals.into_iter().for_each(|work| work());
            }
        });
        spawned
            .map_err(|error| StartFailure::Tasks.log_cause(error))
            .ok()?;
        started.await.ok()?;
        Some(Thread { token, work })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::future::join_all;
    use std::cell::Cell;
    use tokio::sync::SemaphorePermit;

    #[tokio::test(start_paused = true)]
    async fn a_script_waits_for_others_only_for_its_time() {
        let threads = Threads::default();
        let _all = threads.running.acquire_many(RUNNING_MAX as u32).await;
        let waited = threads.run(None, Duration::from_secs(5), || ()).await;
        assert!(waited.unwrap_err().text.starts_with("TRYAGAIN"));
    }

    #[tokio::test]
    async fn with_tasks_for_one_interpreter_all_scripts_of_all_tokens_run() {
        static TASKS: Semaphore = Semaphore::const_new(1);
        thread_local!(static TAKEN: Cell<Option<SemaphorePermit<'static>>> = const { Cell::new(None) });
        let threads = Threads {
            start_interpreter: || {
                TAKEN.set(Some(TASKS.try_acquire().or(Err(StartFailure::Tasks))?));
                interpreter::start()
            },
            ..Threads::default()
        };
        let run = |number: usize, within| {
            let token = format!("{:064}", number % 3).parse().ok();
            threads.run(token, within, interpreter::is_started)
        };
        let all = join_all((0..9).map(|number| run(number, Duration::from_secs(60)))).await;
        assert_eq!(all, vec![Ok(true); 9]);

        threads.idle.lock().clear();
        let _last = TASKS.acquire().await;
        let refused = run(0, RETRY_INTERVAL).await.unwrap_err();
        assert!(refused.text.starts_with("TRYAGAIN the system has no thread"));
    }

    #[tokio::test]
    async fn a_thread_ends_with_its_interpreter() {
        let threads = Threads::default();
        let end = || drop(interpreter::THREAD_INTERPRETER.take());
        threads.run(None, Duration::MAX, end).await.unwrap();
        assert!(threads.idle.lock().is_empty());
    }

    #[tokio::test]
    async fn each_access_token_has_threads_of_its_own_and_the_longest_idle_one_ends() {
        let threads = Threads::default();
        let thread_of = async |number: usize| {
            let token = format!("{number:064}").parse().ok();
            threads
                .run(token, Duration::MAX, || thread::current().id())
                .await
                .unwrap()
        };
        let first = thread_of(0).await;
        assert_ne!(first, thread::current().id());
        for (others, is_kept) in [(IDLE_MAX - 1, true), (IDLE_MAX, false)] {
            for other in 1..=others {
                assert_ne!(thread_of(other).await, first);
            }
            assert_eq!(thread_of(0).await == first, is_kept);
        }
    }
}
