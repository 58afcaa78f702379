//! Checks a session as its application would: by the results of its operations alone.
//!
//! The oracle neither reads the token nor calls the session code, so a bug there cannot excuse itself. The
//! properties `client reads its writes` and `monotonic reads` report what the oracle finds.

use super::Client;
use katakv_core::{EntryId, LostRange, Op, Reply};
use std::collections::BTreeMap;

/// What the application was told, and may rely on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Told {
    /// The acknowledged write of the key that the client reads.
    key_write: Option<EntryId>,
    /// The acknowledged writes of all keys, and for each whether a later read has returned a value.
    writes: BTreeMap<EntryId, bool>,
    /// The newest state that a read has returned.
    newest_read: Option<EntryId>,
}

impl Told {
    /// Stops expecting the writes that were reported as `lost`. `newest_read` stays, because reads must be
    /// monotonic even after a loss.
    pub(super) fn excuse(&mut self, lost: &LostRange) {
        self.key_write.take_if(|at| lost.contains(*at));
        self.writes.retain(|at, _| !lost.contains(*at));
    }
}

impl Client {
    /// Whether a read whose token is just the position `at` must return the key's value. If the client's
    /// token has two positions, this holds only for the one in the epoch of the key's write.
    pub(super) fn expects_value_at(&self, at: EntryId) -> bool {
        let is_whole_token = self.in_doubt.is_none();
        let is_covered = |write: EntryId| is_whole_token || write.epoch == at.epoch;
        self.told.key_write.is_some_and(is_covered) || (self.has_read && is_whole_token)
    }

    /// The newest position that the application was told of. No read may return an older state.
    pub(crate) fn newest_reported_position(&self) -> EntryId {
        let newest_write = self.told.writes.keys().next_back().copied();
        newest_write.max(self.told.newest_read).unwrap_or_default()
    }

    /// Whether the application may conclude from a successful read that its write at `at` has survived.
    pub(crate) fn relies_on(&self, at: EntryId) -> bool {
        self.told.writes.get(&at) == Some(&true)
    }

    /// Records a write that was acknowledged at `at`.
    pub(super) fn observe_write(&mut self, at: EntryId, is_of_key: bool) {
        self.told.writes.entry(at).or_default();
        if is_of_key {
            self.wrote = true;
            self.told.key_write = Some(at);
        }
    }

    /// Checks the result of a read. The key's last write is `write`. Once that write is acknowledged
    /// or was read, every read must return its value. Only a key with a TTL may be gone again.
    pub(super) fn observe_read(&mut self, result: &Reply, write: &Op) {
        let Reply::Value { value, at, .. } = result else {
            return;
        };
        let has_write = match write {
            Op::Put { value: written, .. } | Op::PutWithTtl { value: written, .. } => {
                value.as_ref() == Some(written)
            }
            // The sum may differ if the network has repeated an increment, so any value counts.
            _ => value.is_some(),
        };
        let is_older = *at < self.newest_reported_position();
        let told = &mut self.told;
        let has_expired = write.since_ms().is_some() && value.is_none() && !is_older;
        let misses_write = !has_write && !has_expired;
        self.stale |= told.key_write.is_some() && misses_write;
        self.non_monotonic |= is_older || (self.has_read && misses_write);
        self.has_read |= has_write;
        self.answered += 1;
        told.writes
            .values_mut()
            .for_each(|is_confirmed| *is_confirmed = true);
        told.newest_read = told.newest_read.max(Some(*at));
    }
}
