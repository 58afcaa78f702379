//! Whether a replica keeps up with what its partition commits.
//!
//! A busy follower is always a little behind, and how many bytes that is depends on the load. So this measures
//! how *long* the follower takes to reach a commit index.

use katakv_core::Index;

/// The lag of one replica, as the replica or its leader sees it. Times are milliseconds of a steady clock.
#[derive(Clone, Copy, Debug, Default)]
pub struct Lag {
    /// The oldest commit index that the replica has not reached yet, and the deadline for reaching it.
    awaited: Option<(Index, u64)>,
    /// Whether the replica reached the previous awaited index in time. False at first, until the replica has
    /// shown that it keeps up.
    has_kept_up: bool,
}

impl Lag {
    /// Notes that the replica has `reached` an index. It should reach `commit` within `within_ms`.
    pub fn note(&mut self, commit: Index, reached: Index, now_ms: u64, within_ms: u64) {
        if let Some((_, due_ms)) = self.awaited.take_if(|(awaited, _)| *awaited <= reached) {
            self.has_kept_up = now_ms < due_ms;
        }
        self.has_kept_up |= commit <= reached;
        let (awaited, due_ms) = self.awaited.unwrap_or((commit, now_ms + within_ms));
        // Keep the lower index, so that a commit index from a message that is then refused has no lasting
        // effect.
        self.awaited = (commit > reached).then_some((awaited.min(commit), due_ms));
    }

    /// Whether the replica may lack what was committed long ago.
    pub fn is_late(&self, reached: Index, now_ms: u64) -> bool {
        let awaited = self.awaited.filter(|(awaited, _)| *awaited > reached);
        awaited.is_some_and(|(_, due_ms)| !self.has_kept_up || now_ms >= due_ms)
    }
}
