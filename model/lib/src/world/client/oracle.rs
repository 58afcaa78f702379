//! Judges a session as its application would: by the results of its operations alone.
//!
//! The oracle neither reads the token nor calls the session code, so a bug there cannot excuse itself. The
//! properties `client reads its writes` and `monotonic reads` report what the oracle finds.

use super::Client;
use katakv_core::{EntryId, LostRange, Op, Reply};

/// What the application was told, and may rely on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Told {
    /// The acknowledged write of the key that the client reads.
    key_write: Option<EntryId>,
    /// The newest acknowledged write, of any key.
    newest_write: Option<EntryId>,
    /// The newest state that a read has returned.
    newest_read: Option<EntryId>,
}

impl Told {
    /// Stops expecting the writes that were reported as `lost`. `newest_read` stays, because reads must be
    /// monotonic even after a loss.
    pub(super) fn excuse(&mut self, lost: &LostRange) {
        self.key_write.take_if(|at| lost.contains(*at));
        self.newest_write.take_if(|at| lost.contains(*at));
    }
}

impl Client {
    /// Whether every further read must return the key's value.
    pub(super) fn expects_value(&self) -> bool {
        self.told.key_write.is_some() || self.has_read
    }

    /// The newest position that the application was told of. No read may return an older state.
    pub(crate) fn newest_told(&self) -> EntryId {
        let told = &self.told;
        told.key_write
            .max(told.newest_write)
            .max(told.newest_read)
            .unwrap_or_default()
    }

    /// Records a write that was acknowledged at `at`.
    pub(super) fn observe_write(&mut self, at: EntryId, is_of_key: bool) {
        self.told.newest_write = self.told.newest_write.max(Some(at));
        if is_of_key {
            self.wrote = true;
            self.told.key_write = Some(at);
        }
    }

    /// Judges the result of a read. The key is written only once, by `write`. Once that write is acknowledged
    /// or was read, every read must return its value. Only a key with a TTL may be gone again.
    pub(super) fn observe_read(&mut self, result: &Reply, write: &Op) {
        let Reply::Value { value, at, .. } = result else {
            return;
        };
        let has_write = match write {
            Op::Put { value: written, .. } | Op::PutWithTtl { value: written, .. } => {
                value.as_ref() == Some(written)
            }
            // A network that repeats an increment makes another sum.
            _ => value.is_some(),
        };
        let is_older = *at < self.newest_told();
        let told = &mut self.told;
        let has_expired = write.since_ms().is_some() && value.is_none() && !is_older;
        let misses_write = !has_write && !has_expired;
        self.stale |= told.key_write.is_some() && misses_write;
        self.non_monotonic |= is_older || (self.has_read && misses_write);
        self.has_read |= has_write;
        self.answered += 1;
        told.newest_read = told.newest_read.max(Some(*at));
    }
}
