//! The epoch history: the epochs of a log's entries, which are kept after compaction. Kafka's leader epoch
//! cache is the same idea.

use crate::{EntryId, Epoch, Group, Index};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

/// How many epochs the history of a log keeps when the log is compacted. Without a bound, records could become too
/// large to be read.
const EPOCHS_MAX: usize = 1 << 18;

/// Which entries each epoch has in a log. The history is kept when entries are compacted, so a replica can
/// still tell whether its log had the entry that a session token names.
///
/// At the beginning of a log, in a snapshot and in a checkpoint, the history also has the last [`Group`]
/// among its entries.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "Stored", into = "Stored")]
pub struct EpochHistory {
    runs: Vec<Run>,
    group: Option<Arc<Group>>,
}

/// The encoding of an epoch history. The group, if any, is encoded as numbers, which follow the real runs as
/// runs of epoch 0. So a history without a group has the same bytes as in release 0.1.0, and that release
/// refuses a history with a group.
#[derive(Serialize, Deserialize)]
struct Stored {
    runs: Vec<Run>,
}

impl From<EpochHistory> for Stored {
    fn from(EpochHistory { mut runs, group }: EpochHistory) -> Stored {
        let words = group.iter().flat_map(|group| group.to_u64s());
        runs.extend(words.map(|word| Run {
            epoch: Epoch::ZERO,
            last: Index(word),
        }));
        Stored { runs }
    }
}

impl From<Stored> for EpochHistory {
    fn from(Stored { mut runs }: Stored) -> EpochHistory {
        let end = runs
            .iter()
            .rposition(|run| run.epoch != Epoch::ZERO)
            .map_or(0, |last| last + 1);
        let group = Group::from_u64s(&Vec::from_iter(runs[end..].iter().map(|run| run.last.0)));
        // If the trailing runs of epoch 0 encode no group, they stay, and `is_valid` refuses the history.
        if group.is_some() {
            runs.truncate(end);
        }
        EpochHistory {
            runs,
            group: group.map(Arc::new),
        }
    }
}

/// A missing group adds nothing to the hash. The checker orders messages by their hashes, so this keeps the
/// stored traces of scopes without moves as they are.
impl Hash for EpochHistory {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.runs.hash(state);
        self.group.iter().for_each(|group| group.hash(state));
    }
}

/// The entries of `epoch`: those after the end of the previous run, up to `last`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Run {
    epoch: Epoch,
    last: Index,
}

impl EpochHistory {
    /// The last entry's id, or [`EntryId::ZERO`].
    pub fn last(&self) -> EntryId {
        self.runs
            .last()
            .map_or(EntryId::ZERO, |run| EntryId::new(run.epoch, run.last))
    }

    /// As [`Log::epoch_at`](crate::Log::epoch_at).
    pub fn epoch_at(&self, index: Index) -> Option<Epoch> {
        if index == Index::ZERO {
            return Some(Epoch::ZERO);
        }
        let place = self.runs.partition_point(|run| run.last < index);
        self.runs.get(place).map(|run| run.epoch)
    }

    /// As [`Log::last_of_epoch`](crate::Log::last_of_epoch).
    pub fn last_of_epoch(&self, epoch: Epoch) -> Option<Index> {
        let place = self.runs.binary_search_by_key(&epoch, |run| run.epoch).ok()?;
        Some(self.runs[place].last)
    }

    /// Whether epochs and indexes grow from run to run, and there are not too many runs. Untrusted bytes may
    /// violate this.
    pub fn is_valid(&self) -> bool {
        let grows = |[run, next]: &[Run; 2]| run.epoch < next.epoch && run.last < next.last;
        let begins = |run: &Run| run.epoch > Epoch::ZERO && run.last > Index::ZERO;
        self.runs.len() <= EPOCHS_MAX
            && self.runs.first().is_none_or(begins)
            && self.runs.array_windows().all(grows)
    }

    /// The last group among the history's entries, if the history has kept one.
    pub fn group(&self) -> Option<&Arc<Group>> {
        self.group.as_ref()
    }

    /// This history with another group, or none. A backup has no group, because it is restored into a cluster
    /// with other members.
    #[must_use]
    pub fn with_group(self, group: Option<Arc<Group>>) -> EpochHistory {
        EpochHistory { group, ..self }
    }

