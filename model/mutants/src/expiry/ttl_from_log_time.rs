//! The leader starts a TTL at the log's time. That time may be old, because it advances only with writes.

use crate::{CaughtBy, Mutant};
use katakv_core::Rules;

struct TtlFromLogTime;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "ttl-from-log-time",
    description: "the leader counts a TTL from the last timestamp in its log, although its clock is further on",
    source: "a replicated clock that moves only when something is written",
    scope: "expiry",
    rules: &TtlFromLogTime,
    caught_by: CaughtBy::Properties(&["no key expires early"]),
};

impl Rules for TtlFromLogTime {
    fn ttl_starts_at(&self, _: u64, latest_ms: u64) -> u64 {
        latest_ms
    }
}
