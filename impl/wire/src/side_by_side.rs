//! Tries several addresses side by side, as in RFC 8305 (Happy Eyeballs).

use std::future::poll_fn;
use std::pin::pin;
use std::task::Poll;
use std::time::Duration;
use tokio::time::{Instant, sleep};

/// All attempts begin within this time.
const ALL_BEGUN_WITHIN: Duration = Duration::from_millis(250);

/// Runs `attempts` concurrently, and returns the first success, or the errors of all in the order of the
/// attempts. Each attempt gets a head start on the next one, which ends early if all attempts so far have
/// failed.
pub(crate) async fn first_success<T, E, F>(attempts: impl IntoIterator<Item = F>) -> Result<T, Vec<E>>
where
    F: Future<Output = Result<T, E>>,
{
    let mut attempts = Vec::from_iter(attempts.into_iter().map(|attempt| (Box::pin(attempt), None)));
    let head_start = ALL_BEGUN_WITHIN / attempts.len().max(1) as u32;
    let (mut begun, mut next_begins) = (1, pin!(sleep(head_start)));
    poll_fn(|context| {
        loop {
            for (attempt, error) in attempts.iter_mut().take(begun) {
                if error.is_none()
                    && let Poll::Ready(result) = attempt.as_mut().poll(context)
                {
                    match result {
                        Ok(found) => return Poll::Ready(Ok(found)),
                        Err(failed) => *error = Some(failed),
                    }
                }
            }
            let have_failed = attempts.iter().take(begun).all(|(_, error)| error.is_some());
            let have_begun = begun >= attempts.len();
            if have_begun && have_failed {
                return Poll::Ready(Err(attempts.drain(..).filter_map(|(_, error)| error).collect()));
            } else if have_begun || !have_failed && next_begins.as_mut().poll(context).is_pending() {
                return Poll::Pending;
            }
            begun += 1;
            next_begins.as_mut().reset(Instant::now() + head_start);
        }
    })
    .await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_silent_address_only_delays_the_next_one_and_a_closed_one_does_not() {
        let (ok, failed) = (|name| Ok(name), |name| Err(name));
        for (attempts, expected, ms) in [
            (vec![(100, ok("first")), (0, ok("second"))], Ok("first"), 100),
            (vec![(9000, ok("silent")), (10, ok("open"))], Ok("open"), 135),
            (vec![(10, failed("closed")), (10, ok("open"))], Ok("open"), 20),
            (vec![(900, ok("slow")), (0, failed("closed"))], Ok("slow"), 900),
            (
                vec![(900, failed("a")), (0, failed("b"))],
                Err(vec!["a", "b"]),
                900,
            ),
            (vec![], Err(vec![]), 0),
        ] {
            let began = Instant::now();
            let attempts = attempts.into_iter().map(async |(ms, result)| {
                sleep(Duration::from_millis(ms)).await;
                result
            });
            assert_eq!(first_success(attempts).await, expected);
            assert_eq!(began.elapsed().as_millis(), ms, "by the clock of the test");
        }
    }
}
