//! A new leader starts a TTL at the time of its own slow clock, although the log's time is already past the
//! resulting deadline.

use crate::{CaughtBy, Mutant};
use katakv_core::Rules;

struct TtlFromOwnClock;

pub(crate) const MUTANT: Mutant = Mutant {
    name: "ttl-from-own-clock",
    description: "a leader whose clock is behind its predecessor's stamps a write with that earlier time",
    source: "a deadline that is computed as now plus TTL",
    scope: "expiry",
    rules: &TtlFromOwnClock,
    caught_by: CaughtBy::Properties(&["log time is monotonic", "no key expires early"]),
};

impl Rules for TtlFromOwnClock {
    fn ttl_starts_at(&self, now_ms: u64, _: u64) -> u64 {
        now_ms
    }
}
