//! Ways to wait that cost less than the usual ones, either for each request or in compile time.

use crate::tcp::BoxFuture;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::error::Elapsed;

/// Like [`tokio::time::timeout`], but needs no clock and no timer if the future is ready at once. Use it for
/// futures that usually are.
pub async fn timeout<F: Future>(within: Duration, mut future: Pin<&mut F>) -> Result<F::Output, Elapsed> {
    match poll_fn(|context| Poll::Ready(future.as_mut().poll(context))).await {
        Poll::Ready(output) => Ok(output),
        Poll::Pending => tokio::time::timeout(within, future).await,
    }
}

/// Polls `future` again only after its own waker was called. Otherwise `select!` would poll it each time that
/// another branch wakes the task.
pub async fn seldom<F: Future>(future: F) -> F::Output {
    let mut future = pin!(future);
    let mut last: Option<Arc<RecordingWaker>> = None;
    poll_fn(|context| {
        let sleeps = |last: &Arc<RecordingWaker>| {
            !last.is_due.load(Ordering::Acquire) && last.task.will_wake(context.waker())
        };
        if last.as_ref().is_some_and(sleeps) {
            return Poll::Pending;
        }
        let wakeup = last.insert(Arc::new(RecordingWaker {
            is_due: AtomicBool::new(false),
            task: context.waker().clone(),
        }));
        let waker = Waker::from(Arc::clone(wakeup));
        future.as_mut().poll(&mut Context::from_waker(&waker))
    })
    .await
}

/// Runs `server`, and passes it a future that resolves once `stop` has.
///
/// The crate that awaits an `async fn` compiles it, and a generic one once for each type. So a server returns
/// a boxed future from a function that is neither async nor generic, and its callers compile only this
/// wrapper.
pub async fn serve_until<T>(
    stop: impl Future<Output = ()>,
    server: impl FnOnce(BoxFuture<'static, ()>) -> BoxFuture<'static, T>,
) -> T {
    let (stopping, stopped) = oneshot::channel::<()>();
    let mut serving = server(Box::pin(async { drop(stopped.await) }));
    tokio::select! {
        biased;
        () = stop => drop(stopping),
        ended = &mut serving => return ended,
    }
    serving.await
}

/// A waker that wakes a task, and records that it has done so.
struct RecordingWaker {
    is_due: AtomicBool,
    task: Waker,
}

impl Wake for RecordingWaker {
    fn wake(self: Arc<Self>) {
        self.is_due.store(true, Ordering::Release);
        self.task.wake_by_ref();
    }
}

/// The task that waits for a change of some locked state, if any. Keep the waiter inside that state.
#[derive(Debug, Default)]
pub struct Waiter(Option<Waker>);

impl Waiter {
    /// Registers the current task to be woken, and returns `Pending`.
    pub fn wait<T>(&mut self, context: &Context<'_>) -> Poll<T> {
        if !self
            .0
            .as_ref()
            .is_some_and(|waker| waker.will_wake(context.waker()))
        {
            self.0 = Some(context.waker().clone());
        }
        Poll::Pending
    }

    /// Wakes the waiting task, if any. Call this when the state has changed.
    pub fn wake(&mut self) {
        if let Some(waker) = self.0.take() {
            waker.wake();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_timeout_ends_only_a_future_that_takes_too_long() {
        let (within, sleep) = (Duration::from_secs(2), tokio::time::sleep);
        assert_eq!(timeout(Duration::ZERO, pin!(async { 7 })).await, Ok(7));
        assert_eq!(timeout(within, pin!(sleep(within / 2))).await, Ok(()));
        assert!(timeout(within, pin!(sleep(within * 2))).await.is_err());
    }

    fn wakeup() -> Arc<RecordingWaker> {
        let (is_due, task) = (AtomicBool::new(false), Waker::noop().clone());
        Arc::new(RecordingWaker { is_due, task })
    }

    #[test]
    fn a_future_is_polled_again_when_it_has_asked_for_it_or_has_moved_to_another_task() {
        let wakers = std::cell::RefCell::new(Vec::new());
        let mut future = pin!(seldom(poll_fn(|context| {
            wakers.borrow_mut().push(context.waker().clone());
            Poll::<()>::Pending
        })));
        let tasks = [wakeup(), wakeup()];
        let mut polls_after = |task: usize| {
            let waker = Waker::from(Arc::clone(&tasks[task]));
            assert!(
                future
                    .as_mut()
                    .poll(&mut Context::from_waker(&waker))
                    .is_pending()
            );
            wakers.borrow().len()
        };
        assert_eq!([0, 0, 1, 1].map(&mut polls_after), [1, 1, 2, 2]);
        wakers.borrow()[1].wake_by_ref();
        assert!(tasks[1].is_due.load(Ordering::Acquire));
        assert_eq!([1, 1].map(polls_after), [3, 3]);
    }

    #[test]
    fn the_task_that_has_waited_last_is_woken() {
        let (mut waiter, tasks) = (Waiter::default(), [wakeup(), wakeup()]);
        for task in &tasks {
            let waker = Waker::from(Arc::clone(task));
            assert!(waiter.wait::<()>(&Context::from_waker(&waker)).is_pending());
        }
        waiter.wake();
        assert_eq!(
            tasks.map(|task| task.is_due.load(Ordering::Acquire)),
            [false, true]
        );
    }
}
