//! The session token of one partition.

use crate::{EntryId, Index, LostRange};

/// What a session has seen of one partition: at most two log positions.
///
/// One position is enough within an epoch. An epoch has one leader and one log, so a higher index includes
/// every lower one.
///
/// Across epochs, the later position need not include the earlier one. Suppose that only the leader has the
/// acknowledged write `e1:5`. A failover truncates it, and the next write is acknowledged at `e2:6`. If the
/// token simply moved to `e2:6`, nobody would report the loss. So `e1:5` stays in the token, *in doubt*,
/// until a read that carries this position is answered:
///
/// - With a value: `e1:5` is committed, so every later leader has it (leader completeness, Raft §5.4.3).
///   Then `e2:6` includes `e1:5`, and the token drops the older position.
/// - With LOST: the client reports the loss to the application.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Token {
    /// The newest position that the session has written or read.
    pub newest: EntryId,
    /// A position of an earlier epoch, which a failover may have truncated.
    pub in_doubt: Option<EntryId>,
}

impl Token {
    /// A token with these positions. The epoch of `in_doubt` must be below that of `newest`.
    pub fn new(newest: EntryId, in_doubt: Option<EntryId>) -> Token {
        Token { newest, in_doubt }
    }

    /// The position that the next session read carries: the one in doubt if there is one, or else the newest.
    pub fn position(&self) -> EntryId {
        self.in_doubt.unwrap_or(self.newest)
    }

    /// Whether a replica's state at `at` is certain to include all that the session has seen. Comparing
    /// positions can prove that only within one epoch.
    pub fn is_included_in(&self, at: EntryId) -> bool {
        let is_in_same_log = self.newest.epoch == at.epoch && self.newest <= at;
        self.in_doubt.is_none() && (self.newest == EntryId::ZERO || is_in_same_log)
    }

    /// Records that the session has read the state at `at`, so that no later read returns an older state.
    /// The caller must know that this state includes the newest position.
    pub fn record_read(&mut self, at: EntryId) {
        self.newest = self.newest.max(at);
    }

    /// Records that a write was acknowledged at `at`. The token has room for one position in doubt, so the
    /// caller must resolve that position before it sends the write. Otherwise the token keeps the newer
    /// of two positions in doubt, and a loss of the older one goes unreported.
    pub fn record_write(&mut self, at: EntryId) {
        // The new write may have the lower position. A deposed leader can still acknowledge writes in its old
        // epoch at level `leader`, which waits for no follower.
        let lower = self.newest.min(at);
        let higher = self.newest.max(at);
        if lower != EntryId::ZERO && lower.epoch != higher.epoch {
            self.in_doubt = self.in_doubt.max(Some(lower));
        }
        self.newest = higher;
    }

    /// Drops the position in doubt. Call this once a read that carried the position has returned a value,
    /// which proves that the entry is committed.
    pub fn resolve_in_doubt(&mut self) {
        self.in_doubt = None;
    }

    /// Drops lost entries from the token, once the application has decided to continue without them. Until
    /// then, every read reports LOST again.
    pub fn forget(&mut self, lost: &LostRange) {
        if self.in_doubt.is_some_and(|at| lost.contains(at)) {
            // What survived of the earlier epoch is committed, so the newest position includes it.
            self.in_doubt = None;
        }
        if lost.contains(self.newest) {
            // Go back only to the epoch's last surviving entry: the session may have written that one, too.
            // A leader serves only once the first entry of its epoch is committed. So within the fault model
            // there is a survivor, and it includes whatever the token has dropped of earlier epochs.
            self.newest = match lost.first.previous() {
                // A lost range starts right after the epoch's last surviving entry, or at index 1 if none
                // survived. So index 0 means no survivor: go back to the earlier epoch's position, if any.
                Index::ZERO => self.in_doubt.take().unwrap_or_default(),
                survivor => EntryId::new(lost.epoch, survivor),
            };
        }
    }

    /// The positions in the token, oldest first. Together they cover each write that the token tracks.
    pub fn positions(&self) -> impl Iterator<Item = EntryId> + use<> {
        let both = self.in_doubt.into_iter().chain([self.newest]);
        both.filter(|at| *at != EntryId::ZERO)
    }
}
