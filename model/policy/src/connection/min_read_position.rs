//! The minimum read position: the oldest state that a connection's next read may return, with any token.
//!
//! Only replies of nodes raise this position, so a bad token cannot.
//!
//! The users of a connection share this position. If one user has seen a newer state, another's read may need
//! the leader, and fail without one, although a new connection could read from a follower.

use katakv_core::session::Token;
use katakv_core::{Bytes, EntryId, LostRange};
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hasher};

/// The maximum number of names with a position of their own. Beyond that, the lowest of those positions
/// becomes the minimum for all reads.
const NAMES_MAX: usize = 512;

/// The hash of a key or of a token. A collision only makes a read wait longer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Name(u64);

impl Name {
    /// The name of a key or of a token's text.
    pub fn of(bytes: &[u8]) -> Name {
        let mut hasher = DefaultHasher::new();
        hasher.write(bytes);
        Name(hasher.finish())
    }
}

/// One position for all reads of a partition, and higher ones for the keys and tokens of uncommitted writes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct MinReadPosition {
    all: EntryId,
    names: BTreeMap<Name, EntryId>,
}

impl MinReadPosition {
    /// The minimum position for a read of `key` with `token`.
    pub fn of(&self, token: Option<Name>, key: &Bytes) -> EntryId {
        let key = (!self.names.is_empty()).then(|| Name::of(key));
        let own = [token, key].map(|name| self.names.get(&name?).copied());
        own.into_iter().flatten().fold(self.all, EntryId::max)
    }

    /// The minimum position for a read that may return any key.
    pub fn highest(&self) -> EntryId {
        self.names.values().copied().fold(self.all, EntryId::max)
    }

    pub(super) fn raise(&mut self, at: EntryId) {
        if at > self.all {
            self.all = at;
            self.names.retain(|_, own| *own > at);
        }
    }

    pub(super) fn raise_for(&mut self, names: impl Iterator<Item = Name>, at: EntryId) {
        for name in names.filter(|_| at > self.all) {
            let own = self.names.entry(name).or_default();
            *own = at.max(*own);
        }
        while self.names.len() > NAMES_MAX {
            self.raise(self.names.values().copied().min().unwrap_or(at));
        }
    }

    /// Moves each position that is among the `lost` entries back to the last entry that has survived.
    pub(super) fn forget(&mut self, lost: &LostRange) {
        for at in self.names.values_mut().chain([&mut self.all]) {
            let mut token = Token::new(*at, None);
            token.forget(lost);
            *at = token.newest;
        }
        self.names.retain(|_, own| *own > self.all);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{Epoch, Index};

    #[test]
    fn an_uncommitted_write_holds_for_its_key_however_many_follow() {
        let at = |index: usize| EntryId::new(Epoch(1), Index(index as u64));
        let key = |index: usize| Bytes::from(index.to_string());
        let mut min_read = MinReadPosition::default();
        for index in 1..=NAMES_MAX + 5 {
            for _twice in 0..2 {
                min_read.raise_for([Name::of(&key(index))].into_iter(), at(index));
            }
        }
        let of = |min_read: &MinReadPosition| [0, 2, 9].map(|index| min_read.of(None, &key(index)));
        assert_eq!(of(&min_read), [5, 5, 9].map(at));
        assert_eq!(min_read.highest(), at(NAMES_MAX + 5));
        min_read.forget(&LostRange {
            epoch: Epoch(1),
            first: Index(4),
            last: Index(9),
        });
        assert_eq!(of(&min_read), [3; 3].map(at));
    }
}
