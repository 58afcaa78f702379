//! Whether the link to a peer is healthy, by the round trips of the questions that a node asks five times a
//! second.
//!
//! TCP hides a lost packet, but the connection *stalls* until the packet is sent again. A busy node sees stalls
//! on all its links, so a link is lossy only in comparison with the steadiest one.

use super::TransferBlocker;
use std::collections::VecDeque;

/// A round trip counts as a stall if it takes this much longer than one of the last [`COMPARED_ROUND_TRIPS`]
/// round trips. The value is below Linux's 200 ms retransmission timeout, so a lost packet shows as a stall.
const STALL_MS: u64 = 150;
/// A lasting rise in latency, as after a change of route, counts as at most this many stalls. That is fewer
/// than [`LOSSY_STALLS_MIN`], so a link that has only become slower does not look lossy.
const COMPARED_ROUND_TRIPS: usize = 2;
/// How long an answer counts as recent.
const RECENT_MS: u64 = 10_000;
/// A link counts as lossy if it has at least `2 * n + LOSSY_STALLS_MIN` recent stalls, where `n` is the
/// number of stalls on the node's best link.
const LOSSY_STALLS_MIN: usize = 3;
/// A link is congested if a round trip takes at least this long.
const CONGESTED_MS: u64 = 1000;
/// How many answers are kept for each peer. [`RECENT_MS`] alone would not bound the memory, because a faulty
/// peer may send answers without being asked.
const ANSWERS_MAX: usize = 64;

/// The recent answers of one peer. Times are milliseconds of a steady clock.
#[derive(Clone, Debug, Default)]
pub struct RoundTrips(VecDeque<Answer>);

#[derive(Clone, Copy, Debug)]
struct Answer {
    at_ms: u64,
    took_ms: u64,
    has_stalled: bool,
}

impl RoundTrips {
    /// Records an answer. If the answer `has_queued` behind large messages, its delay does not count as a
    /// stall.
    pub fn note(&mut self, asked_ms: u64, now_ms: u64, has_queued: bool) {
        let took_ms = now_ms.saturating_sub(asked_ms);
        let is_slow = self
            .recent_answers(now_ms)
            .take(COMPARED_ROUND_TRIPS)
            .any(|other| took_ms >= other.took_ms + STALL_MS);
        // One stall delays all questions in flight, so count it only once.
        let is_counted = self
            .0
            .iter()
            .any(|other| other.has_stalled && other.at_ms >= asked_ms);
        self.0.push_front(Answer {
            at_ms: now_ms,
            took_ms,
            has_stalled: is_slow && !is_counted && !has_queued,
        });
        self.0.truncate(ANSWERS_MAX);
    }

    /// How long the last answer took.
    pub fn latest_ms(&self) -> u64 {
        self.0.front().map_or(0, |answer| answer.took_ms)
    }

    /// How often the link has stalled lately.
    pub fn stalls(&self, now_ms: u64) -> usize {
        self.recent_answers(now_ms)
            .filter(|answer| answer.has_stalled)
            .count()
    }

    /// The blocker that this link causes, if any. `stalls_min` is the number of stalls on the node's
    /// steadiest link.
    pub fn blocker(&self, now_ms: u64, stalls_min: usize) -> Option<TransferBlocker> {
        if self.latest_ms() >= CONGESTED_MS {
            return Some(TransferBlocker::Congested);
        }
        (self.stalls(now_ms) >= 2 * stalls_min + LOSSY_STALLS_MIN).then_some(TransferBlocker::Lossy)
    }

    fn recent_answers(&self, now_ms: u64) -> impl Iterator<Item = &Answer> {
        self.0
            .iter()
            .filter(move |answer| now_ms < answer.at_ms + RECENT_MS)
    }
}
