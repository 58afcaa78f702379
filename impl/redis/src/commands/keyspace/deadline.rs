//! Limits how long a job may still begin. A job must not begin late, because its client may have given up and
//! written the same key again.

use super::Connection;
use crate::failure::{Code, Failure};
use katakv_client::client::Client;
use std::sync::atomic::Ordering;
use tokio::time::Instant;

/// For how many timeouts a job waits for its turn, if the partition serves and the client is still connected.
const CONTENDED_TIMEOUTS: u32 = 4;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Deadline {
    since: Instant,
    /// Whether the partition has answered the last attempt, so that only other clients are in the way.
    pub(crate) is_contended: bool,
}

impl Deadline {
    pub(crate) fn new() -> Deadline {
        Deadline {
            since: Instant::now(),
            is_contended: false,
        }
    }

    fn end(self, of: &Connection) -> Instant {
        let waits = self.is_contended && !of.may_have_left.load(Ordering::Relaxed);
        self.since + of.gateway.client.timeout() * if waits { CONTENDED_TIMEOUTS } else { 1 }
    }

    /// Fails if the time is up.
    pub(crate) fn check(self, of: &Connection) -> Result<(), Failure> {
        match (Instant::now() < self.end(of), self.is_contended) {
            (true, _) => Ok(()),
            (false, true) => Err(Failure::new(
                Code::TryAgain,
                "other clients keep changing these keys",
            )),
            (false, false) => Err(Failure::not_begun()),
        }
    }

    /// Returns the connection's client, with a timeout that ends at about the deadline. It keeps at least a
    /// fifth of the usual timeout, because a write that is given up at once has an unknown outcome.
    pub(crate) fn client(self, of: &Connection) -> Client {
        let left = self.end(of) - Instant::now();
        let fifth = of.client.timeout() / 5;
        match left < 4 * fifth {
            true => of.client.with_timeout(left.max(fifth)),
            false => of.client.clone(),
        }
    }
}
