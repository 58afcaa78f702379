//! The oldest state that a connection's next command may read, whichever token it has.
//!
//! Only replies of nodes raise the floor, so a bad token cannot. A write at level `leader` may never be committed, so
//! it raises the floor only for its own keys, and for its token, which counts as a key. Other users must not wait for it.

use katakv_core::session::Token;
use katakv_core::{Bytes, EntryId, LostRange, PARTITIONS, Partition};
use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hasher};
use std::sync::Arc;

/// How many keys of a partition can have a floor of their own. Beyond that, the oldest one's floor holds for all keys.
const KEYS_MAX: usize = 512;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Floor([OfPartition; PARTITIONS as usize]);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct OfPartition {
    all: EntryId,
    /// The hash of each key with its floor, oldest first.
    keys: Option<Arc<[(u64, EntryId)]>>,
}

impl OfPartition {
    fn keys(&self) -> impl Iterator<Item = (u64, EntryId)> {
        self.keys.iter().flat_map(|keys| keys.iter().copied())
    }

    fn add_keys(&mut self, new: impl Iterator<Item = (u64, EntryId)>) {
        let mut new = BTreeMap::from_iter(new);
        let mut keys = Vec::new();
        for (key, at) in self.keys() {
            match new.get_mut(&key) {
                Some(later) => *later = at.max(*later),
                None => keys.push((key, at)),
            }
        }
        keys.extend(new);
        keys.retain(|(_, at)| *at > self.all);
        let (oldest, kept) = keys.split_at(keys.len().saturating_sub(KEYS_MAX));
        self.all = oldest.iter().map(|(_, at)| *at).fold(self.all, EntryId::max);
        self.keys = (!kept.is_empty()).then(|| kept.into());
    }
}

pub(super) fn hash(bytes: &Bytes) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(bytes);
    hasher.finish()
}

impl Floor {
    /// The floor for a read of `key`, or with `None` for a read of any keys of the partition.
    pub(crate) fn get(&self, partition: Partition, key: Option<&Bytes>) -> EntryId {
        let floor = &self.0[usize::from(partition.0)];
        let wanted = key.filter(|_| floor.keys.is_some()).map(hash);
        let own = floor
            .keys()
            .filter(|(key, _)| wanted.is_none_or(|wanted| *key == wanted));
        own.map(|(_, at)| at).fold(floor.all, EntryId::max)
    }

    /// The same for a request with `token`, which also follows the earlier writes with that token.
    pub(crate) fn get_with(
        &self,
        partition: Partition,
        key: Option<&Bytes>,
        token: Option<&Bytes>,
    ) -> EntryId {
        let of_token = token.map(|token| self.get(partition, Some(token)));
        self.get(partition, key).max(of_token.unwrap_or_default())
    }

    /// A command was answered at the committed position `at`.
    pub(crate) fn raise(&mut self, partition: Partition, at: EntryId) {
        let floor = self.of(partition);
        floor.all = floor.all.max(at);
    }

    /// A write of `keys` was acknowledged at `at`, which may not be committed.
    pub(crate) fn raise_keys(&mut self, partition: Partition, at: EntryId, keys: &[Bytes]) {
        let floor = self.of(partition);
        if at > floor.all && !keys.is_empty() {
            floor.add_keys(keys.iter().map(|key| (hash(key), at)));
        }
    }

    /// Adds what a lane has read and written for this connection.
    pub(crate) fn merge(&mut self, partition: Partition, lane: &Floor) {
        let lane = &lane.0[usize::from(partition.0)];
        self.raise(partition, lane.all);
        self.of(partition).add_keys(lane.keys());
    }

    /// Goes on with the floor of a `fork`, which began as a copy of this one.
    pub(crate) fn take_over(&mut self, partition: Partition, fork: &Floor) {
        self.of(partition).clone_from(&fork.0[usize::from(partition.0)]);
    }

    /// Goes back from `lost` entries to the last one that has survived.
    pub(crate) fn forget(&mut self, partition: Partition, lost: &LostRange) {
        let survivor = |at| {
            let mut token = Token::new(at, None);
            token.forget(lost);
            token.newest
        };
        let floor = self.of(partition);
        floor.all = survivor(floor.all);
        floor.keys = Some(floor.keys().map(|(key, at)| (key, survivor(at))).collect());
    }

    fn of(&mut self, partition: Partition) -> &mut OfPartition {
        &mut self.0[usize::from(partition.0)]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use katakv_core::{Epoch, Index};

    #[test]
    fn an_uncommitted_write_holds_for_its_key_however_many_follow() {
        let partition = Partition(3);
        let at = |index: usize| EntryId::new(Epoch(1), Index(index as u64));
        let key = |index: usize| Bytes::from(index.to_string());
        let mut floor = Floor::default();
        for index in 1..=KEYS_MAX + 5 {
            for _twice in 0..2 {
                floor.raise_keys(partition, at(index), &[key(index)]);
            }
        }
        let of = |floor: &Floor| [0, 2, 9].map(|index| floor.get(partition, Some(&key(index))));
        assert_eq!(of(&floor), [5, 5, 9].map(at));
        assert_eq!(floor.get(partition, None), at(KEYS_MAX + 5));
        floor.forget(
            partition,
            &LostRange {
                epoch: Epoch(1),
                first: Index(4),
                last: Index(9),
            },
        );
        assert_eq!(of(&floor), [3; 3].map(at));
    }
}
