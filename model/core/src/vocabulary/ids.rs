//! Ids and positions. They are newtypes, so that nobody passes an epoch for an index.

use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::str::FromStr;
use std::{fmt, mem};

/// How many partitions a cluster has. It never changes, so neither does a key's partition.
pub const PARTITIONS: u8 = 10;

/// How many replicas a partition has.
pub const REPLICAS: usize = 3;

/// A node of the cluster, identified by its position in the configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NodeId(pub u8);

/// One of the [`PARTITIONS`] independent replication groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Partition(pub u8);

impl Partition {
    /// Every partition of a cluster, in order.
    pub fn all() -> impl Iterator<Item = Partition> {
        (0..PARTITIONS).map(Partition)
    }
}

/// A period with at most one leader (Raft §5.1 calls it a term). Epochs fence: a replica that has seen one
/// ignores all earlier ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Epoch(pub u64);

impl Epoch {
    /// The epoch before the first election.
    pub const ZERO: Epoch = Epoch(0);
    /// An epoch that no cluster reaches. A message with a higher epoch is refused, so [`Epoch::next`] cannot
    /// wrap.
    pub const LIMIT: Epoch = Epoch(u64::MAX / 2);

    /// How far a peer's epoch may be ahead: more than decades of elections. Without this bound, one forged
    /// message could bring a group to [`Epoch::LIMIT`], where no further election is possible.
    pub const AHEAD_MAX: u64 = 1 << 32;

    /// The epoch that a candidate campaigns in.
    pub fn next(self) -> Epoch {
        Epoch(self.0 + 1)
    }
}

/// A position in a partition's log. The first entry has index 1, and 0 is the position before it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Index(pub u64);

impl Index {
    /// The position before the first entry.
    pub const ZERO: Index = Index(0);
    /// An index that no log reaches. A message with a higher index is refused.
    pub const LIMIT: Index = Index(u64::MAX / 2);

    /// The index after this one.
    pub fn next(self) -> Index {
        Index(self.0 + 1)
    }

    /// The index before this one, saturating at [`Index::ZERO`].
    pub fn previous(self) -> Index {
        Index(self.0.saturating_sub(1))
    }

    /// The index `count` entries later.
    pub fn plus(self, count: usize) -> Index {
        Index(self.0 + count as u64)
    }
}

/// The id of an entry: the epoch whose leader appended it, and its index. Ids are ordered by epoch, then by
/// index. This is how elections compare logs (Raft §5.4.1). Two logs that have the same id also have the same
/// entry there, and the same entries before it (log matching, Raft §5.3).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct EntryId {
    /// The epoch whose leader appended the entry.
    pub epoch: Epoch,
    /// The entry's index in the log.
    pub index: Index,
}

impl EntryId {
    /// The position before the first entry. An empty log, an empty store and an empty token have this
    /// position.
    pub const ZERO: EntryId = EntryId {
        epoch: Epoch::ZERO,
        index: Index::ZERO,
    };

    /// The entry of `epoch` at `index`.
    pub fn new(epoch: Epoch, index: Index) -> EntryId {
        EntryId { epoch, index }
    }
}

/// The number of a client request, unique among those that wait at a node. The caller chooses it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RequestId(pub u64);

/// Ids are shown as a letter and a number.
macro_rules! display {
    ($($id:ident $letter:literal,)*) => {
        $(impl fmt::Display for $id {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!($letter, "{}"), self.0)
            }
        })*
    };
}

display! { NodeId "n", Partition "p", Epoch "e", Index "", }

/// `e2:7` is the entry that epoch 2 appended at index 7.
impl fmt::Display for EntryId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.epoch, self.index)
    }
}

/// The text is not a partition or an entry id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InvalidId(&'static str);

impl std::error::Error for InvalidId {}

impl fmt::Display for InvalidId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }
}

/// Parses `p3` or `3`.
impl FromStr for Partition {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<Partition, InvalidId> {
        let number = text.strip_prefix('p').unwrap_or(text).parse().ok();
        let partition = number.filter(|number| *number < PARTITIONS).map(Partition);
        partition.ok_or(InvalidId("partitions are p0 to p9"))
    }
}

/// Parses `e2:7`.
impl FromStr for EntryId {
    type Err = InvalidId;

    fn from_str(text: &str) -> Result<EntryId, InvalidId> {
        let parts = text.strip_prefix('e').and_then(|rest| rest.split_once(':'));
        let numbers = parts.and_then(|(epoch, index)| Some((epoch.parse().ok()?, index.parse().ok()?)));
        let (epoch, index) = numbers.ok_or(InvalidId("an entry looks like e2:7"))?;
        Ok(EntryId::new(Epoch(epoch), Index(index)))
    }
}

/// Renames the peers of a table.
pub(crate) fn rename_keys<T>(table: &mut BTreeMap<NodeId, T>, name: impl Fn(NodeId) -> NodeId) {
    *table = mem::take(table)
        .into_iter()
        .map(|(peer, row)| (name(peer), row))
        .collect();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_entries_and_partitions_as_printed() {
        let id = EntryId::new(Epoch(2), Index(7));
        assert_eq!(id.to_string().parse(), Ok(id));
        assert_eq!(Partition(PARTITIONS - 1).to_string().parse(), Ok(Partition(9)));
        assert_eq!("3".parse(), Ok(Partition(3)));
        for wrong in ["", "e", "e2", "2:7", "e2:", "e-1:7", "e2:7:1"] {
            assert!(wrong.parse::<EntryId>().is_err(), "{wrong}");
        }
        for wrong in ["", "p", "p10", "-1", "300"] {
            assert!(wrong.parse::<Partition>().is_err(), "{wrong}");
        }
    }
}
