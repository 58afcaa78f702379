//! For how long a job may still begin. Its client may give up and write the same key anew, so it must not begin late.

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
    /// The partition has answered the last attempt, so only other clients are in the way.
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

    /// The connection's client, which gives up at about the deadline. It has at least a fifth of its timeout: a write
    /// that is given up at once has an unknown outcome.
    pub(crate) fn client(self, of: &Connection) -> Client {
        let (left, fifth) = (self.end(of) - Instant::now(), of.client.timeout() / 5);
        match left < 4 * fifth {
            true => of.client.with_timeout(left.max(fifth)),
            false => of.client.clone(),
        }
    }
}
