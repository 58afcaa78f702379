//! Session reads: a session reads its own writes, or learns that they are lost (read your writes: Terry et
//! al. 1994, *Session Guarantees for Weakly Consistent Replicated Data*).
//!
//! A session's token is the newest entry that it has seen. A replica answers if this very entry is in its
//! *applied* log. This is a pure function of one replica's state, so the checker evaluates it for every
//! acknowledged write, at every replica, in every state.

use crate::{EntryId, Fate, Index, Log, LostRange, fate};

/// Whether a replica may answer a session's read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum SessionRead {
    /// The replica has applied the entry that the session has seen, so every answer includes that entry.
    Answer,
    /// The replica has not applied that entry yet.
    NotCaughtUp,
    /// No replica will ever apply that entry: a failover has truncated it.
    Lost(LostRange),
}

/// Decides how a replica answers a session that has seen `seen`. The replica has `log`, and has applied it up
/// to `applied`.
pub fn session_read(log: &impl Log, applied: EntryId, seen: EntryId) -> SessionRead {
    match fate(log, applied, seen) {
        Fate::Committed => SessionRead::Answer,
        // If the log has forgotten the entry, it may have been truncated, and waiting does not help.
        Fate::Unknown if !log.has_forgotten(seen) => SessionRead::NotCaughtUp,
        Fate::Unknown | Fate::Truncated => SessionRead::Lost(lost_range(log, seen)),
    }
}

/// The entries that are lost together with the truncated entry `seen`: those of its epoch, up to its index.
pub(crate) fn lost_range(log: &impl Log, seen: EntryId) -> LostRange {
    let first = log.last_of_epoch(seen.epoch).map_or(Index(1), Index::next);
    LostRange {
        epoch: seen.epoch,
        first: first.min(seen.index),
        last: seen.index,
    }
}
