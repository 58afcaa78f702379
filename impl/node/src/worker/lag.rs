//! Whether a follower keeps up with what its leader has committed.

use crate::bounds;
use katakv_core::{Index, Message};
use tokio::time::Instant;

/// Of one replica.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Lag {
    /// The oldest commit index that it has heard of and not applied, and when it heard of it.
    awaited: Option<(Index, Instant)>,
    /// Whether it has applied the one before in time. After a start it has yet to show that.
    has_kept_up: bool,
}

impl Lag {
    /// A message has come, when the replica had `applied` so much.
    pub(super) fn hear(&mut self, message: &Message, applied: Index) {
        let commit = match message {
            Message::Append { commit, .. } => *commit,
            Message::Snapshot { snapshot, .. } => snapshot.last().index,
            _ => return,
        };
        if let Some((_, since)) = self.awaited.take_if(|(awaited, _)| *awaited <= applied) {
            self.has_kept_up = since.elapsed() < bounds::CURRENT_FOR;
        }
        self.has_kept_up |= commit <= applied;
        // With the lower one, a message that is refused has no lasting effect.
        let (awaited, since) = self.awaited.unwrap_or_else(|| (commit, Instant::now()));
        self.awaited = (commit > applied).then_some((awaited.min(commit), since));
    }

    /// Whether it may lack what was committed long ago.
    pub(super) fn is_far(&self, applied: Index) -> bool {
        let awaited = self.awaited.filter(|(awaited, _)| *awaited > applied);
        awaited.is_some_and(|(_, since)| !self.has_kept_up || since.elapsed() >= bounds::CURRENT_FOR)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{EntryId, Epoch};
    use tokio::time::advance;

    fn hear(lag: &mut Lag, commit: u64, applied: u64) -> bool {
        let heartbeat = Message::Append {
            epoch: Epoch(1),
            prev: EntryId::ZERO,
            commit: Index(commit),
            entries: Vec::new().into(),
            durable: Index::ZERO,
        };
        lag.hear(&heartbeat, Index(applied));
        lag.is_far(Index(applied))
    }

    #[tokio::test(start_paused = true)]
    async fn a_follower_is_far_behind_after_a_start_and_while_it_applies_late() {
        let lag = &mut Lag::default();
        assert!(hear(lag, 5, 4), "nobody knows how long it was down");
        assert!(!lag.is_far(Index(5)));
        assert!(!hear(lag, 7, 5), "a busy follower is always a little behind");
        advance(bounds::CURRENT_FOR).await;
        assert!(hear(lag, 90, 6));
        assert!(hear(lag, 99, 7), "that came late, so this may as well");
        assert!(!hear(lag, 99, 99));
        hear(lag, u64::MAX, 99);
        advance(bounds::CURRENT_FOR).await;
        assert!(!hear(lag, 99, 99));
    }
}
