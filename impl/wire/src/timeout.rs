//! How long one attempt to reach a server may take.

use std::io;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};

/// The cap on every timeout. A caller may pass any larger duration to mean "for ever".
pub(crate) const TIMEOUT_MAX: Duration = Duration::from_secs(365 * 24 * 60 * 60);

/// The time limits of one attempt to reach a server. An attempt has stages: the lookup of a name, the
/// connection, the TLS handshake and the reply. The attempt ends when one stage makes no progress for too
/// long, or when its total time is up.
#[derive(Clone, Copy, Debug)]
pub struct Timeout {
    began: Instant,
    total: Duration,
    /// How long each stage may go without progress.
    silence: Duration,
    /// How much longer the reply may take, because the server may wait before it replies.
    wait: Duration,
}

impl Timeout {
    /// Creates the timeout of an attempt that begins now, and may take all of `total`.
    pub fn of(total: Duration) -> Timeout {
        let total = total.min(TIMEOUT_MAX);
        Timeout {
            began: Instant::now(),
            total,
            silence: total,
            wait: Duration::ZERO,
        }
    }

    /// Limits the time without progress to `silence`, unless the limit is lower already.
    #[must_use]
    pub fn or_silence(self, silence: Duration) -> Timeout {
        let silence = silence.min(self.silence);
        Timeout { silence, ..self }
    }

    /// Extends the allowed time without progress by `round_trip`, for a server that is farther away.
    #[must_use]
    pub fn farther_by(self, round_trip: Duration) -> Timeout {
        let silence = self.total.min(self.silence + round_trip);
        Timeout { silence, ..self }
    }

    /// Allows the reply to take `wait` longer, for a request that the server may hold that long.
    #[must_use]
    pub fn with_wait(self, wait: Duration) -> Timeout {
        let wait = wait.min(self.total);
        Timeout { wait, ..self }
    }

    /// Whether the attempt has lasted at least the time that is allowed without progress.
    pub fn has_run_long(&self) -> bool {
        self.elapsed() >= self.silence
    }

    /// How long the attempt has taken so far.
    pub fn elapsed(&self) -> Duration {
        self.began.elapsed()
    }

    pub(crate) fn began(&self) -> Instant {
        self.began
    }

    /// Returns the deadline of a stage that may go without progress for `allowed` after `since`. Also returns
    /// the limit that sets this deadline: `allowed`, or the total time.
    fn stage_deadline(&self, since: Instant, allowed: Duration) -> (Instant, Duration) {
        let ends = [(self.began + self.total, self.total), (since + allowed, allowed)];
        ends.into_iter()
            .min_by_key(|(end, _)| *end)
            .expect("there are two")
    }

    /// As [`Timeout::stage_deadline`], for the reply.
    pub(crate) fn reply_deadline(&self, since: Instant) -> (Instant, Duration) {
        self.stage_deadline(since, self.silence + self.wait)
    }

    /// Runs a stage before the request. `what` names it in the error.
    pub async fn stage<T>(
        &self,
        what: impl Fn() -> String,
        work: impl Future<Output = io::Result<T>>,
    ) -> io::Result<T> {
        let (end, _) = self.stage_deadline(Instant::now(), self.silence);
        timeout_at(end, work).await.unwrap_or_else(|_| {
            let why = format!("{} has timed out", what());
            Err(io::Error::new(io::ErrorKind::TimedOut, why))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::sleep;

    const SECOND: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn each_stage_has_its_own_time_until_the_total_is_used_up() {
        let timeout = Timeout::of(5 * SECOND).or_silence(2 * SECOND).with_wait(SECOND);
        let stage = async |time| {
            let work = async {
                sleep(time).await;
                Ok(())
            };
            let ended = timeout.stage(|| "the lookup".into(), work).await;
            ended.map_err(|error| error.to_string())
        };
        let began = Instant::now();
        assert_eq!(timeout.reply_deadline(began), (began + 3 * SECOND, 3 * SECOND));
        assert_eq!(stage(SECOND).await, Ok(()));
        assert!(!timeout.has_run_long());
        assert_eq!(stage(3 * SECOND).await.unwrap_err(), "the lookup has timed out");
        assert!(timeout.has_run_long());
        assert_eq!(stage(SECOND).await, Ok(()));
        assert_eq!(stage(3 * SECOND).await.unwrap_err(), "the lookup has timed out");
        assert_eq!(began.elapsed(), 5 * SECOND, "by the clock of the test");
    }
}
