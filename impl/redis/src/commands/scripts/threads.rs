//! The threads that wait for interpreters. This process may be a node, whose peers must not wait for a
//! script.
//!
//! Each thread keeps one interpreter, and works for one access token. So a script that takes over its
//! interpreter never sees the scripts of another token, and cannot send commands in their name.

use crate::failure::Failure;
use katakv_common::wire::AccessToken;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::mpsc::{Sender, channel};
use std::thread;
use std::time::Duration;
use tokio::sync::{Semaphore, oneshot};
use tokio::time::timeout;

/// How many scripts run at the same time.
const RUNNING_MAX: usize = 4;
/// How many threads wait for work. Starting an interpreter takes longer than most scripts.
const IDLE_MAX: usize = 8;

pub(crate) struct Threads {
    running: Arc<Semaphore>,
    /// The one that has worked last comes last.
    idle: Arc<Mutex<Vec<Thread>>>,
}

/// The thread and its interpreter end when this is dropped.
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
        }
    }
}

impl Threads {
    /// Does `work` on a thread of this access token. Fails if it cannot begin `within` this time.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        token: Option<AccessToken>,
        within: Duration,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Failure> {
        if !katakv_platform::current().has_threads() {
            return Ok(work());
        }
        let permit = timeout(within, Arc::clone(&self.running).acquire_owned()).await;
        let permit = permit
            .map_err(|_| Failure::new("TRYAGAIN", "too many scripts are running. Nothing was changed"))?;
        let thread = self.take_idle(token).unwrap_or_else(|| Thread::start(token));
        let (done, result) = oneshot::channel();
        let idle = Arc::clone(&self.idle);
        let again = thread.clone();
        let _ = thread.work.send(Box::new(move || {
            let result = work();
            let mut idle = idle.lock();
            if idle.len() == IDLE_MAX {
                idle.remove(0);
            }
            idle.push(again);
            drop((idle, permit));
            drop(done.send(result));
        }));
        let why = "the system has no thread for the script. Nothing was changed";
        result.await.map_err(|_| Failure::new("TRYAGAIN", why))
    }

    fn take_idle(&self, token: Option<AccessToken>) -> Option<Thread> {
        let mut idle = self.idle.lock();
        let place = idle.iter().rposition(|thread| thread.token == token)?;
        Some(idle.remove(place))
    }
}

impl Thread {
    /// If the thread does not start, the work that is sent to it is dropped.
    fn start(token: Option<AccessToken>) -> Thread {
        let (work, arrivals) = channel::<Box<dyn FnOnce() + Send>>();
        let thread = thread::Builder::new().name("script".into());
        drop(thread.spawn(move || arrivals.into_iter().for_each(|work| work())));
        Thread { token, work }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_script_waits_for_others_only_for_its_time() {
        let threads = Threads::default();
        let _all = threads.running.acquire_many(RUNNING_MAX as u32).await;
        let waited = threads.run(None, Duration::from_secs(5), || ()).await;
        assert!(waited.unwrap_err().0.starts_with("TRYAGAIN"));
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