    /// How many epochs have entries.
    pub fn runs(&self) -> usize {
        self.runs.len()
    }

    /// This history up to the entry `to`. Beyond `EPOCHS_MAX` epochs the oldest are dropped, and their
    /// indexes then seem to belong to the first epoch that is left. No leader has appended an entry of that
    /// epoch at those indexes. So no real entry id is wrongly taken to be in the log.
    pub fn up_to(&self, to: Index) -> EpochHistory {
        let mut epoch_history = self.clone();
        epoch_history.truncate_after(to);
        let forgotten = epoch_history.runs.len().saturating_sub(EPOCHS_MAX);
        epoch_history.runs.drain(..forgotten);
        epoch_history
    }

    /// As [`Log::has_forgotten`](crate::Log::has_forgotten).
    pub fn has_forgotten(&self, id: EntryId) -> bool {
        let first = self.runs.first().filter(|_| self.runs.len() >= EPOCHS_MAX);
        first.is_some_and(|first| id.epoch < first.epoch && id.index < first.last)
    }

    /// Adds the entry `id`, which follows the last one.
    pub fn append(&mut self, id: EntryId) {
        let last = self.last();
        assert!(
            id.index == last.index.next() && id.epoch >= last.epoch,
            "{id} does not follow {last}"
        );
        match self.runs.last_mut() {
            Some(run) if run.epoch == id.epoch => run.last = id.index,
            _ => self.runs.push(Run {
                epoch: id.epoch,
                last: id.index,
            }),
        }
    }

    /// Adds `count` entries of one epoch, from `first` on.
    pub(crate) fn append_run(&mut self, first: EntryId, count: usize) {
        self.append(first);
        if let Some(run) = self.runs.last_mut() {
            run.last = first.index.plus(count).previous();
        }
    }

    /// Removes every entry after `after`.
    pub fn truncate_after(&mut self, after: Index) {
        while let Some(run) = self.runs.pop() {
            let begins_after = self.last().index;
            if begins_after < after {
                let last = run.last.min(after);
                self.runs.push(Run { last, ..run });
                break;
            }
        }
    }
}

