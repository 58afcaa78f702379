//! What a node knows of the two connections with a peer: whether its own one is dead, and whether messages wait behind others.

use katakv_policy::takeover::RoundTrips;
use std::time::Duration;
use tokio::time::Instant;

/// How many health questions may be unanswered. At five questions a second, these take 1.6 s.
pub(crate) const UNANSWERED_QUESTIONS_MAX: u32 = 8;

/// How many arrival times of the peer's questions are kept. They span more time than any two heartbeats.
const QUESTIONS_KEPT: usize = 3;

#[derive(Debug, Default)]
pub(crate) struct Link {
    /// How many questions have left since the peer's last byte on this node's connection.
    unanswered: u32,
    /// When the bytes of a backlog have last arrived, here or at the peer.
    backlog_at: Option<Instant>,
    /// When the peer's last questions have arrived, the oldest first.
    questions_at: [Option<Instant>; QUESTIONS_KEPT],
    pub(crate) round_trips: RoundTrips,
}

impl Link {
    /// This node asks the peer how it is. Returns how many questions are without an answer now.
    pub(crate) fn note_question_sent(&mut self) -> u32 {
        self.unanswered = self.unanswered.saturating_add(1);
        self.unanswered
    }

    /// The peer has sent something on this node's connection, or that connection is new.
    pub(crate) fn note_sign_of_life(&mut self) {
        self.unanswered = 0;
    }

    /// The peer has answered a question. The times are those of the steady clock.
    pub(crate) fn note_answer(&mut self, asked_ms: u64, now_ms: u64) {
        let has_queued = self.is_busy(Duration::from_millis(now_ms.saturating_sub(asked_ms)));
        self.round_trips.note(asked_ms, now_ms, has_queued);
    }

    /// More of a backlog has arrived, in either direction.
    pub(crate) fn note_backlog(&mut self) {
        self.backlog_at = Some(Instant::now());
    }

    /// A question of the peer has arrived.
    pub(crate) fn note_question_received(&mut self) {
        self.questions_at.rotate_left(1);
        self.questions_at[QUESTIONS_KEPT - 1] = Some(Instant::now());
    }

    /// Whether bytes of a backlog have arrived less than `within` ago.
    pub(crate) fn is_busy(&self, within: Duration) -> bool {
        self.backlog_at.is_some_and(|at| at.elapsed() < within)
    }

    /// Whether the peer's last question is at least `within` old, although no backlog holds up the next. A
    /// peer that has never asked is not quiet, because it may not have connected yet.
    pub(crate) fn is_quiet(&self, within: Duration) -> bool {
        let asked_at = self.questions_at[QUESTIONS_KEPT - 1];
        asked_at.is_some_and(|at| at.elapsed() >= within) && !self.is_busy(within)
    }

    /// Whether a heartbeat that is missing `since` then may be stuck in the backlog. The peer's questions
    /// share that queue, so if several of them have arrived, the peer has sent no heartbeat.
    pub(crate) fn may_hold_heartbeat(&self, since: Instant, within: Duration) -> bool {
        self.is_busy(within) && self.questions_at[0] <= Some(since)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::advance;

    const WITHIN: Duration = Duration::from_millis(200);

    #[tokio::test(start_paused = true)]
    async fn a_heartbeat_may_be_late_while_a_backlog_moves_and_holds_back_the_questions_too() {
        let (mut link, since) = (Link::default(), Instant::now());
        (0..QUESTIONS_KEPT).for_each(|_| link.note_question_received());
        assert!(!link.may_hold_heartbeat(since, WITHIN));
        for _ in 0..QUESTIONS_KEPT {
            link.note_backlog();
            assert!(link.may_hold_heartbeat(since, WITHIN));
            advance(WITHIN).await;
            assert!(
                !link.may_hold_heartbeat(since, WITHIN),
                "the peer has fallen silent"
            );
            link.note_question_received();
        }
        link.note_backlog();
        assert!(link.is_busy(WITHIN) && !link.may_hold_heartbeat(since, WITHIN));
    }

    #[test]
    fn any_byte_of_the_peer_answers_all_questions() {
        let mut link = Link::default();
        assert_eq!([link.note_question_sent(), link.note_question_sent()], [1, 2]);
        link.note_sign_of_life();
        assert_eq!(link.note_question_sent(), 1);
    }
}