/// `e1..2 e3..4`: the entries up to 2 are of epoch 1, and those from there up to 4 of epoch 3.
impl fmt::Display for EpochHistory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (place, run) in self.runs.iter().enumerate() {
            let space = if place == 0 { "" } else { " " };
            write!(f, "{space}{}..{}", run.epoch, run.last)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Config, Fate, HardState, Limits, Log, MemLog, MemStore, Message, NodeId, Record, SessionRead,
        Snapshot, SnapshotData, StoreData, fate, recover, session_read,
    };

    #[test]
    fn bytes_from_outside_are_valid_only_if_epochs_and_indexes_grow() {
        let is_valid = |runs: &[(u64, u64)]| {
            let run = |&(epoch, last): &(u64, u64)| Run {
                epoch: Epoch(epoch),
                last: Index(last),
            };
            let runs = runs.iter().map(run).collect();
            EpochHistory { group: None, runs }.is_valid()
        };
        assert!(is_valid(&[]) && is_valid(&[(1, 1)]) && is_valid(&[(2, 3), (4, 4)]));
        for broken in [
            &[(0, 1)][..],
            &[(1, 0)],
            &[(1, 1), (1, 2)],
            &[(2, 1), (1, 2)],
            &[(1, 2), (2, 2)],
            &[(1, 2), (2, 1)],
        ] {
            assert!(!is_valid(broken), "{broken:?}");
        }
        // A log could not keep a longer one in a record.
        let many: Vec<(u64, u64)> = (0..=EPOCHS_MAX as u64)
            .map(|number| (1 + number, 1 + number))
            .collect();
        assert!(is_valid(&many[1..]) && !is_valid(&many));
    }

    #[test]
    fn it_agrees_with_the_log_after_any_truncation() {
        for after in 0..=7 {
            let mut log = MemLog::of_barriers(&[(1, 1), (1, 2), (3, 3), (4, 4), (4, 5), (4, 6)]);
            let mut epoch_history = log.epoch_history(Index(6));
            assert_eq!(epoch_history.runs(), 3, "epochs 1, 3 and 4");
            epoch_history.truncate_after(Index(after));
            log.truncate_after(Index(after));
            assert_eq!(epoch_history.last(), log.last(), "after {after}");
            for number in 0..8 {
                let (index, epoch) = (Index(number), Epoch(number));
                assert_eq!(
                    epoch_history.epoch_at(index),
                    log.epoch_at(index),
                    "{after} {index}"
                );
                assert_eq!(
                    epoch_history.last_of_epoch(epoch),
                    log.last_of_epoch(epoch),
                    "{after} {epoch}"
                );
            }
        }
    }

    #[test]
    fn nobody_hears_that_the_log_has_an_entry_of_a_forgotten_epoch() {
        let id = |number| EntryId::new(Epoch(number), Index(number));
        let last = id(EPOCHS_MAX as u64 + 2);
        let mut epoch_history = EpochHistory::default();
        (1..=last.index.0).for_each(|number| epoch_history.append(id(number)));
        let mut log = MemLog::default();
        log.rebase(epoch_history.up_to(last.index));
        let of_known_epoch = EntryId::new(Epoch(3), Index(2));
        assert!(log.has_forgotten(id(2)) && !log.has_forgotten(of_known_epoch));
        assert_eq!(log.epoch_history(last.index).runs(), EPOCHS_MAX);
        let truncated = EntryId::new(Epoch(2), Index(9));
        for (seen, expected) in [
            (id(1), Fate::Unknown),
            (id(2), Fate::Unknown),
            (id(3), Fate::Committed),
            (last, Fate::Committed),
            (truncated, Fate::Truncated),
            // This entry is one that the history still knows.
            (EntryId::new(Epoch(2), Index(3)), Fate::Truncated),
        ] {
            assert_eq!(fate(&log, last, seen), expected, "{seen}");
            let answers = session_read(&log, last, seen) == SessionRead::Answer;
            let is_lost = matches!(session_read(&log, last, seen), SessionRead::Lost(_));
            let is_there = expected == Fate::Committed;
            assert_eq!((answers, is_lost), (is_there, !is_there), "{seen}");
        }
    }

    #[test]
    fn a_replica_that_was_away_takes_a_history_that_has_forgotten_its_entries() {
        let history = |last: u64| {
            let mut epoch_history = EpochHistory::default();
            (1..=last).for_each(|number| epoch_history.append(EntryId::new(Epoch(number), Index(number))));
            epoch_history.up_to(Index(last))
        };
        let (own, leaders) = (history(2), history(EPOCHS_MAX as u64 + 5));
        let (epoch, applied) = (leaders.last().epoch, own.last());
        let mut log = MemLog::default();
        log.rebase(own);
        let record = Record {
            hard: Some(HardState {
                epoch: applied.epoch,
                ..HardState::default()
            }),
            ..Record::default()
        };
        let config = Config::new(NodeId(0), [0, 1, 2].map(NodeId), Limits::default());
        let store = MemStore::new(applied, StoreData::default(), Vec::new());
        let node = recover(config, [record], log, store, &mut Vec::new()).unwrap();
        let snapshot = Snapshot {
            epoch_history: leaders,
            state: SnapshotData::Stored(1),
        };
        let message = Message::Snapshot { epoch, snapshot };
        assert_eq!(node.validate(NodeId(1), &message), Ok(()));
    }

    #[test]
    fn a_group_is_stored_after_the_runs() {
        let members = crate::Members::new([0, 1, 3].map(crate::NodeId));
        let (at, note) = (Index(1), "a note".into());
        let group = Arc::new(Group { at, members, note });
        let hash = |history: &EpochHistory| {
            let mut hasher = std::hash::DefaultHasher::new();
            history.hash(&mut hasher);
            hasher.finish()
        };
        let mut without = EpochHistory::default();
        for number in 1..4 {
            let with = without.clone().with_group(Some(Arc::clone(&group)));
            assert_eq!(Stored::from(without.clone()).runs, without.runs);
            assert_eq!(EpochHistory::from(Stored::from(with.clone())), with);
            assert_ne!(hash(&with), hash(&without));
            without.append(EntryId::new(Epoch(number), Index(number)));
        }
    }
}
